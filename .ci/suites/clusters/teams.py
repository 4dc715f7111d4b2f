"""The applications of the check `secured`. Each logs in as its team, and only its address differs between the clusters.

shop        writes `orders` and `stock.replica`, and reads `orders` with a group of each protocol
billing     writes `payments`, and copies them to `invoices` in transactions
analytics   counts `payments` into `counts` with Kafka Streams
warehouse   writes `invoices` to a file with Kafka Connect"""

import contextlib
import http.client
import json

from support import install as packages
from support.admin import Admin
from support.processes import Process
from support.servers import Server

from suites.clusters import install, load
from suites.clusters.access import java_login, login
from suites.clusters.load import Client

STREAMS_ID = "counter"
SINK_FILE = "invoices.txt"
SHORT_SESSION = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000}


def start_client(server: Server, program: str, user: str, topic: str, name: str, label: str) -> Client:
    settings = login(user) if program.endswith(".py") else java_login(user)
    return Client(server, program, topic, name, [f"{key}={value}" for key, value in settings.items()], label)


class Shop:
    """The team that moves first. `period` names the time between two switches."""

    def __init__(self, server: Server, period: str) -> None:
        self.producer = start_client(server, "produce.py", "shop", "orders", period, f"orders-{period}")
        self.classic = start_client(server, "consume.py", "shop", "orders", "shop-classic", f"classic-{period}")
        self.modern = start_client(server, "Consume", "shop", "orders", "shop-modern", f"modern-{period}")
        stock = [{"value": f"{period}:{n}", "partition": 0} for n in range(20)]
        Admin(server.bootstrap, server.processes, login("shop")).write("stock.replica", [stock])

    def advance(self) -> None:
        load.advance(200, self.producer, self.classic, self.modern)


class Others:
    """The teams that depend on `payments`, and so move together."""

    def __init__(self, server: Server, period: str) -> None:
        self.server, self.processes = server, server.processes
        self.rest_address = self.processes.free_address()
        self.producer = start_client(server, "produce.py", "billing", "payments", period, f"payments-{period}")
        self.transformer = start_client(server, "transform.py", "billing", "payments", "billing", f"transformer-{period}")
        self.streams, self.worker = self.start_streams(f"streams-{period}"), self.start_worker(f"worker-{period}")

    def start_streams(self, name: str) -> Process:
        settings = {
            "bootstrap.servers": self.server.bootstrap,
            "application.id": STREAMS_ID,
            "processing.guarantee": "exactly_once_v2",
            "state.dir": self.processes.folder / "state",
            "statestore.cache.max.bytes": 0,
            "repartition.purge.interval.ms": 2000,
            **{
                f"default.{part}.serde": "org.apache.kafka.common.serialization.Serdes$StringSerde" for part in ("key", "value")
            },
            **SHORT_SESSION,
            **java_login("analytics"),
        }
        file = self.processes.properties(name, settings)
        return self.processes.start(name, self.processes.java("Count", file, class_path=install.streams()))

    def start_worker(self, name: str) -> Process:
        settings: dict[str, object] = {
            "bootstrap.servers": self.server.bootstrap,
            "group.id": "connect-workers",
            "listeners": f"http://{self.rest_address}",
            "plugin.discovery": "service_load",
            "offset.flush.interval.ms": 500,
            "scheduled.rebalance.max.delay.ms": 0,
            "task.shutdown.graceful.timeout.ms": 60000,
            "consumer.isolation.level": "read_committed",
            **{f"{part}.converter": "org.apache.kafka.connect.storage.StringConverter" for part in ("key", "value")},
            **{f"{prefix}{key}": value for prefix in ("", "consumer.") for key, value in java_login("warehouse").items()},
            **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")},
            **{f"{kind}.storage.replication.factor": -1 for kind in ("config", "offset", "status")},
            **{f"{kind}.storage.partitions": 1 for kind in ("offset", "status")},
            **SHORT_SESSION,
        }
        arguments = ["org.apache.kafka.connect.cli.ConnectDistributed", self.processes.properties(name, settings)]
        return self.processes.start(name, self.processes.java(*arguments, class_path=packages.kafka_connectors()))

    def create_sink(self) -> None:
        """Later workers must find the connector in their topics."""
        config = {"connector.class": "FileStreamSink", "topics": "invoices", "file": str(self.processes.folder / SINK_FILE)}

        def put() -> None:
            with contextlib.closing(http.client.HTTPConnection(self.rest_address, timeout=120)) as connection:
                connection.request("PUT", "/connectors/file/config", json.dumps(config), {"Content-Type": "application/json"})
                response = connection.getresponse()
                assert response.status in (200, 201), response.read()

        self.processes.wait_for_listeners(self.rest_address)
        self.processes.eventually(put)

    def advance(self) -> None:
        """Waits until each application has committed further offsets, and the counts have grown."""
        admin, first = self.server.admin, list[int]()
        groups = {"billing": "payments", STREAMS_ID: "payments", "connect-file": "invoices"}

        def check() -> None:
            now = [sum(admin.committed(*reader).values()) for reader in groups.items()] + [sum(admin.end_offsets("counts"))]
            first.extend(now[len(first) :])
            assert all(new >= old + 200 for old, new in zip(first, now)), f"{[*groups, 'counts']} went from {first} to {now}"

        self.processes.eventually(check)

    def stop_consumers(self) -> None:
        self.worker.terminate()
        self.streams.terminate()
        load.stop(self.transformer)

    def stop(self) -> None:
        """Leaves each application records to process in the next cluster."""
        self.stop_consumers()
        load.advance(100, self.producer)
        load.stop(self.producer)
