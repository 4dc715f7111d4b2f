//! The identity of a client in a request that a broker forwards to the controller (KIP-590).
//!
//! `request_principal` is one byte of flags followed by the principal, and `client_host_address` is text. The flags say how the
//! broker's configuration treats the principal. A controller without an authorizer goes by them, so that it cannot open what
//! its brokers protect.
//!
//! Each of the user's groups follows the principal, after a separator. So does each address for which a service relays the
//! request, behind a byte that marks it.

use bytes::Bytes;
use ottla_core::{
    acl::{ANONYMOUS, Acls},
    relay,
};
use ottla_net::messages::generated::envelope::EnvelopeRequest;

use super::request::Origin;
use crate::{common::topology::ListenerType, security::setup::NodeSecurity};

/// This byte is never part of UTF-8. So a controller that knows no groups refuses the request, and cannot
/// overlook an ACL that denies one.
const SEPARATOR: u8 = 0xff;
/// This byte is no part of UTF-8 either.
const ADDRESS: u8 = 0xfe;
const HAS_AUTHORIZER: u8 = 1;
const IS_UNRESTRICTED: u8 = 2;
const IS_ALLOWED_WITHOUT_ACL: u8 = 4;

pub(super) fn seal(frame: Bytes, origin: &Origin, acls: &Acls) -> EnvelopeRequest {
    let requester = &origin.requester;
    let flags = [
        (origin.has_authorizer, HAS_AUTHORIZER),
        (requester.is_unrestricted, IS_UNRESTRICTED),
        (requester.is_allowed_without_acl, IS_ALLOWED_WITHOUT_ACL),
    ];
    let flags: u8 = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum();
    let mut principal = [&[flags], requester.principal.as_bytes()].concat();
    principal.extend(requester.groups().flat_map(|group| [SEPARATOR].into_iter().chain(group.bytes())));
    // An older controller refuses these addresses, so they are sent only if they can matter.
    for address in requester.relayed_for().iter().filter(|_| acls.denies_addresses()) {
        principal.extend([SEPARATOR, ADDRESS].into_iter().chain(address.to_string().bytes()));
    }
    EnvelopeRequest {
        request_data: frame,
        request_principal: Some(principal.into()),
        client_host_address: requester.host.clone().into(),
    }
}

/// The origin of the request inside an envelope that has come from `outer`.
pub(super) fn open(envelope: &EnvelopeRequest, outer: &Origin, security: &NodeSecurity) -> Option<Origin> {
    // Releases without security name nobody.
    let (flags, principal) = envelope
        .request_principal
        .as_deref()
        .and_then(<[u8]>::split_first)
        .unwrap_or((&IS_UNRESTRICTED, ANONYMOUS.as_bytes()));
    let mut parts = principal.split(|byte| *byte == SEPARATOR);
    let principal = str::from_utf8(parts.next()?).ok()?;
    let mut groups = Vec::new();
    let mut addresses = Vec::new();
    for part in parts {
        match part.strip_prefix(&[ADDRESS]) {
            Some(address) => addresses.push(relay::address(str::from_utf8(address).ok()?)?),
            None => groups.push(str::from_utf8(part).ok()?.to_owned()),
        }
    }
    let host = str::from_utf8(&envelope.client_host_address).ok()?;
    ottla_core::planted!("acl/forwards-as-the-broker": principal = &outer.requester.principal);
    let mut origin = Origin::new(host, outer.listener.clone(), ListenerType::Clients, &security.policy);
    (origin.is_forwarded, origin.requester) = (true, security.policy.member(principal, &groups, host));
    origin.requester.relay_for(addresses);
    if !origin.has_authorizer || security.is_migrating && principal == ANONYMOUS {
        origin.has_authorizer |= flags & HAS_AUTHORIZER != 0;
        origin.requester.is_unrestricted = flags & IS_UNRESTRICTED != 0;
        origin.requester.is_allowed_without_acl = flags & IS_ALLOWED_WITHOUT_ACL != 0;
    }
    Some(origin)
}
