"""How bench/headline measures: new servers for each group of rows, turns, medians, and a deadline for every step."""
import argparse
import contextlib
import functools
import imaplib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator

from headline_report import Row
from site_servers import Cyrus, Dovecot, Roost, Server, children_seconds

Figures = dict[str, float]


class Failure(Exception):
    """A wrong answer, or none in time."""


FAILURES = Failure, SystemExit, AssertionError, OSError, imaplib.IMAP4.error, subprocess.SubprocessError  # the shared modules raise the others


class Run:
    def __init__(self, a: argparse.Namespace, corpus: list[bytes], top: pathlib.Path) -> None:
        self.a, self.corpus, self.top, self.began = a, corpus, top, time.monotonic()
        self.rows: list[Row] = []
        self.servers: list[Server] = []
        self.failures: dict[str, str] = {}  # of the servers that have dropped out of the current group

    def report(self, text: str) -> None:
        print(f"{time.monotonic() - self.began:5.0f} s  {text}", file=sys.stderr, flush=True)

    @contextlib.contextmanager
    def attempt(self, name: str, seconds: float, failures: dict[str, str]) -> Iterator[None]:
        """Records in FAILURES if the block fails, or exceeds SECONDS or the time of the complete run."""
        def expire(*_: object) -> None:
            raise Failure("the deadline has passed")
        signal.signal(signal.SIGALRM, expire)
        try:
            signal.setitimer(signal.ITIMER_REAL, max(0.001, min(seconds * self.a.patience, self.began + self.a.minutes * 60 - time.monotonic())))
            try:
                yield
            finally:
                signal.setitimer(signal.ITIMER_REAL, 0)
        except FAILURES as e:
            failures[name] = str(e) or repr(e)
            self.report(f"{name} failed: {failures[name]}")

    @contextlib.contextmanager
    def group(self, users: list[str], *variants: Callable[..., Server], searches: bool = False, reuses_one: bool = False,
              **dovecot: Any) -> Iterator[None]:
        """New servers with these USERS. VARIANTS are further layouts of Roost. With SEARCHES, the peers have a full-text index, which
        other groups spare them. With REUSES_ONE, they start no spare processes, so that consecutive sessions get the same warm process.
        DOVECOT are the options that suit the group best."""
        spare = {"spare": 0} if reuses_one else {}
        with tempfile.TemporaryDirectory(dir=self.top) as path, contextlib.ExitStack() as stack:
            os.chmod(path, 0o755)
            makers: dict[str, Callable[[pathlib.Path], Server]] = {
                "Roost": lambda d: Roost(d, users, self.a.roost), "Dovecot": lambda d: Dovecot(d, users, searches=searches, **spare, **dovecot),
                "Cyrus": lambda d: Cyrus(d, users, searches, **spare)}
            names = list(self.a.servers)
            for n, variant in enumerate(variants if "Roost" in names else ()):
                makers[f"variant{n}"] = functools.partial(variant, users=users, executable=self.a.roost)
                names.append(f"variant{n}")
            for name in names:
                os.mkdir(f"{path}/{name}")
            self.servers, self.failures = [makers[name](pathlib.Path(path, name)) for name in names], {}
            for server in self.servers:
                stack.callback(self.halt, server)
            self.prepare("start", 60, lambda server: server.create())
            yield

    @contextlib.contextmanager
    def without(self, *idle: type[Server]) -> Iterator[None]:
        everyone, self.servers = self.servers, [server for server in self.servers if not isinstance(server, idle)]
        yield
        self.servers = everyone

    def halt(self, server: Server) -> None:
        try:
            server.halt()
        except FAILURES as e:
            self.rows.append(Row(f"the stop of {server.name}", failures={server.name: str(e)}))

    def working(self, *others: dict[str, str]) -> list[Server]:
        return [server for server in self.servers if not any(server.name in failures for failures in (self.failures, *others))]

    def prepare(self, label: str, seconds: float, work: Callable[[Server], object]) -> None:
        for server in self.working():
            self.report(f"{label}: {server.name}")
            with self.attempt(server.name, seconds, self.failures):
                work(server)
                server.settle()

    def wants(self, *names: str) -> bool:
        return any(name in self.a.only for name in names)

    def add(self, label: str, is_rate: bool = False, **more: Any) -> Row:
        self.rows.append(Row(label, is_rate, failures={s.name: self.failures[s.name] for s in self.servers if s.name in self.failures}, **more))
        return self.rows[-1]

    def split_off(self, variant: str, label: str) -> None:
        """Moves the figures of VARIANT from the last row to a new one, which has the same peers."""
        row, other = self.rows[-1], Row(label, self.rows[-1].is_rate)
        if any(server.name == variant for server in self.servers):
            self.rows.append(other)
            for field in "values", "failures", "rounds":
                both = getattr(row, field)
                setattr(other, field, {"Roost" if name == variant else name: value for name, value in both.items() if name != "Roost"})
                both.pop(variant, None)

    def take_turns(self, row: Row, turn: Callable[[Server, float], Figures], figure: str = "p50_ms") -> None:
        """TURN lasts the given seconds. A short one warms the server up, and does not count. A row that is no rate shows FIGURE."""
        self.report(f"{row.label}; processes: " + json.dumps({server.name: server.daemons() for server in self.working()}))
        for seconds in [self.a.seconds / 4, *[self.a.seconds] * self.a.rounds]:
            for server in self.working(row.failures):
                with self.attempt(server.name, 5 * self.a.seconds + 15, row.failures):
                    row.rounds.setdefault(server.name, []).append(turn(server, seconds))
        for server in self.working(row.failures):
            del row.rounds[server.name][0]
            row.values[server.name] = statistics.median(figures["rate" if row.is_rate else figure] for figures in row.rounds[server.name])

    def load(self, server: Server, mode: str, words: list[str], *options: object, processes: int = 1) -> Figures:
        """One turn of the load generator. The server's processor time includes the background work that the turn has caused."""
        to = ["--to", f"127.0.0.1:{server.lmtp}"] if mode == "lmtp" else ["--to", f"127.0.0.1:{server.imaps}", "--tls"]
        os.sync()
        server_seconds, client_seconds = server.processor_seconds(), children_seconds()
        with contextlib.ExitStack() as stack:
            clients = []
            for i in range(processes):
                (file := self.top / f"words{i}").write_text("\n".join(words[i::processes] or words))
                argv = [self.a.load, mode, *to, "--words", file, "--id", f"m{time.monotonic_ns()}", *options]
                clients.append(stack.enter_context(subprocess.Popen(list(map(str, argv)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)))
                stack.callback(clients[-1].kill)
            outputs = [client.communicate() for client in clients]
        if any(client.returncode for client in clients) or any(errors for _, errors in outputs):
            raise Failure(f"the load generator reports: {outputs}")
        results = [json.loads(output) for output, _ in outputs]
        if any(result["lost"] for result in results):
            raise Failure("a connection was lost")
        client_seconds = children_seconds() - client_seconds
        server.settle()
        done, seconds = sum(result["done"] for result in results), max(0.001, *(result["seconds"] for result in results))
        return {"done": done, "rate": done / seconds, "p50_ms": results[0]["p50_ms"], "p99_ms": results[0]["p99_ms"],
                "server_processor_ms": 1000 * (server.processor_seconds() - server_seconds) / done,
                "client_processor_ms": 1000 * client_seconds / done, "client_busy": client_seconds / seconds / processes}

    def other_benchmark(self, name: str, seconds: float, failures: dict[str, str], *options: object) -> Any:
        """The JSON of another program in bench/, or None."""
        self.report(f"bench/{name}")
        argv = [pathlib.Path(__file__).resolve().parents[1] / name, "--json", self.top / f"{name}.json", *options]
        with self.attempt("Roost", seconds, failures):
            with subprocess.Popen(list(map(str, argv)), stdout=sys.stderr, env={**os.environ, "ROOST": self.a.roost, "TMPDIR": str(self.top)}) as process:
                try:
                    if process.wait():
                        raise Failure(f"bench/{name} ended with {process.returncode}")
                finally:
                    process.send_signal(signal.SIGINT)  # so that it stops its servers
            return json.loads((self.top / f"{name}.json").read_text())
        return None
