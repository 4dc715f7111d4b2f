//! ACLs and quotas in the console, and its forms behind a proxy.

use ottla_harness::wait_for;

use super::{Site, send};

#[test]
fn acls_and_quotas_apply_to_those_whom_the_form_names() {
    let site = Site::start(&[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
    ]);
    let deny = |principal: &str, topic: &str| {
        let fields = [("principal", principal), ("name", topic)];
        site.change("create-acl?type=Topic&operation=Read&permission=Deny", &fields).status
    };
    assert_eq!([deny("bob", "pay*"), deny("bob", "payroll, orders"), deny("bob, ann", "payroll")], [400; 3]);
    assert_eq!([deny("User: bob ", "payroll"), deny("bobby", "orders"), deny("*", "secrets")], [200; 3]);
    wait_for("the ACLs", || site.ottla(&["acl", "list"], "").contains("secrets").then_some(()));
    assert!(site.ottla(&["acl", "list", "bob"], "").contains("payroll"));
    let own = site.get("acls?principal=User%3Abob").text();
    assert_eq!(["payroll", "secrets", "bobby"].map(|word| own.contains(word)), [true, true, false], "{own}");

    let limit = |user: &str, quota: &str| {
        site.change("set-quota", &[("user", user), ("quota", quota), ("rate", "1000")]).status
    };
    assert_eq!([limit("User:bob", "producer_byte_rate"), limit("bob ", "consumer_byte_rate")], [200; 2]);
    assert_eq!([limit("*", "producer_byte_rate"), limit("bob", "connection_creation_rate")], [400; 2]);
    let quotas = || site.ottla(&["quota", "list", "--output", "json"], "");
    wait_for("both quotas", || (quotas().matches(r#"{"user":"bob"}"#).count() == 2).then_some(()));

    // A form that is edited after the Back button is no repetition, although it carries its own confirmation.
    assert_eq!(site.change("create-user", &[("user", "bob"), ("password", "first")]).status, 200);
    wait_for("the user", || site.ottla(&["user", "list"], "").contains("bob").then_some(()));
    let page = site.get("set-password?user=bob");
    let set = |password: &str| site.submit(&page, &[("password", password), ("confirmed", "on")]).url;
    let [second, repeated, third] = ["second", "second", "third"].map(set);
    assert!(second == repeated && second != third && third.contains("done="), "{second} {third}");

    // A proxy has removed the port from the Host header.
    let proxied = "Host: localhost\r\nOrigin: http://localhost:8080\r\n";
    let url = "delete-quota?user=bob&quota=producer_byte_rate";
    let line = format!("POST /{url}");
    for forged in ["confirmed=yes", "confirmed=yes&submission=1"] {
        assert_eq!(send(site.http, &line, proxied, forged).status, 403);
    }
    let form =
        form_urlencoded::Serializer::new(String::new()).extend_pairs(site.get(url).hidden_fields()).finish();
    assert_eq!(
        send(site.http, &line, "Host: localhost\r\nOrigin: http://other.example:8080\r\n", &form).status,
        403
    );
    assert_eq!(send(site.http, &line, proxied, &form).status, 303);
}
