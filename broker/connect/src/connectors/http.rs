//! `HttpSink`: sends the values of records to a URL, in batches.

use std::{
    ops::Range,
    time::{Duration, UNIX_EPOCH},
};

use async_trait::async_trait;
use ottla_base::env::Env;
use ottla_http::{
    Method, Response, basic_authorization,
    client::Endpoint,
    header::{self, HeaderMap, HeaderName, HeaderValue},
};

use crate::{
    Config, Connector, Context, Error, Result, Setting, Sink, SinkBatch, Type,
    data::{Record, Value},
    error::shown,
    json::{Dialect, write_compact},
};

const URL: &str = "http.api.url";
const PAUSE_MAX: Duration = Duration::from_secs(30);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(24 * 3_600);

/// The connector `HttpSink`.
pub fn http_sink<E: Env>(env: &E) -> Connector {
    let (new, env, for_checks) = (Setting::new, env.clone(), env.clone());
    let settings = vec![
        new(URL, Type::String, "The URL. For https, the ssl.* settings of a Kafka client apply.")
            .required()
            .importance("HIGH"),
        Setting::choice("request.method", &["POST", "PUT", "PATCH"], "The method."),
        Setting::choice(
            "request.body.format",
            &["json", "ndjson", "string"],
            "A JSON array of the values, one JSON value a line, or their text one a line.",
        ),
        new(
            "batch.json.as.array",
            Type::Boolean,
            "If false, the format json sends each value alone, without an array.",
        )
        .default("true"),
        new("headers", Type::Password, "Further headers, as `Name: value|Name: value`."),
        new("connection.user", Type::String, "The user for basic authentication."),
        new("connection.password", Type::Password, "Its password."),
        new("batch.max.size", Type::Int, "The most records in a request.").default("500").at_least(1),
        new("batch.max.bytes", Type::Int, "The largest body of a request with several records.")
            .default("1048576")
            .at_least(1),
        new("http.request.timeout.ms", Type::Int, "How long a request may take.")
            .default("10000")
            .at_least(1),
        new("max.retries", Type::Int, "How often a request is repeated before the task fails.")
            .default("3")
            .at_least(0),
        new("retry.backoff.ms", Type::Int, "The first pause before that. It doubles each time.")
            .default("500")
            .at_least(0),
    ];
    Connector::sink("HttpSink", settings, move |context| std::future::ready(HttpSink::new(&env, context)))
        .with_check(move |config| endpoint(&for_checks, config).and(headers(config)).map(drop))
}

fn endpoint<E: Env>(env: &E, config: &Config) -> Result<Endpoint, (&'static str, String)> {
    Endpoint::new(config.text(URL), &config.iter().collect(), &|path| env.read_config_file(path))
        .map_err(|why| (URL, why))
}

fn headers(config: &Config) -> Result<HeaderMap, (&'static str, String)> {
    let media_type = match &*config.text("request.body.format").to_lowercase() {
        "json" => "application/json",
        "ndjson" => "application/x-ndjson",
        _ => "text/plain; charset=utf-8",
    };
    let mut all = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(media_type))]);
    for given in config.text("headers").split('|').filter(|given| !given.trim().is_empty()) {
        let parsed = given
            .split_once(':')
            .and_then(|(name, value)| name.trim().parse::<HeaderName>().ok().zip(value.trim().parse().ok()));
        let (name, value) =
            parsed.ok_or(("headers", "write `Name: value|Name: value`, without line breaks".into()))?;
        all.insert(name, value);
    }
    if let Some(user) = config.get("connection.user") {
        all.insert(
            header::AUTHORIZATION,
            basic_authorization(user, &config.given("connection.password").unwrap_or_default().into()),
        );
    }
    Ok(all)
}

struct HttpSink<E> {
    env: E,
    context: Context,
    endpoint: Endpoint,
    method: Method,
    headers: HeaderMap,
    is_array: bool,
    is_text: bool,
    records_max: usize,
    bytes_max: usize,
}

impl<E: Env> HttpSink<E> {
    fn new(env: &E, context: Context) -> Result<HttpSink<E>> {
        let (config, named) = (&context.config, |(name, why)| format!("{name}: {why}"));
        let mut endpoint = endpoint(env, config).map_err(named)?;
        (endpoint.timeout, endpoint.body_max_bytes) = (config.millis("http.request.timeout.ms")?, 16 << 20);
        let is_json = config.is("request.body.format", "json");
        let is_array = is_json && config.flag("batch.json.as.array");
        Ok(HttpSink {
            env: env.clone(),
            endpoint,
            method: config.text("request.method").to_uppercase().parse().map_err(Error::task)?,
            headers: headers(config).map_err(named)?,
            is_array,
            is_text: config.is("request.body.format", "string"),
            records_max: if is_json && !is_array { 1 } else { config.number("batch.max.size")? },
            bytes_max: config.number("batch.max.bytes")?,
            context,
        })
    }

