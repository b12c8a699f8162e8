"""A cluster whose daemons send alerts to MTAs of the test. A round takes one second by default."""
import contextlib
import email
import email.policy
import json

import mta
from event_receiver import Handler, Receiver
from roost import Murder, http, wait_for

POSTMASTER, OUTSIDE = "postmaster@example.org", "pat@example.net"


class PingHandler(Handler):
    def do_GET(self):
        self.server.pings += 1
        self.send_response(self.server.status)
        self.end_headers()


def watchers(m):
    return [d for d in (*m.members.values(), m.mupdate) if d.process]


def page(daemon):
    code, text = http(f"127.0.0.1:{daemon.admin}", "/alerts.json")
    return json.loads(text) if code == 200 else {}


def sender(m):
    """Waits until one daemon sends, and all have its list."""
    def find():
        pages = {d: page(d) for d in watchers(m)}
        senders = [d for d, p in pages.items() if p.get("sender")]
        lists = {frozenset((a["kind"], a["subject"], a["news_version"], a["version"]) for a in p.get("problems", [])) for p in pages.values()}
        return all(pages.values()) and len(lists) == 1 and len(senders) == 1 and senders[0]
    return wait_for(find, "one sender", 60, pause=0.2)


@contextlib.contextmanager
def alerting(members=("backenda1", "backenda2"), to=f"{POSTMASTER} {OUTSIDE}", delay_s=5, executables={}, **keys):
    """Each daemon has its own MTA, and all of these append to m.mails. EXECUTABLES: other programs, by the daemon's name."""
    m = Murder(backends={"backenda": list(members)}, limits=keys)
    m.add_directory_status()
    with Receiver() as m.hook:
        m.hook.RequestHandlerClass, m.hook.pings, m.mails = PingHandler, 0, []
        for d in *m.members.values(), m.mupdate:
            d.executable = executables.get(d.name, d.executable)
            d.mta = mta.Smtp()
            d.mta.accepted = m.mails
            m.companions.append(d.mta)
            d.values.update(alerts="yes", alert_to=to, alert_delay_s=delay_s, smtp_host=d.mta.address, webhook_url=m.hook.url, alert_ping_url=m.hook.url)
        with m:
            m.add_frontend()
            m.wait_master()
            yield m


def mails(m, to=OUTSIDE):
    return [email.message_from_bytes(mail.text, policy=email.policy.default) for mail in m.mails if mail.recipients == [to]]


def labels(m, to=OUTSIDE):
    return [mail["Subject"].split()[1] for mail in mails(m, to)]


def wait_mail(m, count, to=OUTSIDE):
    return wait_for(lambda: mails(m, to)[count - 1:], f"mail {count}", 90, pause=0.2)[0]


def pass_rounds(m, count):
    goal = m.hook.pings + count
    wait_for(lambda: m.hook.pings >= goal, "rounds with a ping", 90, pause=0.2)


def words(mail):
    """The body, with single spaces between its words."""
    return " ".join(mail.get_content().split())
