#!/usr/bin/env python3
"""Makes a package of a built `ottla` in this directory: `package.py deb|image|rootfs|wheel PROGRAM [SIMULATOR]`.

The deb holds the program, a service for systemd, man pages and completions.
The wheel holds the program, and the Python package with its pytest plug-in.
The image holds the program, and from this Debian system: `bash`, a few core utilities, the C and Kerberos libraries, the time
zones and the trusted authorities. `rootfs` writes the same files as a directory, for the Dockerfile.
SIMULATOR is a built `chaos`, which the package then holds for `ottla chaos`."""

import base64
import gzip
import hashlib
import io
import json
import os
import platform
import re
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
SUMMARY = "A distributed commit log that speaks the Apache Kafka protocol"
MANUAL = HERE.parents[1] / "README.md"
PYTHON_PACKAGE = HERE.parent / "testing/python/ottla"
# `ottla chaos` looks for the simulator under this name, beside the program and in ../lib/ottla.
SIMULATOR = "ottla-chaos"
BUILD_SIMULATOR = "run `cargo build --profile sim -p ottla-chaos`, and give target/sim/chaos as the last argument"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
# The user of Apache Kafka's image has this id too, so volumes that were prepared for it fit.
USER = 1000
ZONES = Path("/usr/share/zoneinfo")
AUTHORITIES = Path("/etc/ssl/certs/ca-certificates.crt")
# The Debian packages of which the image has files.
SYSTEM_PACKAGES = "bash ca-certificates coreutils libc6 libcom-err2 libgcc-s1 libkeyutils1 libkrb5-3 libtinfo6 tzdata"

SETTINGS = """\
# The settings of this node, by Kafka's names. `ottla serve --check --config FILE` checks them.
node.id=1
log.dirs=/var/lib/ottla
listeners=PLAINTEXT://127.0.0.1:9092
"""

# Data stays when the package goes: nobody loses records with a program.
SCRIPTS = {
    "postinst": """\
#!/bin/sh
set -e
getent passwd ottla >/dev/null || adduser --system --group --home /var/lib/ottla --no-create-home ottla
install -d -o ottla -g ottla -m 0750 /var/lib/ottla
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload
  # A node that waits for its controllers must not hold up the upgrade. systemd goes on with the restart.
  if [ -n "${2:-}" ]; then timeout 60 deb-systemd-invoke try-restart ottla.service || true; fi
fi
""",
    "prerm": """\
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then deb-systemd-invoke stop ottla.service; fi
""",
    "postrm": """\
#!/bin/sh
set -e
if [ -d /run/systemd/system ]; then systemctl --system daemon-reload; fi
if [ "$1" = remove ]; then rm -f /etc/systemd/system/multi-user.target.wants/ottla.service; fi
if [ "$1" = purge ]; then echo "ottla: the records in /var/lib/ottla are still there; remove them yourself"; fi
""",
}


def said(program: Path, *arguments: str) -> bytes:
    """What a call of the program prints."""
    return subprocess.run([program, *arguments], check=True, stdout=subprocess.PIPE).stdout


def subcommands(program: Path, *above: str) -> list[str]:
    """The names of the commands directly below a command."""
    # `ottla chaos --help` would be the simulator's help.
    listed = said(program, "help", *above).decode().partition("Commands:\n")[2].split("\n\n")[0]
    return [name for name in re.findall(r"^  (\S+)", listed, re.MULTILINE) if name != "help"]


def commands(program: Path, *above: str) -> list[tuple[str, ...]]:
    """The program's commands at every depth, each as its words."""
    names = subcommands(program, *above)
    return [command for name in names for command in [(*above, name), *commands(program, *above, name)]]


def version(program: Path) -> str:
    """The version that the program tells."""
    return said(program, "--version").decode().split()[1]


def debian_version(program: Path) -> str:
    """A tilde sorts before the end of the text, so that 0.3.0 is an upgrade from 0.3.0~dev."""
    return version(program).replace("-", "~")


def python_version(program: Path) -> str:
    """The version in the form of PEP 440, which has no hyphen."""
    return version(program).replace("-dev", ".dev0")


def notices(simulator: Path | None) -> bytes:
    """The licence notices of the linked crates."""
    return said(Path(sys.executable), str(HERE / "notices.py"), "ottla", *(["ottla-chaos"] if simulator else []))


