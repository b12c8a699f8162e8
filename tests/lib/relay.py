"""A TCP relay whose target can be moved while it runs: a service address; and what was said through it. Or a slow line."""
import re
import socket
import threading
import time

IP_BIND_ADDRESS_NO_PORT = 24  # Python knows it by name from 3.12 on


class Relay:
    """Listens on a free port of loopback. Without a target who connects waits, as at a firewall that drops.

    The target sees the loopback address SOURCE. RATE: octets a second each way, 0 is as fast as it goes.
    """

    acks_at_once = False  # Cyrus sends the next of several answers only when the last is acknowledged

    def __init__(self, target=None, records=False, source="127.0.0.1", rate=0):
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=512)
        self.stop_word, self.holds = None, False
        self.rate = rate
        if rate:  # what is sent waits at the sender, not here
            self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
        self.port = self.listener.getsockname()[1]
        self.target, self.records, self.source = target, records, source
        self.moved = threading.Condition()
        self.open, self.talks, self.failures, self.is_closed = set(), [], [], False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client = self.listener.accept()[0]
            except OSError:
                return
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client):
        with self.moved:
            self.moved.wait_for(lambda: self.target is not None or self.is_closed)
            target = self.target
        try:
            server = self.connect(target)
        except (OSError, TypeError) as e:
            self.failures.append(f"to port {target}: {e!r}")
            client.close()
            return
        server.settimeout(None)
        for s in (client, server):
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        talk = {"C": bytearray(), "S": bytearray(), "is_over": False}
        with self.moved:
            self.open |= {client, server}
            if self.records:
                self.talks.append(talk)
        back = threading.Thread(target=self.pump, args=(server, client, talk["S"]), daemon=True)
        back.start()
        self.pump(client, server, talk["C"])
        back.join()
        talk["is_over"] = True
        with self.moved:
            self.open -= {client, server}
        client.close()
        server.close()

    def connect(self, target):
        """From the source's address, but its port is chosen when the target is known: one that is chosen before may be that of a
        connection to the same target which the system still remembers."""
        server = socket.socket()
        try:
            server.settimeout(10)
            server.setsockopt(socket.IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)
            server.bind((self.source, 0))
            server.connect(("127.0.0.1", target))
        except BaseException:
            server.close()
            raise
        return server

    def passed(self, data):
        """For a subclass that changes what it relays."""
        return data

    def pump(self, source, to, heard):
        try:
            while data := source.recv(8192 if self.rate else 65536):
                if self.acks_at_once:
                    source.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                if self.records:
                    heard += data
                if (held := self.stop_word) and held in data:
                    with self.moved:
                        self.holds = True
                        self.moved.wait_for(lambda: self.stop_word is None or self.is_closed)
                to.sendall(self.passed(data))
                if self.rate:
                    time.sleep(len(data) / self.rate)
        except OSError:
            pass
        self.shut(source, to)

    @staticmethod
    def shut(*sockets):
        for s in sockets:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def hold(self, word):
        """A connection stands still when WORD is about to pass, and HOLDS says so; None: it goes on."""
        with self.moved:
            self.stop_word, self.holds = word, False
            self.moved.notify_all()

    def cut(self):
        """End all connections."""
        with self.moved:
            for s in self.open:
                try:
                    s.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass

    def move(self, target):
        """Lead to another port; connections to the old one end."""
        with self.moved:
            self.target = target
            self.moved.notify_all()
        self.cut()

    def close(self):
        with self.moved:
            self.is_closed = True
            self.moved.notify_all()
        self.listener.close()
        self.cut()


class DirectoryRelay(Relay):
    """Leads to the directory, and gives a frontend the addresses of RELAYS in place of those of their targets."""

    def __init__(self, target, relays):
        self.relays = relays
        super().__init__(target)

    def passed(self, data):
        for r in self.relays:
            data = data.replace(b"127.0.0.1:%d" % r.target, b"127.0.0.1:%d" % r.port)
        return data


class FailingWrites(Relay):
    """Leads to the directory, and answers chosen commands as if the directory could not write them. REFUSALS counts those answers."""

    def __init__(self, target):
        self.command, self.is_written, self.tags, self.refusals = None, False, set(), 0
        super().__init__(target)

    def fail(self, command, is_written=False):
        """COMMAND fails until the next call. In etcd, a write that has failed may have taken effect: IS_WRITTEN."""
        self.is_written, self.refusals, self.command = is_written, 0, command

    def passed(self, data):
        def replace(line):
            tag, word = line.groups()
            if word == self.command:
                self.tags.add(tag)
                return line[0] if self.is_written else line[0].replace(word, b"XUNKNOWN", 1)
            if tag in self.tags and word in (b"OK", b"NO", b"BAD"):
                self.tags.remove(tag)
                self.refusals += 1
                return tag + b' NO "the directory cannot write now"\r\n'
            return line[0]
        return re.sub(rb"(?m)^(\S+) (\w+) .*\n", replace, data)


class LaggingRegistry(Relay):
    """Leads to the directory. While IS_LAGGING, a daemon receives changes of the registry only when a command waits for them."""
    is_lagging = False

    def pump(self, source, to, heard):
        held = b""
        try:
            while data := source.recv(65536):
                held += data
                if not self.is_lagging or b"* XREG " not in held or b"* XREGASK " in held:
                    to.sendall(held)
                    held = b""
        except OSError:
            pass
        self.shut(source, to)


class Gate(Relay):
    """A relay that swallows what is said while it is shut, as a network that has gone does."""
    is_shut = False

    def pump(self, source, to, heard):
        try:
            while data := source.recv(65536):
                if not self.is_shut:
                    to.sendall(data)
        except OSError:
            pass
        if not self.is_shut:
            super().pump(source, to, heard)

    def open_again(self):
        self.is_shut = False
        self.cut()
