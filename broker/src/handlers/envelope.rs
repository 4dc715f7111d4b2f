//! The identity of a client in a request that a broker forwards to the controller (KIP-590).
//!
//! `request_principal` is one byte of flags followed by the principal, and `client_host_address` is text. The flags say how the
//! broker's configuration treats the principal. A controller without an authorizer goes by them, so that it cannot open what
//! its brokers protect.
//!
//! Each of the user's groups follows the principal, after a separator.

use bytes::Bytes;
use ottla_core::acl::ANONYMOUS;
use ottla_net::messages::generated::envelope::EnvelopeRequest;

use super::request::Origin;
use crate::{common::topology::ListenerType, security::setup::NodeSecurity};

/// This byte is never part of UTF-8. So a controller that knows no groups refuses the request, and cannot
/// overlook an ACL that denies one.
const SEPARATOR: u8 = 0xff;
const HAS_AUTHORIZER: u8 = 1;
const IS_UNRESTRICTED: u8 = 2;
const IS_ALLOWED_WITHOUT_ACL: u8 = 4;

pub(super) fn seal(frame: Bytes, origin: &Origin) -> EnvelopeRequest {
    let requester = &origin.requester;
    let flags = [
        (origin.has_authorizer, HAS_AUTHORIZER),
        (requester.is_unrestricted, IS_UNRESTRICTED),
        (requester.is_allowed_without_acl, IS_ALLOWED_WITHOUT_ACL),
    ];
    let flags: u8 = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum();
    let mut principal = [&[flags], requester.principal.as_bytes()].concat();
    principal.extend(requester.groups().flat_map(|group| [SEPARATOR].into_iter().chain(group.bytes())));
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
    let mut names = principal.split(|byte| *byte == SEPARATOR).map(|name| str::from_utf8(name).ok());
    let principal = names.next()??;
    let groups = names.map(|name| name.map(str::to_owned)).collect::<Option<Vec<_>>>()?;
    let host = str::from_utf8(&envelope.client_host_address).ok()?;
    ottla_core::planted!("acl/forwards-as-the-broker": principal = &outer.requester.principal);
    let mut origin = Origin::new(host, outer.listener.clone(), ListenerType::Clients, &security.policy);
    (origin.is_forwarded, origin.requester) = (true, security.policy.member(principal, &groups, host));
    if !origin.has_authorizer || security.is_migrating && principal == ANONYMOUS {
        origin.has_authorizer |= flags & HAS_AUTHORIZER != 0;
        origin.requester.is_unrestricted = flags & IS_UNRESTRICTED != 0;
        origin.requester.is_allowed_without_acl = flags & IS_ALLOWED_WITHOUT_ACL != 0;
    }
    Some(origin)
}
