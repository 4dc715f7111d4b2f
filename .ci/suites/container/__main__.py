"""Builds the Dockerfile with buildah, in a clone as Git for Windows makes it, and runs the image. Only committed files count.

    image    with its defaults and as its user, it keeps records of each codec through a kill, and has the files that it promises
    upgrade  both Compose files keep the records of release 0.3.0's, also in an application that includes them
    sharing  an application's own volume `data` stays its own, and a busy or interrupted copy starts no node

The build compiles the release. debootstrap makes the base images under the Dockerfile's names, with this machine's Rust.
The containers run under chroot, in one network namespace from which no route leads out.

Needs root, a mirror of Debian, crates.io, and micromamba for conda-forge's Docker Compose."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from support import checks, install, options
from support.paths import ROOT
from support.ports import Ports
from support.processes import Processes, Programs, supervised
from support.skips import skip_suite

from suites.container import project
from suites.container.buildah import Buildah
from suites.container.project import Container, Project

COMPOSE_FILES = ("compose.yaml", "compose.cluster.yaml")
# Release 0.3.0, whose volumes are called `data` and `data-N`.
EARLIER = "b52775ce"
USER = 1000
# The namespace is new, so any ports will do.
FIRST_PORT = 20000


def build(buildah: Buildah, clone: Path) -> None:
    windows = ["--config=core.autocrlf=true", "--config=core.symlinks=false"]
    install.run(ROOT, "git", "clone", "--quiet", "--no-checkout", *windows, ROOT, clone)
    install.run(clone, "git", "checkout", "--quiet", "--detach", install.output("git", "rev-parse", "HEAD"))
    for base in sorted(set(re.findall(r"^FROM (\S+:\S+)", (clone / "broker/Dockerfile").read_text(), re.MULTILINE))):
        buildah.make_base(base)
    models = [project.read(buildah.processes, clone / "broker" / file) for file in COMPOSE_FILES]
    builds = {project.image_of(service): service["build"] for model in models for service in model["services"].values()}
    for name, how in builds.items():
        buildah.build(Path(how["context"]), how["dockerfile"], how.get("target"), name)


def image(buildah: Buildah, processes: Processes, clone: Path) -> None:
    address, codecs = "localhost:9092", ["gzip", "snappy", "lz4", "zstd"]
    volumes = [(processes.folder / "volume", target, "rw") for target in buildah.settings("ottla")["Volumes"]]
    first, second = (Container(buildah, processes, "ottla", volumes) for _ in range(2))
    first.start()
    processes.wait_for_listeners(address)
    assert f"\nUid:\t{USER}\t{USER}\t" in Path(f"/proc/{first.pid()}/status").read_text()
    first.ottla("produce", "greetings", stdin="hello\n")
    for codec in codecs:
        processes.output("kcat", "-P", "-t", "greetings", "-b", address, "-z", codec, input=f"{codec * 100}\n")
    first.stop(signal.SIGKILL)

    second.start()
    processes.wait_for_listeners(address)
    expected = ["hello", *(codec * 100 for codec in codecs)]
    assert second.ottla("consume", "greetings").split() == expected
    assert processes.output("kcat", "-Ce", "-t", "greetings", "-b", address, "-X", "check.crcs=true").split() == expected
    assert second.stop() == 0

    notices = (second.files / "usr/share/doc/ottla/NOTICES").read_text()
    assert "tokio-" in notices and "Permission is hereby granted" in notices
    for pattern in ("usr/share/zoneinfo/Europe/Paris", "etc/ssl/certs/ca-certificates.crt", "usr/lib/*/libgssapi_krb5.so.2"):
        assert list(second.files.glob(pattern)), f"the image lacks {pattern}"


def earlier_file(processes: Processes, name: str) -> Path:
    file = processes.folder / f"earlier-{name}"
    file.write_text(install.output("git", "show", f"{EARLIER}:broker/{name}"))
    return file


def application(processes: Processes, included: Path, **own: object) -> Path:
    file = processes.folder / "application.yaml"
    file.write_text(json.dumps({"name": "shop", "include": [str(included)], **own}))
    return file


def write(services: Project, record: str) -> list[str]:
    """Starts the services, adds a record, stops them, and returns all records."""
    node = services.up()
    node.ottla("produce", "greetings", stdin=f"{record}\n")
    records = node.ottla("consume", "greetings").split()
    services.down()
    return records


def upgrade(buildah: Buildah, processes: Processes, clone: Path) -> None:
    for name, is_included in (("compose.yaml", False), ("compose.yaml", True), ("compose.cluster.yaml", False)):
        earlier, current = (
            Project(buildah, processes, application(processes, file) if is_included else file)
            for file in (earlier_file(processes, name), clone / "broker" / name)
        )
        assert write(earlier, "one") == ["one"]
        assert write(current, "two") == ["one", "two"]
        # A second copy would lose the second record.
        assert write(current, "three") == ["one", "two", "three"]


def contents(folder: Path) -> dict[Path, int]:
    return {path: path.stat().st_ctime_ns for path in folder.rglob("*")}


def sharing(buildah: Buildah, processes: Processes, clone: Path) -> None:
    own = {"services": {"database": {"image": "postgres", "volumes": ["data:/data"]}}, "volumes": {"data": None}}
    earlier, current = (
        Project(buildah, processes, application(processes, file, **own))
        for file in (earlier_file(processes, "compose.yaml"), clone / "broker/compose.yaml")
    )
    theirs, ours = current.volume("data"), current.volume("ottla-data")
    assert [current.volume(volume["source"]) for volume in current.services["ottla"]["volumes"]] == [ours] != [theirs]

    # The application's volume may even be that of Apache Kafka.
    (theirs / "orders-0").mkdir(parents=True)
    (theirs / "meta.properties").write_text("version=1\nnode.id=7\n")
    before = contents(theirs)
    assert write(current, "new") == ["new"]
    assert contents(theirs) == before and not (ours / "orders-0").exists()
    shutil.rmtree(theirs.parent)

    # The earlier file has mixed the node's files with the application's.
    node = earlier.up()
    node.ottla("produce", "greetings", stdin="one\n")
    (theirs / "shop.db").touch()
    copy = current.create("ottla-volumes").command
    refused = processes.attempt(*copy)
    assert refused.returncode != 0 and "still runs" in refused.stderr, refused
    node.stop(signal.SIGKILL)
    before = contents(theirs)

    # A file in the place of a partition's directory makes the copy fail halfway.
    (ours / "greetings-0").touch()
    assert processes.attempt(*copy).returncode != 0 and (ours / "meta.properties").exists()
    processes.output(*copy)
    assert set(os.listdir(ours)) == set(os.listdir(theirs)) - {"shop.db"}
    assert write(current, "two") == ["one", "two"]
    assert contents(theirs) == before


CHECKS = {check.__name__: check for check in (image, upgrade, sharing)}


def main(folder: Path, names: list[str]) -> bool:
    # The checks run only the image's program.
    programs, ports, clone = Programs(Path("ottla")), Ports(FIRST_PORT), folder / "clone"
    with supervised(folder, programs, ports) as processes:
        buildah = Buildah(processes)
        if refusal := buildah.refusal():
            skip_suite(f"buildah cannot run a container here: {' '.join(refusal.split())}")
        if not checks.passes("build", lambda: build(buildah, clone)):
            return False
        os.unshare(os.CLONE_NEWNET)
        processes.output("ip", "link", "set", "lo", "up")
        runner = checks.IsolatedChecks(folder, programs, ports, seed=0)
        return runner.run(names, lambda name, own: CHECKS[name](buildah, own, clone))


ask = options.parser(__doc__)
options.add_only(ask, "image")
options.add_work(ask)
given = ask.parse_args()
if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "--net", "true"], check=False).returncode != 0:
    skip_suite("this suite needs root, and the right to create namespaces for its containers")
install.run(ROOT, "bash", ".ci/support/install-programs", "buildah", "debootstrap", "ip", "kcat")
with options.run_directory(given.work) as directory:
    sys.exit(0 if main(directory, checks.select(CHECKS, given.only)) else 1)
