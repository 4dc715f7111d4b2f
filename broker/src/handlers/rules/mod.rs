//! The authorization rule of each API, as Kafka has it.
//!
//! A handler gets its request from [`admit`], which needs a [`Rule`], so an API without one does not compile. A rule decides by
//! names alone and before the handler runs, so a forbidden resource looks the same whether or not it exists. Produce and
//! Fetch do not build request structures; they ask their [`Caller`] for each partition.

/// Implements [`Refusable`] for requests whose responses have one error code for the whole, and the other fields named here.
macro_rules! refusable {
    ($($module:ident: $request:ident => $response:ident { $($message:ident)? $(; $($field:ident: $value:expr),*)? }),* $(,)?) => {$(
        impl $crate::handlers::rules::Refusable for m::$module::$request {
            type Response = m::$module::$response;

            #[allow(clippy::needless_update)]
            fn refused(&self, error: &$crate::handlers::rules::Error) -> Self::Response {
                Self::Response { error_code: error.code, $($message: error.message.clone(),)? $($($field: $value,)*)? ..Default::default() }
            }
        }
    )*};
}

/// Implements [`Refusable`] for requests whose responses have an error for each entry. A row names the request's list of
/// entries, the response's list of results, and the function that makes one result.
macro_rules! refusable_entries {
    ($($request:ident.$entries:ident => $response:ident.$results:ident: $result:ident),* $(,)?) => {$(
        impl $crate::handlers::rules::Refusable for $request {
            type Response = $response;

            fn refused(&self, error: &$crate::handlers::rules::Error) -> Self::Response {
                let $results = $crate::handlers::rules::each(&self.$entries, error, $result);
                Self::Response { $results, ..Default::default() }
            }
        }
    )*};
}

/// Implements [`Rule`] for requests that are allowed or denied as a whole, and need nothing else.
macro_rules! whole {
    ($($module:ident: $request:ident => |$asked:pat_param, $caller:pat_param| $check:expr),* $(,)?) => {$(
        impl $crate::handlers::rules::Rule for m::$module::$request {
            fn admit(&mut self, $caller: &Caller<'_>, _: &mut Self::Response) -> Result<(), ErrorCode> {
                let $asked = self;
                $check
            }
        }
    )*};
}

mod access;
mod cluster;
pub(super) mod configs;
mod group_descriptions;
mod groups;
mod health;
mod links;
mod metadata;
mod nodes;
mod offsets;
mod queues;
mod share_groups;
mod share_state;
pub(super) mod streams;
mod tiers;
pub(super) mod topics;
mod transactions;

use ottla_core::{controller::Refusal, errors::ErrorCode, group::messages::Refused};
use ottla_net::wire::{Message, Str};

use super::{
    caller::Caller,
    message,
    request::{Close, Request},
};

/// An error as responses carry it.
pub(super) struct Error {
    pub(super) code: i16,
    pub(super) message: Option<Str>,
}

impl From<ErrorCode> for Error {
    fn from(code: ErrorCode) -> Error {
        Error { code: code.code(), message: None }
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        Error { code: refusal.code.code(), message: message(refusal.message).filter(|why| !why.is_empty()) }
    }
}

impl From<Refused> for Error {
    fn from(Refused { code, why }: Refused) -> Error {
        Refusal { code, message: why }.into()
    }
}

/// The error of an entry's outcome, with the code 0 for a success.
pub(super) fn error_of(outcome: Result<(), Refusal>) -> Error {
    outcome.map_or_else(Error::from, |()| ErrorCode::None.into())
}

/// A request that can be answered without being handled.
pub(super) trait Refusable: Message {
    type Response: Message;

    /// The response with `error` in each place where the API has one.
    fn refused(&self, error: &Error) -> Self::Response;
}

pub(super) trait Rule: Refusable {
    /// Removes the entries that the caller may not use, and puts their responses into `denied`. An error denies the whole request.
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode>;

    /// Finishes the handler's response: audits changes, hides what the caller may not see, and adds the denied entries.
    fn complete(&self, _caller: &Caller<'_>, _denied: Self::Response, _response: &mut Self::Response) {}
}

pub(super) enum Verdict<Q: Rule> {
    /// What is left of the request, and the responses to the rest.
    Admitted(Q, Q::Response),
    Denied(Q::Response),
}

/// Decodes a request and applies its rule.
pub(super) fn admit<Q: Rule>(request: &Request, caller: &Caller<'_>) -> Result<Verdict<Q>, Close> {
    let (mut body, mut denied) = (request.unguarded::<Q>()?, Q::Response::default());
    Ok(match body.admit(caller, &mut denied) {
        Ok(()) => Verdict::Admitted(body, denied),
        Err(code) => Verdict::Denied(body.refused(&code.into())),
    })
}

/// Removes the entries that fail `check`, and returns their responses.
fn sift<T, R>(
    entries: &mut Vec<T>,
    mut check: impl FnMut(&T) -> Result<(), ErrorCode>,
    respond: impl Fn(&T, &Error) -> R,
) -> Vec<R> {
    let mut denied = Vec::new();
    entries.retain(|entry| check(entry).map_err(|code| denied.push(respond(entry, &code.into()))).is_ok());
    denied
}

/// The responses of all entries.
fn each<T, R>(entries: &[T], error: &Error, respond: impl Fn(&T, &Error) -> R) -> Vec<R> {
    entries.iter().map(|entry| respond(entry, error)).collect()
}

/// Puts the denied entries first, where Kafka does.
fn prepend<T>(entries: &mut Vec<T>, denied: Vec<T>) {
    entries.splice(..0, denied);
}
