"""Measures the console: its pages with 1,000 and 10,000 topics, its search beside a plain consumer, and its cost when idle.

The console runs as its own process, beside one broker. Needs the release build."""

import re
import statistics
import subprocess
import time
import urllib.request
from collections.abc import Callable
from functools import partial
from pathlib import Path

from support import flights, options, usage
from support.paths import OTTLA
from support.ports import Ports
from support.processes import Programs, supervised
from support.servers import OttlaWithRegistry

PAGES = ["", "topics", "topics?sort=size&page=7", "topics?q=99", "topic?topic=t-500", "records?topic=flights", "groups"]
COPIES = 4


def cpu_seconds(pid: int) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9


def seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


class Console:
    def __init__(self, node: OttlaWithRegistry) -> None:
        address = node.processes.free_address()
        self.url = f"http://{address}/"
        self.process = node.processes.start("console", [OTTLA, "console", "-b", node.bootstrap, f"--listen={address}"])
        node.processes.wait_for_listeners(address)

    def peak_megabytes(self) -> float:
        return usage.megabytes(self.process, "VmHWM")

    def get(self, path: str) -> str:
        with urllib.request.urlopen(self.url + path) as response:
            return str(response.read().decode())

    def search(self, query: str, records: int) -> None:
        """Requests slice after slice, as the page does."""
        page = self.get(f"records?topic=flights&{query}")
        while found := re.search(r'hx-post="(scan\?id=\d+)"', page):
            page = self.get(found[1])
        assert f"Finished: 0 matches in {records:,} records" in page, page


def measure_search(node: OttlaWithRegistry, rows: list[flights.Row]) -> None:
    node.ottla("topic", "create", "flights", "-p", "6")
    text, records = flights.to_csv(rows), COPIES * len(rows)
    for _ in range(COPIES):
        node.ottla("produce", "flights", "--format", "csv", "--key-field", "carrier", "--to-json", stdin=text)
    console, command = Console(node), [str(OTTLA), "consume", "flights", "-b", node.bootstrap, "--key", "absent"]
    runs: dict[str, Callable[[], object]] = {
        "ottla consume --key": partial(subprocess.run, command, capture_output=True, check=True),
        "search by key": partial(console.search, "key=absent", records),
        "search for text": partial(console.search, "text=absent", records),
    }
    rounds = [[seconds(run) for run in runs.values()] for _ in range(5)]
    for name, times in zip(runs, zip(*rounds)):
        print(f"{name}: {records / statistics.median(times):,.0f} records/s")
    print(f"the console's peak memory: {console.peak_megabytes():.0f} MB", flush=True)
    console.process.terminate()


def shares(pids: list[int], work: Callable[[], object]) -> str:
    before, took = [cpu_seconds(pid) for pid in pids], seconds(work)
    return ", ".join(f"{100 * (cpu_seconds(pid) - earlier) / took:.2f}%" for pid, earlier in zip(pids, before))


def measure_pages(node: OttlaWithRegistry, numbers: range) -> Console:
    for first in numbers[::500]:
        node.ottla("topic", "create", "-p", "1", *(f"t-{number}" for number in range(first, first + 500)))
    console = Console(node)
    print(f"\n{numbers.stop:,} topics; the first request for the list: {1e3 * seconds(partial(console.get, 'topics')):.0f} ms")
    times: dict[str, list[float]] = {page: [] for page in PAGES}
    for _ in range(30):
        time.sleep(0.4)
        for page in PAGES:
            times[page].append(1e3 * seconds(partial(console.get, page)))
    for page, all_ms in times.items():
        print(f"/{page}: median {statistics.median(all_ms):.0f} ms, at most {max(all_ms):.0f} ms")

    def view() -> None:
        for _ in range(15):
            console.get("")
            time.sleep(2)

    pids = [console.process.child.pid, node.node(1).child.pid]
    print(
        f"of a core with the overview open (console, broker): {shares(pids, view)}; {console.peak_megabytes():.0f} MB",
        flush=True,
    )
    return console


ask = options.parser(__doc__)
options.add_flights(ask)
given = ask.parse_args().flights
with options.run_directory(None) as folder, supervised(folder, Programs(OTTLA), Ports.of("console-benchmark")) as processes:
    broker = OttlaWithRegistry(processes, "server", settings={"group.initial.rebalance.delay.ms": 0})
    measure_search(broker, flights.read(given, 1_000_000) if given else flights.generate(300_000))
    measure_pages(broker, range(1_000)).process.terminate()
    unviewed = measure_pages(broker, range(1_000, 10_000))
    pids = [unviewed.process.child.pid, broker.node(1).child.pid]
    time.sleep(70)
    print(f"without a viewer (console, broker): {shares(pids, partial(time.sleep, 30))}")
