"""`roost queue serve` on a queue directory of the test's own, with small scripts in place of Postfix's programs and of journalctl."""
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from roost import ROOST, wait_for

PROGRAMS = {
    "postconf": 'echo "$QUEUE"; cat "$QUEUE/message_size_limit"; echo 0',
    "postqueue": 'echo "$@" >> "$QUEUE/retries"',
    "postfix": '[ ! -e "$QUEUE/stopped" ]',
    "postkick": '[ ! -e "$QUEUE/stopped" ]',
    "postsuper": """cd "$QUEUE"; while read -r id; do [ -e stubborn ] || case $1 in
        -h) mv deferred/?/"$id" hold/;; -H) mv hold/"$id" deferred/A/;; -d) rm -f deferred/?/"$id" hold/"$id";; esac; done""",
    "journalctl": """line=1; for word; do case $word in --cursor=s=*) line=${word#--cursor=s=};; esac; done
        exec tail -n "+$line" -s 0.05 -f "$QUEUE/journal" """,
}


def record(kind, text):
    data, length = text.encode("latin-1"), b""
    n = len(data)
    while n >= 128:
        length, n = length + bytes([n & 127 | 128]), n >> 7
    return kind.encode() + length + bytes([n]) + data


class PostfixQueue:
    def __init__(self, folder):
        self.dir, self.entries = Path(folder), 0
        self.socket = self.dir / "socket"
        (self.dir / "bin").mkdir(parents=True)
        self.clear()
        (self.dir / "journal").touch()
        (self.dir / "message_size_limit").write_text("1000\n")
        for name, text in PROGRAMS.items():
            (self.dir / "bin" / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.dir / "bin" / name).chmod(0o755)
        self.start()

    def environment(self):
        return {"PATH": f"{self.dir}/bin:{os.environ['PATH']}", "QUEUE": str(self.dir)}

    def start(self):
        self.socket.unlink(missing_ok=True)
        environment = {**os.environ, **self.environment()}
        self.process = subprocess.Popen([ROOST, "queue", "serve", "--sandbox", self.socket], env=environment, start_new_session=True)
        wait_for(self.socket.exists, "the queue service listens")

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def clear(self):
        for name in "maildrop", "incoming", "active", "hold", "deferred/A", "defer/A":
            shutil.rmtree(self.dir / name, ignore_errors=True)
            (self.dir / name).mkdir(parents=True)
        (self.dir / "retries").write_text("")

    def add(self, queue_id, sender="ann@example.org", recipients=("pat@example.net",), age=60, reason="connection refused", **attributes):
        """A deferred message, whose recipient done@example.net has received it."""
        content = record("N", "Subject: test") + record("R", "part-of-the-text@example.net")
        path = self.dir / "deferred/A" / queue_id
        path.write_bytes(b"".join([record("C", f"{len(content):15} 0 1 0 1234 0"), record("T", f"{int(time.time()) - age} 0"), record("S", sender),
                                   *(record("A", f"{name}={value}") for name, value in attributes.items()), record("D", "done@example.net"),
                                   *(record("R", address) for address in recipients), record("M", ""), content, record("X", ""), record("E", "")]))
        path.chmod(0o700)
        (self.dir / "defer/A" / queue_id).write_text("".join(f"recipient={address}\nreason={reason}\n\n" for address in recipients), "latin-1")
        return path

    def log(self, *lines):
        """Each line is "PROGRAM TEXT"."""
        with open(self.dir / "journal", "a") as journal:
            for program, _, text in (line.partition(" ") for line in lines):
                self.entries += 1
                entry = {"__CURSOR": f"s={self.entries}", "__REALTIME_TIMESTAMP": str(time.time_ns() // 1000), "SYSLOG_IDENTIFIER": f"postfix/{program}",
                         "MESSAGE": text if text.isascii() else list(text.encode("latin-1"))}
                print(json.dumps(entry), file=journal)
