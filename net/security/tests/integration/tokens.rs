//! The validation of bearer tokens.

use std::time::Duration;

use ottla_base::types::Timestamp;
use ottla_harness::tokens::{AUDIENCE, ISSUER, Issuer};
use ottla_security::sasl::jwt::{KEYS_URL, Validator};
use serde_json::{Value, json};

const SETTINGS: [(&str, &str); 3] = [
    (KEYS_URL, "file:keys"),
    ("sasl.oauthbearer.expected.issuer", ISSUER),
    ("sasl.oauthbearer.expected.audience", AUDIENCE),
];
const NOW: Timestamp = Timestamp(1_000_000);

pub(crate) fn validator() -> Validator {
    let validator = Validator::new(&SETTINGS.into_iter().collect()).unwrap();
    validator.set_keys(Issuer::new(1).jwks().as_bytes()).unwrap();
    validator
}

fn claims() -> Value {
    json!({ "iss": ISSUER, "aud": ["other", AUDIENCE], "sub": "a", "exp": 1_060 })
}

#[test]
fn cve_2026_33557_keys_issuer_and_audience_are_required() {
    for (missing, _) in SETTINGS {
        assert!(
            Validator::new(&SETTINGS.into_iter().filter(|(key, _)| *key != missing).collect())
                .is_err_and(|why| why.starts_with(missing))
        );
    }
    let keyless = Validator::new(&SETTINGS.into_iter().collect()).unwrap();
    assert!(
        keyless
            .set_keys(
                br#"{"keys": [{"kty": "oct", "k": "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0"}]}"#
            )
            .is_err()
    );
    assert!(keyless.validate(&Issuer::new(1).token("a", 2_000_000), NOW).is_err());
}

#[test]
fn cve_2026_110985_every_claim_is_checked() {
    let with = |claim: &str, value: Value| {
        let mut claims = claims();
        claims[claim] = value;
        validator().validate(&Issuer::new(1).sign(&json!({ "alg": "EdDSA" }), &claims), NOW)
    };
    assert_eq!(with("nbf", json!(1_020)), Ok(("a".into(), Duration::from_secs(60))));
    assert_eq!(with("exp", json!(990)), Ok(("a".into(), Duration::from_secs(20))));
    assert!(with("exp", json!(1e300)).is_ok());
    for claim in ["iss", "aud", "sub", "exp", "nbf"] {
        assert!(with(claim, Value::Null).is_err() && with(claim, json!("")).is_err(), "{claim}");
    }
    for (claim, value) in [
        ("iss", json!([ISSUER])),
        ("aud", json!([])),
        ("exp", json!(970)),
        ("exp", json!(-1e300)),
        ("nbf", json!(1_031)),
    ] {
        assert!(with(claim, value).is_err(), "{claim}");
    }
}

#[test]
fn alg_none_and_foreign_signatures_are_refused() {
    let signed =
        |key, algorithm, id| Issuer::new(key).sign(&json!({ "alg": algorithm, "kid": id }), &claims());
    let unsigned = |token: String| token[..=token.rfind('.').unwrap()].to_owned();
    assert!(validator().validate(&signed(1, "EdDSA", "1"), NOW).is_ok());
    for token in [
        unsigned(signed(1, "none", "1")),
        unsigned(signed(1, "EdDSA", "1")),
        signed(1, "none", "1"),
        signed(1, "HS256", "1"),
        signed(1, "RS256", "1"),
        signed(2, "EdDSA", "1"),
        signed(2, "EdDSA", "2"),
    ] {
        assert!(validator().validate(&token, NOW).is_err(), "{token}");
    }
}
