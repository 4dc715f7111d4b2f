//! Finds the files that a `.proto` file imports, directly or indirectly.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Component, Path, PathBuf},
    sync::Arc,
};

use ottla_core::collect::CollectTree;
use ottla_schema::{
    Import, Schema,
    limits::{REFERENCE_DEPTH_MAX, REFERENCES_MAX, TEXT_MAX_BYTES},
    protobuf_imports,
};
use ottla_serde::{Definition, Reference, Registered, RegistryClient, SchemaType};

use super::source::{Source, read_text};
use crate::cli::Failure;

/// A schema to register. Its subject has a context if the command's subject has one.
pub(super) struct File {
    /// The path by which it is imported, or for the command's own file the one that was given.
    pub(super) name: String,
    pub(super) subject: String,
    /// Has the references of `--reference` that it needs.
    pub(super) definition: Definition,
    /// The other files that it imports directly.
    pub(super) imports: Vec<String>,
}

/// The command's file, and the files that it needs, each after its own imports.
pub(super) struct Files {
    pub(super) imported: Vec<File>,
    pub(super) root: File,
}

struct Finder<'a> {
    directories: Vec<&'a Path>,
    given: &'a [Reference],
    context: &'a str,
    /// The chain of imports that is being followed.
    chain: Vec<String>,
    found: Vec<File>,
}

impl Finder<'_> {
    fn locate(&self, name: &str, importer: &str) -> Result<PathBuf, String> {
        if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(format!(
                "{importer} imports {name}, but an import must be a relative path without '.' or '..': change it, and name its directory with -I"
            ));
        }
        self.directories.iter().map(|dir| dir.join(name)).find(|path| path.is_file()).ok_or_else(|| {
            let searched: Vec<_> = self.directories.iter().map(|dir| dir.display().to_string()).collect();
            format!(
                "{importer} imports {name}, which is not in {}: add its directory with -I DIR, or name its subject with --reference {name}=SUBJECT",
                searched.join(" or ")
            )
        })
    }

    /// Reads the imports that `--reference` does not name, and returns their names.
    fn follow(&mut self, importer: &str, names: &[String]) -> Result<Vec<String>, String> {
        let given = self.given;
        let own: Vec<String> =
            names.iter().filter(|name| given.iter().all(|one| one.name != **name)).cloned().collect();
        for name in &own {
            if let Some(at) = self.chain.iter().position(|outer| outer == name) {
                return Err(format!("the imports form a cycle: {} -> {name}", self.chain[at..].join(" -> ")));
            }
            if self.found.iter().any(|file| file.name == *name) {
                continue;
            }
            if REFERENCES_MAX <= self.found.len() || REFERENCE_DEPTH_MAX <= self.chain.len() {
                return Err(format!(
                    "a schema can import at most {REFERENCES_MAX} files, in chains of at most {REFERENCE_DEPTH_MAX}"
                ));
            }
            let path = self.locate(name, importer)?;
            let text = read_text(&path, TEXT_MAX_BYTES)?;
            let inner = protobuf_imports(&text).map_err(|why| format!("{}: {why}", path.display()))?;
            self.chain.push(name.clone());
            let imports = self.follow(name, &inner)?;
            self.chain.pop();
            let mut definition = Definition::new(SchemaType::Protobuf, &text);
            definition.references = given.iter().filter(|one| inner.contains(&one.name)).cloned().collect();
            let subject = format!("{}{name}", self.context);
            self.found.push(File { name: name.clone(), subject, definition, imports });
        }
        Ok(own)
    }
}

fn unregistered(subject: &str, definition: Definition) -> Registered {
    let mut version = Registered::default();
    (version.subject, version.definition) = (subject.into(), definition);
    version
}

impl Files {
    /// Reads all files, without a request to the registry.
    pub(super) fn read(source: &Source) -> Result<Files, String> {
        let root = unregistered(&source.subject, source.read()?);
        // What cannot be parsed here, such as a descriptor in Base64, is left to the registry.
        let names = match root.definition.schema_type {
            SchemaType::Protobuf => protobuf_imports(&root.definition.schema).unwrap_or_default(),
            _ => Vec::new(),
        };
        if let Some(missing) = source.proto_paths.iter().find(|dir| !dir.is_dir()) {
            return Err(format!("--proto-path {}: there is no such directory", missing.display()));
        }
        let beside = source.file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let mut finder = Finder {
            directories: source.proto_paths.iter().map(PathBuf::as_path).chain([beside]).collect(),
            given: &root.definition.references,
            context: root.context(),
            chain: Vec::new(),
            found: Vec::new(),
        };
        let name = source.file.display().to_string();
        let imports = finder.follow(&name, &names)?;
        let (imported, mut definition) = (finder.found, root.definition.clone());
        let indirect: BTreeSet<&Reference> =
            imported.iter().flat_map(|file| &file.definition.references).collect_tree();
        definition.references.retain(|one| names.contains(&one.name) || !indirect.contains(one));
        Ok(Files { imported, root: File { name, subject: source.subject.clone(), definition, imports } })
    }

    /// Parses and validates a file with all that it imports. Only the schemas of `--reference` are fetched.
    pub(super) async fn parse(&self, registry: &RegistryClient, file: &File) -> Result<Schema, Failure> {
        let (mut needed, mut texts): (BTreeSet<&String>, BTreeMap<String, Arc<str>>) =
            (file.imports.iter().collect_tree(), BTreeMap::new());
        let mut given = Definition::new(SchemaType::Protobuf, r#"syntax = "proto3";"#);
        given.references = file.definition.references.clone();
        for other in self.imported.iter().rev() {
            if needed.contains(&other.name) {
                needed.extend(&other.imports);
                given.references.extend_from_slice(&other.definition.references);
                texts.insert(other.name.clone(), other.definition.schema.as_str().into());
            }
        }
        let fetched = registry.resolve(&unregistered(&file.subject, given)).await?;
        let mut imports = fetched.imports().to_vec();
        imports.extend(texts.into_iter().map(|(name, text)| Import { name, text }));
        let schema = Schema::parse(SchemaType::Protobuf, &file.definition.schema, &imports)
            .and_then(|schema| schema.validate().map(|()| schema));
        Ok(schema.map_err(|why| format!("{}: {why}", file.name))?)
    }
}
