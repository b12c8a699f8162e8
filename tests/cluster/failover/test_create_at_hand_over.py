"""Mailboxes that are made while the master hands over: an answer NO means that there is none."""
import threading

from local import LocalMurder
from roost import Raw, plain_response, wait_for
from site_rules import read_keys

MAKERS, HAND_OVERS = 8, 8


class Maker(threading.Thread):
    """Makes one mailbox after the other, each name once, at whichever member serves."""

    def __init__(self, ports, login, number, stop):
        super().__init__()
        self.ports, self.login, self.number, self.stop = ports, login, number, stop
        self.count, self.refused = 0, {}
        self.start()

    def run(self):
        while not self.stop.is_set():
            for port in self.ports:
                try:
                    self.make_at(port)
                except (OSError, EOFError):
                    pass  # it has just stepped down

    def make_at(self, port):
        c = Raw(port)
        try:
            c.line()
            done = c.cmd(self.login)[1]
            while done.startswith("OK") and not self.stop.is_set():
                self.count += 1
                name = f"n{self.number}-{self.count}"
                done = c.cmd(f"CREATE {name}")[1]
                if done.startswith("NO"):
                    self.refused[name] = done
        finally:
            c.close()


def test_a_mailbox_that_was_refused_is_not_there():
    with LocalMurder(["fred"], pairs=1) as m:
        m.wait_in_sync("backenda")
        ports = [int(m.daemon(n)["imap"].rsplit(":", 1)[1]) for n in m.member_names("backenda")]
        keys = read_keys(m.daemon("frontend1-login")["config"])
        login = "AUTHENTICATE PLAIN " + plain_response("fred", keys["proxy_authname"], keys["proxy_password"])
        stop = threading.Event()
        makers = [Maker(ports, login, n, stop) for n in range(MAKERS)]
        for _ in range(HAND_OVERS):
            before = sum(k.count for k in makers)
            wait_for(lambda: sum(k.count for k in makers) > before + 50, "mailboxes are made")
            m.wait_master("backenda")
            # A busy machine may take longer for it than the members wait.
            wait_for(lambda: m.roost("failover", "backenda", "--murder", m.dir, check=False).returncode == 0, "it hands over")
        stop.set()
        for k in makers:
            k.join()
        m.wait_in_sync("backenda")
        with m.imap("fred") as c:
            there = {line.decode().split()[-1].strip('"') for line in c.list()[1]}
        assert len(there) > 100
        assert {n: why for k in makers for n, why in k.refused.items() if n in there} == {}
