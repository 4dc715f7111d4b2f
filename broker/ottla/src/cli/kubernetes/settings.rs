//! Runs `ottla serve --check` on the new settings, with the files that the nodes will have.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    process::{Command, Stdio},
};

use ottla_net::platform;

use super::{
    release::{Release, SecretKey},
    secrets::Secrets,
};
use crate::cli::Failure;

/// Writes the nodes' files from their secrets into this pod's empty volumes. Returns the secrets that are
/// missing.
pub(super) async fn write_files<'a>(
    secrets: &Secrets<'_>,
    release: &'a Release,
) -> Result<BTreeSet<&'a str>, Failure> {
    let mut missing = BTreeSet::new();
    let mut authorities = BTreeSet::new();
    for (path, SecretKey { secret, key }) in &release.files {
        let Some(found) = secrets.get(secret).await? else {
            missing.insert(secret.as_str());
            continue;
        };
        let bytes = found.bytes(key).ok_or_else(|| format!("the secret {secret} lacks the key {key}"))?;
        fs::write(path, &bytes).map_err(|e| format!("{path}: {e}"))?;
        if path.ends_with("/ca.crt") && !authorities.insert(bytes) {
            return Err("tls.nodes.existingSecret must come from an authority of its own, because any \
                        certificate with its subject belongs to a super user"
                .into());
        }
    }
    Ok(missing)
}

/// `dir` has a file `ROLE.properties` for each role.
pub(super) fn check(release: &Release, dir: &Path) -> Result<(), Failure> {
    for (role, nodes) in &release.nodes {
        let checked = Command::new(platform::own_program())
            .args(["serve", "--check"])
            .arg(dir.join(format!("{role}.properties")))
            .env("POD_NAME", format!("{}-{role}-{}", release.name, nodes.first_id))
            .env("OTTLA_NODE_ID", nodes.first_id.to_string())
            .env("OTTLA_LOG_DIRS", &nodes.log_dirs)
            .env("RUST_LOG", "error")
            .stdout(Stdio::null())
            .output()?;
        if !checked.status.success() {
            return Err(format!(
                "a {role} would not start:\n{}",
                String::from_utf8_lossy(&checked.stderr).trim_end()
            )
            .into());
        }
    }
    Ok(())
}
