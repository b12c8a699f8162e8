"""The console's overview shows the mail path, as the API reports it."""
import contextlib
import signal
from pathlib import Path

from browser import Page, chromium
from local import ADMIN, LocalMurder
from probed_mta import Relay
from roost import SMALL_SEGMENTS, free_port

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}


class ProbingSite(LocalMurder):
    def __init__(self):
        super().__init__(users=(), pairs=1, settings={**SMALL_SEGMENTS, **NAMING})
        self.socketmap, self.list = f"127.0.0.1:{free_port()}", Path(self.dir, "mail-programs")
        self.frontend_settings = {**NAMING, "socketmap_listen": self.socketmap, "mail_programs_file": self.list, "mail_probe_interval_s": 1}


def test_the_overview_shows_each_part():
    with ProbingSite() as m, contextlib.closing(Relay(m.socketmap, bytes)) as postfix, chromium() as browser:
        frontend = m.info["frontends"][0]
        postfix.lmtp = frontend["lmtp"]
        m.list.write_text(f"smtp {postfix.address} postfix\n")
        m.kill(frontend["name"], signal.SIGHUP)
        page = Page(browser, f"http://{frontend['api']}/")
        page.log_in("admin", ADMIN)
        page.wait_text("main", "Postfix, Incoming mail, Delivery to backenda")

        unused = f"127.0.0.1:{free_port()}"
        m.list.write_text(f"smtp {postfix.address} postfix\nnginx {unused}/ nginx\n")
        page.wait_text("main", f"nginx at {unused}/")
        page.wait_text(".verdict", "nginx does not work")
        page.look("mail-path")
        page.assert_clean()
