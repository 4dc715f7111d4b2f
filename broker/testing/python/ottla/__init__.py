"""A Kafka-compatible cluster for each test, with faults on cue.

    with ottla.Cluster(nodes=3) as cluster:
        cluster.fault("after 2 produce, kill leader of orders-0")
        run_application(cluster.bootstrap)

Under pytest, the fixture `ottla` is such a cluster, and `ottla_session` is one that all tests share."""

from ._cluster import Cluster
from ._control import Fault
from ._errors import ChaosNotApplied, Error, FaultNotApplied, FaultRefused
from ._program import find_program

__all__ = ["ChaosNotApplied", "Cluster", "Error", "Fault", "FaultNotApplied", "FaultRefused", "find_program"]
