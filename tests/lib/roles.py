"""Checks for a site of internet.py whose roles have their own accounts."""
import base64
import concurrent.futures
import contextlib
import os
import pathlib
import re
import threading

from roost import wait_for

PLACES = "/etc/roost /var/lib/roost* /var/spool/roost /var/backups/roost"
FINGERPRINTS = "/etc/roost/public/.deployed"  # of certificates that every client sees


def files_for(host, account, right):
    """The files that ACCOUNT may read ("-r") or write ("-w"), even if it cannot list their directory. Directories count for writing."""
    kinds = "f" if right == "-r" else "f,d"
    return set(host.sh(f"""{{ find {PLACES} -type {kinds} 2>/dev/null || true; }} | setpriv --reuid {account} --regid {account} --init-groups \
        sh -c 'while read -r path; do test ! {right} "$path" || echo "$path"; done'""").splitlines())


def account_of(host, unit):
    return host.sh(f"stat -c %U /proc/$(systemctl show -P MainPID {unit})")


def process_of(host, unit):
    """The id of the unit's main process outside the host."""
    inner, space = host.sh(f"systemctl show -P MainPID {unit}"), os.readlink(f"/proc/{host.init}/ns/pid")
    for folder in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has ended
            if os.readlink(folder / "ns/pid") == space and re.search(rf"(?m)^NSpid:.*\t{inner}$", (folder / "status").read_text()):
                return folder.name


def assert_is_separate(host, member="backenda1", more_public=""):
    """HOST has all roles, and the site has local backups."""
    public = f"ca.pem cert.pem frontend-cert.pem backend-cert.pem mail-programs postfix-resolv.conf dkim.txt {more_public}"
    for unit, account, names, own in [
        ("roost-frontend", "roost-frontend", "frontend.conf frontend-key.pem public", ["/var/lib/roost/frontend"]),
        ("roost-login", "roost-login", "frontend.conf frontend-key.pem public login.conf settings.json users", ["/var/lib/roost-login"]),
        ("roost-mupdate", "roost-mupdate", "mupdate.conf daemons key.pem", ["/var/lib/roost/mupdate"]),
    ]:
        assert account_of(host, unit) == account
        readable = {path for path in files_for(host, account, "-r") if not path.startswith((*own, "/var/lib/roost-acme/", FINGERPRINTS))}
        assert not (extra := {path for path in readable if path.removeprefix("/etc/roost/").split("/")[0] not in f"{names} {public} samples".split()}), (account, extra)
        assert f"/etc/roost/{account.removeprefix('roost-')}.conf" in readable
        assert not (extra := {path for path in files_for(host, account, "-w") if not path.startswith(tuple(own))}), (account, extra)
    assert account_of(host, f"roost-backend@{member}") == "roost"
    others = "/etc/roost/setup", "/etc/roost/admin.conf", "/etc/roost/login.conf", "/etc/roost/users", "/etc/roost/frontend-key", "/var/lib/roost-login", "/var/lib/roost/mupdate"
    assert not (extra := {path for path in files_for(host, "roost", "-r") if path.startswith(others)}), extra
    assert not (extra := {path for path in files_for(host, "roost", "-w") if path.startswith("/etc")}), extra
    host.sh(f"for name in frontend login mupdate backend-{member}; do grep -x 'sandbox: yes' /etc/roost/$name.conf; done")
    assert "Client" not in host.sh("openssl x509 -in /etc/roost/frontend-cert.pem -noout -ext extendedKeyUsage")
    host.fails("cd /etc/roost; cmp key.pem frontend-key.pem || cat setup/passwords/{proxy,admin,ticket_key} | grep -rFf - frontend.conf /var/lib/roost/frontend")


@contextlib.contextmanager
def load(site, user="fred"):
    """Logins, a session that stays open, the API, and mail in both directions. Nothing may be refused even once, or be lost, doubled or unsigned."""
    stop, incoming, outgoing, statuses = threading.Event(), [], [], []
    admin = base64.b64encode(f"admin:{site.sh('cat /etc/roost/setup/passwords/admin')}".encode()).decode()

    def log_in():
        with site.imap(user) as client:
            assert client.select()[0] == "OK"

    def read():
        answer = session.status("INBOX", "(MESSAGES)")
        assert answer[0] == "OK", answer

    def ask_api():
        response = site.get(f"https://mail.example.org:8443/api/v1/users/{user}", headers={"Authorization": f"Basic {admin}"})
        assert response.status in (200, 503), response  # 503 while the only mupdate server restarts
        statuses.append(response.status)

    def repeat(action):
        while not stop.wait(0.3):
            action()
            rounds[action] += 1

    def await_rounds():
        before = dict(rounds)
        wait_for(lambda: all(rounds[action] > count + 1 for action, count in before.items()) or any(worker.done() for worker in workers), "more load", 90)

    mail = [lambda: incoming.append(site.deliver(f"{user}@example.org")), lambda: outgoing.append(site.submit(user, "pat@example.net"))]
    rounds = dict.fromkeys([log_in, read, ask_api, *mail], 0)
    with site.imap(user) as session, concurrent.futures.ThreadPoolExecutor(len(rounds)) as pool:
        session.select()
        workers = [pool.submit(repeat, action) for action in rounds]
        try:
            await_rounds()
            yield
            await_rounds()
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    wait_for(lambda: sorted(mail["Subject"] for mail in site.folders(user, "note-").get("INBOX", []) if mail["Subject"] in incoming) == sorted(incoming), "each message once", 90)
    for subject in outgoing:
        assert site.provider.received("pat@example.net", subject).signers == ["example.org"]
    assert statuses[-1] == 200
    print("rounds of each client:", *rounds.values(), "with 503 from the API:", statuses.count(503))
