"""The operations whose cost is measured, and the load generator that asks a frontend for them."""
import json
import pathlib
import subprocess
import time
from typing import Callable

import samples

LOAD = str(pathlib.Path(__file__).resolve().parents[2] / "build" / "bench" / "load")
SIZE = 10240
USERS = [f"bench{i}" for i in range(32)]
# The load generator's mode, its connections, operations in a round, and further options.
WORK: dict[str, tuple[str, int, int, list[str]]] = {
    "lmtp-1": ("lmtp", 1, 600, []),
    "lmtp-32": ("lmtp", 32, 2000, []),
    "fetch": ("noop", 1, 5000, ["--command", "FETCH 1 BODY.PEEK[]"]),
    "noop": ("noop", 1, 5000, []),
    "login": ("login", 1, 500, []),
}


class Generator:
    """Its files are in DIRECTORY. ADDRESSES has "lmtp" and "imap"."""

    def __init__(self, directory: pathlib.Path, addresses: dict[str, str], password_of: Callable[[str], str]) -> None:
        self.dir, self.addresses, self.delivered = directory, addresses, 0
        for name, lines in ("lmtp", USERS), ("imap", [f"{user}:{password_of(user)}" for user in USERS]):
            (self.dir / name).write_text("\n".join(lines) + "\n")
        (self.dir / "messages").write_bytes(samples.for_load(samples.from_manual(SIZE)))

    def run(self, mode: str, connections: int, count: int, options: list[str]) -> float:
        """Operations a second."""
        service = "lmtp" if mode == "lmtp" else "imap"
        # The id is new each time: a duplicate would not be stored.
        argv = [LOAD, mode, "--to", self.addresses[service], "--words", self.dir / service, "--connections", connections, "--count", count,
                "--messages", self.dir / "messages", "--id", time.monotonic_ns(), *options]
        result = json.loads(subprocess.check_output([str(word) for word in argv], timeout=300))
        if result["done"] != count:
            raise SystemExit(f"bench: {mode}: only {result['done']} of {count} operations succeeded")
        self.delivered += count if mode == "lmtp" else 0
        return result["rate"]

    def warm_up(self) -> None:
        """Opens the connections between daemons, gives FETCH its message, and has the password checked once."""
        self.run("lmtp", 32, 320, [])
        self.run("login", 1, 10, [])
