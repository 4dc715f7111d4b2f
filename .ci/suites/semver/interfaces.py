"""Compares the documented items of the libraries with the baseline's, using cargo-semver-checks.

The working tree is checked as a minor release, whatever its version says: for a version below 1.0, the tool would otherwise
allow any change."""

import functools
import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from support import cache, install
from support.paths import ROOT

from suites.semver import workspace

# It reads the rustdoc formats 57, 60 and 61. Rust 1.100 writes 61.
TOOL_VERSION = "0.52.0"
TOOL_FORMATS = (57, 60, 61)
LIBRARIES = ("ottla-client", "ottla-serde", "ottla-streams", "ottla-test")
FEATURES = "ottla-streams/registry"
# Items that may change although the baseline's manual has their names: either it uses the name for something else, or the
# changelog has the upgrade step. A method is written `Type::method`, and any other item by its name alone.
EXEMPT = {"ottla-client": {"Event", "Producer::new", "Producer::send"}}
# Auto traits that no page mentions or relies on.
UNPROMISED_TRAITS = ("UnwindSafe", "RefUnwindSafe")
# The flags with which the tool itself calls rustdoc.
RUSTDOC_FLAGS = [
    "-Zunstable-options",
    "--output-format=json",
    "--document-private-items",
    "--document-hidden-items",
    "--cap-lints=allow",
]
# Lets a stable rustdoc write JSON.
UNSTABLE = {"RUSTC_BOOTSTRAP": "1"}


def rustdoc_format() -> int:
    """Returns the version of the JSON that the installed rustdoc writes."""
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "empty.rs").touch()
        install.run(ROOT, "rustdoc", *RUSTDOC_FLAGS, f"{folder}/empty.rs", "-o", folder, variables=UNSTABLE)
        return int(json.loads((Path(folder) / "empty.json").read_text())["format_version"])


def description(folder: Path, library: str) -> Path:
    return folder / f"{library.replace('-', '_')}.json"


def describe(commit: str | None, folder: Path) -> None:
    """Writes the rustdoc JSON of each library of a commit, or of the working tree, into `folder`."""
    with cache.locked(workspace.BUILD_LOCK), tempfile.TemporaryDirectory() as temporary:
        # Cargo tells sources apart by their times. Only a new copy keeps it from reusing the build of another commit.
        tree = Path(temporary)
        if commit:
            workspace.extract(commit, tree)
        else:
            for name in install.output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
                if (ROOT / name).is_file():
                    (tree / name).parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(ROOT / name, tree / name)

        shutil.rmtree(workspace.BUILD / "doc", ignore_errors=True)
        # Unlike the variable RUSTDOCFLAGS, this adds to the flags in .cargo/config.toml.
        flags = ["--config", f"build.rustdocflags={json.dumps(RUSTDOC_FLAGS)}", "--target-dir", str(workspace.BUILD)]
        packages = [f"--package={library}" for library in LIBRARIES]
        command = ["cargo", "doc", "--quiet", "--locked", "--lib", "--no-deps", "--features", FEATURES, *flags, *packages]
        install.run(tree, *command, variables={**install.CHEAP_BUILD, **UNSTABLE})
        for library in LIBRARIES:
            shutil.copy(description(workspace.BUILD / "doc", library), folder)


def baseline(commit: str) -> Path:
    """Returns a directory with the rustdoc JSON of a commit's libraries."""
    definition = [commit, install.output("rustdoc", "--version"), LIBRARIES, FEATURES, RUSTDOC_FLAGS]
    return cache.entry("rustdoc", definition, functools.partial(describe, commit))


def documented_names(tree: Path) -> set[str]:
    """Returns every word of the user documentation and the examples. An item whose name is among them counts as documented."""
    files = [*workspace.user_pages(tree), *tree.glob("**/examples/**/*.rs")]
    return {word for file in files for word in re.findall(r"\w+", file.read_text())}


def last_segment(path: str) -> str:
    return path.rpartition("::")[2]


def promised(text: str, documented: set[str], exempt: set[str]) -> str:
    """Returns a crate's rustdoc JSON in which only the documented items are public."""
    crate = json.loads(text)
    items = crate["index"]
    # The names of methods, with their types.
    qualified = {}
    for impl in (item["inner"]["impl"] for item in items.values() if "impl" in item["inner"]):
        if impl["trait"]:
            impl["is_negative"] |= last_segment(impl["trait"]["path"]) in UNPROMISED_TRAITS
        elif "resolved_path" in impl["for"]:
            owner = last_segment(impl["for"]["resolved_path"]["path"])
            qualified.update({key: f"{owner}::{items[key]['name']}" for key in map(str, impl["items"]) if key in items})

    unknown = set(exempt)
    for key, item in items.items():
        # Modules and imports stay public, because the paths of documented items lead through them.
        if item["visibility"] != "public" or not item["name"] or "module" in item["inner"] or "use" in item["inner"]:
            continue
        name = qualified.get(key, item["name"])
        unknown.discard(name)
        if name in exempt or item["name"] not in documented:
            item["visibility"] = "crate"
    assert not unknown, f"EXEMPT names items that the baseline lacks: {sorted(unknown)}"
    return json.dumps(crate)


def compare(tool: Path, old_folder: Path, new_folder: Path, documented: set[str], library: str) -> None:
    new = description(new_folder, library)
    old = new.with_suffix(".baseline.json")
    old.write_text(promised(description(old_folder, library).read_text(), documented, EXEMPT.get(library, set())))
    flags = ["--release-type=minor", "--color=never", f"--baseline-rustdoc={old}", f"--current-rustdoc={new}"]
    done = subprocess.run([str(tool), "semver-checks", *flags], cwd=new_folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{done.stdout}{done.stderr}"
