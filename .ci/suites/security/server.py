"""Configures and starts one secured node of Apache Kafka or of Ottla."""

import string
import subprocess
from pathlib import Path

from support import certificates, servers
from support.processes import Processes

from suites.security import tokens

FIRST_USERS = [
    *("--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"),
    *("--add-scram", "SCRAM-SHA-512=[name=sam,password=sam-secret]"),
    *("--add-scram", "SCRAM-SHA-256=[name=sam,password=sam-secret]"),
]


class Server:
    def __init__(self, processes: Processes) -> None:
        self.processes = processes
        self.folder = processes.folder
        self.addresses = {name: processes.free_address() for name in ("sasl", "mutual", "reauth", "controller")}
        self.properties = self.folder / "server.properties"
        self.jwks = self.folder / "jwks.json"
        self.issuer_key = self.folder / "issuer.key"

    def configure(self) -> None:
        certificates.make(self.folder)
        subprocess.run(["openssl", "genrsa", "-out", self.issuer_key, "2048"], check=True)
        self.jwks.write_text(tokens.key_set(self.issuer_key))
        text = string.Template(Path(__file__).with_suffix(".properties").read_text()).substitute(
            self.addresses,
            folder=self.folder,
            key_password=certificates.KEY_PASSWORD,
            store_password=certificates.STORE_PASSWORD,
            jwks=self.jwks.as_uri(),
            issuer=tokens.ISSUER,
            audience=tokens.AUDIENCE,
        )
        self.properties.write_text(text)

    def start_kafka(self) -> None:
        allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={self.jwks.as_uri()}"
        servers.start_kafka(self.processes, "server", self.properties, FIRST_USERS, [allowed])
        self.processes.wait_for_listeners(*self.addresses.values())

    def start_ottla(self) -> None:
        servers.start_ottla(self.processes, "server", self.properties, [*FIRST_USERS, "--set", "ottla.http.listener="])
        self.processes.wait_for_listeners(*self.addresses.values())

    def log(self) -> str:
        return "\n".join(self.processes.log("server").splitlines()[-30:])
