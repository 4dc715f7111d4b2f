//! Requests and responses without their types.
//!
//! Code that waits, retries or looks for a broker uses these, so that it is compiled once and not for each kind of message.

use bytes::Bytes;
use ottla_net::{
    header::is_flexible,
    messages::ApiKey,
    wire::{Message, Reader, Writer},
};

use crate::ClientError;

/// An API, and the last version of it that this client uses.
#[derive(Clone, Copy)]
pub(crate) struct UpTo(pub(crate) ApiKey, pub(crate) i16);

impl UpTo {
    /// Any version that both sides know.
    pub(crate) fn latest(key: ApiKey) -> UpTo {
        UpTo(key, i16::MAX)
    }
}

/// The part of [`Message`] that a trait object can have.
pub(crate) trait Encode {
    fn write_to(&self, w: &mut Writer<'_>, version: i16);
}

impl<Q: Message> Encode for Q {
    fn write_to(&self, w: &mut Writer<'_>, version: i16) {
        self.encode(w, version);
    }
}

/// A request that can be encoded in any version.
pub(crate) type Request<'a> = &'a (dyn Encode + Sync);

/// A response that is not decoded yet.
pub(crate) struct Response {
    pub(crate) key: ApiKey,
    pub(crate) version: i16,
    pub(crate) frame: Bytes,
}

impl Response {
    pub(crate) fn decode<A: Message>(self) -> Result<A, ClientError> {
        decode(self.key, self.version, self.frame)
    }
}

/// Reads a response's frame.
pub(crate) fn decode<A: Message>(key: ApiKey, version: i16, frame: Bytes) -> Result<A, ClientError> {
    let (mut r, version) = skip_header(key, version, frame)?;
    A::decode(&mut r, version).map_err(|_| ClientError::Decode)
}

/// Returns a reader at the response's body, and the version that the body has.
fn skip_header(key: ApiKey, version: i16, frame: Bytes) -> Result<(Reader, i16), ClientError> {
    let flexible = is_flexible(key, version);
    let mut r = Reader::new(frame, false);
    let header = r.i32().and_then(|_| {
        r.set_flexible(flexible && key != ApiKey::ApiVersions);
        r.skip_tags()
    });
    header.map_err(|_| ClientError::Decode)?;
    r.set_flexible(flexible);
    if key == ApiKey::ApiVersions && version != 0 {
        // A broker that does not know the version answers in the oldest (KIP-511).
        let error = r.clone().i16().unwrap_or_default();
        if error == ottla_base::errors::ErrorCode::UnsupportedVersion.code() {
            r.set_flexible(false);
            return Ok((r, 0));
        }
    }
    Ok((r, version))
}
