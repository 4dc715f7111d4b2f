//! Generates the passwords of new users, and checks the others.

use ottla_core::env::Env;
use ottla_net::env::TokioEnv;
use ottla_security::sasl::random_text;
use serde_json::Value;

use super::{
    release::{Login, Release},
    secrets::{Kind, Secrets},
};

/// `in_use` names the secrets of the installed cluster.
pub(super) async fn provide(
    env: &TokioEnv,
    secrets: &mut Secrets<'_>,
    release: &Release,
    in_use: &[String],
) -> Result<(), String> {
    for (user, Login { secret, given, value }) in &release.logins {
        match secrets.get(secret).await? {
            Some(found) => {
                check(user, &found.text("password")).map_err(|why| format!("the secret {secret} {why}"))?
            }
            // A parent chart or an operator may create it later.
            None if given.as_ref() == Some(secret) => {}
            None if in_use.contains(secret) || user == "admin" && !in_use.is_empty() => {
                return Err(format!(
                    "the secret {secret} was not found, and a new password would lock {user} out. Restore it, or \
                     set {value}. To start a new cluster, first delete the volumes and the ConfigMap {}-formed",
                    release.name
                ));
            }
            None => {
                let password = random_text(|| env.random_u64()).replace(['-', '_'], "0");
                secrets.stage(secret, Kind::Password, &[("username", user), ("password", &password)]);
            }
        }
    }
    if let Some(secret) = &release.link_secret
        && secrets.get(secret).await?.is_none()
    {
        if in_use.contains(secret) {
            return Err(format!(
                "the secret {secret} was not found, and the credentials of links are encrypted with it. Restore it, or give \
                 ottla.link.secret under secretConfig"
            ));
        }
        secrets.stage(secret, Kind::Password, &[("secret", &random_text(|| env.random_u64()))]);
    }
    Ok(())
}

/// Refuses a rollback whose pods would set an earlier password of one of the chart's own users. `applied` has the secret of each
/// user in the last successful revision.
pub(super) fn check_rollback(release: &Release, applied: &Value) -> Result<(), String> {
    for (user, Login { secret, value, .. }) in
        release.logins.iter().filter(|(user, _)| *user == "admin" || user.starts_with("ottla-"))
    {
        if let Some(present) = applied[user].as_str().filter(|present| present != secret) {
            return Err(format!(
                "this rollback would bring back an earlier password of {user}: upgrade with the earlier values and {value}={present} instead"
            ));
        }
    }
    Ok(())
}

fn check(user: &str, password: &str) -> Result<(), &'static str> {
    if password.is_empty() || password != password.trim() || password.contains(['\r', '\n']) {
        return Err(
            "needs the key password, with one line that has no line break and no space at either end",
        );
    }
    if user == "admin" && password.contains('"') {
        return Err("has the administrator's password, which cannot contain a double quote");
    }
    Ok(())
}