def put(path: Path, content: bytes, mode: int = 0o644) -> None:
    """Writes a file with its directories."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    path.chmod(mode)


def deb(program: Path, simulator: Path | None, out: Path) -> Path:
    """A package for Debian and Ubuntu: the program, its service, settings, manual and completions."""
    architecture = ARCHITECTURES[platform.machine()]
    package = out / f"ottla_{debian_version(program)}_{architecture}.deb"
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        put(root / "usr/bin/ottla", program.read_bytes(), 0o755)
        if simulator:
            put(root / "usr/lib/ottla" / SIMULATOR, simulator.read_bytes(), 0o755)
        put(root / "usr/lib/systemd/system/ottla.service", said(program, "generate", "systemd"))
        put(root / "etc/ottla/server.properties", SETTINGS.encode())
        put(root / "usr/share/man/man1/ottla.1", said(program, "generate", "man"))
        for command in commands(program):
            put(root / f"usr/share/man/man1/ottla-{'-'.join(command)}.1", said(program, "generate", "man", *command))
        pages = [page for page in (MANUAL.parent / "docs").rglob("*") if page.suffix in (".md", ".png", ".svg")]
        for page in [MANUAL, MANUAL.with_name("CHANGELOG.md"), *pages]:
            put(root / "usr/share/doc/ottla" / page.relative_to(MANUAL.parent), page.read_bytes())
        places = {
            "bash": "usr/share/bash-completion/completions/ottla",
            "zsh": "usr/share/zsh/vendor-completions/_ottla",
            "fish": "usr/share/fish/vendor_completions.d/ottla.fish",
        }
        for shell, place in places.items():
            put(root / place, said(program, "generate", "completions", shell, "--names"))
        put(root / "usr/share/doc/ottla/copyright", (HERE.parents[1] / "LICENSE").read_bytes())
        put(root / "usr/share/doc/ottla/NOTICES", notices(simulator))
        put(root / "DEBIAN/conffiles", b"/etc/ottla/server.properties\n")
        for script, text in SCRIPTS.items():
            put(root / "DEBIAN" / script, text.encode(), 0o755)
        control = (
            f"Package: ottla\nVersion: {debian_version(program)}\nArchitecture: {architecture}\n"
            "Maintainer: The Ottla developers <ottla@localhost>\nSection: net\nPriority: optional\n"
            f"Depends: libc6 (>= {libc(program, simulator)}), libgcc-s1, adduser\nSuggests: libgssapi-krb5-2\nDescription: {SUMMARY}\n"
            " Every client and tool of Apache Kafka works with it unmodified.\n"
        )
        put(root / "DEBIAN/control", control.encode())
        for directory in root.glob("**/"):
            directory.chmod(0o755)
        subprocess.run(["dpkg-deb", "--build", "--root-owner-group", root, package], check=True, stdout=subprocess.DEVNULL)
    return package


def libc(*programs: Path | None) -> str:
    """The oldest glibc that has all that the programs need."""
    needed = [found for program in programs if program for found in re.findall(rb"GLIBC_(\d+)\.(\d+)", program.read_bytes())]
    return "{}.{}".format(*max((int(major), int(minor)) for major, minor in needed))


def wheel(program: Path, simulator: Path | None, out: Path) -> Path:
    """A package for pip: the program, and the Python package that starts it for tests."""
    name = f"ottla-{python_version(program)}"
    system = "macosx_11_0" if sys.platform == "darwin" else f"manylinux_{libc(program, simulator).replace('.', '_')}"
    tag = f"py3-none-{system}_{platform.machine()}"
    package = out / f"{name}-{tag}.whl"
    info = f"{name}.dist-info"
    files = {f"{name}.data/scripts/ottla": (program.read_bytes(), 0o755)}
    if simulator:
        files[f"{name}.data/scripts/{SIMULATOR}"] = (simulator.read_bytes(), 0o755)
    for source in sorted([*PYTHON_PACKAGE.glob("*.py"), PYTHON_PACKAGE / "py.typed"]):
        files[f"ottla/{source.name}"] = (source.read_bytes(), 0o644)
    files[f"{info}/entry_points.txt"] = (b"[pytest11]\nottla = ottla.pytest_plugin\n", 0o644)
    files |= {
        f"{info}/METADATA": (
            f"Metadata-Version: 2.1\nName: ottla\nVersion: {python_version(program)}\nSummary: {SUMMARY}\n"
            "License: Apache-2.0\nRequires-Python: >=3.15\nClassifier: Framework :: Pytest\n"
            f"Description-Content-Type: text/markdown\n\n{MANUAL.read_text()}".encode(),
            0o644,
        ),
        f"{info}/LICENSE": ((HERE.parents[1] / "LICENSE").read_bytes(), 0o644),
        f"{info}/NOTICES": (notices(simulator), 0o644),
        f"{info}/WHEEL": (
            f"Wheel-Version: 1.0\nGenerator: package.py\nRoot-Is-Purelib: false\nTag: {tag}\n".encode(),
            0o644,
        ),
    }
    record = ""
    for path, (content, _) in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{path},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = (f"{record}{info}/RECORD,,\n".encode(), 0o644)
    with zipfile.ZipFile(package, "w", zipfile.ZIP_DEFLATED) as archive:
        for path, (content, mode) in files.items():
            entry = zipfile.ZipInfo(path, (1980, 1, 1, 0, 0, 0))
            entry.external_attr = (0o100000 | mode) << 16
            entry.compress_type = zipfile.ZIP_DEFLATED
            archive.writestr(entry, content)
    return package


def tar(files: dict[str, bytes | str], directories: dict[str, tuple[int, int]]) -> bytes:
    """An archive of contents and links, the same at each call. Directories come with owner and mode."""
    above = {str(parent): (0, 0o755) for path in [*files, *directories] for parent in Path(path).parents if parent.name}
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for path, (owner, mode) in sorted((above | directories).items()):
            entry = tarfile.TarInfo(path)
            entry.type, entry.uid, entry.mode = tarfile.DIRTYPE, owner, mode
            archive.addfile(entry)
        for path, content in sorted(files.items()):
            entry = tarfile.TarInfo(path)
            if isinstance(content, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, content
                archive.addfile(entry)
            else:
                entry.size, entry.mode = len(content), 0o755 if content.startswith((b"\x7fELF", b"#!")) else 0o644
                archive.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def libraries(*programs: Path) -> dict[str, Path]:
    """The loader and the shared libraries of the programs, by their places in the image.

    The image has no ld.so.cache. So all libraries go beside the C library, also those of a compiler in another prefix."""
    listed = said(Path("ldd"), *map(str, programs)).decode()
    found = {name: Path(path) for name, path in re.findall(r"(\S+) => (/\S+) \(0x", listed)}
    loaders = {path[1:]: Path(path) for path in re.findall(r"^\s+(/\S+) \(0x", listed, re.MULTILINE)}
    return loaders | {str(found["libc.so.6"].parent / name)[1:]: path for name, path in found.items()}


def layer(program: Path, simulator: Path | None) -> bytes:
    """All files of the image. Testcontainers starts a node with scripts that it writes into the container."""
    if tuple(map(int, platform.libc_ver()[1].split(".")[:2])) < (2, 34):
        sys.exit(
            "an image made with glibc before 2.34 could resolve no host names: make it on a newer system, such as Debian 12"
        )
    tools = ("bin/bash", "bin/chmod", "bin/sleep", "usr/bin/env")
    programs = {"usr/bin/ottla": program} | {tool: Path("/", tool) for tool in tools}
    if simulator:
        programs[f"usr/lib/ottla/{SIMULATOR}"] = simulator
    # `ldd` does not list it, because it is loaded on demand.
    kerberos = Path(f"/usr/lib/{platform.machine()}-linux-gnu/libgssapi_krb5.so.2")
    if kerberos.exists():
        programs[str(kerberos)[1:]] = kerberos
    else:
        note("the image will have no Kerberos: install libgssapi-krb5-2")
    licenses = [Path("/usr/share/doc", name, "copyright") for name in SYSTEM_PACKAGES.split()]
    licenses += Path("/usr/share/common-licenses").glob("*")
    zones = [path for path in ZONES.rglob("*") if path.is_file() and not {"posix", "right", "localtime"} & set(path.parts)]
    if not zones or not AUTHORITIES.exists():
        note("the image will lack time zones or trusted authorities: install tzdata and ca-certificates")
    # Without public authorities, a node could not verify an object store or a token issuer.
    optional = [*licenses, *zones, AUTHORITIES]
    copied = programs | libraries(*programs.values()) | {str(path)[1:]: path for path in optional if path.exists()}
    files: dict[str, bytes | str] = {place: path.read_bytes() for place, path in copied.items()}
    files |= {
        "bin/sh": "bash",
        # A clone on Windows that is older than .gitattributes keeps its CRLF, with which the script cannot start.
        "etc/kafka/docker/run": (HERE / "container.sh").read_bytes().replace(b"\r\n", b"\n"),
        "etc/confluent/docker/run": "/etc/kafka/docker/run",
        "etc/confluent/docker/launch": "/etc/kafka/docker/run",
        "etc/passwd": f"root:x:0:0::/:/bin/sh\nottla:x:{USER}:{USER}::/var/lib/kafka:/bin/sh\n".encode(),
        "etc/group": f"root:x:0:\nottla:x:{USER}:\n".encode(),
        "usr/share/doc/ottla/NOTICES": notices(simulator),
        "etc/nsswitch.conf": b"hosts: files dns\n",
        "usr/share/doc/ottla/copyright": (HERE.parents[1] / "LICENSE").read_bytes(),
    }
    writable = dict.fromkeys(("var/lib/kafka/data", "opt/kafka"), (USER, 0o770))
    return tar(files, writable | {"tmp": (0, 0o1777), "var/tmp": (0, 0o1777), "mnt/shared/config": (0, 0o755)})


def rootfs(program: Path, simulator: Path | None, out: Path) -> Path:
    """The image's files in a new directory. Only root can give them their owners."""
    root = out / "rootfs"
    root.mkdir()
    subprocess.run(["tar", "--extract", "--numeric-owner"], input=layer(program, simulator), cwd=root, check=True)
    return root


