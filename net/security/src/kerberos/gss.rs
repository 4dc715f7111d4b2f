//! A safe security context of GSSAPI.
//!
//! In every call, the handles belong to the context or are null, the input buffers outlive the call, and a
//! null pointer stands only for a parameter that RFC 2744 makes optional.
#![allow(unsafe_code)]

use std::{
    ffi::{CStr, c_int},
    ptr::{null, null_mut},
    slice,
};

use super::{
    error::Error,
    library::{Buffer, Handle, Library, Oid, OidSet, Store, c_string, library},
};

const NONE: Handle = null_mut();
const KERBEROS: Oid = oid(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// The types of the names `kafka/host@REALM` and `kafka@host`.
const PRINCIPAL_NAME: Oid = oid(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");
const SERVICE_NAME: Oid = oid(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04");
const COMPLETE: u32 = 0;
const CONTINUE_NEEDED: u32 = 1;
/// Mutual authentication, sequence checks and integrity. Credentials are never delegated.
const REQUESTED_FLAGS: u32 = 2 | 8 | 32;

const fn oid(bytes: &'static [u8]) -> Oid {
    Oid { length: bytes.len() as u32, elements: bytes.as_ptr() }
}

fn input(bytes: &[u8]) -> Buffer {
    Buffer { length: bytes.len(), value: bytes.as_ptr() }
}

/// `gss_cred_usage_t`.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Initiator = 1,
    Acceptor = 2,
}

/// One side of an authentication.
pub(super) struct Context {
    library: &'static Library,
    own_name: Handle,
    peer_name: Handle,
    credential: Handle,
    handle: Handle,
}

// SAFETY: the library's objects may move between threads.
unsafe impl Send for Context {}
// SAFETY: every method needs `&mut self`.
unsafe impl Sync for Context {}

impl Context {
    /// Acquires the credentials of `principal`, or the default ones. `store` names keytabs and ticket caches.
    pub(super) fn new(
        role: Role,
        principal: Option<&str>,
        store: &[(&CStr, &str)],
    ) -> Result<Context, Error> {
        let library = library()?;
        let mut context =
            Context { library, own_name: NONE, peer_name: NONE, credential: NONE, handle: NONE };
        if let Some(principal) = principal {
            context.own_name = import_name(library, principal, &PRINCIPAL_NAME)?;
        }
        let values = store.iter().map(|(_, value)| c_string(value)).collect::<Result<Vec<_>, _>>()?;
        let pairs: Vec<_> =
            store.iter().zip(&values).map(|((key, _), value)| [key.as_ptr(), value.as_ptr()]).collect();
        let store = Store { count: pairs.len() as u32, elements: pairs.as_ptr() };
        let store = (!pairs.is_empty()).then_some(&store);
        let mechanism = KERBEROS;
        let mechanisms = OidSet { count: 1, elements: &raw const mechanism };
        // SAFETY: see the module's comment.
        call(library, COMPLETE, |minor, _| unsafe {
            (library.gss_acquire_cred_from)(
                minor,
                context.own_name,
                0,
                &mechanisms,
                role as c_int,
                store,
                &mut context.credential,
                NONE,
                NONE,
            )
        })?;
        Ok(context)
    }

    /// Returns the client's first token. This may ask the KDC. With `resolves_host`, krb5.conf decides the
    /// host's canonical name and its realm.
    pub(super) fn initiate(
        &mut self,
        service: &str,
        host: &str,
        resolves_host: bool,
    ) -> Result<Vec<u8>, Error> {
        self.peer_name = if resolves_host {
            import_name(self.library, &format!("{service}@{host}"), &SERVICE_NAME)?
        } else {
            // With an empty realm, the client's KDC refers it to the right one.
            import_name(self.library, &format!("{service}/{host}@"), &PRINCIPAL_NAME)?
        };
        self.step(&[], CONTINUE_NEEDED)
    }

    /// Verifies the server's reply to that token.
    pub(super) fn verify_server(&mut self, token: &[u8]) -> Result<Vec<u8>, Error> {
        self.step(token, COMPLETE)
    }

    fn step(&mut self, token: &[u8], expected: u32) -> Result<Vec<u8>, Error> {
        // SAFETY: see the module's comment.
        call(self.library, expected, |minor, output| unsafe {
            (self.library.gss_init_sec_context)(
                minor,
                self.credential,
                &mut self.handle,
                self.peer_name,
                &KERBEROS,
                REQUESTED_FLAGS,
                0,
                NONE,
                &input(token),
                NONE,
                output,
                NONE,
                NONE,
            )
        })
    }

    /// Verifies a client's first token. Returns its principal, and the reply if it has asked for one.
    pub(super) fn accept(&mut self, token: &[u8]) -> Result<(String, Vec<u8>), Error> {
        let library = self.library;
        // SAFETY: see the module's comment.
        let reply = call(library, COMPLETE, |minor, output| unsafe {
            (library.gss_accept_sec_context)(
                minor,
                &mut self.handle,
                self.credential,
                &input(token),
                NONE,
                &mut self.peer_name,
                NONE,
                output,
                NONE,
                NONE,
                NONE,
            )
        })?;
        // SAFETY: see the module's comment.
        let name = call(library, COMPLETE, |minor, output| unsafe {
            (library.gss_display_name)(minor, self.peer_name, output, NONE)
        })?;
        Ok((String::from_utf8(name).map_err(|_| Error::new("the principal is not UTF-8"))?, reply))
    }

    /// Signs a message.
    pub(super) fn wrap(&mut self, message: &[u8]) -> Result<Vec<u8>, Error> {
        // SAFETY: see the module's comment.
        call(self.library, COMPLETE, |minor, output| unsafe {
            (self.library.gss_wrap)(minor, self.handle, 0, 0, &input(message), NONE, output)
        })
    }

    /// Verifies and returns the peer's message.
    pub(super) fn unwrap(&mut self, token: &[u8]) -> Result<Vec<u8>, Error> {
        // The library may rotate a token in place.
        let mut token = token.to_vec();
        let token = Buffer { length: token.len(), value: token.as_mut_ptr() };
        // SAFETY: see the module's comment.
        call(self.library, COMPLETE, |minor, output| unsafe {
            (self.library.gss_unwrap)(minor, self.handle, &token, output, NONE, NONE)
        })
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        // SAFETY: each handle is released once, and these functions accept null handles.
        unsafe {
            (self.library.gss_delete_sec_context)(&mut 0, &mut self.handle, NONE);
            (self.library.gss_release_cred)(&mut 0, &mut self.credential);
            (self.library.gss_release_name)(&mut 0, &mut self.peer_name);
            (self.library.gss_release_name)(&mut 0, &mut self.own_name);
        }
    }
}

fn import_name(library: &Library, text: &str, kind: &Oid) -> Result<Handle, Error> {
    let mut name = NONE;
    // SAFETY: see the module's comment.
    call(library, COMPLETE, |minor, _| unsafe {
        (library.gss_import_name)(minor, &input(text.as_bytes()), kind, &mut name)
    })?;
    Ok(name)
}

/// Calls a function with places for its minor status and its output, and checks its major status.
fn call(
    library: &Library,
    expected: u32,
    function: impl FnOnce(&mut u32, &mut Buffer) -> u32,
) -> Result<Vec<u8>, Error> {
    const MAJOR: c_int = 1;
    const MINOR: c_int = 2;
    const FAILURE: u32 = 13 << 16;
    let mut minor = 0;
    let (major, output) = with_output(library, |output| function(&mut minor, output));
    if major == expected {
        return Ok(output);
    }
    // Kerberos's own codes are negative. Others mean something only after an unspecific failure.
    let (status, kind) =
        if major == FAILURE || minor.cast_signed() < 0 { (minor, MINOR) } else { (major, MAJOR) };
    // SAFETY: see the module's comment.
    let (_, text) = with_output(library, |output| unsafe {
        (library.gss_display_status)(&mut 0, status, kind, NONE, &mut 0, output)
    });
    Err(Error::of_library(minor.cast_signed(), String::from_utf8_lossy(&text).into_owned()))
}

/// Copies and frees the buffer that a function of the library fills.
fn with_output(library: &Library, function: impl FnOnce(&mut Buffer) -> u32) -> (u32, Vec<u8>) {
    let mut output = Buffer { length: 0, value: null() };
    let status = function(&mut output);
    if output.value.is_null() {
        return (status, Vec::new());
    }
    // SAFETY: the library has allocated and filled `length` bytes, which are not used after their release.
    unsafe {
        let bytes = slice::from_raw_parts(output.value, output.length).to_vec();
        (library.gss_release_buffer)(&mut 0, &mut output);
        (status, bytes)
    }
}
