"""What the clients and tools must be allowed and refused."""

import re
import shlex
from collections.abc import Callable
from dataclasses import replace

from support import waiting

from suites.security import tokens
from suites.security.clients import Client, Login
from suites.security.server import Server

WAYS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER", "mTLS")
VALUES = ["one", "two", "three"]
TOOLS = {"acls": "org.apache.kafka.tools.AclCommand", "configs": "org.apache.kafka.tools.ConfigCommand"}
BAD_PASSWORD = "invalid credentials|invalid username or password"
BAD_TOKEN = "invalid_token"
# kafkajs takes the challenge that refuses a token for success, and its next request gets ILLEGAL_SASL_STATE.
BAD_TOKEN_KAFKAJS = "not valid given the current SASL state"
# In TLS 1.3 the client finishes its handshake first, so it may notice the closed connection before the alert.
BAD_CERTIFICATE = "alert|remote error: tls|broken pipe|connection reset|ECONNRESET|EPIPE"
BAD_TOPIC = "topic.?authorization"


def eventually(attempt: Callable[[], object]) -> None:
    """The controller confirms a change before the broker has applied it."""
    waiting.eventually(attempt, 60)


def produce(client: Client, login: Login, topic: str) -> None:
    client.do("produce", login, topic=topic, values=VALUES)


def consume(client: Client, login: Login, topic: str, values: list[str]) -> None:
    got = client.do("consume", login, topic=topic, values=values)["values"]
    assert got == values, f"{topic} has {got}"


def refused(client: Client, action: str, login: Login, topic: str, reason: str, case: str = "", **more: str) -> None:
    error = client.attempt(action, login, topic=topic, values=["refused"], **more).get("error", "")
    assert re.search(reason, error, re.IGNORECASE), f"{action}, {case or topic}: wanted '{reason}', got {error or 'success'}"


