"""Workers in four languages get each aircraft's flights in order, while they hang and are killed, as are the leaders."""

import collections
import itertools
import json
import random
import time
from collections.abc import Mapping, Sequence

from support import flights
from support.processes import Processes
from support.servers import Ottla

from suites.queues.inputs import Inputs
from suites.queues.journal import Delivery
from suites.queues.kills import NODES, Feed, kill_during, wait_until_all_work
from suites.queues.safe import SETTINGS, await_empty
from suites.queues.workers import GROUP, HOLD_MICROSECONDS, LANGUAGES, TOPIC, Workers

LOCK_SECONDS = 5


class AircraftFeed(Feed):
    """Writes the flights with their aircraft as the key, if it is known."""

    def record(self, name: bytes, value: str) -> dict[str, object]:
        return {"key": json.loads(value)["tailnum"], "value": value, "headers": {"job": name}}


def check_pair(earlier: Sequence[Delivery], later: Sequence[Delivery], excused: Sequence[range]) -> int:
    """Checks two consecutive flights of an aircraft. Returns how often a worker saw the earlier one after the later one.

    That is allowed only for a delivery whose lock was lost while it lay in its client: during a hang, or at a kill."""
    begun = min(delivery.received_at for delivery in later)
    done = [delivery for delivery in earlier if delivery.received_at + HOLD_MICROSECONDS <= begun]
    is_poison = earlier[0].key.endswith(":poison")
    assert any(is_poison or delivery.decision in ("accept", "reject") for delivery in done), f"{later} overtakes {earlier}"
    late = [delivery for delivery in earlier if delivery.received_at > begun]
    assert all(any(each.received_at in span for span in excused) for each in late), f"{late} comes after {later}"
    return len(late)


def judge(server: Ottla, deliveries: Mapping[str, Sequence[Delivery]], excused: Sequence[range]) -> str:
    by_aircraft = collections.defaultdict(list)
    for record in server.admin.read(TOPIC):
        name = dict(record.headers)["job"].decode()
        assert deliveries.get(name), f"no worker has got {name}"
        if record.key:
            by_aircraft[record.key].append(deliveries[name])
    pairs = [pair for jobs in by_aircraft.values() for pair in itertools.pairwise(jobs)]
    assert pairs, "no aircraft has two flights"
    late = sum(check_pair(earlier, later, excused) for earlier, later in pairs)
    shares = collections.Counter(each.worker.partition("-")[0] for of_flight in deliveries.values() for each in of_flight)
    return (
        f"{len(pairs)} pairs of flights of {len(by_aircraft)} aircraft are in order; "
        f"{late} deliveries were seen after their lock was lost; deliveries: {dict(shares)}"
    )


def check(processes: Processes, inputs: Inputs) -> str:
    rows = flights.read(inputs.flights, inputs.rows) if inputs.flights else flights.generate(inputs.rows)
    server = Ottla(processes, "broker", NODES, SETTINGS)
    timing = ("--lock", f"{LOCK_SECONDS}s", "--backoff", "100ms")
    server.ottla("queue", "create", TOPIC, "--group", GROUP, "--ordered", "--partitions", NODES, *timing)
    workers = Workers(processes, server.bootstrap, inputs.rust_worker, max(10, len(rows) // 1000))
    feed = AircraftFeed(server, rows, 100)
    for language in LANGUAGES:
        workers.start(language)

    victims = itertools.cycle(random.Random(inputs.seed).sample(LANGUAGES, len(LANGUAGES)))
    excused = []
    for number in range(inputs.kills):
        wait_until_all_work(feed, workers)
        count = len(rows) // inputs.kills // 2 + 1
        hung = next(victims)
        feed.write(count)
        workers.set_hung(hung, True)
        killed_at = kill_during(count, feed, workers, 1 + number % NODES, [next(victims), next(victims)])
        await_empty(server)
        resumed_at = time.time_ns() // 1000
        workers.set_hung(hung, False)
        excused += [range(at, at + LOCK_SECONDS * 1_000_000) for at in (killed_at, resumed_at)]

    workers.refresh()
    return judge(server, workers.deliveries, excused)
