"""Starts Debian's PostgreSQL on a free port, and runs statements in its databases."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import psycopg
from support import flights
from support.processes import Processes

USER = "postgres"
PASSWORD = "right-Zq7-secret"
SETTINGS = {
    "listen_addresses": "127.0.0.1",
    "unix_socket_directories": "",
    "wal_level": "logical",
    "max_replication_slots": 20,
    "max_wal_senders": 20,
    "timezone": "UTC",
    # The server is never killed.
    "fsync": "off",
}


def quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


class Database:
    def __init__(self, port: int, name: str) -> None:
        self.port = port
        self.name = name

    def connect(self) -> Any:
        return psycopg.connect(
            host="127.0.0.1", port=self.port, user=USER, password=PASSWORD, dbname=self.name, autocommit=True
        )

    def run(self, statement: str, *parameters: object) -> list[tuple[Any, ...]]:
        """Returns the rows, if there are any. The server's error becomes an AssertionError, which a check may retry."""
        try:
            with self.connect() as connection:
                cursor = connection.execute(statement, parameters or None)
                return [] if cursor.description is None else cursor.fetchall()
        except psycopg.Error as error:
            raise AssertionError(f"{statement[:200]}: {error}") from error

    def value(self, statement: str, *parameters: object) -> Any:
        return self.run(statement, *parameters)[0][0]

    def rows(self, table: str) -> dict[object, dict[str, Any]]:
        """By the column `id`."""
        rows = self.run(f"select to_jsonb(whole) from {quoted(table)} whole")
        by_id = {row["id"]: row for (row,) in rows}
        assert len(by_id) == len(rows), f"{table} in {self.name} has an id twice"
        return by_id

    def create_flights(self, rows: Sequence[flights.Row]) -> None:
        """The ids count from 0."""
        types = {"int": "integer not null", "int?": "integer", "string": "text not null", "string?": "text"}
        columns = ", ".join(f"{name} {types[kind]}" for name, kind in flights.COLUMNS.items())
        self.run(f"create table flights (id bigint primary key, {columns})")
        with self.connect() as connection, connection.cursor().copy("copy flights from stdin") as copy:
            for n, row in enumerate(rows):
                copy.write_row([n, *row.values()])


def assert_equal_tables(source: Database, target: Database, table: str) -> int:
    """Returns the number of rows."""
    wanted, got = source.rows(table), target.rows(table)
    assert wanted, f"{table} has nothing to compare"
    wrong = [key for key in {**wanted, **got} if wanted.get(key) != got.get(key)]
    assert not wrong, f"{len(wrong)} rows of {table} differ, first {got.get(wrong[0])} instead of {wanted.get(wrong[0])}"
    return len(wanted)


class Postgres:
    def __init__(self, port: int) -> None:
        self.port = port
        self.main = Database(port, "postgres")

    def create(self, name: str) -> Database:
        self.main.run(f"create database {name}")
        return Database(self.port, name)


@contextlib.contextmanager
def started(processes: Processes, certificate: Path | None = None) -> Iterator[Postgres]:
    """Logins use SCRAM. With a certificate, which is a PEM file that also has the key, the user `secure` must use TLS."""
    versions = sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"))
    assert versions, "PostgreSQL is missing: run .ci/install"
    programs, port = versions[-1].parent, processes.ports.take()
    # PostgreSQL refuses to run as root, and its own user may not be able to enter the work directory.
    is_root = os.geteuid() == 0
    as_owner = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] if is_root else []
    with tempfile.TemporaryDirectory() as temporary:
        folder, settings = Path(temporary), {**SETTINGS, "port": port, "hba_file": f"{temporary}/hba"}
        (folder / "password").write_text(PASSWORD)
        (folder / "hba").write_text("hostnossl all secure all reject\nhost all all 127.0.0.1/32 scram-sha-256\n")
        if certificate:
            pem = shutil.copy(certificate, folder)
            os.chmod(pem, 0o600)
            settings.update(ssl="on", ssl_cert_file=pem, ssl_key_file=pem)
        if is_root:
            for path in (folder, *folder.iterdir()):
                shutil.chown(path, "postgres")
        options = ["--no-sync", "--encoding=UTF8", "--locale=C", f"--username={USER}", f"--pwfile={folder}/password"]
        processes.output(*as_owner, programs / "initdb", "--auth=scram-sha-256", *options, folder / "data")
        options = [f"--{name}={value}" for name, value in settings.items()]
        server = processes.start("postgres", [*as_owner, programs / "postgres", "-D", folder / "data", *options])
        try:
            postgres = Postgres(port)
            processes.eventually(lambda: postgres.main.run("select"))
            yield postgres
        finally:
            # Unlike SIGKILL, this frees the shared memory and ends the child processes.
            server.child.send_signal(signal.SIGQUIT)
            server.join()
