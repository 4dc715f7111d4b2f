//! Defences against web pages that make a browser send requests to this server.

use std::net::IpAddr;

use hyper::{StatusCode, header, http::request::Parts};
use ottla_base::env::net::host_of;

/// `loopback_host` is the configured host, if it is a loopback one. Any other listener has names that only its clients know.
pub(crate) fn check(
    head: &Parts,
    loopback_host: Option<&str>,
    others: &[String],
) -> Result<(), (StatusCode, &'static str)> {
    let named = named_host(head);
    // DNS rebinding: a page whose name now resolves to this address must not read anything here.
    let is_listed = || others.iter().any(|other| !other.is_empty() && is_ours(named, other));
    if loopback_host.is_some_and(|configured| !is_ours(named, configured) && !is_listed()) {
        return Err((StatusCode::MISDIRECTED_REQUEST, "this host is not served here"));
    }
    Ok(())
}

/// Refuses changes from other pages: a browser adds stored credentials to a form that any page submits.
pub(crate) fn check_origin(head: &Parts) -> Result<(), (StatusCode, &'static str)> {
    let named = named_host(head);
    let is_foreign = |origin: &header::HeaderValue| {
        origin.to_str().ok().and_then(|origin| origin.split_once("://")).is_none_or(|(_, host)| host != named)
    };
    let is_same_origin = || head.headers.get("sec-fetch-site").is_some_and(|site| site == "same-origin");
    if !head.method.is_safe() && head.headers.get(header::ORIGIN).is_some_and(is_foreign) && !is_same_origin()
    {
        return Err((StatusCode::FORBIDDEN, "changes from pages of another origin are refused"));
    }
    Ok(())
}

/// Refuses a browser that is served without a login or TLS under a name that a page's owner could have pointed here. That also
/// covers a listener on all addresses whose port is published only on a loopback address, as in a container.
///
/// Other clients may use any name. A name without a dot, such as a container's, is not in the public DNS.
pub(crate) fn check_browser(head: &Parts, configured: &str) -> Result<(), (StatusCode, &'static str)> {
    let (named, has) = (named_host(head), |name| head.headers.contains_key(name));
    let is_mozilla =
        head.headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"));
    let is_browser = has(header::ORIGIN) || is_mozilla && has(header::ACCEPT_LANGUAGE);
    if is_browser && !has(header::AUTHORIZATION) && named.contains('.') && !is_ours(named, configured) {
        let why = "without a login or TLS, a browser is served only under localhost, an IP address or a name without a dot";
        return Err((StatusCode::MISDIRECTED_REQUEST, why));
    }
    Ok(())
}

fn named_host(head: &Parts) -> &str {
    head.headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

fn is_ours(named: &str, configured: &str) -> bool {
    let name = host_of(named);
    name == configured || name == "localhost" || name.parse::<IpAddr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::{check, check_browser, is_ours};

    #[test]
    fn only_browsers_are_refused_under_a_public_name() {
        let is_served = |host: &str, header: &str| {
            let request =
                hyper::Request::post("/").header("host", host).header(header, "x").body(()).unwrap();
            check_browser(&request.into_parts().0, "0.0.0.0").is_ok()
        };
        assert!(!is_served("other.example:8081", "origin") && is_served("other.example:8081", "accept"));
        assert!(
            ["localhost:8081", "10.0.0.1:8081", "ottla:8081"].iter().all(|host| is_served(host, "origin"))
        );
    }

    #[test]
    fn only_our_own_names_are_served() {
        for ours in ["localhost", "localhost:9644", "127.0.0.1:9644", "[::1]:9644", "[::1]"] {
            assert!(is_ours(ours, "127.0.0.1") && is_ours(ours, "localhost"), "{ours}");
        }
        for other in ["", "evil.example", "evil.example:9644", "localhost.evil.example"] {
            assert!(!is_ours(other, "127.0.0.1") && !is_ours(other, "::1"), "{other}");
        }
        let (head, ()) =
            hyper::Request::get("/").header("host", "broker1:9644").body(()).unwrap().into_parts();
        assert!(check(&head, None, &[]).is_ok() && check(&head, Some("localhost"), &[]).is_err());
        assert!(check(&head, Some("localhost"), &["broker1".into()]).is_ok());
    }
}
