"""A secured Kafka moves to Ottla in two stages under load, and back, by the commands of docs/operations/migration.md."""

import collections
import json
import shutil
import subprocess
from collections.abc import Iterable

from support import records
from support.processes import Processes
from support.records import Record
from support.servers import Server
from support.waiting import DEADLINE_SECONDS

from suites.clusters import load
from suites.clusters.access import GRANTS, SecuredKafka, SecuredOttla
from suites.clusters.load import PARTITIONS, Client
from suites.clusters.teams import SINK_FILE, STREAMS_ID, Others, Shop

TOPICS = ("orders", "stock.replica", "payments", "invoices", "counts")
FIRST_STAGE = ("--topics", "orders,stock.replica")
TIMESTAMP_TYPE = "message.timestamp.type"
REVOKED_ON_OTTLA = ("auditor", "TOPIC", "orders", "READ")


def create_link(kafka: SecuredKafka, ottla: SecuredOttla) -> None:
    file = ottla.processes.folder / "link.properties"
    ottla.ottla("user", "import", kafka.settings(1)["log.dirs"])
    ottla.ottla("link", "prepare", file, "--source-config", kafka.admin_file)
    ottla.ottla("link", "create", "kafka", "--source-config", file, "--topics", ".*", "--acls", "--quotas")


def assert_promotion_refused(ottla: SecuredOttla, group: str) -> None:
    def attempt(*arguments: object) -> subprocess.CompletedProcess[str]:
        return ottla.processes.attempt(
            ottla.processes.programs.ottla, "link", *arguments, *FIRST_STAGE, env=ottla.environment()
        )

    compared = attempt("compare", "kafka", "-o", "json")
    assert compared.returncode == 1 and compared.stdout, compared
    assert [found["name"] for found in json.loads(compared.stdout)["differences"] if found["blocks"]] == [group], compared
    refused = attempt("promote", "kafka", "--timeout", 2)
    assert refused.returncode != 0 and group in refused.stderr, refused


def promote_shop(kafka: SecuredKafka, ottla: SecuredOttla, shop: Shop) -> None:
    load.stop(shop.modern)
    load.advance(100, shop.producer)
    load.stop(shop.producer)
    # Afterwards, the remaining group is the only reason to refuse.
    ottla.processes.eventually(lambda: assert_equal(kafka, ottla, ["orders", "stock.replica"]))
    assert_promotion_refused(ottla, "shop-classic")
    load.stop(shop.classic)
    ottla.ottla("link", "compare", "kafka", *FIRST_STAGE)
    ottla.ottla("link", "promote", "kafka", *FIRST_STAGE, "--timeout", DEADLINE_SECONDS)
    kafka.revoke(("shop", "TOPIC", "orders", "WRITE"))


def promote_others(kafka: SecuredKafka, ottla: SecuredOttla, others: Others) -> None:
    others.stop()
    ottla.ottla("link", "promote", "kafka", "--timeout", DEADLINE_SECONDS)
    kafka.revoke(("billing", "TOPIC", "payments", "WRITE"))
    assert_equal(kafka, ottla, ["payments", "invoices", "counts"])
    ottla.assert_grants(GRANTS)
    assert "shop" in ottla.ottla("quota", "list"), "the quota is not copied"


def go_back(kafka: SecuredKafka, ottla: SecuredOttla, shop: Shop, others: Others) -> None:
    processes, ends = ottla.processes, ottla.admin.end_offsets("payments")
    command = [processes.programs.ottla, "link", "reverse", "kafka", "--yes", "-o", "json"]
    reverse = processes.launch("reverse", command, stdout=subprocess.PIPE, env=ottla.environment())

    def has_copied() -> bool:
        assert reverse.poll() is None, f"the way back ends with {reverse.returncode} while the applications run"
        return sum(kafka.admin.end_offsets("payments")) > sum(ends)

    processes.wait("the way back does not copy", has_copied)
    # This group stops in the middle of the records that were written on Ottla.
    load.stop(shop.modern)
    others.advance()
    load.advance(100, shop.producer)
    load.stop(shop.producer, shop.classic)
    others.stop()
    output, _ = reverse.communicate(timeout=DEADLINE_SECONDS)
    assert reverse.returncode == 0, f"the way back ends with {reverse.returncode}"
    returned = json.loads(output)
    assert {*TOPICS, "connect-config"} <= set(returned["topics"]), returned
    assert {"shop-classic", "shop-modern", "billing", STREAMS_ID, "connect-file"} <= set(returned["groups"]), returned
    assert returned["delete_state"] == [STREAMS_ID], returned
    shutil.rmtree(processes.folder / "state" / STREAMS_ID)

    for topic in TOPICS:
        copies, originals = (records.without_offsets(server.admin.read(topic)) for server in (kafka, ottla))
        records.assert_same(f"{topic} back in Kafka", copies, originals)
    for server in (ottla, kafka):
        assert server.admin.config("invoices", TIMESTAMP_TYPE) == "LogAppendTime", f"{server.name} has another timestamp type"
    kafka.assert_grants(GRANTS - {REVOKED_ON_OTTLA})
    ottla.ottla("link", "remove", "kafka")


