"""The exceptions of this package."""


class Error(Exception):
    """The cluster did not start, respond or end as it should."""


class FaultRefused(Error):
    """The cluster could not read or apply a fault. The message is the cluster's."""


class FaultNotApplied(Error):
    """A fault was still waiting, or had failed, when the cluster ended."""


class ChaosNotApplied(FaultNotApplied):
    """The cluster had a seed for random faults, but ended before one had hit anything."""
