"""The service address of an internet.Site, and its certificates from certbot. The CA is Pebble on the test's own network."""
import contextlib
import imaplib
import json
import subprocess
import threading
import time

from certificates import presented
from internet import OUTSIDE, PUBLIC_NAME, run
from roost import wait_for

ADDRESS, ADDRESS6 = "192.0.2.40", "2001:db8::40"
NO_CERTIFICATE = "not working: certificate"
SITE_NAMES = PUBLIC_NAME, "mta-sts.example.org"
CA = "https://ca.example.net:14000/dir"
CERTBOT = f"""certbot certonly -n --server {CA} --webroot -w /var/lib/roost-acme --deploy-hook /usr/share/roost/deploy-certificate \
    --agree-tos --no-eff-email -m postmaster@example.org --reuse-key -d {','.join(SITE_NAMES)}"""


def start_ca(site):
    site.dns.set("ca.example.net", "A", OUTSIDE)
    site.ca.issue(folder := site.folder / "pebble", "ca.example.net")
    (folder / "config").write_text(json.dumps({"pebble": {"listenAddress": f"{OUTSIDE}:14000", "httpPort": 80, "tlsPort": 443,
                                                          "certificate": f"{folder}/fullchain.pem", "privateKey": f"{folder}/privkey.pem"}}))
    with open(folder / "log", "w") as log:
        ca = subprocess.Popen(["ip", "netns", "exec", site.hosts.netns, "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0",
                               site.hosts.image / "usr/bin/pebble", "-config", folder / "config", "-dnsserver", f"{OUTSIDE}:53"], stdout=log, stderr=log)
    site.undo.callback(ca.wait)
    site.undo.callback(ca.kill)


def add_host(site, name, number):
    site.add_host(name, f"192.0.2.{number}")
    site.sh(f"roost host add {name}.example.org; roost setup invite {name}.example.org | ssh root@{name}.example.org roost setup join")
    site.dns.set("example.org", "MX")
    site.publish_domain("example.org")


def set_up_pair(site):
    """Two hosts with the address, and without a public certificate."""
    site.set_up()
    site.publish_host("first.example.org", site.host.address)
    site.sh(f"roost setup --service-address {ADDRESS}")
    add_host(site, "second", 2)


def holders(site):
    return [host for host in site.hosts if host.init and f" {ADDRESS}/" in run("ip", "-n", host.netns, "-o", "address")]


def the_holder(site, other_than=None):
    return wait_for(lambda: len(found := holders(site)) == 1 and found[0] is not other_than and found[0], "one holder", 60)


def moves(site):
    """How often a running host has taken the address since its boot."""
    return sum(host.sh("journalctl -b -u keepalived -o cat").count("Entering MASTER") for host in site.hosts if host.init)


class User(threading.Thread):
    """Repeats ACTION through the service address. Like a real client, it does not wait for an attempt that hangs."""

    def __init__(self, action):
        super().__init__()
        self.action, self.ends, self.results = action, threading.Event(), [(time.monotonic(), None)]

    def attempt(self):
        with contextlib.suppress(OSError, imaplib.IMAP4.error):
            result = self.action()
            self.results.append((time.monotonic(), result))

    def run(self):
        while not self.ends.wait(1):
            threading.Thread(target=self.attempt, daemon=True).start()

    def await_success(self):
        count = len(self.results)
        wait_for(lambda: len(self.results) > count + 2, "the user is served", 120)

    def longest_wait(self):
        times = sorted(at for at, _ in self.results)
        return max(later - earlier for earlier, later in zip(times, times[1:]))


@contextlib.contextmanager
def users(site, what, limit_s, can_send=True):
    """Fred logs in and sends a message every second. Neither may fail for LIMIT_S, and the provider gets each accepted message."""
    def log_in():
        with site.imap("fred") as client:
            if client.select("INBOX")[0] != "OK":
                raise OSError("no INBOX")

    reader, sender = User(log_in), User(lambda: site.submit("fred", "pat@example.net"))
    served = [reader, sender] if can_send else [reader]
    try:
        for user in reader, sender:
            user.start()
        for user in served:
            user.await_success()
        yield sender
        for user in served:
            user.await_success()
    finally:
        for user in reader, sender:
            user.ends.set()
            user.join()
    print(f"{what}: the longest time between two successes was", " and ".join(f"{user.longest_wait():.1f} s {name}" for user, name in zip(served, ("for logins", "for sending"))))
    assert all(user.longest_wait() < limit_s for user in served)
    for _, subject in sender.results[1:]:
        wait_for(lambda subject=subject: site.provider.mails(subject), "each accepted message is sent", 120)


@contextlib.contextmanager
def cut_off(site, host):
    """It still reaches the clients, and stays cut off when it boots."""
    pairs = [pair for other in site.hosts if other is not host for pair in ((host, other), (other, host))]
    for one, other in pairs:
        run("ip", "-n", one.netns, "neighbour", "replace", other.address, "lladdr", "02:00:00:00:00:01", "dev", "eth0")
    try:
        yield
    finally:
        for other in site.hosts:
            run("ip", "-n", other.netns, "neighbour", "flush", "dev", "eth0", "nud", "permanent")


def last_state(host):
    return host.sh("journalctl -u roost-address -o cat -g '^this host' -n 1")


def await_sound_hosts(site, *tolerated):
    for host in site.hosts:
        if host.init:
            wait_for(lambda: last_state(host).endswith(("the service address", *tolerated)), f"no fault on {host.name}", 180)
    return the_holder(site)


def give_address_to(site, host):
    await_sound_hosts(site, NO_CERTIFICATE)
    while (holder := the_holder(site)) is not host:
        holder.sh("systemctl stop keepalived")
        the_holder(site, other_than=holder)
    for other in site.hosts:
        other.sh("systemctl start keepalived")
    assert await_sound_hosts(site, NO_CERTIFICATE) is host


def own_certificate(site, host):
    """Waits until the host presents one from its own certbot, for its own name too."""
    live = f"/etc/letsencrypt/live/{PUBLIC_NAME}/cert.pem"
    host.until(f"openssl x509 -in {live} -noout -checkhost {host.name}.example.org | grep -v NOT", 120)
    cert = subprocess.check_output(["openssl", "x509", "-outform", "DER"], input=host.sh(f"cat {live}").encode())
    with site.network():
        wait_for(lambda: all(presented(port, PUBLIC_NAME, host.address) == cert for port in (993, 465)), f"the certificate at {host.name}")
    return cert
