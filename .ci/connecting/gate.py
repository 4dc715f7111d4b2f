"""A proxy that holds a snapshot in the middle, so that a kill does not have to race with it."""

from __future__ import annotations

import contextlib
import socket
import threading


class Gate:
    """Until it is opened, each connection gets only `limit` bytes from the server on 127.0.0.1."""

    def __init__(self, server_port: int, limit: int) -> None:
        self.server_port = server_port
        self.limit = limit
        self.opened = threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=[self.listener.accept()[0]], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.server_port)) as server:
            threading.Thread(target=self.forward, args=[server, client, self.limit], daemon=True).start()
            self.forward(client, server, float("inf"))

    def forward(self, sender: socket.socket, receiver: socket.socket, limit: float) -> None:
        with contextlib.suppress(OSError):
            receiver.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := sender.recv(16384):
                limit -= len(data)
                if limit < 0:
                    self.opened.wait()
                receiver.sendall(data)
        with contextlib.suppress(OSError):
            receiver.shutdown(socket.SHUT_RDWR)

    def open(self) -> None:
        self.opened.set()

    def close(self) -> None:
        self.open()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
