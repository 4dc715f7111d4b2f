//! What the metadata log and its snapshots hold besides topics: users, ACLs, quotas and settings.

use ottla_harness::refused;
use serde_json::Value as Json;

use super::site::{ANY, Site, assert_row, for_each_archive};

/// A command to the listener with SASL, with the credentials in one of the archive's files.
fn as_user(site: &Site, login: &str, line: &str) -> String {
    format!("{line} -b 127.0.0.1:{} --command-config {login}.properties", site.main.sasl)
}

#[test]
fn users_log_in_and_acls_decide() {
    for_each_archive(ANY, |site| {
        site.start();
        let alice = |line: &str| as_user(site, "alice-SCRAM-SHA-512", line);
        let refusal = |line: String| refused(&mut site.command(&line)).1;
        // A prefix allows this topic.
        assert_eq!(site.run(&alice("consume plain -n 1")), "plain-0\n");
        assert_eq!(site.run(&as_user(site, "alice-SCRAM-SHA-256", "consume plain -n 1")), "plain-0\n");
        let with_profile = format!("consume plain -n 1 --profile alice -b 127.0.0.1:{}", site.main.sasl);
        assert_eq!(site.run(&with_profile), "plain-0\n");
        let said = refusal(as_user(site, "removed-SCRAM-SHA-256", "consume plain -n 1"));
        assert!(said.contains("SASL_AUTHENTICATION_FAILED"), "{said}");

        // One ACL allows `codecs`, and one denies it to this host. The one for all topics was deleted.
        for topic in ["codecs", "journaled"] {
            let said = refusal(alice(&format!("consume {topic} -n 1")));
            assert!(said.contains("TOPIC_AUTHORIZATION_FAILED"), "{said}");
        }
        site.run("acl delete alice --topic codecs --permission deny --yes");
        site.await_lines(&alice("consume codecs -p 0 -n 1"), "none-0");
    });
}

#[test]
fn quotas_and_dynamic_settings_keep_their_values() {
    for_each_archive(ANY, |site| {
        site.start();
        site.run("quota set --user bob producer_byte_rate=5000000");
        let quotas = site.json("quota list");
        for (name, rate) in site.inputs["quotas"].as_object().unwrap() {
            let is_it = |row: &Json| row["quota"] == *name && row["rate"].as_f64() == rate.as_f64();
            assert!(quotas.as_array().unwrap().iter().any(is_it), "{name} is not {rate}: {quotas}");
        }
        for (line, inputs) in
            [("cluster config", "broker_settings"), ("group config consumer-readers", "group_settings")]
        {
            let table = site.run(line);
            for (name, value) in site.inputs[inputs].as_object().unwrap() {
                assert_row(&table, &[name, value.as_str().unwrap()]);
            }
        }
    });
}
