"""Builds and runs images with buildah under chroot isolation, which needs no engine. The base images are made here."""

import json
import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from support import install
from support.processes import Processes

# What the official image rust:VERSION-slim adds to Debian, apart from Rust.
RUST_PACKAGES = ("ca-certificates", "gcc", "libc6-dev")
# A machine behind a proxy needs its own authorities to download crates.
LOCAL_AUTHORITIES = Path("/usr/local/share/ca-certificates")
ISOLATION = "--isolation=chroot"


class Buildah:
    """Its images and containers are in the folder of `processes`, apart from those of the machine."""

    def __init__(self, processes: Processes) -> None:
        self.processes = processes
        self.storage = processes.folder / "storage"
        self.command = ["buildah", "--storage-driver=vfs", f"--root={self.storage}", f"--runroot={processes.folder}/state"]

    def output(self, *arguments: object) -> str:
        return self.processes.output(*self.command, *arguments).strip()

    def create(self, image: str) -> str:
        """Returns the name of a new container."""
        return self.output("from", "--pull-never", image)

    def files(self, container: str) -> Path:
        return Path(self.output("mount", container))

    def settings(self, image: str) -> dict[str, Any]:
        return json.loads(self.output("inspect", "--type=image", image))["OCIv1"]["config"]

    def run(self, container: str, variables: Mapping[str, str] = {}, options: Sequence[str] = ()) -> list[str]:
        """The words before a command that runs in the container, as the image's user."""
        assignments = [f"--env={name}={value}" for name, value in variables.items()]
        return [*self.command, "run", ISOLATION, *assignments, *options, container, "--"]

    def refusal(self) -> str | None:
        """Why this machine cannot run a container, if it cannot."""
        done = self.processes.attempt(*self.command, "from", "scratch")
        if done.returncode == 0:
            container = done.stdout.strip()
            install.run(self.files(container), "tar", "--extract", "--file", install.debian_system("bookworm", ()))
            done = self.processes.attempt(*self.run(container), "true")
            self.output("rm", container)
        return done.stderr.strip() if done.returncode else None

    def make_base(self, name: str) -> None:
        """Makes debian:RELEASE-slim or rust:VERSION-slim-RELEASE with debootstrap. Rust is this machine's."""
        found = re.fullmatch(r"debian:(\w+)-slim|rust:([\d.]+)-slim-(\w+)", name)
        assert found, f"this suite cannot make the base image {name}"
        rust = found[2]
        container = self.output("from", "scratch")
        root = self.files(container)
        system = install.debian_system(found[1] or found[3], RUST_PACKAGES if rust else ())
        install.run(root, "tar", "--extract", "--numeric-owner", "--file", system)
        self.output("config", "--env=PATH=/usr/local/rust/bin:/usr/sbin:/usr/bin:/sbin:/bin", container)
        if rust:
            toolchain = install.output("rustc", "--print=sysroot")
            (root / "usr/local/rust").mkdir()
            install.run(Path(toolchain), "cp", "--archive", "bin", "lib", root / "usr/local/rust")
            if LOCAL_AUTHORITIES.exists():
                install.run(root, "cp", "--recursive", "--dereference", LOCAL_AUTHORITIES, "usr/local/share")
                self.processes.output(*self.run(container), "update-ca-certificates")
            self.output("config", "--env=CARGO_HOME=/usr/local/cargo", container)
            version = self.processes.output(*self.run(container), "rustc", "--version")
            assert re.match(rf"rustc {re.escape(rust)}[. ]", version), f"the Dockerfile has {name}, but this is {version}"
        self.output("commit", "--quiet", "--rm", container, f"docker.io/library/{name}")

    def build(self, context: Path, dockerfile: str, target: str | None, name: str) -> None:
        """The output is printed, because a build takes long."""
        options = [ISOLATION, "--pull-never", f"--file={dockerfile}", f"--tag={name}"]
        command = [*self.command, "build", *options, *([f"--target={target}"] if target else []), "."]
        done = subprocess.run(command, cwd=context, stdin=subprocess.DEVNULL, check=False)
        assert done.returncode == 0, f"{dockerfile} does not build"