def image(program: Path, simulator: Path | None, out: Path) -> Path:
    """A container image without a base, for `docker load` and for all that reads the layout of the OCI."""
    files: dict[str, bytes | str] = {}

    def blob(kind: str, content: bytes) -> tuple[str, dict[str, object]]:
        digest = hashlib.sha256(content).hexdigest()
        path = f"blobs/sha256/{digest}"
        files[path] = content
        return path, {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(content)}

    def text(value: object) -> bytes:
        return json.dumps(value).encode()

    architecture, tag, content = ARCHITECTURES[platform.machine()], version(program), layer(program, simulator)
    start = {
        "User": f"{USER}:{USER}",
        "Cmd": ["/etc/kafka/docker/run"],
        "Env": ["PATH=/usr/bin:/bin"],
        "ExposedPorts": {"9092/tcp": {}, "9644/tcp": {}},
        "Volumes": {"/var/lib/kafka/data": {}},
    }
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(content).hexdigest()}"]}
    config_path, config = blob(
        "config.v1+json", text({"architecture": architecture, "os": "linux", "config": start, "rootfs": rootfs})
    )
    layer_path, packed = blob("layer.v1.tar+gzip", gzip.compress(content, mtime=0))
    _, manifest = blob("manifest.v1+json", text({"schemaVersion": 2, "config": config, "layers": [packed]}))
    manifest["annotations"] = {
        "org.opencontainers.image.ref.name": tag,
        "io.containerd.image.name": f"docker.io/library/ottla:{tag}",
    }
    files["oci-layout"] = text({"imageLayoutVersion": "1.0.0"})
    files["index.json"] = text({"schemaVersion": 2, "manifests": [manifest]})
    files["manifest.json"] = text([{"Config": config_path, "RepoTags": [f"ottla:{tag}"], "Layers": [layer_path]}])
    package = out / f"ottla_{tag}_{architecture}.tar"
    package.write_bytes(tar(files, {}))
    return package


