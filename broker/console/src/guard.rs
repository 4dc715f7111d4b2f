//! Defences against other web pages: forged host names, requests from other origins, and injected scripts.

use std::net::IpAddr;

use ottla_base::env::net::split_port;
use ottla_http::{
    Method, Request, Response, StatusCode,
    header::{HeaderName, HeaderValue},
    text,
};

const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("x-frame-options", "DENY"),
    ("cache-control", "no-store"),
];

/// The value of a header, or nothing.
pub(crate) fn header<'a>(request: &'a Request, name: &str) -> &'a str {
    request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The name and the port in the `Host` header.
pub(crate) fn host(request: &Request) -> (&str, Option<u16>) {
    split_port(header(request, "host"))
}

/// Whether only the port can set a form's origin apart from the console's, which is unknown if a proxy has removed it from the
/// `Host` header. Such a form changes the cluster only with the key of its session.
///
/// A sign-in or sign-out needs no key: a page on another port of this host can replace the session's cookie anyway.
pub(crate) fn has_unverified_port(request: &Request) -> bool {
    let (name, port) = host(request);
    let origin = header(request, "origin").split_once("://").map(|(_, at)| split_port(at));
    request.method() == Method::POST
        && header(request, "sec-fetch-site").is_empty()
        && port.is_none()
        && origin.is_some_and(|(other, port)| other == name && port.is_some())
}

/// The response to a request that another site may have caused.
pub(crate) fn refusal(request: &Request, hosts: &[String]) -> Option<Response> {
    // DNS rebinding: a page whose name now resolves to this address has the same origin as the console.
    let name = host(request).0.trim_matches(['[', ']']);
    let is_ours = name == "localhost"
        || name.parse::<IpAddr>().is_ok()
        || hosts.iter().any(|known| !known.is_empty() && known.eq_ignore_ascii_case(name));
    if !is_ours {
        let why = "the console is not served under this host name: add it to ottla.console.hosts, or to --host of `ottla console`\n";
        return Some(text(StatusCode::MISDIRECTED_REQUEST, why));
    }
    let is_foreign = match header(request, "sec-fetch-site") {
        // A proxy may have rewritten the Host header, but the browser knows.
        "same-origin" | "none" => false,
        // Browsers send that header only to HTTPS and to loopback addresses.
        "" if has_unverified_port(request) => false,
        "" => {
            let origin = header(request, "origin");
            !origin.is_empty() && origin.split_once("://").is_none_or(|(_, at)| at != header(request, "host"))
        }
        // A link from elsewhere may open a page.
        _ => !request.method().is_safe() || header(request, "sec-fetch-dest") != "document",
    };
    is_foreign.then(|| text(StatusCode::FORBIDDEN, "requests from pages of another origin are refused\n"))
}

pub(crate) fn protect(mut response: Response) -> Response {
    for (name, value) in HEADERS {
        response
            .headers_mut()
            .entry(HeaderName::from_static(name))
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(method: &str, headers: &[(&'static str, &'static str)]) -> u16 {
        let mut request = Request::default();
        *request.method_mut() = method.parse().unwrap();
        for (name, value) in [("host", "kafka.example:9644")].iter().chain(headers) {
            request.headers_mut().insert(*name, HeaderValue::from_static(value));
        }
        refusal(&request, &["Kafka.example".into(), String::new()]).map_or(200, |r| r.status().as_u16())
    }

    #[test]
    fn only_known_names_are_served() {
        for ours in ["localhost:1", "10.0.0.1", "[::1]:9644", "[::1]", "kafka.example"] {
            assert_eq!(status("GET", &[("host", ours)]), 200, "{ours}");
        }
        for forged in ["", "evil.example", "localhost.evil.example:9644", "kafka.example.evil"] {
            assert_eq!(status("GET", &[("host", forged)]), 421, "{forged}");
        }
    }

    #[test]
    fn other_origins_may_only_link_to_a_page() {
        let link = [("sec-fetch-site", "cross-site"), ("sec-fetch-dest", "document")];
        assert_eq!((status("GET", &link), status("POST", &link)), (200, 403));
        assert_eq!(status("GET", &[("sec-fetch-site", "same-site"), ("sec-fetch-dest", "empty")]), 403);
        for origin in ["http://evil.example", "null", "http://kafka.example:8080"] {
            assert_eq!(
                (status("GET", &[("origin", origin)]), status("POST", &[("origin", origin)])),
                (403, 403)
            );
        }
        assert_eq!(status("POST", &[("origin", "http://kafka.example:9644")]), 200);
        assert_eq!(
            status("POST", &[("origin", "https://proxy.example"), ("sec-fetch-site", "same-origin")]),
            200
        );
    }
}
