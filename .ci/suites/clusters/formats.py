"""Apache Kafka's RemoteClusterUtils reads a chain of three clusters that only Ottla's mirror has written to."""

from support.processes import Processes
from support.servers import Ottla

from suites.clusters import mirrors, remote
from suites.clusters.load import PARTITIONS

SETTINGS = {**mirrors.OFTEN, "A->B.enabled": "true", "B->C.enabled": "true", "topics": ".*orders"}


def check(processes: Processes, _seed: int) -> str:
    a, b, c = (Ottla(processes, alias) for alias in "ABC")
    a.admin.create("orders", PARTITIONS)
    batches = [[{"value": f"a:{n}", "partition": n % PARTITIONS} for n in range(at, at + 90)] for at in range(0, 3600, 90)]
    a.admin.write("orders", batches)
    # The copies get lower offsets than the originals, so an offset that is not translated skips records.
    a.admin.delete_records("orders", 500)
    committed = dict.fromkeys(range(PARTITIONS), 1150)
    a.admin.commit("billing", "orders", committed)
    mirror = mirrors.start(processes, "mirror", mirrors.write_file(processes, {"A": a, "B": b, "C": c}, SETTINGS))

    originals = a.admin.read("orders")
    copies = mirrors.assert_copied(b, "A.orders", originals)
    mirrors.assert_copied(c, "B.A.orders", originals)
    processes.wait(
        f"RemoteClusterUtils does not translate {committed}",
        lambda: mirrors.is_translated(originals, committed, copies, remote.ask(b, "A", "billing", "A.orders").offsets),
    )

    def assert_hops(target: Ottla, source_alias: str, wanted: dict[str, int]) -> None:
        hops = remote.ask(target, source_alias, "billing", "").hops
        assert hops == wanted, f"the clusters upstream of {target.name} are {hops}, not {wanted}"

    processes.eventually(lambda: assert_hops(b, "A", {"A": 1}))
    processes.eventually(lambda: assert_hops(c, "B", {"A": 2, "B": 1}))
    mirrors.stop(mirror)
    return f"offsets are translated, and {len(originals)} records and the heartbeats make two hops"
