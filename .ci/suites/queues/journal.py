"""Reads the journal of a worker process.

A line is `EVENT MICROSECONDS NAME DELIVERY_COUNT DECISION`. The event `received` is written before the decision is sent, and
`confirmed` after the broker has responded to it without an error. The decision is `accept`, `release` or `reject`."""

import dataclasses
from pathlib import Path


@dataclasses.dataclass
class Delivery:
    worker: str
    key: str
    count: int
    decision: str
    # Microseconds since 1970.
    received_at: int
    confirmed_at: int | None = None


class Journal:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.position = 0
        self.latest: dict[str, Delivery] = {}
        self.has_confirmation = False

    def read(self) -> list[Delivery]:
        """Returns the new deliveries. A later call may add their confirmations."""
        if not self.path.exists():
            return []
        with self.path.open("rb") as file:
            file.seek(self.position)
            text = file.read()
        # The worker may be in the middle of a line, or was killed there.
        text = text[: text.rfind(b"\n") + 1]
        self.position += len(text)
        deliveries = []
        for line in text.decode().splitlines():
            event, time, key, count, decision = line.split()
            if event == "received":
                self.latest[key] = Delivery(self.path.stem, key, int(count), decision, int(time))
                deliveries.append(self.latest[key])
            elif self.latest[key].count == int(count):
                self.latest[key].confirmed_at = int(time)
                self.has_confirmation = True
        return deliveries