def assert_equal(kafka: Server, ottla: Server, topics: Iterable[str]) -> None:
    for topic in topics:
        records.assert_same(f"{topic} on Ottla", ottla.admin.read(topic), kafka.admin.read(topic))


def assert_journalled(what: str, clients: Iterable[Client], stored: list[Record]) -> None:
    """Compares the journals of successive clients with a topic. The way back changes offsets."""
    journalled = records.by_partition(record for client in clients for record in client.records())
    records.assert_same(what, records.without_offsets(journalled), records.without_offsets(records.journalled(stored)))


def assert_written_once(server: Server, shops: list[Shop], others: list[Others]) -> None:
    for topic, producers in (("orders", [one.producer for one in shops]), ("payments", [one.producer for one in others])):
        stored = server.admin.read(topic)
        assert_journalled(f"{topic} on {server.name}", producers, stored)
        records.assert_in_order_of_writing(f"{topic} on {server.name}", stored)
    assert len(server.admin.read("stock.replica")) == 20 * len(shops), f"stock.replica on {server.name} is incomplete"


def assert_processed_once(kafka: Server, others: Others) -> None:
    """Lets the applications finish. Their results in Kafka include those that were written on Ottla."""
    payments, sink = kafka.admin.read("payments"), kafka.processes.folder / SINK_FILE
    last = records.last_values(payments)
    kafka.processes.wait(f"the sink does not reach {last}", lambda: last <= set(sink.read_text().split()))
    kafka.processes.wait("not all payments are counted", lambda: len(kafka.admin.read("counts")) >= len(payments))
    others.stop_consumers()

    wanted = [(record.partition, record.value) for record in payments]
    records.assert_same("invoices", [(record.partition, record.value) for record in kafka.admin.read("invoices")], wanted)
    partitions = {value: partition for partition, value in wanted}
    lines = [(partitions.get(line, -1), line) for line in sink.read_text().split()]
    records.assert_same("the sink's file", sorted(lines, key=lambda line: line[0]), wanted)
    # Each key's counts must go from 1 to the batch result.
    totals = collections.Counter(record.value[-1].encode() for record in payments)
    counts = [(record.key or b"", int(record.value)) for record in kafka.admin.read("counts")]
    steps = [(key, n + 1) for key in sorted(totals) for n in range(totals[key])]
    records.assert_same("counts", sorted(counts, key=lambda count: count[0]), steps)


def check(processes: Processes, _seed: int) -> str:
    kafka, ottla = SecuredKafka(processes), SecuredOttla(processes)
    kafka.grant(GRANTS)
    as_admin = ["-b", kafka.bootstrap, "--command-config", kafka.admin_file]
    ottla.ottla(*as_admin, "quota", "set", "--user", "shop", "producer_byte_rate=10MB")
    for topic in TOPICS:
        kafka.admin.create(topic, PARTITIONS, {TIMESTAMP_TYPE: "LogAppendTime"} if topic == "invoices" else {})
    shops, others = [Shop(kafka, "before")], [Others(kafka, "before")]
    others[-1].create_sink()
    others[-1].advance()
    create_link(kafka, ottla)
    shops[-1].advance()

    promote_shop(kafka, ottla, shops[-1])
    shops.append(Shop(ottla, "moved"))
    shops[-1].advance()
    others[-1].advance()
    promote_others(kafka, ottla, others[-1])
    others.append(Others(ottla, "moved"))
    ottla.revoke(REVOKED_ON_OTTLA)
    others[-1].advance()

    go_back(kafka, ottla, shops[-1], others[-1])
    assert_written_once(ottla, shops, others)
    shops.append(Shop(kafka, "back"))
    others.append(Others(kafka, "back"))
    shops[-1].advance()
    others[-1].advance()
    load.stop(shops[-1].producer, others[-1].producer)
    assert_written_once(kafka, shops, others)
    orders = kafka.admin.read("orders")
    for members in ([shop.classic for shop in shops], [shop.modern for shop in shops]):
        members[-1].wait_for_ends(orders)
        load.stop(members[-1])
        assert_journalled(f"{members[-1].label} and its predecessors", members, orders)
    assert_processed_once(kafka, others[-1])
    return f"{len(orders)} orders and {len(kafka.admin.read('payments'))} payments are each processed once"
