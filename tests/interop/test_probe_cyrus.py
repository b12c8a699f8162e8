"""A frontend proves its way to a Cyrus server without sending it a message."""
import contextlib
from pathlib import Path

import pytest

from cyrus_murder import available
from mixed_cluster import mixed  # noqa: F401
from probed_mta import Relay
from roost import free_port, status, wait_for

pytestmark = [pytest.mark.older_layout, pytest.mark.skipif(not available(), reason="no Cyrus murder is installed, or not root")]


def test_cyrus_takes_part_in_the_probe(mixed):  # noqa: F811
    socketmap, programs = f"127.0.0.1:{free_port()}", Path(mixed.dir, "mail-programs")
    with contextlib.closing(Relay(socketmap, bytes)) as postfix:
        programs.write_text(f"smtp {postfix.address} postfix\n")
        postfix.lmtp = f"127.0.0.1:{mixed.front.lmtp}"
        mixed.front.stop()
        mixed.front.values.update(defaultdomain="example.org", socketmap_listen=socketmap, mail_programs_file=programs, mail_probe_interval_s=1)
        with mixed.names():
            mixed.front.start()

        def delivered():
            return {part.get("server") for part in status(mixed.front)["mail_path"]["parts"] if part["name"] == "delivery" and part["state"] == "passed"}
        wait_for(lambda: delivered() == {"backenda", "backendb"}, "both servers answer", 60)
