"""The sizes on disk of the internal topics, which compaction and purging must keep level."""

import collections
import contextlib
import statistics

SMALL_SEGMENTS = {
    "log.segment.bytes": 1 << 20,
    "offsets.topic.segment.bytes": 1 << 20,
    "transaction.state.log.segment.bytes": 1 << 20,
    "log.roll.ms": 30_000,
    # Only segments below the last checkpoint are compacted.
    "log.flush.offset.checkpoint.interval.ms": 10_000,
    "log.cleaner.backoff.ms": 5000,
    "log.cleaner.min.cleanable.ratio": 0.1,
    # Markers stay for this long, and a killed broker must be back before they go.
    "log.cleaner.delete.retention.ms": 90_000,
    "log.retention.check.interval.ms": 10_000,
    "log.segment.delete.delay.ms": 1000,
}
# A shorter run is still filling its logs in its second quarter.
SECONDS_MIN = 600
INTERNAL = ("__consumer_offsets", "__transaction_state", "connect-", "count-")
# Steady growth makes the last quarter 7/3 of the second.
GROWTH_MAX = 1.5
# A topic of a few records varies by more than that ratio.
SLACK_BYTES = 16_000


def sample(work):
    """The bytes of all files of each internal topic, on all nodes together."""
    sizes = collections.Counter()
    for folder in work.glob("node-*/*-[0-9]*"):
        topic = folder.name.rpartition("-")[0]
        if topic.startswith(INTERNAL):
            for file in folder.iterdir():
                with contextlib.suppress(FileNotFoundError):
                    sizes[topic] += file.stat().st_size
    return sizes


def are_level(samples):
    """Prints the mean sizes by quarter of the run, and returns whether no topic keeps growing."""
    quarters = [samples[len(samples) * n // 4 : len(samples) * (n + 1) // 4] for n in range(4)]
    print(f"kB on disk by quarter of the run, as means of {len(samples)} samples of all replicas:")
    growing = []
    for topic in sorted(samples[-1]):
        means = [statistics.mean(sizes[topic] for sizes in quarter) for quarter in quarters]
        growing.append(means[3] > GROWTH_MAX * means[1] + SLACK_BYTES)
        print(*(f"{mean / 1000:9.1f}" for mean in means), f" {topic}{' keeps growing' if growing[-1] else ''}")
    return bool(growing) and not any(growing)
