//! The C interface of MIT Kerberos: GSSAPI (RFC 2744) with credential stores, and a few functions of libkrb5.
//!
//! The library is loaded at run time, so that building and running without Kerberos need neither it nor its
//! headers.
#![allow(unsafe_code)]

use std::{
    ffi::{c_char, c_int, c_void},
    sync::LazyLock,
};

use super::error::Error;

/// Apple's own GSS framework has no credential stores, so macOS needs Homebrew's package.
const FILES: &[&str] = if cfg!(target_os = "macos") {
    &["/opt/homebrew/opt/krb5/lib/libgssapi_krb5.dylib", "/usr/local/opt/krb5/lib/libgssapi_krb5.dylib"]
} else {
    &["libgssapi_krb5.so.2"]
};

/// A pointer to an object of the library.
pub(super) type Handle = *mut c_void;

/// `gss_buffer_desc`.
#[repr(C)]
pub(super) struct Buffer {
    pub(super) length: usize,
    pub(super) value: *const u8,
}

/// `gss_OID_desc`.
#[repr(C)]
#[cfg_attr(all(target_os = "macos", target_arch = "x86_64"), repr(packed(2)))]
pub(super) struct Oid {
    pub(super) length: u32,
    pub(super) elements: *const u8,
}

/// `gss_OID_set_desc`.
#[repr(C)]
pub(super) struct OidSet {
    pub(super) count: usize,
    pub(super) elements: *const Oid,
}

/// `gss_key_value_set_desc`.
#[repr(C)]
pub(super) struct Store {
    pub(super) count: u32,
    pub(super) elements: *const [*const c_char; 2],
}

/// `krb5_keytab_entry`, with its `krb5_keyblock` written out.
#[repr(C)]
#[cfg_attr(all(target_os = "macos", target_arch = "x86_64"), repr(packed(2)))]
pub(super) struct KeytabEntry {
    pub(super) magic: i32,
    pub(super) principal: Handle,
    pub(super) timestamp: i32,
    pub(super) version: u32,
    pub(super) key_magic: i32,
    pub(super) encryption_type: i32,
    pub(super) key_length: u32,
    pub(super) key: *const u8,
}

macro_rules! functions {
    ($($name:ident($($type:ty),*) $(-> $result:ty)?;)*) => {
        /// The loaded library's functions.
        pub(super) struct Library {
            $(pub(super) $name: unsafe extern "C" fn($($type),*) $(-> $result)?,)*
            _loaded: libloading::Library,
        }

        fn load(file: &str) -> Result<Library, libloading::Error> {
            // SAFETY: the library's initializers have no preconditions, and the types are those of its
            // headers. It stays loaded as long as the pointers exist.
            unsafe {
                let loaded = libloading::Library::new(file)?;
                Ok(Library { $($name: *loaded.get(stringify!($name))?,)* _loaded: loaded })
            }
        }
    };
}

functions! {
    gss_import_name(&mut u32, &Buffer, &Oid, &mut Handle) -> u32;
    gss_display_name(&mut u32, Handle, &mut Buffer, Handle) -> u32;
    gss_display_status(&mut u32, u32, c_int, Handle, &mut u32, &mut Buffer) -> u32;
    gss_acquire_cred_from(&mut u32, Handle, u32, &OidSet, c_int, Option<&Store>, &mut Handle, Handle, Handle) -> u32;
    gss_init_sec_context(
        &mut u32, Handle, &mut Handle, Handle, &Oid, u32, u32, Handle, &Buffer, Handle, &mut Buffer, Handle, Handle
    ) -> u32;
    gss_accept_sec_context(
        &mut u32, &mut Handle, Handle, &Buffer, Handle, &mut Handle, Handle, &mut Buffer, Handle, Handle, Handle
    ) -> u32;
    gss_wrap(&mut u32, Handle, c_int, u32, &Buffer, Handle, &mut Buffer) -> u32;
    gss_unwrap(&mut u32, Handle, &Buffer, &mut Buffer, Handle, Handle) -> u32;
    gss_release_buffer(&mut u32, &mut Buffer) -> u32;
    gss_release_name(&mut u32, &mut Handle) -> u32;
    gss_release_cred(&mut u32, &mut Handle) -> u32;
    gss_delete_sec_context(&mut u32, &mut Handle, Handle) -> u32;

    krb5_init_context(&mut Handle) -> i32;
    krb5_free_context(Handle);
    krb5_get_error_message(Handle, i32) -> *const c_char;
    krb5_free_error_message(Handle, *const c_char);
    krb5_get_default_realm(Handle, &mut *const c_char) -> i32;
    krb5_free_default_realm(Handle, *const c_char);
    krb5_parse_name(Handle, *const c_char, &mut Handle) -> i32;
    krb5_free_principal(Handle, Handle);
    krb5_kt_resolve(Handle, *const c_char, &mut Handle) -> i32;
    krb5_kt_add_entry(Handle, Handle, &KeytabEntry) -> i32;
    krb5_kt_close(Handle, Handle) -> i32;
    krb5_cc_resolve(Handle, *const c_char, &mut Handle) -> i32;
    krb5_cc_destroy(Handle, Handle) -> i32;
}

/// Loads the library at the first call.
pub(super) fn library() -> Result<&'static Library, Error> {
    const MISSING: &str = "GSSAPI needs the library of MIT Kerberos: install libgssapi-krb5-2 (Debian), \
                           krb5-libs (Red Hat) or krb5 (Homebrew), and restart";
    static LIBRARY: LazyLock<Option<Library>> =
        LazyLock::new(|| FILES.iter().find_map(|file| load(file).ok()));
    LIBRARY.as_ref().ok_or_else(|| Error::with_detail(MISSING, format!("cannot load {}", FILES[0])))
}

pub(super) fn c_string(text: &str) -> Result<std::ffi::CString, Error> {
    std::ffi::CString::new(text).map_err(|_| Error::new("a name in the Kerberos settings contains NUL"))
}
