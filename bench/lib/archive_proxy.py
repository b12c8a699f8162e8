"""An HTTP proxy on loopback that delays each request and counts the traffic. It has its own process, so that it does not slow the clients."""
import contextlib
import ctypes
import multiprocessing
import socket
import threading
import time
from typing import BinaryIO, NamedTuple

PIECE_SIZE = 1 << 20
REQUESTS, READS, UPLOADED, DOWNLOADED = range(4)


class Traffic(NamedTuple):
    requests: int
    reads: int  # the requests for objects with mail
    uploaded: int
    downloaded: int


def read_head(stream: BinaryIO) -> list[bytes]:
    lines = []
    while line := stream.readline():
        lines.append(line)
        if line == b"\r\n":
            return lines
    return []


class Proxy:
    def __init__(self, server_port: int, delay_s: float) -> None:
        self.server_port, self.delay_s = server_port, multiprocessing.RawValue(ctypes.c_double, delay_s)
        self.counters = multiprocessing.Array("q", len(Traffic._fields))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.port = listener.getsockname()[1]
            self.process = multiprocessing.get_context("fork").Process(target=self.accept, args=(listener,), daemon=True)
            self.process.start()

    def close(self) -> None:
        self.process.kill()
        self.process.join()

    def traffic(self, since: Traffic = Traffic(0, 0, 0, 0)) -> Traffic:
        return Traffic(*(self.counters[i] - earlier for i, earlier in enumerate(since)))

    def count(self, counter: int, amount: int) -> None:
        with self.counters.get_lock():
            self.counters[counter] += amount

    def accept(self, listener: socket.socket) -> None:
        while True:
            threading.Thread(target=self.serve, args=(listener.accept()[0],), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.server_port)) as server:
            for s in client, server:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward_requests, args=(client, server), daemon=True).start()
            while piece := server.recv(PIECE_SIZE):
                self.count(DOWNLOADED, len(piece))
                client.sendall(piece)
            client.shutdown(socket.SHUT_RDWR)

    def forward_requests(self, client: socket.socket, server: socket.socket) -> None:
        with contextlib.suppress(OSError), client.makefile("rb") as stream:
            while head := read_head(stream):
                self.count(REQUESTS, 1)
                self.count(READS, head[0].startswith((b"GET ", b"HEAD ")) and b"/mail/" in head[0])
                time.sleep(self.delay_s.value)
                server.sendall(b"".join(head))
                left = sum(int(line.partition(b":")[2]) for line in head if line.lower().startswith(b"content-length:"))
                while piece := stream.read(min(left, PIECE_SIZE)):
                    self.count(UPLOADED, len(piece))
                    server.sendall(piece)
                    left -= len(piece)
            server.shutdown(socket.SHUT_RDWR)
