"""What a maintainer needs to publish a release. Only committed files count.

    workflows  actionlint accepts the hosted workflows
    bundle     release.py packs the given programs, the crates and the chart, and the checksums are right
    crates     `cargo package` builds each crate from its package
    git        `cargo install` from a git URL gives a program that writes and reads a record

Needs micromamba for conda-forge's actionlint and Helm."""

import json
import os
import sys
from pathlib import Path

from support import checks, install, options, servers
from support.paths import ROOT, TARGET
from support.ports import Ports
from support.processes import Processes, Programs


def workflows(processes: Processes) -> None:
    processes.output(install.conda_prefix("actionlint", "actionlint=1.7.12") / "bin/actionlint", cwd=ROOT)


def bundle(processes: Processes) -> None:
    out = processes.folder / "packages"
    built = ["--built", str(processes.programs.ottla), os.environ.get("SIMULATOR", str(TARGET / "debug/chaos"))]
    variables = {"PATH": f"{os.environ['PATH']}:{install.kubernetes()}", "DPKG_DEB_COMPRESSOR_TYPE": "gzip"}
    install.run(ROOT, sys.executable, "broker/ottla/release.py", out, "--sources", *built, variables=variables)
    verified = processes.output("sha256sum", "--check", "SHA256SUMS", cwd=out)
    for ending in (".whl", ".deb", ".tar", ".tar.gz", ".crate", ".tgz"):
        assert f"{ending}: OK" in verified, verified


def crates(processes: Processes) -> None:
    packages = json.loads(install.output("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]
    names = [f"--package={package['name']}" for package in packages if package["publish"] != []]
    # Cargo serves the crates to each other from a registry in the target folder, and never unpacks a version of it twice.
    # With a kept folder, it would build against the crates of an earlier commit.
    target = processes.folder / "target"
    install.run(ROOT, "cargo", "package", "--locked", "--target-dir", target, *names, variables=install.CHEAP_BUILD)


def git(processes: Processes) -> None:
    """Runs outside the checkout, so that .cargo/config.toml does not apply."""
    folder = processes.folder
    source = ["--git", ROOT.as_uri(), "--rev", install.output("git", "rev-parse", "HEAD")]
    install.run(Path("/"), "cargo", "install", "--quiet", "--locked", "--debug", "--root", folder, *source, "ottla")
    processes.programs = Programs(folder / "bin/ottla")
    node = servers.Ottla(processes, "node", settings={})
    node.ottla("produce", "greetings", stdin="hello\n")
    assert node.ottla("consume", "greetings") == "hello\n"


CHECKS = {check.__name__: check for check in (workflows, bundle, crates, git)}

ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "workflows")
options.add_work(ask)
given = ask.parse_args()
with options.run_directory(given.work) as directory:
    runner = checks.IsolatedChecks(directory, Programs(given.ottla), Ports.of("publishing"), seed=0)
    sys.exit(0 if runner.run(checks.select(CHECKS, given.only), lambda name, processes: CHECKS[name](processes)) else 1)
