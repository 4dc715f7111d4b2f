"""Two mirror instances copy two regional clusters into a third, while mirrors and brokers are killed."""

import random
import time

from support.processes import Process, Processes
from support.records import Record
from support.servers import Ottla

from suites.clusters import load, mirrors
from suites.clusters.load import PARTITIONS, Client

GROUP = "billing"
SETTINGS = {
    **mirrors.OFTEN,
    "east->central.enabled": "true",
    "west->central.enabled": "true",
    "topics": "orders",
    "sync.group.offsets.enabled": "true",
    "session.timeout.ms": 6000,
}


def wait_for_copies(regions: list[Ottla], central: Ottla) -> None:
    for region in regions:
        mirrors.wait_for_progress(central, f"{region.name}.orders", 20)


def kill_ten_times(regions: list[Ottla], central: Ottla, instances: list[Process], draw: random.Random) -> None:
    victims = [*instances, *instances, *central.nodes, draw.choice(central.nodes), *(region.nodes[0] for region in regions)]
    draw.shuffle(victims)
    # One mirror stays away until the other has taken over its partitions.
    long_absence = draw.choice([n for n, victim in enumerate(victims) if victim in instances])
    for n, victim in enumerate(victims):
        victim.kill()
        if n == long_absence:
            wait_for_copies(regions, central)
        else:
            time.sleep(draw.choice([0, draw.uniform(0, 3)]))
        victim.start()
        for cluster in (*regions, central):
            cluster.wait_until_whole()
        wait_for_copies(regions, central)


def fail_over(east: Ottla, central: Ottla, before: Client, originals: list[Record]) -> int:
    """The region is lost and its group moves. Returns how many records it gets twice."""
    committed, copies = east.admin.committed(GROUP, "orders"), central.admin.read("east.orders")
    assert len(committed) == PARTITIONS, f"{GROUP} has committed only {committed}"
    east.processes.wait(
        f"the offsets {committed} of {GROUP} are not translated",
        lambda: mirrors.is_translated(originals, committed, copies, central.admin.committed(GROUP, "east.orders")),
    )
    east.nodes[0].kill()
    after = Client(central, "consume.py", "east.orders", GROUP)
    after.wait_for_ends(copies)
    load.stop(after)
    seen_before, seen_after = ({record.value for record in client.records()} for client in (before, after))
    skipped = [record for record in originals if record.value not in seen_before and record.value not in seen_after]
    assert not skipped, f"{GROUP} skips {len(skipped)} records, first {skipped[0]}"
    repeated = len(seen_before & seen_after)
    assert repeated <= PARTITIONS * mirrors.REPEATS_MAX, f"{GROUP} repeats {repeated} records"
    return repeated


def check(processes: Processes, seed: int) -> str:
    east, west, central = Ottla(processes, "east"), Ottla(processes, "west"), Ottla(processes, "central", 3)
    regions = [east, west]
    for region in regions:
        region.admin.create("orders", PARTITIONS)
    producers = [Client(region, "produce.py", "orders", region.name) for region in regions]
    consumer = Client(east, "consume.py", "orders", GROUP)
    file = mirrors.write_file(processes, {cluster.name: cluster for cluster in (*regions, central)}, SETTINGS)
    instances = [mirrors.start(processes, f"mirror-{n}", file) for n in (1, 2)]
    wait_for_copies(regions, central)

    kill_ten_times(regions, central, instances, random.Random(seed))

    # The group stops near the end, with records left to read.
    consumer.wait_for(producers[0].count())
    load.stop(consumer)
    load.advance(100, *producers)
    load.stop(*producers)
    originals = [load.assert_stored(region, "orders", [producer]) for region, producer in zip(regions, producers)]
    for region, wanted in zip(regions, originals):
        mirrors.assert_copied(central, f"{region.name}.orders", wanted)
    repeated = fail_over(east, central, consumer, originals[0])
    for instance in instances:
        mirrors.stop(instance)
    # Nothing may have been copied again since the first comparison.
    for region, wanted in zip(regions, originals):
        mirrors.assert_copied(central, f"{region.name}.orders", wanted)
    return f"{sum(map(len, originals))} records arrive once after 10 kills with seed {seed}; the group repeats {repeated}"
