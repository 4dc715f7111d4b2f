//! Settings that nothing defines, and secrets in settings whose names do not give them away.

use ottla_harness::port;
use serde_json::{Value as Json, json};

use super::Site;

/// Asserts that the worker refuses a configuration, with a message that has all these texts.
fn assert_refused(site: &Site, config: &Json, parts: &[&str]) {
    let (status, body) = site.call(&format!("PUT /connectors/refused/config {config}"));
    assert!(status == 400 && parts.iter().all(|part| body.to_string().contains(part)), "{status} {body}");
}

fn postgres_source() -> Json {
    json!({
        "connector.class": "PostgresConnector",
        "topic.prefix": "p",
        "database.hostname": "127.0.0.1",
        "database.port": port().to_string(),
        "database.user": "u",
        "database.dbname": "d",
    })
}

#[test]
fn unknown_settings_of_transforms_and_converters_get_a_warning() {
    let site = Site::start();
    site.append("in", "one\n");
    let transform = "transforms=wrap transforms.wrap.type=org.apache.kafka.connect.transforms.HoistField$Value transforms.wrap.field=line";
    let unknown = "transforms.wrap.colour=red value.converter.indent=2";
    site.create("in", &format!("connector.class=FileStreamSource file=in topic=t {transform} {unknown}"));
    let status = site
        .expect("/connectors/in/status", &["no effect", "transforms.wrap.colour", "value.converter.indent"]);
    assert!(!status.contains("transforms.wrap.field") && !status.contains("FAILED"), "{status}");
    assert_eq!(site.records("t", 1, ""), "{\"line\":\"one\"}\n");
}

#[test]
fn a_setting_that_was_meant_to_hide_data_is_refused() {
    let site = Site::start();
    let misspelt = json!({
        "connector.class": "FileStreamSource",
        "file": "in",
        "topic": "t",
        "transforms": "hide",
        "transforms.hide.type": "org.apache.kafka.connect.transforms.ReplaceField$Value",
        "transforms.hide.exlcude": "salary",
    });
    assert_refused(&site, &misspelt, &["transforms.hide.exlcude", "did you mean transforms.hide.exclude"]);
    for (name, remedy) in [
        ("columns.blacklist", "column.exclude.list"),
        ("table.whitelist", "table.include.list"),
        ("colum.exclude.list", "did you mean column.exclude.list"),
        ("field.exclude.list", "column.exclude.list"),
    ] {
        let mut config = postgres_source();
        config["table.include.list"] = json!("public.staff");
        config[name] = json!("public.staff.salary");
        assert_refused(&site, &config, &[name, remedy]);
    }
    assert_eq!(site.call("GET /connectors").1, json!([]));
}

#[test]
fn no_response_has_a_private_key_or_the_credentials_of_a_url() {
    let (site, address) = (Site::start(), format!("127.0.0.1:{}", port()));
    let http = |url: String| json!({"connector.class": "HttpSink", "topics": "t", "http.api.url": url});
    let mut with_key = postgres_source();
    with_key["database.sslkey"] = json!("-----BEGIN PRIVATE KEY-----\ncanary\n-----END PRIVATE KEY-----");
    let login = format!("postgresql://u:canary@{address}/d");
    let configs = [
        with_key,
        json!({"connector.class": "PostgresSink", "topics": "t", "connection.url": login}),
        http(format!("http://{address}/hook?a=1&api_key=canary")),
        http(format!("http://canary@{address}/hook")),
    ];
    let assert_hidden = |request: &str| {
        let (status, body) = site.call(request);
        assert!(!body.to_string().contains("canary"), "{request}: {body}");
        status
    };
    for (n, config) in configs.iter().enumerate() {
        let class = config["connector.class"].as_str().unwrap();
        assert_eq!(assert_hidden(&format!("PUT /connector-plugins/{class}/config/validate {config}")), 200);
        // A configuration may be refused, but not with its secret in the message.
        if assert_hidden(&format!("PUT /connectors/c{n}/config {config}")) == 201 {
            site.expect(&format!("/connectors/c{n}/config"), &["[hidden]"]);
            assert_hidden(&format!("GET /connectors/c{n}/tasks"));
        }
    }
    site.expect("/connectors/c1/status", &["FAILED", "unreachable"]);
    assert_hidden("GET /connectors?expand=info&expand=status");
}
