//! Handshakes and transfers over a pipe in memory, and the formats of stores.

use std::{future, io, pin::pin, sync::Arc, task::Poll};

use bytes::{Bytes, BytesMut};
use futures_util::future::join;
use ottla_base::{
    env::{Chunk, OutQueue, Stream, mem::MemRegion, ready},
    types::Timestamp,
};
use ottla_security::{
    authority::Certified,
    tls::{ClientCertificate, Role, Tls, Transport, explain},
};
use parking_lot::Mutex;

const NOW: Timestamp = Timestamp(1_000_000);
const LATER: Timestamp = Timestamp(2_000_000);

/// One end of a connection that delivers at most `piece` bytes at a time. It wakes nobody, so it has to be polled.
pub(crate) struct Pipe {
    input: Arc<Mutex<BytesMut>>,
    pub(crate) output: Arc<Mutex<BytesMut>>,
    piece: usize,
}

pub(crate) fn pipes(piece: usize) -> [Pipe; 2] {
    let [a, b] = [Arc::default(), Arc::default()];
    [Pipe { input: Arc::clone(&a), output: Arc::clone(&b), piece }, Pipe { input: b, output: a, piece }]
}

impl Stream for Pipe {
    type Region = MemRegion;

    async fn recv(&self, buf: &mut BytesMut, max_bytes: usize) -> io::Result<usize> {
        future::poll_fn(|_| if self.input.lock().is_empty() { Poll::Pending } else { Poll::Ready(()) }).await;
        let mut input = self.input.lock();
        let count = input.len().min(self.piece).min(max_bytes).min(buf.capacity() - buf.len());
        buf.extend_from_slice(&input.split_to(count));
        Ok(count)
    }

    async fn send(&self, queue: &mut OutQueue<MemRegion>) -> io::Result<()> {
        while let Some(Chunk::Bytes(bytes)) = queue.pop_front() {
            self.output.lock().extend_from_slice(&bytes);
        }
        Ok(())
    }
}

fn finish<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    (0..100).find_map(|_| ready(&mut work)).expect("the work ends")
}

pub(crate) fn authority(name: &str) -> Certified {
    Certified::authority(name, Timestamp(0)..LATER).unwrap()
}

/// A side that trusts `authority`, and requires its peer's certificate.
pub(crate) fn side(role: Role, authority: &Certified, own: Option<&Certified>, more: &[(&str, &str)]) -> Tls {
    let store = own.map(Certified::key_store).unwrap_or_default();
    let settings = [
        ("ssl.truststore.certificates", &*authority.certificate),
        ("ssl.keystore.key", store.expose()),
        ("ssl.client.auth", "required"),
    ];
    Tls::load(role, &settings.iter().chain(more).copied().collect(), &|_| unreachable!()).unwrap()
}

pub(crate) fn issue(authority: &Certified, host: &str) -> Certified {
    authority.issue("a,b", &[host.into()], Timestamp(0)..LATER).unwrap()
}

fn connect(server: &Tls, client: &Tls, piece: usize) -> Result<[Transport<Pipe>; 2], String> {
    connect_at(server, client, "host", NOW, piece)
}

pub(crate) fn connect_at(
    server: &Tls,
    client: &Tls,
    host: &str,
    now: Timestamp,
    piece: usize,
) -> Result<[Transport<Pipe>; 2], String> {
    let [a, b] = pipes(piece);
    let (server, client) = (server.wrap(a, &[], "", now).unwrap(), client.wrap(b, &[], host, now).unwrap());
    let (accepted, connected) =
        finish(join(server.handshake(|_| future::ready(())), client.handshake(|_| future::ready(()))));
    connected.and(accepted).map(|()| [server, client]).map_err(|e| explain(&e).unwrap())
}

#[test]
fn bytes_arrive_whole_however_they_are_split() {
    let authority = authority("ca");
    let own = issue(&authority, "host");
    let sent: Bytes = (0..300_000u32).map(|n| (n % 251) as u8).collect();
    for (version, piece, room) in [
        ("TLSv1.3", 7, 100_000),
        ("TLSv1.3", usize::MAX, 3),
        ("TLSv1.2", 20_000, 16_385),
        ("TLSv1.3", usize::MAX, 1 << 20),
    ] {
        let [server, client] = [Role::Server, Role::Client]
            .map(|role| side(role, &authority, Some(&own), &[("ssl.enabled.protocols", version)]));
        let [server, client] = connect(&server, &client, piece).unwrap();
        assert_eq!(server.peer_subject().as_deref(), Some("CN=a\\,b"));
        assert!(
            ready(&mut pin!(server.recv(&mut BytesMut::with_capacity(9), 9))).is_none(),
            "a cancelled read takes nothing"
        );
        let (mut queue, mut received) = (OutQueue::default(), BytesMut::with_capacity(1 << 20));
        [sent.slice(..5), sent.slice(5..)].into_iter().for_each(|part| queue.push(Chunk::Bytes(part)));
        finish(client.send(&mut queue)).unwrap();
        drop(client);
        while 0 < finish(server.recv(&mut received, room)).unwrap() {}
        assert!(received == sent, "{version} {piece} {room}");
    }
}

