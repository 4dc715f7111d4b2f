"""The default chart forms a secured cluster, and loses nothing through the events of a cluster's life."""

from __future__ import annotations

import functools

from deploying import access, cloud
from deploying.api import ApiError, Object, path_of
from deploying.load import Load
from deploying.release import NAME, Release, expect, is_ready

VOTERS = [0, 1, 2]
BROKERS = f"{NAME}-broker"
CONTENT = {
    "topics": [
        {"name": "orders", "partitions": 6, "config": {"retention.ms": 604800000}},
        {"name": "salaries", "partitions": 1},
    ],
    "users": [{"name": "billing"}],
    "acls": [{"principal": "billing", "producer": True, "consumer": True, "topics": ["orders"], "groups": ["billing"]}],
    "quotas": [{"user": "billing", "rates": {"producer_byte_rate": 10485760}}],
}


class Lifecycle:
    """The constructor installs the release. Each step leaves the cluster whole."""

    def __init__(self, release: Release) -> None:
        self.release = release
        self.values: Object = dict(CONTENT)
        release.helm("install", self.values, "--wait")
        self.admin = release.login()
        self.secrets = release.secrets()
        self.cluster_id = release.wait_until_whole(self.admin, 3, VOTERS)["cluster"]

    def whole(self, brokers: int = 3) -> Object:
        status = self.release.wait_until_whole(self.admin, brokers, VOTERS)
        assert status["cluster"] == self.cluster_id, f"there is a second cluster: {status}"
        zones = {name: cloud.ZONES[pod["spec"]["nodeName"]] for name, pod in self.release.pods().items()}
        assert {f"{BROKERS}-{broker['node']}": broker["rack"] for broker in status["brokers"]} == zones, (status, zones)
        return status

    def upgrade(self, **changes: object) -> None:
        self.values |= changes
        self.release.helm("upgrade", self.values, "--wait")
        assert self.release.secrets() == self.secrets, "the upgrade has changed a password or a certificate"

    def addresses(self) -> set[str]:
        return {pod["status"]["podIP"] for pod in self.release.pods().values()}

    def wait_until_replaced(self, uids: set[str]) -> None:
        self.release.wait("the deleted pods stay", lambda: not uids & set(self.release.uids().values()))

    def check_installation(self) -> None:
        release = self.release
        assert len({broker["rack"] for broker in self.whole()["brokers"]}) == 3, "the brokers are not in three zones"
        orders = release.ask(self.admin, "topic", "describe", "orders")
        assert [len(partition["replicas"]) for partition in orders["partitions"]] == [3] * 6, orders
        assert orders["configs"]["retention.ms"] == "604800000", orders
        expect(release.ottla(self.admin, "quota", "list", "--output", "json"), "billing", "10485760")
        access.check_brokers(release, "billing", "orders", "salaries")
        access.check_http(release, "salaries")
        release.eventually(lambda: expect(release.kubectl("exec", f"{BROKERS}-0", "--", "ottla", "topic", "list"), "orders"))

    def roll(self) -> None:
        before = set(self.release.uids().values())
        self.upgrade(image={"tag": "next"}, config={"log.retention.hours": 100})
        self.wait_until_replaced(before)
        self.whole()
        settings = self.release.ask(self.admin, "cluster", "config")
        assert {setting["value"] for setting in settings if setting["name"] == "log.retention.hours"} == {"100"}, settings

    def grow(self) -> None:
        before = self.release.uids()
        self.upgrade(brokers={"count": 5})
        brokers = self.whole(5)["brokers"]
        assert before.items() <= self.release.uids().items(), "adding brokers has restarted others"
        # Each zone has one replica of each partition, and its brokers share them.
        partitions = sum(broker["replicas"] for broker in brokers) / 3
        assert all(broker["replicas"] >= partitions / 4 for broker in brokers), f"a broker lacks its share: {brokers}"

    def refuse_to_shrink(self) -> None:
        release, before = self.release, self.release.uids()
        expect(release.kubectl_refusal("scale", f"statefulset/{BROKERS}", "--replicas=3"), "helm upgrade")
        release.ottla(self.admin, "topic", "create", "wide", "--partitions", 1, "--replication-factor", 5, "--if-not-exists")
        self.whole(5)
        said = release.helm_refusal("upgrade", {**self.values, "brokers": {"count": 3}}, "--wait")
        expect(said, "the topic wide has 5 replicas")
        assert release.uids() == before and all(map(is_ready, release.pods().values())), "the refused upgrade has removed a pod"

        def delete_topic() -> None:
            release.attempt_ottla(self.admin, "topic", "delete", "wide")
            assert "wide" not in [topic["name"] for topic in release.ask(self.admin, "topic", "list")]

        release.eventually(delete_topic)

    def shrink(self) -> None:
        release = self.release
        staying = {name: uid for name, uid in release.uids().items() if int(name.rpartition("-")[2]) in VOTERS}
        self.upgrade(brokers={"count": 3})
        self.whole()
        assert release.uids() == staying, "removing brokers has restarted others"
        # The volumes stay, and show what the brokers held when they stopped.
        claims = release.objects("persistentvolumeclaims")
        for broker in (2, 3, 4):
            volume = release.cluster.processes.folder / "volumes" / claims[f"disk-0-{BROKERS}-{broker}"]["spec"]["volumeName"]
            replicas = [path.name for path in volume.glob("log/*-[0-9]") if path.name.startswith(("orders", "ottla-check"))]
            assert bool(replicas) == (broker in VOTERS), f"broker {broker} has the replicas {replicas}"

    def try_eviction(self, pod: str) -> str | None:
        """Returns the reason of a refusal."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        try:
            self.release.cluster.api.call("POST", f"{path_of('pods', self.release.namespace, pod)}/eviction", eviction)
        except ApiError as error:
            return str(error)
        return None

    def evict(self) -> None:
        """While one broker is away, a second cannot be evicted, and if it is deleted, it waits for the first."""
        release, uids = self.release, self.release.uids()
        first, second = f"{BROKERS}-0", f"{BROKERS}-1"
        with release.cluster.kubelet.holding(release.namespace):
            release.wait("the first eviction is refused", lambda: not self.try_eviction(first))
            self.wait_until_replaced({uids[first]})
            expect(self.try_eviction(second) or "it is evicted", "429", "disruption budget")

            def can_stop() -> str:
                return release.kubectl_refusal("exec", second, "--", "ottla", "cluster", "can-stop")

            release.eventually(lambda: expect(can_stop(), "quorum"))
            release.kubectl("delete", "pod", second, "--wait=false")
            (container,) = release.cluster.kubelet.newest(release.namespace)[second].slots[-1].runs
            release.wait("the second broker is not told to stop", lambda: container.is_stopping)
            # This needs both remaining brokers.
            release.ottla(self.admin, "produce", "orders", stdin="while one is away\n")
            assert not container.ended, "the second broker has not waited for the first"
        self.wait_until_replaced({uids[second]})
        self.whole()

    def delete_all(self) -> None:
        """All brokers are down at once, and return at new addresses."""
        release, uids, addresses = self.release, set(self.release.uids().values()), self.addresses()
        # The last one cannot stop safely, so the grace period ends its wait.
        release.doomed |= uids
        with release.cluster.kubelet.holding(release.namespace):
            release.kubectl("delete", "pods", *release.uids(), "--grace-period=5", "--wait=false")
            self.wait_until_replaced(uids)
        self.whole()
        assert not addresses & self.addresses()

    def destroy(self, pods: list[str]) -> None:
        """Kills these brokers, and deletes their claims and pods as the guide says."""
        release = self.release
        uids = {release.uids()[pod] for pod in pods}
        release.doomed |= uids
        with release.cluster.kubelet.holding(release.namespace):
            release.cluster.kubelet.kill(release.namespace, pods)
            release.kubectl("delete", "persistentvolumeclaims", *(f"disk-0-{pod}" for pod in pods), "--wait=false")
            release.kubectl("delete", "pods", *pods, "--wait=false")
            self.wait_until_replaced(uids)

    def lose_volume(self) -> None:
        """The active controller is killed, and returns with an empty volume."""
        release = self.release
        quorum = release.ask(self.admin, "quorum")
        lost = quorum["leader"]
        pod, directories = f"{BROKERS}-{lost}", {node["directory"] for node in quorum["nodes"]}
        self.destroy([pod])
        self.whole()
        voters = [node for node in release.ask(self.admin, "quorum")["nodes"] if node["role"] == "voter"]
        assert [node["node"] for node in voters if node["directory"] not in directories] == [lost], voters

    def lose_all_volumes(self) -> None:
        """The voters reach each other, but form no second cluster."""
        release, pods = self.release, list(self.release.uids())
        self.destroy(pods)

        def is_waiting(pod: str) -> bool:
            return "ottla.form.cluster=false" in release.processes.attempt(*release.tool("kubectl"), "logs", pod).stdout

        for pod in pods:
            release.wait(f"{pod} does not say why it waits", functools.partial(is_waiting, pod))
        assert not any(map(is_ready, release.pods().values())), "a broker without a cluster is ready"


def check(release: Release) -> str:
    life = Lifecycle(release)
    life.check_installation()
    release.passed("three brokers in three zones serve only those who log in")
    load = Load(release, life.admin)
    steps = {
        "a rolling upgrade": life.roll,
        "from three brokers to five": life.grow,
        "unsafe ways to shrink are refused": life.refuse_to_shrink,
        "from five brokers to three": life.shrink,
        "a second broker is neither evicted nor stopped": life.evict,
        "all pods are replaced at once": life.delete_all,
        "a lost volume is rebuilt": life.lose_volume,
    }
    for name, step in steps.items():
        step()
        load.wait_for_progress()
        release.passed(name)
    totals = load.finish()["totals"]
    expect(release.ottla(release.login("billing"), "consume", "orders"), "first", "while one is away")
    life.lose_all_volumes()
    release.passed("three empty volumes form no second cluster")
    return f"{totals['acknowledged']} records and {totals['committed_transactions']} transactions, and no violation"
