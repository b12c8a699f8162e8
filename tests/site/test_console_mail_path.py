"""The console's overview shows the mail path, as the API reports it."""
import contextlib
import signal
from pathlib import Path

from browser import Page, chromium
from local import ADMIN, LocalMurder
from probed_mta import Relay
from roost import SMALL_SEGMENTS, free_port

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}


def test_the_overview_shows_each_part():
    m = LocalMurder(users=(), pairs=1, settings={**SMALL_SEGMENTS, **NAMING})
    socketmap, programs = f"127.0.0.1:{free_port()}", Path(m.dir, "mail-programs")
    m.frontend_settings = {**NAMING, "socketmap_listen": socketmap, "mail_programs_file": programs, "mail_probe_interval_s": 1}
    with m, contextlib.closing(Relay(socketmap, bytes)) as postfix, chromium() as browser:
        frontend = m.info["frontends"][0]
        postfix.lmtp = frontend["lmtp"]
        programs.write_text(f"smtp {postfix.address} postfix\n")
        m.kill(frontend["name"], signal.SIGHUP)
        page = Page(browser, f"http://{frontend['api']}/")
        page.log_in("admin", ADMIN)
        page.wait_text("main", "Postfix, Incoming mail, Delivery to backenda")

        unused = f"127.0.0.1:{free_port()}"
        programs.write_text(f"smtp {postfix.address} postfix\nnginx {unused}/ nginx\n")
        page.wait_text("main", f"nginx at {unused}/")
        page.wait_text(".verdict", "nginx does not work")
        page.look("mail-path")
        page.assert_clean()