    fn encode(&self, record: &Record) -> Result<Vec<u8>> {
        let data = &record.value;
        let mut out = Vec::new();
        match &data.value {
            Value::Bytes(bytes) if self.is_text => out.extend_from_slice(bytes),
            _ if self.is_text => out = data.to_string().into(),
            _ if let Some(text) = &record.exact_json => write_compact(text, &mut out),
            _ => Dialect::NUMERIC.write_data(data, &mut out)?,
        }
        Ok(out)
    }

    /// Returns the endpoint's reason if it refuses the records themselves.
    async fn send(&self, items: &[(usize, Vec<u8>)]) -> Result<Option<String>> {
        let items: Vec<&[u8]> = items.iter().map(|(_, item)| &**item).collect();
        let body = if self.is_array {
            [b"[", &*items.join(&b','), b"]"].concat()
        } else {
            [&*items.join(&b'\n'), b"\n"].concat()
        };
        let (config, host, body) = (
            &self.context.config,
            self.endpoint.url().authority().map_or("", |authority| authority.as_str()),
            bytes::Bytes::from(body),
        );
        let (mut retries, mut pause) =
            (config.number::<u32>("max.retries")?, config.millis("retry.backoff.ms")?);
        loop {
            let mut request = self.endpoint.request(self.method.clone(), body.clone());
            request.headers_mut().extend(self.headers.clone());
            let response = self.endpoint.send(&self.env, request).await;
            self.context.warn("retry", None);
            let why = match response.as_ref().map(|response| (response.status().as_u16(), response)) {
                Ok((200..300, _)) => return Ok(None),
                Ok((400 | 409 | 413 | 422, response)) => {
                    return Ok(Some(format!(
                        "{host} responds {}: {}",
                        response.status(),
                        shown(&String::from_utf8_lossy(response.body()))
                    )));
                }
                Ok((408 | 425 | 429 | 500.., response)) => {
                    format!("{host} responds {}: check the service", response.status())
                }
                Ok((_, response)) => {
                    return Err(Error::task(format_args!(
                        "{host} responds {}: check {URL}, the method and the credentials",
                        response.status()
                    )));
                }
                Err(why) if why.starts_with("no response") => {
                    format!("{host} has sent {why}: check the service, or raise http.request.timeout.ms")
                }
                Err(why) => format!("a request to {host} has failed: {why}: check the service and {URL}"),
            };
            let now = Duration::from_millis(self.env.wall().0.max(0) as u64);
            let asked = response.ok().and_then(|response| retry_after(&response, now));
            // A task that fails starts again, so it first waits as long as it was asked to.
            if let Some(wait) = asked.or((0 < retries).then_some(pause.min(PAUSE_MAX))) {
                let note = asked.map(|wait| format!(". It has asked for a pause of {} s", wait.as_secs()));
                self.context.warn("retry", Some(format!("{why}{}", note.unwrap_or_default())));
                self.env.sleep(wait).await;
            }
            retries = retries.checked_sub(1).ok_or(why)?;
            pause = PAUSE_MAX.min(2 * pause);
        }
    }
}

/// The header has seconds or a date (RFC 9110, 10.2.3). `now` is the time since 1970.
fn retry_after(response: &Response, now: Duration) -> Option<Duration> {
    let text = response.headers().get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    let until_date =
        || Some(httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok()?.saturating_sub(now));
    Some(text.parse().ok().map(Duration::from_secs).or_else(until_date)?.min(RETRY_AFTER_MAX))
}

#[async_trait]
impl<E: Env> Sink for HttpSink<E> {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        let mut items = Vec::new();
        for (index, record) in batch.records.iter().enumerate() {
            match self.encode(record) {
                Ok(item) => items.push((index, item)),
                Err(e) => batch.rejections.reject(index, e.to_string()).await?,
            }
        }
        // A request that is too large or refused is halved, until the bad record is alone.
        let mut pending: Vec<Range<usize>> = (0..items.len())
            .step_by(self.records_max)
            .rev()
            .map(|start| start..items.len().min(start + self.records_max))
            .collect();
        while let Some(range) = pending.pop() {
            let some = &items[range.clone()];
            batch.rejections.stored_before(some[0].0);
            let fits = some.len() == 1
                || some.iter().map(|(_, item)| item.len() + 1).sum::<usize>() < self.bytes_max;
            match (if fits { self.send(some).await? } else { Some(String::new()) }, some) {
                (None, _) => {}
                (Some(why), [(index, _)]) => batch.rejections.reject(*index, why).await?,
                (Some(_), _) => {
                    let middle = range.start + some.len() / 2;
                    pending.extend([middle..range.end, range.start..middle]);
                }
            }
        }
        Ok(())
    }

    fn keeps_exact_json(&self) -> bool {
        !self.is_text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        let now = Duration::from_secs(784_111_657);
        for (text, seconds) in [
            ("120", Some(120)),
            ("Sun, 06 Nov 1994 08:49:37 GMT", Some(120)),
            ("Sunday, 06-Nov-94 08:49:37 GMT", Some(120)),
            ("Sat, 05 Nov 1994 08:49:37 GMT", Some(0)),
            ("soon", None),
        ] {
            let mut response = Response::default();
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static(text));
            assert_eq!(retry_after(&response, now), seconds.map(Duration::from_secs), "{text}");
        }
    }
}
