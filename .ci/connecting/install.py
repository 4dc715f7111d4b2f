"""Installs Kafka Connect, Debezium, the clients and PostgreSQL 18."""

import os
import shutil
import subprocess
from pathlib import Path

from support import cache, install
from support.processes import Programs

DEBEZIUM = "io.debezium:debezium-connector-postgres:3.7.1.Final"
PSYCOPG = "psycopg[binary]==3.3.11"
POSTGRES_18 = "postgresql=18.6"


def programs(ottla: Path) -> Programs:
    """Afterwards this process can import confluent_kafka and psycopg too."""
    jars = install.kafka_jars("connect-runtime", others=[DEBEZIUM])
    return Programs(ottla, install.importable(install.CONFLUENT_KAFKA, PSYCOPG), jars)


def micromamba(root: Path, *arguments: object) -> str:
    """Runs micromamba with its downloaded packages in `root`, and returns its output."""
    program = shutil.which("micromamba")
    assert program, "micromamba is missing. It installs PostgreSQL 18 from conda-forge: put it on the PATH and run this again"
    # With a home of its own, micromamba does not add the temporary prefixes to the user's list of environments.
    variables = {**os.environ, "HOME": str(root), "MAMBA_ROOT_PREFIX": str(root), "CONDA_PKGS_DIRS": str(root / "pkgs")}
    done = subprocess.run([program, *map(str, arguments)], capture_output=True, text=True, env=variables, check=False)
    assert done.returncode == 0, f"{' '.join(done.args)}: {done.stdout[-1500:]}{done.stderr[-3000:]}"
    return done.stdout


def postgres_18(prefix: Path) -> Path:
    """Installs conda-forge's PostgreSQL 18 in the new directory `prefix`, and returns the directory of its programs.

    The server cannot run from the cache, because its user may not be able to enter it. Nor can it run from a copy, because
    conda writes the prefix into the programs. So the cache has the packages, and they are linked into `prefix` offline."""

    def fill(folder: Path) -> None:
        micromamba(folder, "create", "-y", "-q", "-p", folder / "prefix", "-c", "conda-forge", POSTGRES_18)
        (folder / "packages").write_text(micromamba(folder, "env", "export", "-p", folder / "prefix", "--explicit"))

    folder = cache.entry("postgres", [POSTGRES_18], fill)
    with cache.locked(folder.name):
        micromamba(folder, "create", "-y", "-q", "--offline", "-p", prefix, "--file", folder / "packages")
    return prefix / "bin"
