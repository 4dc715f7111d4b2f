//! Mutates valid inputs of each parser. None may panic, and no changed proof or token may be accepted.
//!
//! `FUZZ_ROUNDS=100 FUZZ_SEED=7 cargo test -p ottla-security fuzz` searches longer.

use std::{future, pin::pin};

use bytes::BytesMut;
use ottla_base::{
    env::{Chunk, OutQueue, Stream, ready},
    types::Timestamp,
};
use ottla_harness::{mutation::Mutator, tokens::Issuer};
use ottla_security::{
    sasl::{Credential, Jaas, Mechanism, Scram, client::ScramClient, initial_users},
    tls::{MappingRules, Role, Tls, subject},
};

use crate::{
    sasl::{CHALLENGE, FIRST, NONCE, Node, PROOF, server},
    tls::{authority, issue, pipes, side},
    tokens::validator,
};

#[test]
fn sasl_messages() {
    let (node, mut server, mut mutator) = (Node::new(), server(), Mutator::default());
    server.tokens = Some(validator().into());
    mutator.each(FIRST, 5_000, |first| assert!(node.scram(first, PROOF.as_bytes()).is_err()));
    mutator.each(PROOF, 5_000, |proof| assert!(node.scram(FIRST.as_bytes(), proof).is_err()));
    mutator.each("user\0user\0pencil", 5_000, |message| {
        assert!(server.begin(Mechanism::Plain, message, &node).is_err() || message == b"\0user\0pencil")
    });
    let token = Issuer::new(1).token("user", 60_000);
    mutator.each(format!("n,a=user,\x01auth=Bearer {token}\x01a=b\x01\x01"), 5_000, |message| {
        assert!(
            server.begin(Mechanism::OAuthBearer, message, &node).is_err()
                || String::from_utf8_lossy(message).contains(&token)
        )
    });
    let client = ScramClient::new(Scram::Sha256, "user", "pencil".into());
    mutator.each(CHALLENGE, 1_000, |challenge| {
        assert!(!client.prove(NONCE, challenge).is_ok_and(|(proof, _)| proof == PROOF))
    });
}

#[test]
fn settings_and_files() {
    let (mut mutator, own, validator, text) =
        (Mutator::default(), authority("a,b"), validator(), |bytes: &[u8]| {
            String::from_utf8_lossy(bytes).into_owned()
        });
    mutator.parser(Jaas::scram_login("a", &"é\"b".into()).expose(), 10_000, |bytes| {
        text(bytes).parse::<Jaas>().is_ok()
    });
    mutator.parser(r"RULE:^CN=(.*?),é\/$/$1\$${a}/L, DEFAULT", 2_000, |bytes| {
        text(bytes).parse::<MappingRules>().is_ok_and(|rules| rules.user("CN=a,é/").is_some())
    });
    let stored = Credential::of_password(Scram::Sha256, &"a".into(), b"s", 4_096).encode();
    mutator.parser(format!("SCRAM-SHA-256=[name=\"é\",{}];", stored.expose()), 5_000, |bytes| {
        initial_users(&text(bytes), String::new).is_ok()
    });
    mutator.parser(Issuer::new(1).jwks(), 5_000, |bytes| validator.set_keys(bytes).is_ok());
    mutator.parser(pem::parse(&own.certificate).unwrap().contents(), 5_000, |bytes| subject(bytes).is_some());
    mutator.parser(own.key_store().expose(), 2_000, |bytes| {
        Tls::load(
            Role::Server,
            &[("ssl.keystore.location", "a")].into_iter().collect(),
            &|_| Ok(bytes.into()),
        )
        .is_ok()
    });
}

/// The server is also used for sending after each failure, and dropped, because both process the received records again.
#[test]
fn tls_records() {
    let (authority, now) = (authority("ca"), Timestamp(1_000_000));
    let [server, client] = [Role::Server, Role::Client]
        .map(|role| side(role, &authority, Some(&issue(&authority, "host")), &[]));
    let [pipe, _] = pipes(1);
    let (output, client) = (pipe.output.clone(), client.wrap(pipe, &[], "host", now).unwrap());
    ready(&mut pin!(client.handshake(|_| future::ready(()))));
    let hello = output.lock().split();
    // The hello in many records, and a record that cannot be decrypted.
    let records =
        hello[5..].chunks(100).flat_map(|part| [&hello[..3], &[0, part.len() as u8], part].concat());
    Mutator::default().each(
        records.chain([23, 3, 3, 0, 20]).chain([0; 20]).collect::<Vec<u8>>(),
        2_000,
        |bytes| {
            let [near, far] = pipes(1 + bytes.len() % 300);
            far.output.lock().extend_from_slice(bytes);
            let server = server.wrap(near, &[], "", now).unwrap();
            assert!(!matches!(ready(&mut pin!(server.handshake(|_| future::ready(())))), Some(Ok(()))));
            assert!(!matches!(
                ready(&mut pin!(server.recv(&mut BytesMut::with_capacity(9), 9))),
                Some(Ok(1..))
            ));
            let mut queue = OutQueue::default();
            queue.push(Chunk::Bytes("secret".into()));
            assert!(matches!(ready(&mut pin!(server.send(&mut queue))), Some(Err(_))));
        },
    );
}
