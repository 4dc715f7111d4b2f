//! What GSSAPI lacks and libkrb5 has: the default realm, and keys and tickets that stay in memory.
#![allow(unsafe_code)]

use std::{
    ffi::CStr,
    ptr::{null, null_mut},
    sync::atomic::{AtomicU64, Ordering},
};

use super::{
    error::Error,
    keytab::Key,
    library::{Handle, KeytabEntry, Library, c_string, library},
};

/// A `krb5_context`, which has the contents of krb5.conf.
struct Krb5 {
    library: &'static Library,
    handle: Handle,
}

impl Krb5 {
    fn new() -> Result<Krb5, Error> {
        let mut krb5 = Krb5 { library: library()?, handle: null_mut() };
        // SAFETY: the call only writes the handle.
        let code = unsafe { (krb5.library.krb5_init_context)(&mut krb5.handle) };
        krb5.check(code).map(|()| krb5)
    }

    fn check(&self, code: i32) -> Result<(), Error> {
        if code == 0 {
            return Ok(());
        }
        // SAFETY: the context may be null here. The message is never null, and is copied before it is freed.
        unsafe {
            let message = (self.library.krb5_get_error_message)(self.handle, code);
            let detail = CStr::from_ptr(message).to_string_lossy().into_owned();
            (self.library.krb5_free_error_message)(self.handle, message);
            Err(Error::of_library(code, detail))
        }
    }
}

impl Drop for Krb5 {
    fn drop(&mut self) {
        // SAFETY: the context is freed once, and may be null.
        unsafe { (self.library.krb5_free_context)(self.handle) }
    }
}

/// The `default_realm` of krb5.conf, if it has one.
pub(super) fn default_realm() -> Result<Option<String>, Error> {
    let krb5 = Krb5::new()?;
    let mut realm = null();
    // SAFETY: on success, `realm` is a C string, which is copied before it is freed.
    unsafe {
        if (krb5.library.krb5_get_default_realm)(krb5.handle, &mut realm) != 0 {
            return Ok(None);
        }
        let text = CStr::from_ptr(realm).to_string_lossy().into_owned();
        (krb5.library.krb5_free_default_realm)(krb5.handle, realm);
        Ok(Some(text))
    }
}

/// A keytab and a ticket cache that belong to one client, and that are never written to a disk.
pub(super) struct MemoryStore {
    name: String,
    keytab: Handle,
    cache: Handle,
    krb5: Krb5,
}

// SAFETY: the library's objects may move between threads.
unsafe impl Send for MemoryStore {}
// SAFETY: a shared reference gives only the name.
unsafe impl Sync for MemoryStore {}

impl MemoryStore {
    pub(super) fn new(keys: &[Key]) -> Result<MemoryStore, Error> {
        static CREATED: AtomicU64 = AtomicU64::new(0);
        let name = format!("MEMORY:ottla-{}", CREATED.fetch_add(1, Ordering::Relaxed));
        let c_name = c_string(&name)?;
        let mut store = MemoryStore { name, keytab: null_mut(), cache: null_mut(), krb5: Krb5::new()? };
        let Krb5 { library, handle } = store.krb5;
        // SAFETY: the context is valid, and the name outlives the calls.
        unsafe {
            store.krb5.check((library.krb5_kt_resolve)(handle, c_name.as_ptr(), &mut store.keytab))?;
            store.krb5.check((library.krb5_cc_resolve)(handle, c_name.as_ptr(), &mut store.cache))?;
        }
        keys.iter().try_for_each(|key| store.add(key))?;
        Ok(store)
    }

    /// The name of both the keytab and the cache.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    fn add(&mut self, key: &Key) -> Result<(), Error> {
        let Krb5 { library, handle } = self.krb5;
        let name = c_string(&key.principal)?;
        let mut principal = null_mut();
        // SAFETY: the context is valid, and the name outlives the call.
        self.krb5.check(unsafe { (library.krb5_parse_name)(handle, name.as_ptr(), &mut principal) })?;
        let entry = KeytabEntry {
            magic: 0,
            principal,
            timestamp: 0,
            version: key.version,
            key_magic: 0,
            encryption_type: key.encryption_type.into(),
            key_length: key.bytes.expose().len() as u32,
            key: key.bytes.expose().as_ptr(),
        };
        // SAFETY: the keytab is open, and copies the principal and the key.
        unsafe {
            let code = (library.krb5_kt_add_entry)(handle, self.keytab, &entry);
            (library.krb5_free_principal)(handle, principal);
            self.krb5.check(code)
        }
    }
}

impl Drop for MemoryStore {
    fn drop(&mut self) {
        let Krb5 { library, handle } = self.krb5;
        // SAFETY: each handle is released once. The library counts the references of credentials still in
        // use.
        unsafe {
            if !self.cache.is_null() {
                (library.krb5_cc_destroy)(handle, self.cache);
            }
            if !self.keytab.is_null() {
                (library.krb5_kt_close)(handle, self.keytab);
            }
        }
    }
}