class Checks:
    def __init__(self, server: Server, java: Client) -> None:
        self.server = server
        self.java = java
        self.admin = self.password("admin")
        self.sam = self.password("sam")

    def password(self, user: str, mechanism: str = "SCRAM-SHA-512", listener: str = "sasl") -> Login:
        return Login(self.server.addresses[listener], mechanism, user, f"{user}-secret")

    def logins(self, way: str) -> tuple[Login, dict[str, Login]]:
        """A right login, and wrong ones by name."""
        if way == "mTLS":
            bare = Login(self.server.addresses["mutual"])
            foreign = replace(bare, certificate="foreign.pem")
            return replace(bare, certificate="carol.pem"), {"foreign certificate": foreign, "no certificate": bare}
        if way == "OAUTHBEARER":
            key = self.server.issuer_key
            right = Login(self.server.addresses["sasl"], way, secret=tokens.sign(key, "olga"))
            wrong = {
                "expired token": tokens.sign(key, "olga", age_hours=2),
                "foreign token": tokens.sign(self.server.folder / "foreign.key", "olga"),
                "other issuer": tokens.sign(key, "olga", issuer="https://other.example"),
                "other audience": tokens.sign(key, "olga", audience="other"),
            }
            return right, {case: replace(right, secret=token) for case, token in wrong.items()}
        right = self.password("paul" if way == "PLAIN" else "sam", way)
        return right, {"wrong password": replace(right, secret="wrong"), "unknown user": replace(right, user="nobody")}

    def tool(self, login: Login, line: str, *texts: str, without: str = "", fails: bool = False) -> None:
        name, *arguments = shlex.split(line)
        target = "controller" if login.address == self.server.addresses["controller"] else "server"
        done = self.java.do("tool", login, tool=TOOLS[name], arguments=[f"--bootstrap-{target}", login.address, *arguments])
        told = f"$ kafka-{line}\n{done['output']}"
        assert bool(done["status"]) == fails, f"the exit status is {done['status']}\n{told}"
        for text in texts:
            assert text in done["output"], f"'{text}' is missing\n{told}"
        assert not (without and without in done["output"]), f"'{without}' is there\n{told}"

    def change(self, line: str) -> None:
        self.tool(self.admin, line)

    def see(self, line: str, *texts: str, without: str = "") -> None:
        eventually(lambda: self.tool(self.admin, line, *texts, without=without))

    def prepare(self, clients: list[str]) -> None:
        """Ordinary users get the topics that start with app-, and may only describe the topic `visible`."""
        topics = [f"app-{client}-{use}" for client in clients for use in (*WAYS, "reauth")]
        others = ["app-any", "app-first", "app-transaction", "forbidden", "visible", "team-a", "team-b"]
        self.java.do("create", self.admin, values=topics + others)
        users = " ".join(f"--allow-principal User:{user}" for user in ("sam", "paul", "olga", "carol", "dave", "quinn"))
        self.change(f"acls --add {users} --operation Describe --topic visible")
        self.change(f"acls --add {users} --operation Read --group visible")
        self.change(f"acls --add {users} --producer --consumer --topic app- --group app- --resource-pattern-type prefixed")
        produce(self.java, self.admin, "visible")
        eventually(lambda: produce(self.java, self.sam, "app-first"))
        eventually(lambda: consume(self.java, self.sam, "app-first", VALUES))

    def login(self, client: Client, way: str) -> None:
        topic = f"app-{client.name}-{way}"
        right, wrong = self.logins(way)
        bad_token = BAD_TOKEN_KAFKAJS if client.name == "kafkajs" else BAD_TOKEN
        reason = {"mTLS": BAD_CERTIFICATE, "OAUTHBEARER": bad_token}.get(way, BAD_PASSWORD)
        # These come first, so that the consumer would find a record that got through.
        for case, login in wrong.items():
            refused(client, "produce", login, topic, reason, case)
        produce(client, right, topic)
        consume(client, right, topic, VALUES)
        refused(client, "produce", right, "visible", BAD_TOPIC)

    def forbidden(self, client: Client) -> None:
        refused(client, "produce", self.sam, "forbidden", BAD_TOPIC)
        refused(client, "produce", self.sam, "absent", BAD_TOPIC)
        refused(client, "consume", self.sam, "visible", BAD_TOPIC)

    def reauthentication(self, client: Client) -> None:
        topic, values = f"app-{client.name}-reauth", [str(n) for n in range(25)]
        login = self.password("sam", "SCRAM-SHA-256", "reauth")
        done = client.do("produce", login, topic=topic, values=values, pause=200)
        assert done["reauthentications"] > 0, "no connection has re-authenticated"
        consume(client, self.sam, topic, values)

    def transaction(self) -> None:
        topic = "app-transaction"
        refused(self.java, "transact", self.sam, topic, "TransactionalIdAuthorization", id="payments")
        self.change("acls --add --allow-principal User:sam --operation Write --transactional-id payments")
        self.see("acls --list --transactional-id payments", "User:sam")
        self.java.do("transact", self.sam, topic=topic, values=VALUES, id="payments")
        consume(self.java, self.sam, topic, VALUES)

    def acls(self) -> None:
        allow = "--allow-principal User:sam --operation All --topic team- --resource-pattern-type prefixed"
        deny = "--deny-principal User:sam --deny-host 127.0.0.1 --operation Write --topic team-b"
        matching = "acls --list --topic team-b --resource-pattern-type match"
        self.tool(self.sam, f"acls --add {allow}", "ClusterAuthorizationException", fails=True)
        self.change(f"acls --add {allow}")
        self.change(f"acls --add {deny}")
        self.see(
            matching,
            "name=team-, patternType=PREFIXED",
            "principal=User:sam, host=*, operation=ALL, permissionType=ALLOW",
            "name=team-b, patternType=LITERAL",
            "principal=User:sam, host=127.0.0.1, operation=WRITE, permissionType=DENY",
            without="app-",
        )
        produce(self.java, self.sam, "team-a")
        refused(self.java, "consume", self.sam, "team-a", "GroupAuthorization")
        refused(self.java, "produce", self.sam, "team-b", BAD_TOPIC)
        self.change(f"acls --remove --force {deny}")
        self.see(matching, "ALLOW", without="DENY")
        produce(self.java, self.sam, "team-b")
        self.change(f"acls --remove --force {allow}")
        self.see("acls --list", "name=app-", without="team-")
        refused(self.java, "produce", self.sam, "team-a", BAD_TOPIC)

    def controller(self) -> None:
        address = self.server.addresses["controller"]
        self.tool(Login(address, certificate="operator.pem"), "acls --list", "name=app-")
        self.tool(Login(address, certificate="carol.pem"), "acls --list", "ClusterAuthorizationException", fails=True)
        self.tool(Login(address, certificate="foreign.pem"), "acls --list", "SslAuthenticationException", fails=True)

    def users(self) -> None:
        dave, login = "configs --entity-type users --entity-name dave", self.password("dave")
        add = f"{dave} --alter --add-config SCRAM-SHA-512=[iterations=8192,password=dave-secret]"
        self.tool(self.sam, add, "ClusterAuthorizationException", fails=True)
        self.change(add)
        self.see(f"{dave} --describe", "SCRAM-SHA-512=iterations=8192", without="SCRAM-SHA-256")
        self.see("configs --entity-type users --describe", "'admin'", "'dave'", "'sam'")
        eventually(lambda: produce(self.java, login, "app-any"))
        refused(self.java, "produce", self.password("dave", "SCRAM-SHA-256"), "app-any", BAD_PASSWORD)
        self.change(f"{dave} --alter --add-config SCRAM-SHA-512=[password=changed]")
        changed = replace(login, secret="changed")
        eventually(lambda: produce(self.java, changed, "app-any"))
        refused(self.java, "produce", login, "app-any", BAD_PASSWORD, "old password")
        self.change(f"{dave} --alter --delete-config SCRAM-SHA-512")
        self.see(f"{dave} --describe", without="iterations")
        eventually(lambda: refused(self.java, "produce", changed, "app-any", BAD_PASSWORD, "deleted user"))

    def quotas(self) -> None:
        quotas = {
            "--user sam": ("producer_byte_rate", 1000001),
            "--client reports": ("consumer_byte_rate", 1000002),
            "--user sam --client reports": ("request_percentage", 150),
            "--user-defaults": ("controller_mutation_rate", 1000),
            "--client-defaults": ("consumer_byte_rate", 1000003),
            "--ip 127.0.0.2": ("connection_creation_rate", 10),
            "--ip-defaults": ("connection_creation_rate", 10000),
        }
        for entity, (key, value) in quotas.items():
            self.change(f"configs {entity} --alter --add-config {key}={value}")
        for entity, (key, value) in quotas.items():
            self.see(f"configs {entity} --describe", f"are {key}={value}.0\n")
        self.see("configs --entity-type ips --describe", "'127.0.0.2'", "the default ip")
        self.tool(self.sam, "configs --client reports --describe", "ClusterAuthorizationException", fails=True)
        for entity, (key, _) in quotas.items():
            self.change(f"configs {entity} --alter --delete-config {key}")
            self.see(f"configs {entity} --describe", without=key)

    def throttle(self, client: Client) -> None:
        def reported(login: Login) -> float:
            # Twenty seconds of the quota in one record: the response tells of the delay, and nobody waits for it.
            return client.do("produce", login, topic="app-any", values=["x" * 200000])["throttle"]

        def is_throttled() -> None:
            assert reported(self.password("quinn")) > 0, "no throttle time is reported"

        self.change("configs --user quinn --alter --add-config producer_byte_rate=10000")
        self.change("configs --user quinn --alter --add-config SCRAM-SHA-512=[password=quinn-secret]")
        eventually(is_throttled)
        assert reported(self.sam) == 0, "a user without a quota is throttled"
