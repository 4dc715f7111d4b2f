//! The console's sign-in on a secured node.

use std::fs;

use ottla_client::TokioEnv;
use ottla_harness::port;
use ottla_http::{Method, Response, client::Endpoint, header};
use ottla_net::env::read_config_file;

use super::node::Secured;

/// Sends a form, or without one a GET request.
fn send(secured: &Secured, url: &str, cookie: &str, form: &str) -> Response {
    let trust = [("ssl.truststore.certificates", secured.read("ca.pem"))].into_iter().collect();
    let endpoint = Endpoint::new(url, &trust, &read_config_file).unwrap();
    let mut request =
        endpoint.request(if form.is_empty() { Method::GET } else { Method::POST }, form.to_owned());
    request.headers_mut().insert(header::COOKIE, cookie.parse().unwrap());
    TokioEnv::run(1, async |env| endpoint.send(&env, request).await.unwrap())
}

#[test]
fn a_user_signs_in_and_its_acls_decide() {
    let at = port();
    let listener = format!("ottla.http.listener=0.0.0.0:{at}");
    let secured =
        Secured::start(&[&listener, "ottla.http.security.listener=CLIENTS", "ottla.audit.file=audit"]);
    fs::write(secured.path("password"), "secret\n").unwrap();
    fs::write(secured.path("rows"), "salary\n").unwrap();
    secured.run("user create ann --mechanism SCRAM-SHA-256 --password-file password");
    secured.run("produce wages rows");
    let send = |path: &str, cookie: &str, form: &str| {
        send(&secured, &format!("https://localhost:{at}/{path}"), cookie, form)
    };
    let wages = |cookie: &str| {
        let page = send("records?topic=wages", cookie, "");
        (page.status().as_u16(), String::from_utf8_lossy(page.body()).contains("salary"))
    };

    assert_eq!([wages(""), wages(&format!("ottla-console-{at}=0"))], [(303, false); 2]);
    assert_eq!(send("sign-in", "", "user=ann&password=wrong").status(), 403);
    let signed_in = send("sign-in?next=//evil.example/%3F", "", "user=ann&password=secret");
    assert_eq!(signed_in.headers()[header::LOCATION], "./");
    let (cookie, attributes) =
        signed_in.headers()[header::SET_COOKIE].to_str().unwrap().split_once(';').unwrap();
    assert_eq!(attributes, " HttpOnly; SameSite=Lax; Secure");

    assert_eq!(wages(cookie), (403, false));
    secured.run("acl allow ann --operation read --topic wages");
    assert_eq!(wages(cookie), (200, true));
    assert_eq!(send("delete-topic?topic=wages", cookie, "confirmed=yes").status(), 403);
    ottla_harness::wait_for("the audit event", || {
        secured
            .read("audit")
            .lines()
            .any(|line| line.contains("User:ann") && line.contains("ottla topic delete wages"))
            .then_some(())
    });
    assert_eq!(
        send("delete-user?user=ann", cookie, "confirmed=yes").status(),
        400,
        "that would lock her out"
    );
    send("sign-out", cookie, "x=y");
    assert_eq!(wages(cookie), (303, false));
}

#[test]
fn passwords_do_not_bypass_the_tls_of_a_node() {
    let at = port();
    let secured = Secured::start(&[
        &format!("ottla.http.listener=0.0.0.0:{at}"),
        "ottla.console.allow.anonymous=false",
    ]);
    let page = send(&secured, &format!("http://localhost:{at}/"), "", "");
    assert!(String::from_utf8_lossy(page.body()).contains("passwords would reach it unencrypted"));
    assert_eq!(send(&secured, &format!("http://localhost:{at}/sign-in"), "", "").status(), 404);
}
