"""Downloads and compiles what the suites run, into the cache.

Packages must be given with exact versions, because an entry is never updated. What is compiled is keyed by the content of
its sources. The programs that do the work come from .ci/support/install-programs."""

import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from support import cache, java, versions
from support.paths import ROOT

CONFLUENT_KAFKA = f"confluent-kafka=={versions.CONFLUENT_KAFKA}"
KAFKAJS = f"kafkajs@{versions.KAFKAJS}"
# The API is named too, because a library may ask for SLF4J 1, which does not find this backend.
NO_LOGGING = (f"org.slf4j:slf4j-api:{versions.SLF4J}", f"org.slf4j:slf4j-nop:{versions.SLF4J}")
SEAWEEDFS = "seaweedfs=4.18"
KUBERNETES = ("kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "kubernetes-helm=4.2.0", "etcd=3.4.16")
KUBERNETES_PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubectl", "helm")
GO_MODULE = Path(__file__).resolve().parent / "go"
MAVEN_ATTEMPTS = 3
# An earlier release only has to work, so it gets the build that compiles fastest.
CHEAP_BUILD = {
    "CARGO_PROFILE_DEV_OPT_LEVEL": "0",
    "CARGO_PROFILE_DEV_DEBUG": "false",
    "CARGO_INCREMENTAL": "0",
    "CFLAGS": "-O1 -g0",
}


def run(folder: Path, *command: str | Path, variables: Mapping[str, str] | None = None) -> None:
    """Runs an installer. Its output goes to standard error, because shell scripts read the result from standard output."""
    environment = {**os.environ, **(variables or {})}
    subprocess.run(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True)


def output(*command: str) -> str:
    return subprocess.check_output(command, cwd=ROOT, text=True).strip()


def digests(files: Iterable[Path]) -> list[tuple[str, str]]:
    """Identifies sources by name and content, so that all checkouts share an entry."""
    return sorted((file.name, hashlib.sha256(file.read_bytes()).hexdigest()) for file in files)


def python_environment(*requirements: str) -> Path:
    """Returns a virtual environment of the running interpreter."""

    def fill(folder: Path) -> None:
        run(folder, sys.executable, "-m", "venv", folder)
        run(folder, folder / "bin/python", "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *requirements)

    return cache.entry("python", [sys.version, os.path.realpath(sys.executable), sorted(requirements)], fill)


def python(*requirements: str) -> Path:
    """Returns an interpreter that has these packages."""
    return python_environment(*requirements) / "bin/python"


def importable(*requirements: str) -> Path:
    """Like `python`, and afterwards this process can import the packages too, in preference to those of the system."""
    environment = python_environment(*requirements)
    sys.path.insert(1, str(next(environment.glob("lib/python*/site-packages"))))
    return environment / "bin/python"


def jars(*artifacts: str) -> str:
    """Returns the class path of Maven artifacts, each written GROUP:NAME:VERSION[:CLASSIFIER], with their dependencies."""

    def coordinates(*parts: object) -> str:
        return "".join(f"<{tag}>{part}</{tag}>" for tag, part in zip(("groupId", "artifactId", "version", "classifier"), parts))

    dependencies = "".join(f"<dependency>{coordinates(*artifact.split(':'))}</dependency>" for artifact in artifacts)
    project = f"<modelVersion>4.0.0</modelVersion>{coordinates('ci', 'ci', 1)}<dependencies>{dependencies}</dependencies>"

    def fill(folder: Path) -> None:
        (folder / "pom.xml").write_text(f"<project>{project}</project>")
        copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
        options = {"MAVEN_OPTS": " ".join([*java.OPTIONS, "-Xmx512m", os.environ.get("MAVEN_OPTS", "")])}
        # Maven does not lock its local repository, and two processes that download the same file can corrupt it.
        with cache.locked("maven"):
            for attempt in range(1, MAVEN_ATTEMPTS + 1):
                try:
                    return run(folder, *copy, variables=options)
                except subprocess.CalledProcessError:
                    if attempt == MAVEN_ATTEMPTS:
                        raise

    return f"{cache.entry('jars', artifacts, fill)}/libs/*"


def kafka_jars(*names: str, others: Iterable[str] = ()) -> str:
    """Returns the class path of artifacts of Apache Kafka, with a logging backend and any `others`."""
    artifacts = [f"org.apache.kafka:{name}:{versions.KAFKA}" for name in names]
    return jars(*artifacts, *others, f"org.apache.logging.log4j:log4j-slf4j-impl:{versions.LOG4J}")


def kafka_connectors() -> str:
    """Returns the class path of MirrorMaker and the file connectors, with the Connect runtime."""
    return kafka_jars("connect-runtime", "connect-file", "connect-mirror", "connect-mirror-client")


def kafka_tools() -> str:
    """Returns the class path of Apache Kafka's broker and command-line tools."""
    return kafka_jars("kafka-tools", "kafka_2.13")


def java_classes(sources: Iterable[Path], class_path: str) -> str:
    """Compiles `sources`, and returns `class_path` with their classes in front."""
    files = [source.resolve() for source in sources]

    def fill(folder: Path) -> None:
        options = [f"-J{option}" for option in (*java.OPTIONS, "-Xmx512m")]
        run(folder, "javac", *options, "-proc:none", "-cp", class_path, "-d", folder, *files)

    # The path has the JDK's major version, which determines the format of class files. Asking javac would start a JVM.
    compiler = os.path.realpath(shutil.which("javac") or "javac")
    return f"{cache.entry('classes', [compiler, class_path, digests(files)], fill)}:{class_path}"


def node_modules(*packages: str) -> Path:
    """Returns a node_modules directory with npm packages, each written NAME@VERSION."""

    def fill(folder: Path) -> None:
        options = ["--silent", "--no-audit", "--no-fund", "--ignore-scripts"]
        run(folder, "npm", "install", *options, "--prefix", folder, *packages)

    return cache.entry("npm", [output("node", "--version"), sorted(packages)], fill) / "node_modules"


def node_script(script: Path, *packages: str) -> Path:
    """Returns a copy of `script` that can import these packages. Node looks for them beside the script."""
    modules = node_modules(*packages)

    def fill(folder: Path) -> None:
        shutil.copy(script, folder)
        (folder / "node_modules").symlink_to(modules)

    return cache.entry("script", [str(modules), digests([script])], fill) / script.name


def go_program(*sources: Path) -> Path:
    """Builds the files of a package `main` with the dependencies in go/go.mod, and returns the program."""
    files = [*sources, GO_MODULE / "go.mod", GO_MODULE / "go.sum"]

    def fill(folder: Path) -> None:
        for file in files:
            shutil.copy(file, folder)
        run(folder, "go", "build", "-buildvcs=false", "-o", "program", ".")

    return cache.entry("go", [output("go", "version"), digests(files)], fill) / "program"


def micromamba(root: Path, *arguments: object) -> str:
    """Runs micromamba with its downloaded packages in `root`, and returns its output."""
    program = shutil.which("micromamba")
    assert program, "micromamba is missing. It installs programs from conda-forge: put it on the PATH and run this again"
    # With a home of its own, micromamba does not add the temporary prefixes to the user's list of environments.
    variables = {**os.environ, "HOME": str(root), "MAMBA_ROOT_PREFIX": str(root), "CONDA_PKGS_DIRS": str(root / "pkgs")}
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, text=True, env=variables, check=False)
    assert done.returncode == 0, f"{' '.join(done.args)}: {done.stdout[-1500:]}{done.stderr[-3000:]}"
    return done.stdout


def conda_prefix(name: str, *packages: str) -> Path:
    """Returns a prefix with packages of conda-forge, whose programs are in its bin/."""

    def fill(folder: Path) -> None:
        root = folder / "conda"
        root.mkdir()
        micromamba(root, "create", "-y", "-q", "-p", folder / "prefix", "-c", "conda-forge", *packages)
        shutil.rmtree(root)

    return cache.entry(name, packages, fill) / "prefix"


def compose() -> Path:
    """Returns the program of Docker Compose, whose command `config` needs no engine."""
    return conda_prefix("compose", "docker-compose=5.5.1") / "bin/docker-compose"


def seaweedfs() -> Path:
    """Returns the program `weed` of SeaweedFS, an S3-compatible store. Only the program is kept of conda-forge's package."""

    def fill(folder: Path) -> None:
        root = folder / "conda"
        root.mkdir()
        micromamba(root, "create", "-y", "-q", "-p", root / "prefix", "-c", "conda-forge", SEAWEEDFS)
        shutil.copy(root / "prefix/bin/weed", folder)
        shutil.rmtree(root)

    return cache.entry("seaweedfs", [SEAWEEDFS], fill) / "weed"


def kubernetes() -> Path:
    """Returns a directory with KUBERNETES_PROGRAMS. Nothing else is kept of conda-forge's packages."""

    def fill(folder: Path) -> None:
        root = folder / "conda"
        root.mkdir()
        micromamba(root, "create", "-y", "-q", "-p", root / "prefix", "-c", "conda-forge", *KUBERNETES)
        for program in KUBERNETES_PROGRAMS:
            shutil.copy(root / "prefix/bin" / program, folder)
        shutil.rmtree(root)

    return cache.entry("kubernetes", [KUBERNETES, KUBERNETES_PROGRAMS], fill)


def cargo_program(name: str, version: str) -> Path:
    """Returns an unoptimised build of a program from crates.io."""
    # A program's own profile may optimise its dependencies, which takes far longer than it saves in one run.
    options = ["--quiet", "--debug", "--locked", '--config=profile.dev.package."*".opt-level=0']

    def fill(folder: Path) -> None:
        run(folder, "cargo", "install", *options, "--root", folder, f"{name}@{version}", variables=CHEAP_BUILD)

    return cache.entry(name, [version, options, CHEAP_BUILD], fill) / "bin" / name


def earlier_ottla(revision: str) -> Path:
    """Returns an unoptimised `ottla` of a commit of this repository. Only the program is kept of the build."""
    if output("git", "rev-parse", "--is-shallow-repository") == "true":
        run(ROOT, "git", "fetch", "--quiet", "--unshallow")
    commit = output("git", "rev-parse", "--verify", f"{revision}^{{commit}}")

    def fill(folder: Path) -> None:
        build = folder / "build"
        build.mkdir()
        run(ROOT, "git", "archive", "--output", build / "source.tar", commit)
        run(build, "tar", "--extract", "--file", "source.tar")
        # A commit's settings for single packages take precedence over the variables.
        levels = [f"--config=profile.dev.package.ottla-{name}.opt-level=0" for name in ("broker", "core", "net")]
        run(build, "cargo", "build", "--quiet", "--bin", "ottla", "--target-dir", "target", *levels, variables=CHEAP_BUILD)
        shutil.copy(build / "target/debug/ottla", folder)
        shutil.rmtree(build)

    return cache.entry("ottla", [commit, output("rustc", "--version"), CHEAP_BUILD], fill) / "ottla"


def debian_system(release: str, packages: Sequence[str] = ("adduser", "systemd")) -> Path:
    """Returns a tar archive of a minimal Debian system with these packages. The default is for the deb. Needs root."""
    command = ["debootstrap", "--variant=minbase", *([f"--include={','.join(packages)}"] if packages else []), release]

    def fill(folder: Path) -> None:
        with tempfile.TemporaryDirectory() as temporary:
            subprocess.run([*command, "root"], cwd=temporary, stdout=subprocess.DEVNULL, check=True)
            options = ["--numeric-owner", "--exclude=./var/cache/apt/archives/*.deb"]
            run(Path(temporary) / "root", "tar", "--create", *options, "--file", folder / "root.tar", ".")

    return cache.entry("debian", [command, output("dpkg", "--print-architecture")], fill) / "root.tar"
