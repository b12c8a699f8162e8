"""Evolution Data Server accepts an invitation from the mail before it has polled the calendar. It has only loopback and a private D-Bus."""
import contextlib
import glob
import json
import os
import pathlib
import signal
import subprocess
import sys

import pytest

from dav import create_user, event
from invitations import CAROL, attendees, calendar_mail, meeting, sent_mail
from jmap import JmapCluster
from network import has_namespaces, loopback_only
from roost import PASSWORD, wait_for

SERVICES = "/usr/share/dbus-1/services"
DRIVER = pathlib.Path(__file__).parents[1] / "lib" / "evolution.py"
BUS = """<busconfig><type>session</type><listen>unix:abstract=evolution</listen><servicedir>%s</servicedir>
<policy context="default"><allow send_destination="*"/><allow receive_sender="*"/><allow own="*"/></policy></busconfig>"""


@contextlib.contextmanager
def evolution(home, url, user):
    """Yields a function that sends a command to the driver, if given one, and returns the next titles. The bus offers no keyring."""
    for path in glob.glob(f"{SERVICES}/org.gnome.evolution.dataserver.[CS]*"):
        (home / os.path.basename(path)).symlink_to(path)
    (home / "bus.conf").write_text(BUS % home)
    env = {"HOME": str(home), "XDG_RUNTIME_DIR": str(home), "PATH": os.environ["PATH"], "LANG": "C.UTF-8", "GSETTINGS_BACKEND": "memory",
           "GIO_USE_NETWORK_MONITOR": "base", "GIO_USE_PROXY_RESOLVER": "dummy", "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={home}/none"}
    command = ["dbus-run-session", f"--config-file={home}/bus.conf", sys.executable, "-I", DRIVER, url, user, PASSWORD]
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        def ask(*words):
            if words:
                print(json.dumps(words), file=process.stdin, flush=True)
            return json.loads(next(line for line in process.stdout if line.startswith("[")))
        try:
            yield ask
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.skipif(not glob.glob(f"{SERVICES}/org.gnome.evolution.dataserver.Calendar*"), reason="evolution-data-server is not installed")
def test_evolution_accepts_an_invitation_from_the_mail(tmp_path):
    if not has_namespaces():
        pytest.skip("network namespaces need root")
    with loopback_only(), contextlib.ExitStack() as stack:
        cluster = JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org")
        stack.callback(cluster.start().stop)
        ann = stack.enter_context(contextlib.closing(create_user(cluster)))
        dentist = ann.add(event(summary="Dentist"))
        ask = stack.enter_context(evolution(tmp_path, f"http://127.0.0.1:{cluster.front.http}{ann.calendar}", ann.name))
        assert ask() == ["Dentist"]

        invitation = meeting(CAROL, ann.address, method="REQUEST", uid="one")
        ann.mail.deliver(calendar_mail(invitation))
        (copy,) = wait_for(lambda: set(ann.members(ann.calendar)) - {dentist}, "the server has added the meeting")
        assert ask("accept", invitation, ann.address) == ["Dentist", "Meeting"]
        (path,) = set(ann.members(ann.calendar)) - {dentist}
        assert path != copy and attendees(ann, path, "PARTSTAT") == {ann.address: "ACCEPTED"}
        (envelope, mail), = wait_for(lambda: sent_mail(cluster, ann), "the reply is sent")
        assert (envelope.recipients, mail["Subject"]) == ([CAROL], "Accepted: Meeting")

        ann.mail.deliver(calendar_mail(meeting(CAROL, ann.address, method="REQUEST", uid="one", summary="Lunch", sequence="1")))
        assert ask("await", "Lunch") == ["Dentist", "Lunch"]
