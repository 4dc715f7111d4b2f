"""Starts one secured node of Apache Kafka or of Ottla."""

import socket
import string
import subprocess
from pathlib import Path

import nodes

from secure import certificates, tokens

FIRST_USERS = [
    *("--add-scram", "SCRAM-SHA-512=[name=admin,password=admin-secret]"),
    *("--add-scram", "SCRAM-SHA-512=[name=sam,password=sam-secret]"),
    *("--add-scram", "SCRAM-SHA-256=[name=sam,password=sam-secret]"),
]


class Server:
    def __init__(self, cluster: nodes.Cluster, port: int) -> None:
        self.cluster = cluster
        self.folder: Path = cluster.work
        self.ports = {name: port + n for n, name in enumerate(("sasl", "mutual", "reauth", "controller"))}
        self.addresses = {name: f"127.0.0.1:{number}" for name, number in self.ports.items()}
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

    def start_kafka(self, jars: str) -> None:
        java = [*nodes.JAVA, "-Xmx512m", "-cp", jars]
        storage = ["kafka.tools.StorageTool", "format", "-t", "c2VjdXJpdHktY2hlY2tzIQ", "-c", self.properties, *FIRST_USERS]
        assert self.cluster.launch("server", [*java, *storage]).wait() == 0, self.log()
        allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={self.jwks.as_uri()}"
        self.start(*java, allowed, "-Dlog4j2.level=INFO", "kafka.Kafka", self.properties)

    def start_ottla(self, program: Path) -> None:
        self.start(program, "serve", self.properties, *FIRST_USERS, "--set", "ottla.http.listener=")

    def start(self, *command: object) -> None:
        self.process = self.cluster.launch("server", command)
        nodes.wait("the server does not listen", lambda: all(map(self.listens, self.ports.values())), 120)

    def listens(self, port: int) -> bool:
        self.assert_alive()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def assert_alive(self) -> None:
        assert self.process.poll() is None, f"the server has ended\n{self.log()}"

    def log(self) -> str:
        return "\n".join((self.folder / "server.log").read_text().splitlines()[-30:])
