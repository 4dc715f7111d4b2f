//! `ottla schema export` and `import`. An export has a line for each version, and one for each subject or context with settings.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{BufWriter, Write, stdout},
    path::Path,
};

use ottla_core::collect::CollectTree;
use ottla_serde::{Error, Method, Registered, RegistryClient, escaped};
use serde_json::{Value, json};

use super::{Session, show, source};
use crate::cli::{Failure, counted, terminal::note};

const EXPORT_MAX_BYTES: usize = 1 << 30;

/// By subject and version.
type Versions = BTreeMap<(String, i32), Registered>;

fn path(what: &str, scope: &str) -> String {
    format!("/{what}/{}", escaped(scope)).trim_end_matches('/').into()
}

/// A scope's own `config` or `mode`. Null if it has none.
async fn setting(registry: &RegistryClient, what: &str, scope: &str) -> Result<Value, Error> {
    match registry.call(Method::GET, &path(what, scope), None).await {
        Err(Error::Registry(40401 | 40408 | 40409, _)) => Ok(Value::Null),
        result => result,
    }
}

async fn set_mode(registry: &RegistryClient, scope: &str, mode: Option<&str>) -> Result<Value, Error> {
    let method = if mode.is_some() { Method::PUT } else { Method::DELETE };
    registry
        .call(method, &(path("mode", scope) + "?force=true"), mode.map(|mode| json!({ "mode": mode })))
        .await
}

