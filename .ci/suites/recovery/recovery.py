"""The steps of the suite."""

import argparse
import contextlib
import functools
import itertools
import signal
import statistics
import time

from confluent_kafka import Producer
from support.processes import Processes

from suites.recovery import faults
from suites.recovery.cluster import Cluster
from suites.recovery.load import PARTITIONS, TOPIC, Load

NORMAL_SECONDS = 8


def assert_named(cluster: Cluster, fault: faults.Fault, node: int) -> None:
    found = cluster.conditions()
    assert any(one["id"] in fault.conditions and str(node) in one["subject"].split() for one in found), found


def warm_up(cluster: Cluster) -> None:
    """Gives the JVMs time to compile their write paths."""
    load = Load(cluster.bootstrap)
    time.sleep(45)
    load.stop()


def measure(cluster: Cluster, name: str, node: int, seconds: int) -> None:
    fault = faults.ALL[name]
    cluster.processes.eventually(lambda: cluster.processes.output(*cluster.command("elect")))
    load = Load(cluster.bootstrap)
    time.sleep(NORMAL_SECONDS + 3)
    began = time.monotonic()
    with fault.strike(cluster, node):
        time.sleep(seconds)
        if cluster.name == "Ottla":
            cluster.processes.eventually(functools.partial(assert_named, cluster, fault, node))
    load.stop()
    end = began + seconds
    normal, last = (statistics.median(load.latencies(until - NORMAL_SECONDS, until)) for until in (began, end))
    slow_for = load.slow_until(began, seconds, 3 * normal)
    recovery = f"{slow_for} s" if slow_for < seconds - 3 else "never"
    longest = max(load.latencies(began - 1, end))
    print(
        f"| {name} | {cluster.name} | {normal * 1000:.0f} ms | {recovery} | {longest:.1f} s | {last * 1000:.0f} ms |",
        flush=True,
    )
    cluster.wait_until_well()


def overload(cluster: Cluster, seconds: int, delay_ms: int) -> None:
    """All disks are slow, and a producer sends more than they take."""

    def demotions() -> set[str]:
        lines = (line for node in cluster.nodes for line in node.log().splitlines())
        # A slow disk that is taken for hung loses its leaderships too.
        return {line for line in lines if "and is demoted" in line or "has not completed a sync" in line}

    before = demotions()
    cluster.admin.create("flood", PARTITIONS, {"retention.bytes": "20000000", "segment.bytes": "20000000"})
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "queue.buffering.max.kbytes": 50_000, "log_level": 0})
    with contextlib.ExitStack() as stack:
        for node in cluster.brokers:
            stack.enter_context(faults.slow_disk(cluster, node, delay_ms))
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            try:
                producer.produce("flood", bytes(10_000))
            except BufferError:
                producer.poll(0.1)
        assert demotions() == before, demotions() - before
        reported = sorted({one["id"] for one in cluster.conditions()})
        # Without a controller, nothing could have been demoted.
        assert "disk-slow" in reported and "no-controller" not in reported, reported
    producer.flush()
    print(f"{seconds} s of overload have demoted nothing. Health reported: {reported}", flush=True)
    cluster.wait_until_well()


def run(processes: Processes, given: argparse.Namespace) -> None:
    print("| Fault | Server | Normal median | Within 3 times that after | Longest write | Median at the end |")
    for server in given.servers:
        cluster = Cluster(processes, server)
        cluster.admin.create(TOPIC, PARTITIONS)
        check = processes.start(f"{server}-check", cluster.command("check", "--rate", 20))
        if server == "Kafka":
            warm_up(cluster)
        for name, node in zip(given.faults, itertools.cycle(cluster.brokers)):
            measure(cluster, name, node, given.seconds)
        if server == "Ottla" and given.overload:
            overload(cluster, given.overload, given.overload_ms)
        check.child.send_signal(signal.SIGINT)
        assert check.join() == 0 or server == "Kafka", check.log()
        for process in cluster.nodes:
            process.kill()
