"""The faults. Each lasts for a `with` block."""

import contextlib
import functools
import signal
import threading
from collections.abc import Callable, Iterator
from typing import NamedTuple

from suites.recovery import network
from suites.recovery.cluster import Cluster
from suites.recovery.network import HOSTS


@contextlib.contextmanager
def slow_disk(cluster: Cluster, node: int, delay_ms: int = 400) -> Iterator[None]:
    cluster.delay_file(node).write_text(str(delay_ms))
    yield
    cluster.delay_file(node).unlink()


@contextlib.contextmanager
def stutter(cluster: Cluster, node: int) -> Iterator[None]:
    ended = threading.Event()

    def repeat() -> None:
        while not ended.is_set():
            for number, seconds in ((signal.SIGSTOP, 0.8), (signal.SIGCONT, 0.2)):
                cluster.node(node).child.send_signal(number)
                ended.wait(seconds)

    threading.Thread(target=repeat, daemon=True).start()
    yield
    ended.set()


@contextlib.contextmanager
def loss(_: Cluster, node: int) -> Iterator[None]:
    network.drop(*(f"ip {end} {HOSTS[node]} numgen random mod 100 < 20" for end in ("saddr", "daddr")))
    yield
    network.drop()


@contextlib.contextmanager
def cut(_: Cluster, node: int) -> Iterator[None]:
    ends = f"{{ {HOSTS[node]}, {HOSTS[node % len(HOSTS) + 1]} }}"
    network.drop(f"ip saddr {ends} ip daddr {ends}")
    yield
    network.drop()


class Fault(NamedTuple):
    strike: Callable[[Cluster, int], contextlib.AbstractContextManager[None]]
    # Health must report one of these about the node.
    conditions: set[str]


ALL = {
    "slow-disk": Fault(slow_disk, {"disk-slow"}),
    "stutter": Fault(stutter, {"broker-starved"}),
    "loss": Fault(loss, {"broker-slow", "broker-silent", "link-slow"}),
    "cut": Fault(cut, {"link-cut"}),
    "hung-disk": Fault(functools.partial(slow_disk, delay_ms=3_600_000), {"disk-hung"}),
}
