//! PLAIN and SCRAM, and the settings that configure them.

use base64::prelude::*;
use ottla_base::{secret::Secret, types::Timestamp};
use ottla_security::sasl::{
    Credential, Jaas, Mechanism, Scram,
    client::ScramClient,
    initial_users,
    server::{Context, Failure, Server, Step},
};

// The example of RFC 7677, section 3.
pub(crate) const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
pub(crate) const CHALLENGE: &str =
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
pub(crate) const PROOF: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
const SIGNATURE: &str = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";
pub(crate) const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SCRAM: Mechanism = Mechanism::Scram(Scram::Sha256);

pub(crate) struct Node(Credential);

impl Node {
    pub(crate) fn new() -> Node {
        Node(Credential::of_password(
            Scram::Sha256,
            &"pencil".into(),
            &BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap(),
            4_096,
        ))
    }

    /// The replies of an exchange that succeeds.
    pub(crate) fn scram(&self, first: &[u8], last: &[u8]) -> Result<[String; 2], Failure> {
        let Step::Challenge(challenge, pending) = server().begin(SCRAM, first, self)? else {
            panic!("done without a proof")
        };
        let Step::Done(signature, _) = pending.finish(last, self)? else { panic!("a third message") };
        Ok([challenge, signature])
    }
}

impl Context for Node {
    fn now(&self) -> Timestamp {
        Timestamp(0)
    }

    fn nonce(&self) -> String {
        "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".into()
    }

    fn credential(&self, user: &str, _: Scram) -> Option<Credential> {
        Credential::decode(&self.0.encode()).filter(|_| user == "user")
    }

    fn decoy_key(&self) -> Secret<Vec<u8>> {
        Secret::new(vec![7; 16])
    }
}

pub(crate) fn server() -> Server {
    let mut server = Server::default();
    server.mechanisms = Mechanism::VALUES.into();
    server.plain_users = [("user".into(), "pencil".into()), ("blank".into(), "".into())].into();
    server
}

#[test]
fn both_sides_follow_rfc_7677() {
    assert_eq!(Node::new().scram(FIRST.as_bytes(), PROOF.as_bytes()).unwrap(), [CHALLENGE, SIGNATURE]);
    let client = ScramClient::new(Scram::Sha256, "user", "pencil".into());
    let (proof, signature) = client.prove(NONCE, CHALLENGE.as_bytes()).unwrap();
    assert_eq!([client.first(NONCE), proof], [FIRST, PROOF]);
    assert!(signature.is_in(SIGNATURE.as_bytes()) && !signature.is_in(b"v=") && !signature.is_in(b""));
}

#[test]
fn cve_2024_56128_a_wrong_nonce_is_refused() {
    for proof in
        [PROOF.replace("$k0", "$k1"), PROOF.replace("r=", "r=x"), PROOF.replace(&Node::new().nonce(), "")]
    {
        assert_eq!(
            Node::new().scram(FIRST.as_bytes(), proof.as_bytes()).unwrap_err().reason,
            "the nonce is wrong"
        );
    }
}

#[test]
fn cve_2026_10143_a_client_bounds_what_a_broker_asks_for() {
    let client = ScramClient::new(Scram::Sha256, "user", "pencil".into());
    for (from, to) in [("4096", "1"), ("4096", "16385"), ("4096", "4000000000"), ("r=rOpr", "r=xOpr")] {
        assert!(client.prove(NONCE, CHALLENGE.replace(from, to).as_bytes()).is_err(), "{to}");
    }
}

#[test]
fn cve_2017_12610_a_foreign_authorization_id_is_refused() {
    let mut server = server();
    server.tokens = Some(crate::tokens::validator().into());
    let token = ottla_harness::tokens::Issuer::new(1).token("user", 60_000);
    for (id, is_accepted) in [("user", true), ("admin", false)] {
        for (mechanism, message) in [
            (Mechanism::Plain, format!("{id}\0user\0pencil")),
            (SCRAM, format!("n,a={id},n=user,r=x")),
            (Mechanism::OAuthBearer, format!("n,a={id},\x01auth=Bearer {token}\x01\x01")),
        ] {
            assert_eq!(
                server.begin(mechanism, message.as_bytes(), &Node::new()).is_ok(),
                is_accepted,
                "{mechanism} {id}"
            );
        }
    }
}

/// The comparison's timing is not measured. Passwords are only reachable as a `Secret`, whose equality takes constant time.
#[test]
fn cve_2021_38153_only_the_whole_password_is_accepted() {
    let accepts =
        |user, password: &str| server().check_password(user, &password.into(), &Node::new()).is_ok();
    assert!(accepts("user", "pencil"));
    for (user, password) in
        [("user", "penci"), ("user", "pencil "), ("user", ""), ("blank", ""), ("unknown", "")]
    {
        assert!(!accepts(user, password), "{user} {password}");
    }
}

#[test]
fn an_unknown_user_gets_a_stable_challenge() {
    let challenge =
        |user: &str| match server().begin(SCRAM, format!("n,,n={user},r=x").as_bytes(), &Node::new()) {
            Ok(Step::Challenge(text, _)) => text,
            _ => panic!("the user's absence shows"),
        };
    assert!(challenge("a") == challenge("a") && challenge("a") != challenge("b"));
}

#[test]
fn cve_2025_27818_no_other_login_module_is_accepted() {
    for module in ["JndiLoginModule", "LdapLoginModule"] {
        assert!(
            format!("com.sun.security.auth.module.{module} required;")
                .parse::<Jaas>()
                .is_err_and(|why| why.contains("must be"))
        );
    }
}

#[test]
fn passwords_keep_their_special_characters_and_stay_out_of_errors() {
    let password = "canary \"'\\;=,]ü";
    let login = Jaas::scram_login("a=b", &password.into());
    assert_eq!(login.expose().parse::<Jaas>().unwrap().get("password"), Some(password));
    for end in 0..login.expose().len() {
        assert!(
            login
                .expose()
                .get(..end)
                .is_none_or(|cut| cut.parse::<Jaas>().is_err_and(|why| !why.contains("canary")))
        );
    }
    let users = initial_users(
        "SCRAM-SHA-256=[name=a,password=\"x,];\"]; SCRAM-SHA-512=[name=b,iterations=8192,password=y]",
        || "salt".into(),
    )
    .unwrap();
    assert!(
        users[0].2.encode()
            == Credential::of_password(Scram::Sha256, &"x,];".into(), b"salt", 4_096).encode()
    );
    assert_eq!((&*users[1].0, users[1].1, users[1].2.iterations), ("b", Scram::Sha512, 8_192));
    assert!(
        initial_users("SCRAM-SHA-256=[name=a,password=x,canary]", String::new)
            .is_err_and(|why| !why.contains("canary"))
    );
}
