//! How a service that logs in for a user, such as the console, names that user's address.
//!
//! The address goes into the client id of the SASL requests, or into an HTTP header. Ottla applies the `Deny`
//! ACLs of that address besides those of the connection's own. It grants nothing by it, so a false claim gains
//! nothing. Apache Kafka ignores it.

use core::net::IpAddr;

/// The HTTP header with the address.
pub const HEADER: &str = "ottla-relayed-for";
const SEPARATOR: &str = " relayed-for=";
/// The maximum number of relayed addresses. The longest real chain is the console and then a registry, and
/// each address adds to the cost of every authorization.
const ADDRESSES_MAX: usize = 4;

/// Returns the client id for a login on behalf of `addresses`.
pub fn client_id(own: &str, addresses: &[IpAddr]) -> String {
    addresses.iter().fold(own.to_owned(), |id, address| format!("{id}{SEPARATOR}{address}"))
}

/// Returns the addresses that a [`client_id`] names.
pub fn addresses(client_id: &str) -> impl Iterator<Item = IpAddr> {
    client_id.split(SEPARATOR).skip(1).take(ADDRESSES_MAX).filter_map(address)
}

/// Reads an address. An IPv4-mapped one becomes IPv4, as in ACLs.
pub fn address(text: &str) -> Option<IpAddr> {
    text.parse().ok().map(|address: IpAddr| address.to_canonical())
}
