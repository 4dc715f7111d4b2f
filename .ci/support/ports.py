"""The ports of 127.0.0.1 on which each script may listen, so that scripts can run at the same time.

They avoid those of the Rust tests (14000 to 15999 and 24000 to 31999, see chaos/harness/src/ports.rs). They are also below
the kernel's ephemeral range, which starts at 32768, so that no outgoing connection takes the port of a killed broker."""

import contextlib
import socket
import threading

BLOCK_SIZE = 100
# The first port of each script's block.
BLOCKS = {
    "files": 21000,
    "publishing": 21200,
    "platforms": 21300,
    "kerberos": 21400,
    "check": 21500,
    "tiered": 21600,
    "tiered-benchmark": 21700,
    "queues": 21800,
    "queues-benchmark": 21900,
    "exactly-once": 22000,
    "tools": 22100,
    "interop": 22200,
    "registry": 22300,
    "avro-pairs": 22400,
    "console": 22500,
    "security": 22600,
    "packages": 22700,
    "power": 22800,
    "upgrade": 23000,
    "clusters": 23100,
    "connect": 23200,
    "streams": 23300,
    "mirror-benchmark": 23400,
    "connect-benchmark": 23500,
    "streams-benchmark": 23600,
    "console-benchmark": 23700,
    "failover": 23800,
    "console-kafka": 23900,
    "testing-benchmark": 22900,
}
# The first client port of the console suite's secured cluster. `ottla secure init` also uses the ports 10,000 and 20,000 higher.
SECURED_CLUSTER = 3900


class Ports:
    """Hands out the free ports of a block in ascending order, to any thread.

    No port is handed out twice, so a process that was killed finds its ports free when it is started again."""

    def __init__(self, first: int) -> None:
        self.remaining = iter(range(first, first + BLOCK_SIZE))
        self.lock = threading.Lock()

    @staticmethod
    def of(script: str) -> Ports:
        return Ports(BLOCKS[script])

    def take(self) -> int:
        with self.lock:
            for port in self.remaining:
                # A child that another thread forks holds this socket for a moment. If it listened, the port would stay taken.
                with contextlib.suppress(OSError), socket.socket() as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(("127.0.0.1", port))
                    return port
        raise AssertionError("no port of the block is free")


def number(address: str) -> int:
    """The port of HOST:PORT, or of a URL without a path."""
    return int(address.rpartition(":")[2])


def listens(address: str) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", number(address))) == 0
