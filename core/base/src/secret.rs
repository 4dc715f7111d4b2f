//! Passwords, keys and tokens.

use subtle::ConstantTimeEq;
use zeroize::Zeroize;

/// A value that must not reach a log, an error or a response.
///
/// It implements neither `Debug` nor `Display`, compares in constant time, and is overwritten when dropped.
///
/// ```compile_fail
/// let password = ottla_base::secret::Secret::from("hunter2");
/// println!("{password:?}");
/// ```
#[derive(Clone, Default)]
pub struct Secret<T: Zeroize = String>(T);

impl<T: Zeroize> Secret<T> {
    /// Wraps a value.
    pub fn new(value: T) -> Secret<T> {
        Secret(value)
    }

    /// Returns the value, for the code that has to use it.
    pub fn expose(&self) -> &T {
        &self.0
    }
}

impl From<&str> for Secret {
    fn from(value: &str) -> Secret {
        Secret(value.to_owned())
    }
}

impl From<String> for Secret {
    fn from(value: String) -> Secret {
        Secret(value)
    }
}

/// Only the lengths influence how long a comparison takes.
impl<T: Zeroize + AsRef<[u8]>> PartialEq for Secret<T> {
    fn eq(&self, other: &Secret<T>) -> bool {
        self.0.as_ref().ct_eq(other.0.as_ref()).into()
    }
}

impl<T: Zeroize> Drop for Secret<T> {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}
