"""Plays Postfix at a frontend's policy service and its service for logins."""
import itertools
import socket

from addresses import AuthClient
from jmap import JmapCluster
from roost import PASSWORD, free_port, status, wait_for

ports = itertools.count(1024)


def ask_policy(port, **attributes):
    with socket.create_connection(("127.0.0.1", port), timeout=30) as s, s.makefile() as replies:
        s.sendall("".join(f"{name}={value}\n" for name, value in {"request": "smtpd_access_policy", **attributes}.items()).encode() + b"\n")
        action = replies.readline()
        assert action.startswith("action=") and replies.readline() == "\n"
        return action[len("action="):-1]


class Submission:
    """USER's SMTP session. FRONT is a frontend with policy_listen and dovecot_auth_listen."""

    def __init__(self, front, user, password=PASSWORD, token=None):
        self.policy, auth = (int(front.values[key].split(":")[1]) for key in ("policy_listen", "dovecot_auth_listen"))
        self.attributes = {"policy_context": "submission", "client_address": "192.0.2.1", "client_port": next(ports),
                           "server_address": "192.0.2.25", "server_port": 587}
        assert self.ask("CONNECT") == "DUNNO"
        with AuthClient(auth) as c:
            reply = c.bearer(token) if token else c.plain(user, password)
        assert reply[0] == "OK", reply
        self.attributes["sasl_username"] = reply[2].split("=", 1)[1]

    def ask(self, state, count=0):
        return ask_policy(self.policy, protocol_state=state, recipient_count=count, **self.attributes)

    def send(self, count=1):
        """The first refusal of a message with COUNT recipients, or "sent"."""
        actions = (self.ask(*step) for step in [("MAIL",), ("RCPT",), ("DATA", count), ("END-OF-MESSAGE", count)])
        return next((action for action in actions if action != "DUNNO"), "sent")


class PolicyCluster(JmapCluster):
    """Users are in the domain example.org, and have their logins in users_file. Each frontend has the services for Postfix."""

    def __init__(self, backends=None, **values):
        super().__init__(backends, virtdomains="userid", defaultdomain="example.org", **values)
        with open(self.config, "a") as f:
            f.write("virtdomains: userid\ndefaultdomain: example.org\n")

    def add_frontend(self, limits=None, **options):
        return super().add_frontend({**limits, "policy_listen": f"127.0.0.1:{free_port()}", "dovecot_auth_listen": f"127.0.0.1:{free_port()}"}, **options)

    def restart_frontend(self, front):
        front.kill()
        front.start()
        wait_for(lambda: status(front)["ready"], "the frontend is ready")

    def wait_for_count(self, name, count, scope="user"):
        wait_for(lambda: self.roost(scope, "limit", name, "--json").json()["sent"] == count, f"{count} recipients of {name} are counted")
