//! Updates the copies of a password that `ottla` has written itself: profiles, and the client files of `ottla secure init`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use ottla_client::{
    ClientConfig,
    security::{Scram, Secret},
};
use ottla_security::sasl::Jaas;

use super::{
    Connect, private_file, profiles,
    registry::embedded::CLIENT_CONFIG,
    secure::{ADMIN_FILE, SERVICES_FILE},
};

const JAAS: &str = "sasl.jaas.config";
const PASSWORD: &str = "sasl.password";

/// The SCRAM credentials in client properties.
pub(super) struct Login {
    pub(super) user: String,
    pub(super) scram: Scram,
    password: Secret,
}

impl Login {
    pub(super) fn of(properties: &BTreeMap<String, String>) -> Option<Login> {
        let scram = properties.get("sasl.mechanism").or(properties.get("sasl.mechanisms"))?.parse().ok()?;
        let jaas: Jaas = properties.get(JAAS).and_then(|text| text.parse().ok()).unwrap_or_default();
        let option =
            |name: &str| properties.get(&format!("sasl.{name}")).map(String::as_str).or(jaas.get(name));
        Some(Login { user: option("username")?.into(), scram, password: option("password")?.into() })
    }
}

/// A password that the cluster of `connect` has just stored.
pub(super) struct Change<'a> {
    pub(super) connect: &'a Connect,
    pub(super) user: &'a str,
    /// The only mechanism whose password has changed, or `None` for both.
    pub(super) only: Option<Scram>,
    pub(super) password: &'a Secret,
}

impl Change<'_> {
    /// Updates the files, and returns a line about each. A failure does not undo the change, so it is such a line too.
    pub(super) fn store(&self) -> Vec<String> {
        let mut notes = Vec::new();
        // Tunnels give different clusters the same address, so a profile must also have the old password.
        if let Some(old) = Login::of(&self.connect.properties).filter(|own| own.user == self.user) {
            for name in profiles::names() {
                let Ok(path) = profiles::path(&name) else { continue };
                if self.login_in(&path).is_some_and(|login| login.password == old.password) {
                    notes.push(self.update(&path, &format!("the profile {name}")));
                }
            }
        }
        let trusted = self.connect.properties.get("ssl.truststore.location");
        let Some(dir) = trusted.and_then(|file| Path::new(file).parent()) else { return notes };
        for path in [ADMIN_FILE, SERVICES_FILE].map(|file| dir.join(file)) {
            if self.login_in(&path).is_none() {
                continue;
            }
            notes.push(self.update(&path, &path.display().to_string()));
            notes.extend(registry_file(dir).filter(|file| file.file_name() == path.file_name()).map(|file| {
                format!(
                    "warning: the node's schema registry logs in with {}: copy the file there if it is elsewhere, and \
                     restart the node. See \"Logins of services\" in docs/operations/certificates.md",
                    file.display()
                )
            }));
        }
        notes
    }

    /// The login in a file, if this change has made it invalid.
    fn login_in(&self, path: &Path) -> Option<Login> {
        let properties = private_file::read_properties(path).ok()?;
        let [theirs, ours] = [properties.get(profiles::SERVERS)?, &self.connect.bootstrap]
            .map(|servers| ClientConfig::new(servers).bootstrap);
        Login::of(&properties).filter(|login| {
            login.user == self.user
                && self.only.is_none_or(|only| only == login.scram)
                && theirs.iter().any(|address| ours.contains(address))
        })
    }

    fn update(&self, path: &Path, name: &str) -> String {
        let written = private_file::read_properties(path).and_then(|properties| {
            let mut text = private_file::without(&private_file::read_properties_text(path)?, |key| {
                [JAAS, PASSWORD].contains(&key)
            });
            if properties.contains_key(JAAS) {
                text += &private_file::client_property(
                    JAAS,
                    Jaas::scram_login(self.user, self.password).expose(),
                );
            }
            if properties.contains_key(PASSWORD) {
                text += &private_file::client_property(PASSWORD, self.password.expose());
            }
            private_file::update(path, &text)
        });
        match written {
            Ok(()) => format!("updated {name}"),
            Err(why) => format!("warning: {name} still has the old password: {why}"),
        }
    }
}

/// The client properties that the registry of a single node reads, by the path on that node.
fn registry_file(dir: &Path) -> Option<PathBuf> {
    private_file::read_properties(&dir.join("node-1.properties"))
        .ok()?
        .remove(CLIENT_CONFIG)
        .map(PathBuf::from)
}
