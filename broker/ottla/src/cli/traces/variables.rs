//! The `OTEL_*` variables of OpenTelemetry's specification that concern traces.

use std::{collections::BTreeMap, time::Duration};

use ottla_core::collect::CollectTree;

/// Where spans go, and how many.
#[derive(Debug)]
pub(super) struct Exporter {
    pub(super) address: String,
    pub(super) path: String,
    pub(super) headers: BTreeMap<String, String>,
    /// The attributes of this process.
    pub(super) resource: BTreeMap<String, String>,
    /// The share of the timed requests that get a span.
    pub(super) ratio: f64,
    /// The longest time that a span waits for others.
    pub(super) delay: Duration,
    pub(super) timeout: Duration,
}

impl Exporter {
    /// Reads the variables; `None` if they ask for no traces.
    pub(super) fn read(
        variable: impl Fn(&str) -> Option<String>,
        node: i64,
    ) -> Result<Option<Exporter>, String> {
        let get = |name: &str| variable(&format!("OTEL_{name}")).filter(|value| !value.is_empty());
        let otlp = |name| {
            get(&format!("EXPORTER_OTLP_TRACES_{name}")).or_else(|| get(&format!("EXPORTER_OTLP_{name}")))
        };
        let is_chosen = get("TRACES_EXPORTER")
            .map(|all| all.split(',').any(|one| one.trim().eq_ignore_ascii_case("otlp")));
        let is_disabled = get("SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if is_disabled || !is_chosen.unwrap_or(otlp("ENDPOINT").is_some()) {
            return Ok(None);
        }
        if let Some(other) =
            otlp("PROTOCOL").filter(|protocol| !protocol.eq_ignore_ascii_case("http/protobuf"))
        {
            return Err(format!(
                "OTEL_EXPORTER_OTLP_PROTOCOL is {other}: use http/protobuf, usually with port 4318"
            ));
        }
        let base = get("EXPORTER_OTLP_ENDPOINT").unwrap_or_else(|| "http://localhost:4318".into());
        let url = get("EXPORTER_OTLP_TRACES_ENDPOINT")
            .unwrap_or_else(|| format!("{}/v1/traces", base.trim_end_matches('/')));
        let url = url.parse::<ottla_http::Uri>().ok().filter(|url| url.scheme_str() == Some("http"));
        let url = url.ok_or(
            "OTEL_EXPORTER_OTLP_ENDPOINT: use http://HOST:PORT; for TLS, run a collector on this host",
        )?;
        let port = ottla_http::client::port_of(&url, 80)
            .map_err(|why| format!("OTEL_EXPORTER_OTLP_ENDPOINT: {why}"))?;
        // The specification asks for a warning and the default where a value is invalid.
        let ignore = |name: &str, value: &str, expected: &str| {
            tracing::warn!("OTEL_{name}={value} is ignored: expected {expected}")
        };
        let number = |name: &str, value: Option<String>, most: f64| {
            let value = value?;
            let number = value.trim().parse().ok().filter(|number| (0.0..=most).contains(number));
            if number.is_none() {
                ignore(name, &value, &format!("a number from 0 to {most}"));
            }
            number
        };
        let sampler = get("TRACES_SAMPLER").map_or("always_on".into(), |name| name.to_lowercase());
        // Kafka's requests name no parent.
        let ratio = match sampler.trim_start_matches("parentbased_") {
            "always_on" => 1.0,
            "always_off" => return Ok(None),
            "traceidratio" => number("TRACES_SAMPLER_ARG", get("TRACES_SAMPLER_ARG"), 1.0).unwrap_or(1.0),
            _ => {
                ignore("TRACES_SAMPLER", &sampler, "always_on, always_off or traceidratio");
                1.0
            }
        };
        let ms = |name, value, default| number(name, value, u32::MAX.into()).map_or(default, |ms| ms as u64);
        let mut resource = pairs(Some(format!("service.name=ottla,service.instance.id={node}")));
        resource.extend(pairs(get("RESOURCE_ATTRIBUTES")));
        resource.extend(get("SERVICE_NAME").map(|name| ("service.name".into(), name)));
        Ok(Some(Exporter {
            address: format!("{}:{}", url.host().unwrap_or_default(), port),
            path: url.path_and_query().map_or_else(|| "/".into(), ToString::to_string),
            headers: pairs(otlp("HEADERS")),
            resource,
            ratio,
            delay: Duration::from_millis(ms("BSP_SCHEDULE_DELAY", get("BSP_SCHEDULE_DELAY"), 5_000).max(1)),
            timeout: Duration::from_millis(match ms("EXPORTER_OTLP_TIMEOUT", otlp("TIMEOUT"), 10_000) {
                // No limit.
                0 => u32::MAX.into(),
                ms => ms,
            }),
        }))
    }
}

/// Reads `name=value,name=value`, with percent signs as in a URL.
fn pairs(list: Option<String>) -> BTreeMap<String, String> {
    let plain =
        |text: &str| percent_encoding::percent_decode_str(text.trim()).decode_utf8_lossy().into_owned();
    let list = list.unwrap_or_default();
    list.split(',')
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (plain(name), plain(value)))
        .collect_tree()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &str) -> Result<Option<Exporter>, String> {
        let of = |name: &str| {
            variables.split(' ').find_map(|one| one.strip_prefix(&name["OTEL_".len()..])?.strip_prefix('='))
        };
        Exporter::read(|name| of(name).map(str::to_owned), 1)
    }

    #[test]
    fn variables_are_read_as_the_specification_says() {
        let found =
            read("EXPORTER_OTLP_ENDPOINT=http://c/x/ EXPORTER_OTLP_HEADERS=a=b%20c=").unwrap().unwrap();
        assert_eq!([&found.address, &found.path, &found.headers["a"]], ["c:80", "/x/v1/traces", "b c="]);
        assert_eq!(read("EXPORTER_OTLP_TRACES_ENDPOINT=http://c:1").unwrap().unwrap().path, "/");
        let lenient =
            read("TRACES_EXPORTER=OTLP TRACES_SAMPLER=x BSP_SCHEDULE_DELAY=5s EXPORTER_OTLP_TIMEOUT=0")
                .unwrap()
                .unwrap();
        assert_eq!((lenient.ratio, lenient.delay.as_secs()), (1.0, 5));
        assert!(86_400 < lenient.timeout.as_secs());
        for off in [
            "SERVICE_NAME=a",
            "TRACES_EXPORTER=otlp SDK_DISABLED=true",
            "EXPORTER_OTLP_ENDPOINT=x TRACES_EXPORTER=none",
        ] {
            assert!(read(off).unwrap().is_none(), "{off}");
        }
        for wrong in ["EXPORTER_OTLP_PROTOCOL=grpc", "EXPORTER_OTLP_ENDPOINT=https://c"] {
            assert!(
                read(&format!("TRACES_EXPORTER=otlp {wrong}"))
                    .unwrap_err()
                    .contains(wrong.split('=').next().unwrap())
            );
        }
    }
}
