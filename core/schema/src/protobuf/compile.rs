//! Compiles a file and its imports into descriptors.

use std::collections::BTreeSet;

use base64::{Engine, prelude::BASE64_STANDARD};
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::{
    Protobuf, known, normalize,
    print::{self, Style},
    syntax::{File, Message, Reserved},
};
use crate::{
    Result, invalid,
    limits::{REFERENCE_DEPTH_MAX, check_depth},
};

/// Confluent's name for the registered file.
const OWN_NAME: &str = "default";
/// The options that change how data is read or written.
const ESSENTIAL_OPTIONS: [&str; 5] = ["allow_alias", "default", "json_name", "map_entry", "packed"];

const RANGES_MAX: usize = 4_096;

struct Compiler<'a> {
    schema: &'a Protobuf,
    pool: DescriptorPool,
    has_all_options: bool,
}

impl Protobuf {
    fn compile(&self, has_all_options: bool) -> Result<FileDescriptor> {
        let mut compiler = Compiler { schema: self, pool: DescriptorPool::new(), has_all_options };
        compiler.add(OWN_NAME, &self.file, 0)?;
        Ok(compiler.pool.get_file_by_name(OWN_NAME).expect("the file has been added"))
    }

    pub(crate) fn descriptor(&self) -> Result<FileDescriptor> {
        let file = self.compile(false)?;
        // The library does not check this, and panics when it meets a value of the other extension.
        let mut seen = BTreeSet::new();
        if let Some(twice) = file.parent_pool().all_extensions().find(|one| {
            !seen.insert((one.containing_message().full_name().to_owned(), one.number()))
                || one.containing_message().get_field(one.number()).is_some()
        }) {
            return Err(invalid!(
                "the number {} of the extension {} is used twice",
                twice.number(),
                twice.full_name()
            ));
        }
        Ok(file)
    }

    /// A registry accepts options that no file declares. They cannot be encoded, and must not keep clients from the data.
    pub(crate) fn serialized(&self) -> Result<String> {
        let plain = self.descriptor()?;
        Ok(BASE64_STANDARD.encode(self.compile(true).unwrap_or(plain).encode_to_vec()))
    }
}

/// The library compares every field with every range, and keeps an error for each match.
fn has_overlaps(message: &Message) -> bool {
    let extensions = message.extensions.iter().flat_map(|(ranges, _)| ranges.clone()).collect();
    message.enums.iter().map(|inner| inner.reserved.concat()).chain([message.reserved.concat(), extensions]).any(|mut all| {
        all.sort();
        RANGES_MAX < all.len() || all.windows(2).any(|pair| matches!(pair, [Reserved::Range(_, last), Reserved::Range(first, _)] if first <= last))
    })
}

impl Compiler<'_> {
    fn add(&mut self, name: &str, file: &File, depth: usize) -> Result<()> {
        check_depth(depth, REFERENCE_DEPTH_MAX + 2)
            .map_err(|_| invalid!("the imports of {name} form a cycle"))?;
        if self.pool.get_file_by_name(name).is_some() {
            return Ok(());
        }
        let standard = known::standard(name);
        // The library relies on the contents of the standard files, so a reference cannot replace one.
        let file =
            &known::file(name).filter(|_| standard.is_some()).unwrap_or_else(|| self.portable(file))?;
        for (_, path) in &file.imports {
            self.add(path, self.schema.imports.get(path).unwrap_or(file), depth + 1)?;
        }
        let failed = |e: &dyn std::error::Error| {
            invalid!("{} does not compile: {e}", if depth == 0 { "the schema" } else { name })
        };
        let mut proto = match standard {
            Some(standard) => standard.file_descriptor_proto().clone(),
            None => protox::file::File::from_source(name, &print::file(file, Style::ForCompiler))
                .map_err(|e| failed(&e))?
                .into(),
        };
        proto.source_code_info = None;
        self.pool.add_file_descriptor_proto(proto).map_err(|e| failed(&e))
    }

    /// Rewrites what registries accept and compilers do not.
    fn portable(&self, file: &File) -> Result<File> {
        let (mut file, mut seen, mut mistake) = (file.clone(), BTreeSet::new(), None);
        let is_proto3 = file.syntax.as_deref() == Some("proto3");
        file.imports.retain(|(_, path)| {
            path != OWN_NAME && self.schema.imports.contains_key(path) && seen.insert(path.clone())
        });
        file.each_options(|options| {
            options.retain(|(name, _)| self.has_all_options || ESSENTIAL_OPTIONS.contains(&&**name))
        });
        file.top.walk_mut("", &mut |name, message| {
            normalize::split_reserved(message);
            if is_proto3 {
                message
                    .enums
                    .iter_mut()
                    .for_each(|inner| inner.values.sort_by_key(|(_, number, _)| *number != 0));
            } else {
                message
                    .fields
                    .iter_mut()
                    .filter(|field| field.label.is_empty() && field.key.is_none())
                    .for_each(|field| field.label = "optional");
            }
            if has_overlaps(message) {
                mistake = Some(invalid!(
                    "{name} has reserved or extension ranges that overlap, or more than {RANGES_MAX}"
                ));
            } else if message.is_map_entry() && message.map_entry().is_none() {
                mistake = Some(invalid!("{name} is not the entry of a map: remove its option map_entry"));
            } else if name == ".google.protobuf" || name.starts_with(".google.protobuf.") {
                mistake = Some(invalid!("the package google.protobuf is reserved: import its files instead"));
            }
        });
        mistake.map_or(Ok(file), Err)
    }
}