def build_of(program: Path, name: str) -> str | None:
    """The version and commit of a program, or None if it is not the program of this name."""
    try:
        own_name, _, build = said(program, "--version").decode(errors="replace").strip().partition(" ")
    except (OSError, subprocess.CalledProcessError):
        return None
    return build if own_name == name else None


def mistake(program: Path, simulator: Path | None) -> str | None:
    """Why these programs make no package. Warns if they are of different commits."""
    if not (build := build_of(program, "ottla")):
        return f"{program} is not a built `ottla`"
    if not simulator:
        return None
    if not (simulated := build_of(simulator, "chaos")):
        return f"{simulator} is not a built simulator: {BUILD_SIMULATOR}"
    difference = f"the program is {build}, but the simulator is {simulated}"
    if version(simulator) != version(program):
        return f"{difference}: build both from one commit"
    if simulated.replace("-dirty)", ")") != build:
        note(f"{difference}, which `ottla chaos` will report at each run: build both in a new clone")
    return None


def note(message: str) -> None:
    """Standard output has only the package's path."""
    print(f"package.py: {message}", file=sys.stderr)


def main() -> int:
    kinds = {"deb": deb, "image": image, "rootfs": rootfs, "wheel": wheel}
    if len(sys.argv) not in (3, 4) or sys.argv[1] not in kinds or not os.access(sys.argv[2], os.X_OK):
        usage = (
            "package.py deb|image|rootfs|wheel PROGRAM [SIMULATOR], where PROGRAM is a built ottla and SIMULATOR a built chaos"
        )
        print(f"usage: {usage}", file=sys.stderr)
        return 2
    kind, program = sys.argv[1], Path(sys.argv[2]).resolve()
    simulator = Path(sys.argv[3]).resolve() if len(sys.argv) == 4 else None
    if why := mistake(program, simulator):
        note(why)
        return 2
    if not simulator:
        note(f"this {kind} has no simulator, so `ottla chaos` will not run in it. To add it, {BUILD_SIMULATOR}")
    print(kinds[kind](program, simulator, Path.cwd()))
    return 0


if __name__ == "__main__":
    sys.exit(main())