/// All versions, and the subjects that are aliases.
async fn contents(registry: &RegistryClient) -> Result<(Versions, BTreeSet<String>), Failure> {
    let (mut versions, mut aliases) = (Versions::new(), BTreeSet::new());
    // Older registries do not mark deleted versions, so the live ones are listed again.
    for deleted in [true, false] {
        for found in show::all(registry, ":*:", &format!("deleted={deleted}&aliases=true")).await? {
            aliases.extend(
                found["aliases"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(Value::as_str)
                    .map(str::to_owned),
            );
            let mut version: Registered = serde_json::from_value(found)?;
            version.deleted = deleted;
            versions.insert((version.subject.clone(), version.version), version);
        }
    }
    Ok((versions, aliases))
}

pub(super) async fn export(session: &Session) -> Result<(), Failure> {
    let ((versions, mut scopes), mut out) = (contents(&session.registry).await?, BufWriter::new(stdout()));
    scopes.extend(
        versions
            .values()
            .flat_map(|version| [&version.subject, version.context()])
            .chain(["", ":.__GLOBAL:"])
            .map(str::to_owned),
    );
    for version in versions.values() {
        writeln!(out, "{}", serde_json::to_string(version)?)?;
    }
    for scope in scopes {
        let (config, mode) = (
            setting(&session.registry, "config", &scope).await?,
            setting(&session.registry, "mode", &scope).await?,
        );
        if !config.is_null() || !mode.is_null() {
            writeln!(out, "{}", json!({ "subject": scope, "config": config, "mode": mode["mode"] }))?;
        }
    }
    Ok(out.flush()?)
}

#[derive(Default)]
struct Export {
    versions: Versions,
    settings: BTreeMap<String, Value>,
}

impl Export {
    fn add(&mut self, line: &str, context: Option<&str>) -> Result<(), Failure> {
        const FOREIGN: &str = "this is not a line of `ottla schema export`";
        let mut line: Value = line.parse().map_err(|e| format!("{FOREIGN}: {e}"))?;
        let subject = match (line["subject"].as_str().ok_or(FOREIGN)?, context) {
            (subject, None) => subject.to_owned(),
            (":.__GLOBAL:", _) => return Ok(()),
            (subject, _) if subject.starts_with(":.") => {
                return Err(format!("{subject} has a context already: leave out --context").into());
            }
            (subject, Some(context)) => format!(":.{}:{subject}", context.trim_matches([':', '.'])),
        };
        line["subject"] = subject.clone().into();
        if line["schema"].as_str().is_some_and(|text| !text.is_empty())
            && line["id"].is_u64()
            && Some(0) < line["version"].as_u64()
        {
            let version: Registered = serde_json::from_value(line)?;
            self.versions.insert((subject, version.version), version);
        } else if line["config"].is_object() || line["config"].is_null() && line["mode"].is_string() {
            self.settings.insert(subject, line);
        } else {
            return Err(FOREIGN.into());
        }
        Ok(())
    }

    /// The versions that the target lacks, each after those that it refers to. Fails if any would conflict.
    fn missing_in(&self, target: &Versions) -> Result<Vec<&Registered>, String> {
        let mut ids: BTreeMap<_, _> =
            target.values().map(|version| ((version.context(), version.id), version)).collect_tree();
        let mut waiting = Vec::new();
        for (place, new) in &self.versions {
            let same_id = *ids.entry((new.context(), new.id)).or_insert(new);
            if let Some(other) = target
                .get(place)
                .into_iter()
                .chain([same_id])
                .find(|other| (other.id, &other.definition) != (new.id, &new.definition))
            {
                let [new, other] = [new, other]
                    .map(|one| format!("version {} of {} (id {})", one.version, one.subject, one.id));
                return Err(format!("{new} conflicts with another schema, {other}: use --context NAME"));
            }
            waiting.extend((!target.contains_key(place)).then_some(new));
        }
        let (mut ordered, mut present): (_, BTreeSet<_>) =
            (Vec::new(), target.keys().cloned().collect_tree());
        while let Some(&first) = waiting.first() {
            let is_ready = |new: &mut &Registered| {
                new.references().all(|one| present.contains(&(one.subject, one.version)))
                    && present.insert((new.subject.clone(), new.version))
            };
            let before = ordered.len();
            ordered.extend(waiting.extract_if(.., is_ready));
            if ordered.len() == before {
                return Err(format!(
                    "version {} of {} has a reference that is missing or cyclic",
                    first.version, first.subject
                ));
            }
        }
        Ok(ordered)
    }

    /// Settings are left alone where they would affect schemas that are not part of the export.
    async fn restore_settings(&self, registry: &RegistryClient, target: &Versions) -> Result<(), Error> {
        let others = target.iter().filter(|(place, _)| !self.versions.contains_key(place));
        let shared: BTreeSet<&str> = others
            .flat_map(|(_, version)| [&version.subject, version.context(), ":.__GLOBAL:"])
            .collect_tree();
        // Modes come last, since they can forbid changes.
        for (what, (scope, line)) in
            ["config", "mode"].into_iter().flat_map(|what| self.settings.iter().map(move |line| (what, line)))
        {
            let mut wanted = if what == "mode" { json!({ "mode": line[what] }) } else { line[what].clone() };
            if line[what].is_null() || setting(registry, what, scope).await? == wanted {
                continue;
            }
            if shared.contains(&**scope) {
                note(format_args!(
                    "{} is not imported, because other schemas depend on it",
                    path(what, scope)
                ));
                continue;
            }
            if let Some(level) = wanted.get("compatibilityLevel") {
                wanted["compatibility"] = level.clone();
            }
            registry.call::<Value>(Method::PUT, &(path(what, scope) + "?force=true"), Some(wanted)).await?;
        }
        Ok(())
    }
}

/// Registers versions of one subject. Only that subject is in IMPORT mode meanwhile.
async fn import_versions(
    registry: &RegistryClient,
    subject: &str,
    versions: &[&Registered],
) -> Result<(), Failure> {
    let before = setting(registry, "mode", subject).await?;
    if versions.is_empty() && before["mode"] != "IMPORT" {
        return Ok(());
    }
    set_mode(registry, subject, Some("IMPORT")).await?;
    let imported = async {
        for version in versions {
            let stored = registry
                .call::<Value>(Method::POST, &(path("subjects", subject) + "/versions"), Some(json!(version)))
                .await;
            stored.map_err(|e| {
                format!(
                    "the import stopped at version {} of {subject}, and can be repeated: {e}",
                    version.version
                )
            })?;
        }
        Ok::<_, String>(())
    }
    .await;
    let restored =
        set_mode(registry, subject, before["mode"].as_str().filter(|mode| *mode != "IMPORT")).await;
    imported?;
    Ok(restored.map(drop)?)
}

pub(super) async fn import(session: &Session, file: &Path, context: Option<&str>) -> Result<(), Failure> {
    let (registry, mut export) = (&session.registry, Export::default());
    for (line, number) in source::read_text(file, EXPORT_MAX_BYTES)?
        .lines()
        .zip(1..)
        .filter(|(line, _)| !line.trim().is_empty())
    {
        export
            .add(line, context)
            .map_err(|why| format!("nothing was imported: {}: line {number}: {why}", file.display()))?;
    }
    let (target, _) = contents(registry).await?;
    let missing = export.missing_in(&target).map_err(|why| format!("nothing was imported: {why}"))?;
    for versions in missing.chunk_by(|a, b| a.subject == b.subject) {
        import_versions(registry, &versions[0].subject, versions).await?;
    }
    // An interrupted import may have left a complete subject in IMPORT mode.
    for subject in export
        .versions
        .keys()
        .filter(|place| target.contains_key(place))
        .map(|(subject, _)| subject)
        .collect_tree::<BTreeSet<_>>()
    {
        import_versions(registry, subject, &[]).await?;
    }
    let is_due = |one: &&Registered| {
        one.deleted && target.get(&(one.subject.clone(), one.version)).is_none_or(|there| !there.deleted)
    };
    for version in export
        .missing_in(&Versions::new())
        .unwrap_or_else(|_| missing.clone())
        .into_iter()
        .rev()
        .filter(is_due)
    {
        registry
            .call::<Value>(
                Method::DELETE,
                &format!("{}/versions/{}", path("subjects", &version.subject), version.version),
                None,
            )
            .await?;
    }
    export.restore_settings(registry, &target).await?;
    let (count, known) = (missing.len(), export.versions.len() - missing.len());
    session.print(
        &format!("{} imported, {known} already present", counted(count, "version")),
        json!({ "imported": count, "present": known }),
    )
}
