//! Brokers' addresses as people write them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{
    collect::CollectTree,
    env::net::{split_listener, split_port},
};

use crate::ClientError;

use std::net::{Ipv4Addr, Ipv6Addr};

/// The port that Kafka's brokers listen on, unless somebody says otherwise.
const PORT: u16 = 9092;

/// An address with a port: Kafka's, if it has none. An IPv6 address gets its brackets.
pub(crate) fn with_port(address: &str) -> String {
    let address = address.trim();
    // Settings of Kafka name a listener so. Another protocol stays, and is refused: nobody's records go out in plain text by that.
    let address = match split_listener(address) {
        Some((protocol, address)) if protocol.eq_ignore_ascii_case("PLAINTEXT") => address,
        Some(_) => return address.to_owned(),
        None => address,
    };
    match address.matches(':').count() {
        0 => format!("{address}:{PORT}"),
        1 => address.to_owned(),
        _ if address.ends_with(']') => format!("{address}:{PORT}"),
        _ if address.starts_with('[') => address.to_owned(),
        _ => format!("[{address}]:{PORT}"),
    }
}

/// Whether a text is the address of a host, with its port.
pub(crate) fn is_one(address: &str) -> bool {
    let (host, port) = split_port(address);
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(host) => host.split('%').next().is_some_and(|host| host.parse::<Ipv6Addr>().is_ok()),
        // A number alone is a port without its host.
        None if host.chars().all(|c| c.is_ascii_digit() || c == '.') => host.parse::<Ipv4Addr>().is_ok(),
        None => !host.contains(|c: char| c.is_whitespace() || matches!(c, '/' | ';' | ':')),
    };
    is_host && port.is_some_and(|port| port != 0)
}

/// Why a text is the address of no broker.
pub(crate) fn refusal(address: &str) -> String {
    match split_listener(address) {
        Some((protocol, _)) => {
            format!("'{address}': give host:port alone, and {protocol} as security.protocol")
        }
        None => format!("'{address}' is not the address of a broker: use host:port"),
    }
}

/// The error that names each address with its last failure. An address without one has not answered yet.
pub(crate) fn unreachable(addresses: &[String], failures: &BTreeMap<String, ClientError>) -> ClientError {
    // Wrong credentials are the cause, even if other brokers are down.
    let is_refusal =
        |e: &&ClientError| matches!(e, ClientError::Misuse(_) | ClientError::Broker(..)) && !e.is_retriable();
    if let Some(refusal) = addresses.iter().filter_map(|address| failures.get(address)).find(is_refusal) {
        return refusal.clone();
    }
    let why = |address: &String| match failures.get(address) {
        Some(ClientError::Connect(why)) => why.clone(),
        Some(e) => format!("{address}: {e}"),
        None => format!("{address}: no answer"),
    };
    let whys: BTreeSet<String> = addresses.iter().map(why).collect_tree();
    match whys.is_empty() {
        true => ClientError::Connect("no address is given".into()),
        false => ClientError::Connect(Vec::from_iter(whys).join("; ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_is_missing_is_kafkas() {
        for (given, meant) in [
            ("broker-1", "broker-1:9092"),
            (" 127.0.0.1 ", "127.0.0.1:9092"),
            ("broker-1:9093", "broker-1:9093"),
            ("PLAINTEXT://broker-1:9093", "broker-1:9093"),
            ("::1", "[::1]:9092"),
            ("[::1]", "[::1]:9092"),
            ("[::1]:9093", "[::1]:9093"),
        ] {
            assert_eq!(with_port(given), meant);
            assert!(is_one(meant), "{meant}");
        }
    }

    #[test]
    fn what_is_no_address_is_refused() {
        for given in [
            "9092",
            "host:1:2",
            "a b:1",
            "broker:0",
            "broker:x",
            "SSL://broker:9093",
            ":9092",
            "127.0.0.1.9092",
        ] {
            assert!(!is_one(&with_port(given)), "{given}");
        }
        for given in ["http://127.0.0.1:9092", "http://broker"] {
            assert!(refusal(&with_port(given)).starts_with(&format!("'{given}'")), "{given}");
        }
    }
}
