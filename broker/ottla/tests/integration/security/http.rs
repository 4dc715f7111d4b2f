//! The HTTP server with TLS and the cluster's users.

use std::fs;

use ottla_client::TokioEnv;
use ottla_harness::port;
use ottla_http::{Method, basic_authorization, client::Endpoint, header};
use ottla_net::env::read_config_file;

use super::node::Secured;

#[test]
fn cve_2026_82266_metrics_need_a_user_that_may_describe_the_cluster() {
    let at = port();
    let secured = Secured::start(&[
        &format!("ottla.http.listener=127.0.0.1:{at}"),
        "ottla.http.security.listener=CLIENTS",
    ]);
    fs::write(secured.path("password"), "pä:ss\r\n").unwrap();
    secured.run("user create scraper --password-file password");
    let trust = [("ssl.truststore.certificates", secured.read("ca.pem"))].into_iter().collect();
    let status = |path: &str, password: Option<&str>| {
        let endpoint =
            Endpoint::new(&format!("https://localhost:{at}{path}"), &trust, &read_config_file).unwrap();
        let mut request = endpoint.request(Method::GET, "");
        request.headers_mut().extend(
            password
                .map(|password| (header::AUTHORIZATION, basic_authorization("scraper", &password.into()))),
        );
        TokioEnv::run(1, async |env| endpoint.send(&env, request).await.unwrap().status().as_u16())
    };
    assert_eq!(
        [
            status("/readyz", None),
            status("/metrics", None),
            status("/metrics", Some("pä:ss")),
            status("/metrics", Some("x"))
        ],
        [200, 401, 403, 401]
    );
    secured.run("acl allow scraper --operation describe --cluster");
    assert_eq!(status("/metrics", Some("pä:ss")), 200);
    secured.run("user password scraper");
    assert_eq!(status("/metrics", Some("pä:ss")), 401);
}
