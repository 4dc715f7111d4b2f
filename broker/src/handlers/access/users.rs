//! AlterUserScramCredentials and DescribeUserScramCredentials.

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    collect::CollectTree,
    controller::{self, Refusal, refuse},
    env::Env,
    errors::ErrorCode,
    limits::ACCESS_NAME_MAX_BYTES,
    secret::Secret,
};
use ottla_net::{
    messages::generated::{
        alter_user_scram_credentials::{
            AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
            request::ScramCredentialUpsertion, response::AlterUserScramCredentialsResult,
        },
        describe_user_scram_credentials::{
            DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
            response::{CredentialInfo, DescribeUserScramCredentialsResult},
        },
    },
    wire::Str,
};
use ottla_security::sasl::{Credential, ITERATIONS, Scram};

use super::{AccessApis, check_count};
use crate::handlers::{
    message,
    rules::{Error, Refusable, error_of, topics::repeated},
};

/// The mechanism and its new credential. `None` deletes it.
type Change = (Scram, Option<Secret>);

fn change(user: &str, mechanism: i8, new: Option<&ScramCredentialUpsertion>) -> Result<Change, Refusal> {
    let unacceptable = |why: &str| refuse(ErrorCode::UnacceptableCredential, why);
    if user.is_empty() {
        return unacceptable("The user name is empty.");
    }
    let Some(scram) = Scram::from_code(mechanism) else {
        return refuse(ErrorCode::UnsupportedSaslMechanism, "Use SCRAM-SHA-256 or SCRAM-SHA-512.");
    };
    let Some(new) = new else { return Ok((scram, None)) };
    if !ITERATIONS.contains(&(new.iterations as u32)) {
        return unacceptable("The number of iterations must be between 4096 and 16384.");
    }
    if new.salted_password.is_empty() && new.keys.is_empty() || ACCESS_NAME_MAX_BYTES < new.salt.len() {
        return unacceptable(&format!(
            "The salted password is empty, or the salt exceeds {ACCESS_NAME_MAX_BYTES} bytes."
        ));
    }
    let (salt, iterations) = (&new.salt, new.iterations as u32);
    let credential = match new.keys.is_empty() {
        true => {
            Some(Credential::of_salted(scram, &Secret::new(new.salted_password.to_vec()), salt, iterations))
        }
        false => Credential::of_keys(scram, &new.keys, salt, iterations),
    };
    credential
        .map_or_else(|| unacceptable("The keys have a wrong length."), |new| Ok((scram, Some(new.encode()))))
}

impl<E: Env> AccessApis<'_, E> {
    pub(in crate::handlers) async fn alter_users(
        &self,
        request: &AlterUserScramCredentialsRequest,
    ) -> AlterUserScramCredentialsResponse {
        if let Err(refusal) = check_count(request.deletions.len() + request.upsertions.len()) {
            return request.refused(&refusal.into());
        }
        let mut changes = BTreeMap::new();
        let deletions = request.deletions.iter().map(|old| (&old.name, old.mechanism, None));
        for (user, mechanism, new) in
            deletions.chain(request.upsertions.iter().map(|new| (&new.name, new.mechanism, Some(new))))
        {
            changes
                .entry(user)
                .and_modify(|earlier: &mut Result<Change, Refusal>| {
                    if earlier.is_ok() {
                        *earlier = refuse(
                            ErrorCode::DuplicateResource,
                            "A request may change only one credential of each user.",
                        );
                    }
                })
                .or_insert_with(|| change(user, mechanism, new));
        }
        let changes = Vec::from_iter(changes);
        let outcomes = self
            .controller
            .configure(&changes, false, |image, (user, change)| {
                let (scram, credential) = change.clone()?;
                controller::alter_credential(image, user, scram.name(), credential.as_ref())
            })
            .await;
        let results = changes.into_iter().zip(outcomes.into_iter().map(error_of)).map(
            |((user, change), Error { code, message })| {
                if let Ok((scram, credential)) = change {
                    self.caller.changed(
                        "User",
                        user,
                        &format!("{} {}", credential.map_or("delete", |_| "set"), scram.name()),
                        code,
                    );
                }
                AlterUserScramCredentialsResult {
                    user: user.clone(),
                    error_code: code,
                    error_message: message,
                }
            },
        );
        AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    }

    pub(in crate::handlers) fn describe_users(
        &self,
        request: &DescribeUserScramCredentialsRequest,
    ) -> DescribeUserScramCredentialsResponse {
        let (image, asked) = (self.caller.image(), request.users.iter().flatten().map(|user| &user.name));
        let (users, twice) = (image.access().users(), repeated(asked.clone()));
        let mut names: BTreeSet<Str> = asked.cloned().collect_tree();
        if names.is_empty() {
            names.extend(users.keys().map(|name| Str::from(name.as_str())));
        }
        let info = |(mechanism, stored): (&String, &Secret)| {
            Some(CredentialInfo {
                mechanism: mechanism.parse::<Scram>().ok()? as i8,
                iterations: Credential::decode(stored)?.iterations as i32,
            })
        };
        let results = names.into_iter().map(|user| {
            let (code, why, credential_infos) = match users.get(&*user) {
                _ if twice.contains(&user) => {
                    (ErrorCode::DuplicateResource, "The request names this user twice.", Vec::new())
                }
                None => (ErrorCode::ResourceNotFound, "There is no such SCRAM user.", Vec::new()),
                Some(credentials) => (ErrorCode::None, "", credentials.iter().filter_map(info).collect()),
            };
            DescribeUserScramCredentialsResult {
                user,
                error_code: code.code(),
                error_message: message(why),
                credential_infos,
            }
        });
        DescribeUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    }
}
