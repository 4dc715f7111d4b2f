"""A proxy that holds a snapshot of the flights in the middle, so that a kill or a change does not have to race with it."""

from __future__ import annotations

import contextlib
import math
import socket
import struct
import threading

from support import flights
from support.processes import Processes

from connecting.workers import Config

# The type and the length that begin each message of the server.
HEADER = struct.Struct(">cI")
# The number of columns in a DataRow message, and the length of the first.
ROW = struct.Struct(">Hi")


class Gate:
    """Passes only as many flights from the results of queries as it is told to. The replication stream is not limited.

    A flight is recognized by its number of columns, which no query of the catalog reaches."""

    def __init__(self, processes: Processes, server_port: int) -> None:
        self.processes = processes
        self.server_port = server_port
        self.allowed: float = 0
        self.passed = 0
        # The id of the flight that has passed last.
        self.last_id = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.accept, daemon=True).start()

    def settings(self) -> Config:
        """What a source needs to connect through the gate."""
        return {"database.port": self.listener.getsockname()[1], "database.sslmode": "disable"}

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=[self.listener.accept()[0]], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        closed = threading.Event()
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.server_port)) as server:
            for each in (client, server):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward_responses, args=[server, client, closed], daemon=True).start()
            with contextlib.suppress(OSError):
                while data := client.recv(65536):
                    server.sendall(data)
            closed.set()
            server.shutdown(socket.SHUT_RDWR)

    def forward_responses(self, server: socket.socket, client: socket.socket, closed: threading.Event) -> None:
        pending = b""
        with contextlib.suppress(OSError):
            while not closed.is_set() and (data := server.recv(65536)):
                pending = self.forward_messages(pending + data, client, closed)
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    def forward_messages(self, data: bytes, client: socket.socket, closed: threading.Event) -> bytes:
        """Returns the incomplete message at the end of `data`."""
        sent = start = 0
        while start + HEADER.size <= len(data):
            kind, length = HEADER.unpack_from(data, start)
            body, end = start + HEADER.size, start + 1 + length
            if len(data) < end:
                break
            columns, id_length = ROW.unpack_from(data, body) if kind == b"D" and body + ROW.size <= end else (0, 0)
            if len(flights.COLUMNS) < columns:
                while self.is_holding():
                    client.sendall(data[sent:start])
                    sent = start
                    if closed.wait(0.01):
                        return b""
                self.last_id = int(data[body + ROW.size : body + ROW.size + id_length])
                self.passed += 1
            start = end
        client.sendall(data[sent:start])
        return data[start:]

    def is_holding(self) -> bool:
        return self.allowed <= self.passed

    def advance(self, rows: int) -> None:
        """Lets so many more flights pass, and waits until they have."""
        self.allowed = self.passed + rows
        self.processes.wait(f"the snapshot does not read {rows} more rows after flight {self.last_id}", self.is_holding)

    def open(self) -> None:
        self.allowed = math.inf

    def close(self) -> None:
        self.open()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
