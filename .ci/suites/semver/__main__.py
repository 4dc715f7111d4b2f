"""Checks with cargo-semver-checks that programs written for the libraries of earlier commits still compile.

The working tree is checked as a minor release, whatever its version says: for a version below 1.0, the tool would otherwise
allow any change. The tool and the descriptions of the earlier commits are built once and cached."""

from __future__ import annotations

import functools
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from support import cache, checks, install, options
from support.paths import ROOT, TARGET
from support.skips import skip_suite

# It reads the rustdoc formats 57, 60 and 61. Rust 1.95 writes 57.
TOOL_VERSION = "0.51.0"
TOOL_FORMATS = (57, 60, 61)
BASELINES = ("e9691c2c", "74cf791d")
LIBRARIES = (
    # Those that the manual tells users to depend on.
    "ottla-chaos-scenarios",
    "ottla-client",
    "ottla-connect",
    "ottla-serde",
    "ottla-streams",
    "ottla-test",
    # Those whose items they re-export or take as arguments. The tool does not follow an item into another crate.
    "ottla-base",
    "ottla-chaos-plan",
    "ottla-core",
    "ottla-net",
    "ottla-schema",
    "ottla-security",
)
FEATURES = "ottla-streams/registry"
# Items that have moved to another crate since a baseline, and are re-exported at their old paths. The tool takes them for
# removed, so they are left out of that baseline.
MOVED = {
    ("e9691c2c", "ottla-chaos-plan"): {"MemberPlan", "Timestamps"},
    ("e9691c2c", "ottla-core"): {"is_local"},
}
# Variants that were inserted before older ones, by library and enum. The tool reports that the older ones have other numbers.
# No program can see that: an enum with fields cannot be cast, and these have neither a `repr` nor an order.
INSERTED = {"ottla-base": {"StoreLocation": {"Google", "Azure"}}}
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
# All commits share it, so their dependencies are checked once.
BUILD = TARGET / "semver"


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
    with cache.locked("semver-build"), tempfile.TemporaryDirectory() as temporary:
        # Cargo tells sources apart by their times. Only a new copy keeps it from reusing the build of another commit.
        tree = Path(temporary)
        if commit:
            install.run(ROOT, "git", "archive", "--output", tree / "source.tar", commit)
            install.run(tree, "tar", "--extract", "--touch", "--file", "source.tar")
        else:
            for name in install.output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
                if (ROOT / name).is_file():
                    (tree / name).parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(ROOT / name, tree / name)

        metadata = subprocess.check_output(["cargo", "metadata", "--no-deps", "--format-version=1"], cwd=tree)
        present = sorted({package["name"] for package in json.loads(metadata)["packages"]}.intersection(LIBRARIES))
        shutil.rmtree(BUILD / "doc", ignore_errors=True)
        # Unlike the variable RUSTDOCFLAGS, this adds to the flags in .cargo/config.toml.
        flags = ["--config", f"build.rustdocflags={json.dumps(RUSTDOC_FLAGS)}", "--target-dir", str(BUILD)]
        packages = [f"--package={library}" for library in present]
        command = ["cargo", "doc", "--quiet", "--locked", "--lib", "--no-deps", "--features", FEATURES, *flags, *packages]
        install.run(tree, *command, variables={**install.CHEAP_BUILD, **UNSTABLE})
        for library in present:
            shutil.copy(description(BUILD / "doc", library), folder)


def baseline(revision: str) -> Path:
    """Returns a directory with the rustdoc JSON of the libraries that a commit has."""
    if install.output("git", "rev-parse", "--is-shallow-repository") == "true":
        install.run(ROOT, "git", "fetch", "--quiet", "--unshallow")
    commit = install.output("git", "rev-parse", "--verify", f"{revision}^{{commit}}")
    definition = [commit, install.output("rustdoc", "--version"), LIBRARIES, FEATURES, RUSTDOC_FLAGS]
    return cache.entry("rustdoc", definition, functools.partial(describe, commit))


def without_items(file: Path, names: set[str], copy: Path) -> Path:
    """Returns a copy of a crate's description in which the items with these names are private."""
    crate = json.loads(file.read_text())
    own = {key: summary["path"][-1] for key, summary in crate["paths"].items() if summary["crate_id"] == 0}
    assert names <= set(own.values()), f"MOVED names items that {file.name} lacks: {names - set(own.values())}"
    for key, name in own.items():
        if name in names and key in crate["index"]:
            crate["index"][key]["visibility"] = "crate"
    copy.write_text(json.dumps(crate))
    return copy


def move_variants_last(file: Path, enum: str, names: set[str]) -> None:
    """Changes a crate's description as if these variants had been added at the end of their enum."""
    crate = json.loads(file.read_text())
    items = crate["index"]
    (variants,) = [item["inner"]["enum"]["variants"] for item in items.values() if item["name"] == enum]
    variants.sort(key=lambda variant: items[str(variant)]["name"] in names)
    file.write_text(json.dumps(crate))


def compare(program: Path, old: Path, new: Path, moved: set[str]) -> None:
    assert new.exists(), "the library is gone"
    if moved:
        old = without_items(old, moved, new.with_suffix(".baseline.json"))
    flags = ["--release-type=minor", "--color=never", f"--baseline-rustdoc={old}", f"--current-rustdoc={new}"]
    done = subprocess.run([str(program), "semver-checks", *flags], cwd=new.parent, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{done.stdout}{done.stderr}"


def main() -> bool:
    parser = options.parser(__doc__)
    options.add_only(parser, "ottla-client")
    parser.add_argument("--build", action="store_true", help="only fill the cache with the tool and the earlier commits")
    given = parser.parse_args()

    if not shutil.which("rustdoc"):
        skip_suite("rustdoc is not installed")
    if (found := rustdoc_format()) not in TOOL_FORMATS:
        skip_suite(f"cargo-semver-checks {TOOL_VERSION} cannot read the format {found} of this rustdoc: pin a later version")
    os.environ.pop("RUSTDOCFLAGS", None)
    program = install.cargo_program("cargo-semver-checks", TOOL_VERSION)
    baselines = {revision: baseline(revision) for revision in BASELINES}
    if given.build:
        return True

    pairs = {
        f"{library} since {revision}": (revision, library)
        for revision in BASELINES
        for library in LIBRARIES
        if description(baselines[revision], library).exists()
    }
    unchecked = set(LIBRARIES) - {library for _, library in pairs.values()}
    assert not unchecked, f"no baseline has {unchecked}: add a commit to BASELINES"
    selected = checks.select(pairs, given.only)
    with tempfile.TemporaryDirectory() as current:
        describe(None, Path(current))
        for library, enums in INSERTED.items():
            for enum, names in enums.items():
                move_variants_last(description(Path(current), library), enum, names)
        results = []
        for name in selected:
            revision, library = pairs[name]
            old = description(baselines[revision], library)
            new = description(Path(current), library)
            moved = MOVED.get((revision, library), set())
            results.append(checks.passes(name, functools.partial(compare, program, old, new, moved)))
    return checks.conclude(results)


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
