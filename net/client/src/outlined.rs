//! Compiles the client's large futures once, instead of in every crate that awaits them.
//!
//! Generic code is compiled again in each optimised crate that uses it, unless it is `#[inline(never)]` and a dependency has it
//! already. That attribute does not reach the body of an `async fn`, so such a body goes through [`outlined`].

use std::{future::Future, pin::Pin};

pub(crate) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Hides a future's code and its drop code behind a vtable. This allocates, so it is for requests and not for records.
#[inline(never)]
pub(crate) fn outlined<'a, T>(future: impl Future<Output = T> + Send + 'a) -> Boxed<'a, T> {
    Box::pin(future)
}
