"""Clusters with SCRAM and an authorizer, and the users and ACLs of the teams in teams.py."""

import functools
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from confluent_kafka.admin import AclBinding, AclBindingFilter
from support.admin import Admin, asserted
from support.processes import Processes
from support.servers import DEFAULT_SETTINGS, Kafka, Ottla, Server, Settings

MECHANISM = "SCRAM-SHA-512"
# A user, a type of resource, its name and an operation. A name that ends with a hyphen is a prefix.
type Grant = tuple[str, str, str, str]
GRANTS: set[Grant] = {
    (user, kind, name, operation)
    for user, kind, name, operations in (
        ("shop", "TOPIC", "orders", "READ WRITE"),
        ("shop", "TOPIC", "stock.replica", "WRITE"),
        ("shop", "GROUP", "shop-", "READ"),
        ("billing", "TOPIC", "payments", "READ WRITE"),
        ("billing", "TOPIC", "invoices", "WRITE"),
        ("billing", "GROUP", "billing", "READ"),
        ("billing", "TRANSACTIONAL_ID", "billing", "WRITE"),
        ("analytics", "TOPIC", "payments", "READ"),
        ("analytics", "TOPIC", "counts", "WRITE"),
        ("analytics", "TOPIC", "counter-", "CREATE DELETE READ WRITE DESCRIBE_CONFIGS"),
        ("analytics", "GROUP", "counter", "READ"),
        ("analytics", "TRANSACTIONAL_ID", "counter-", "WRITE"),
        ("warehouse", "TOPIC", "invoices", "READ"),
        ("warehouse", "TOPIC", "connect-", "CREATE READ WRITE DESCRIBE_CONFIGS"),
        ("warehouse", "GROUP", "connect-", "READ"),
        ("auditor", "TOPIC", "orders", "READ"),
    )
    for operation in operations.split()
}
USERS = sorted({user for user, *_ in GRANTS})


def login(user: str, password: str = "") -> dict[str, str]:
    """The settings of librdkafka."""
    credentials = {"sasl.username": user, "sasl.password": password or f"{user}-secret"}
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": MECHANISM, **credentials}


def java_login(user: str, password: str = "") -> dict[str, str]:
    settings = login(user, password)
    credentials = f'username="{settings.pop("sasl.username")}" password="{settings.pop("sasl.password")}"'
    return {**settings, "sasl.jaas.config": f"org.apache.kafka.common.security.scram.ScramLoginModule required {credentials};"}


def _fields(user: str, kind: str, name: str, operation: str) -> tuple[Any, ...]:
    return kind, name, "PREFIXED" if name.endswith("-") else "LITERAL", f"User:{user}", "*", operation, "ALLOW"


class Secured(Server):
    """The only super user is `admin`. Its password differs between the clusters, so an import must not replace it."""

    password: str

    @functools.cached_property
    def admin(self) -> Admin:
        return Admin(self.bootstrap, self.processes, login("admin", self.password))

    @functools.cached_property
    def admin_file(self) -> Path:
        settings = {"bootstrap.servers": self.bootstrap, **java_login("admin", self.password)}
        return self.processes.properties(f"{self.name}-admin", settings)

    def settings(self, n: int) -> dict[str, object]:
        plain = f'PlainLoginModule required username="admin" password="{self.password}" user_admin="{self.password}";'
        return {
            **super().settings(n),
            "listeners": f"CLIENTS://{self.brokers[n]},CONTROLLER://{self.controllers[n]}",
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "inter.broker.listener.name": "CLIENTS",
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": MECHANISM,
            "listener.name.clients.scram-sha-512.sasl.jaas.config": java_login("admin", self.password)["sasl.jaas.config"],
            # Kafka's controllers cannot use SCRAM among themselves.
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.controller.plain.sasl.jaas.config": f"org.apache.kafka.common.security.plain.{plain}",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin",
        }

    def grant(self, grants: Iterable[Grant]) -> None:
        with asserted("creating ACLs"):
            for response in self.admin.client.create_acls([AclBinding(*_fields(*grant)) for grant in grants]).values():
                response.result()

    def revoke(self, grant: Grant) -> None:
        with asserted("deleting an ACL"):
            (response,) = self.admin.client.delete_acls([AclBindingFilter(*_fields(*grant))]).values()
            assert response.result(), f"{self.name} lacks {grant}"

    def assert_grants(self, grants: set[Grant]) -> None:
        """Compares the ACLs of the teams' users, and ignores those of the link's."""
        anything: tuple[Any, ...] = ("ANY", None, "ANY", None, None, "ANY", "ANY")
        with asserted("listing ACLs"):
            acls = self.admin.client.describe_acls(AclBindingFilter(*anything)).result()
        found = {acl for acl in acls if acl.principal.removeprefix("User:") in USERS}
        wanted = {AclBinding(*_fields(*grant)) for grant in grants}
        assert found == wanted, f"{self.name} lacks {wanted - found}, and should not have {found - wanted}"


class SecuredKafka(Secured, Kafka):
    password = "admin-secret"

    def __init__(self, processes: Processes) -> None:
        users = [f"--add-scram={MECHANISM}=[name={user},password={user}-secret]" for user in ("admin", *USERS)]
        super().__init__(processes, "kafka", users)


class SecuredOttla(Secured, Ottla):
    """It starts with no user but `admin`."""

    password = "another-secret"

    def __init__(self, processes: Processes) -> None:
        settings: Settings = {
            "ottla.scram.initial.users": f"{MECHANISM}=[name=admin,password={self.password}]",
            "ottla.link.secret": "the secret of the links of this cluster",
        }
        super().__init__(processes, "ottla", 3, {**DEFAULT_SETTINGS, **settings})

    def environment(self) -> dict[str, str]:
        return {**super().environment(), "OTTLA_COMMAND_CONFIG": str(self.admin_file)}