#[test]
fn expired_foreign_and_missing_certificates_are_refused() {
    let ours = authority("ca");
    let (good, foreign, elsewhere) =
        (issue(&ours, "host"), issue(&authority("other"), "host"), issue(&ours, "elsewhere"));
    let expired = ours.issue("a", &["host".into()], Timestamp(0)..Timestamp(1_000)).unwrap();
    let only_for_clients = ours.issue("host", &[], Timestamp(0)..LATER).unwrap();
    let outcome = |server, client, more| {
        connect(
            &side(Role::Server, &ours, Some(server), &[]),
            &side(Role::Client, &ours, client, more),
            usize::MAX,
        )
        .map(drop)
    };
    for (server, client, why) in [
        (&good, None, "requires a client certificate"),
        (&good, Some(&foreign), "not signed"),
        (&good, Some(&expired), "expired"),
        (&foreign, Some(&good), "not signed"),
        (&expired, Some(&good), "expired"),
        (&elsewhere, Some(&good), "another host"),
        (&only_for_clients, Some(&good), "not acceptable"),
    ] {
        let refusal = outcome(server, client, &[]).unwrap_err();
        assert!(refusal.contains(why), "{refusal}");
    }
    let any_host = &[("ssl.endpoint.identification.algorithm", "")];
    assert!(
        outcome(&elsewhere, Some(&good), any_host).is_ok()
            && outcome(&foreign, Some(&good), any_host).is_err()
    );
}

#[test]
fn a_self_signed_certificate_works_if_it_is_trusted_itself() {
    let own = authority("host");
    let [server, client] = [Role::Server, Role::Client].map(|role| side(role, &own, Some(&own), &[]));
    assert_eq!(connect(&server, &client, usize::MAX).err(), None);
}

#[test]
fn stores_are_recognized_by_their_contents() {
    use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
    let (own, other) = (authority("own"), authority("other"));
    let load = |bytes: &[u8], password| {
        let settings = [("ssl.keystore.location", "a.jks"), ("ssl.keystore.password", password)];
        Tls::load(Role::Server, &settings.into_iter().collect(), &|_| Ok(bytes.into()))
    };
    let der = |text: &str| pem::parse(text).unwrap().into_contents();
    let mut store = KeyStore::new();
    let chain = PrivateKeyChain::new(
        vec![1u8],
        PrivateKey::from_der(&der(own.key.expose())).unwrap(),
        [Certificate::from_der(&der(&own.certificate)).unwrap()],
    );
    store.add_entry("own", KeyStoreEntry::PrivateKeyChain(chain));
    let (pkcs12, text) = (store.writer("secret").write().unwrap(), own.key_store().expose().clone());
    for bytes in [
        pkcs12.clone(),
        text.replace('\n', " ").into(),
        format!("\u{feff}Bag Attributes\r\n{}", text.replace('\n', "\r\n")).into(),
        (other.certificate.clone() + &text).into(),
    ] {
        assert_eq!(load(&bytes, "secret").unwrap().expiries()[0].subject, "CN=own");
    }
    let tls = load(&pkcs12, "secret").unwrap();
    for (bytes, why) in [
        (b"\xce\xce\xce\xce\0\0\0\x02".into(), "-srcstoretype JCEKS -srckeystore 'a.jks'"),
        (Vec::new(), "neither PEM nor"),
        (text[..text.len() - 60].into(), "truncated"),
        (own.certificate.clone().into(), "no private key"),
        ((other.certificate.clone() + own.key.expose()).into(), "does not belong"),
    ] {
        assert!(tls.reload(&|_| Ok(bytes.clone())).unwrap_err().contains(why), "{why}");
    }
    assert_eq!(tls.reload(&|_| Ok(pkcs12.clone())), Ok(false));
    assert!(load(&pkcs12, "wrong").is_err_and(|why| why.contains("check ssl.keystore.password")));
}

#[test]
fn a_client_certificate_is_trusted_until_it_expires() {
    let ca = authority("ca");
    let server = Arc::new(side(Role::Server, &ca, Some(&issue(&ca, "host")), &[]));
    let end = Timestamp(NOW.0 + 5_000);
    let own = ca.issue("client", &[], Timestamp(0)..end).unwrap();
    let sides = connect(&server, &side(Role::Client, &ca, Some(&own), &[]), usize::MAX).unwrap();
    let mut certificate = ClientCertificate::of(&sides[0], &server).unwrap();
    assert!(certificate.is_trusted(NOW) && certificate.is_trusted(end));
    assert!(!certificate.is_trusted(Timestamp(end.0 + 1_000)));
}
