//! Builds the simulator from a scratch copy of the source, in which every mutant can be switched on.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use crate::{
    Failure,
    sites::Source,
    subsystems::{Area, area_of},
};

pub(crate) const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const CORE: &str = "core/src/lib.rs";

/// One way in which a decision goes wrong.
pub(crate) struct Mutant {
    pub(crate) number: usize,
    pub(crate) area: &'static Area,
    /// The file and the line.
    pub(crate) place: String,
    pub(crate) description: String,
}

/// Leaves an equal file alone, so that cargo does not build it again.
fn update(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    if fs::read(path).is_ok_and(|present| present == bytes) {
        return Ok(());
    }
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    Ok(fs::write(path, bytes).map_err(|e| format!("{}: {e}", path.display()))?)
}

/// Copies the files that git does not ignore into `work`, and rewrites those with mutants.
pub(crate) fn prepare(work: &Path) -> Result<Vec<Mutant>, Failure> {
    let mut git = Command::new("git");
    git.current_dir(REPOSITORY).args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let listed = git.stderr(Stdio::inherit()).output().map_err(|e| format!("git: {e}"))?;
    if !listed.status.success() {
        return Err("mutants need a clone of the repository".into());
    }
    let (copy, mut mutants) = (work.join("source"), Vec::new());
    // A file that was moved since the last copy would conflict with its successor.
    let list = work.join("files");
    for path in
        fs::read_to_string(&list).unwrap_or_default().split('\0').filter(|path| copy.join(path).is_file())
    {
        if !Path::new(REPOSITORY).join(path).is_file() {
            fs::remove_file(copy.join(path))?;
        }
    }
    update(&list, &listed.stdout)?;
    for path in BTreeSet::from_iter(str::from_utf8(&listed.stdout)?.split('\0')) {
        let original = Path::new(REPOSITORY).join(path);
        if !original.is_file() {
            continue;
        }
        let mut bytes = fs::read(original)?;
        if let Some(area) = area_of(path) {
            bytes = rewrite(path, area, String::from_utf8(bytes)?, &mut mutants)?.into();
        } else if path == CORE {
            bytes.extend(b"pub mod switch;\n");
        }
        update(&copy.join(path), &bytes)?;
    }
    assert!(mutants.len() <= crate::switch::MUTANTS_MAX);
    update(&copy.join(CORE).with_file_name("switch.rs"), include_bytes!("switch.rs"))?;
    Ok(mutants)
}

/// Adds a file's mutants, and returns its text with their switches.
fn rewrite(
    path: &str,
    area: &'static Area,
    text: String,
    mutants: &mut Vec<Mutant>,
) -> Result<String, Failure> {
    let switch = if path.starts_with("core/") { "crate::switch" } else { "ottla_core::switch" };
    let source = Source::parse(text, switch, mutants.len())
        .map_err(|e| format!("{path}:{}: {e}", e.span().start().line))?;
    for site in &source.sites {
        mutants.extend((site.first..).zip(site.kind.effects()).map(|(number, effect)| Mutant {
            number,
            area,
            place: format!("{path}:{}", site.line),
            description: format!("`{}` {effect}", site.text),
        }));
    }
    Ok(source.rewrite())
}

/// Returns the path of the simulator.
pub(crate) fn build(work: &Path) -> Result<PathBuf, Failure> {
    let mut cargo = Command::new("cargo");
    cargo.args(["build", "--locked", "--package=ottla-chaos", "--target-dir"]).arg(work.join("target"));
    match cargo.current_dir(work.join("source")).status().map_err(|e| format!("cargo: {e}"))?.success() {
        true => Ok(work.join("target/debug/chaos")),
        false => Err("the scratch copy does not compile. If the original does, leave that form out in chaos/mutate/src/sites.rs".into()),
    }
}
