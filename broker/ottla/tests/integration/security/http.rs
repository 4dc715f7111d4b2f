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

#[test]
fn metrics_name_topics_and_groups_only_after_a_login() {
    let at = port();
    let secured =
        Secured::start(&[&format!("ottla.http.listener=127.0.0.1:{at}"), "offsets.topic.num.partitions=1"]);
    fs::write(secured.path("password"), "secret").unwrap();
    secured.run("user create scraper --password-file password");
    secured.run("acl allow scraper --operation describe --cluster");
    secured.run("topic create hidden-topic");
    secured.run("produce hidden-topic password");
    secured.run("consume hidden-topic --group hidden-group -n 1");
    let scrape = |password: Option<&str>| {
        let endpoint =
            Endpoint::new(&format!("http://127.0.0.1:{at}/metrics"), &Default::default(), &read_config_file)
                .unwrap();
        let mut request = endpoint.request(Method::GET, "");
        let login = password
            .map(|password| (header::AUTHORIZATION, basic_authorization("scraper", &password.into())));
        request.headers_mut().extend(login);
        TokioEnv::run(1, async |env| {
            String::from_utf8_lossy(endpoint.send(&env, request).await.unwrap().body()).into_owned()
        })
    };
    ottla_harness::wait_for("the names", || scrape(Some("secret")).contains("hidden-group").then_some(()));
    let open = scrape(None);
    assert!(open.contains("ottla_disk_state") && !open.contains("hidden-"), "{open}");
}
