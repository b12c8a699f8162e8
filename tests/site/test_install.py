"""docs/install.md word for word: a complete site on four fresh hosts."""
import contextlib
import os
import re

import pytest

from mail_site import Internet, fresh_hosts
from packaged import PASSWORD, follow, manual, steps

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")


def test_the_manual_leads_to_a_site_that_receives_and_sends(tmp_path):
    with fresh_hosts(tmp_path, dict(re.findall(r"^\| `(\w+)\.example\.org` \| ([\d.]+) \|", manual("install.md"), re.M))) as site:
        *installation, status = steps("install.md")
        printed = follow(site, installation)
        print(printed)
        assert printed.index("roost-mupdate: waits for other hosts") < printed.index("roost-frontend: ready") < printed.index("is running.")
        assert "All is well" in follow(site, [status])
        site["dir"].sh(f"echo '{PASSWORD}' | roost user passwd fred; roost user vacation fred --on --text Away.")
        with contextlib.closing(Internet(site["front1"])) as internet:
            subject = internet.send("a@elsewhere.test", "fred@example.org")
            internet.await_stored("fred", [subject])
            assert internet.received("a@elsewhere.test", subject)[1] == "example.org"
            subject = internet.send("fred@example.org", "b@elsewhere.test", internet.submission("fred"))
            assert internet.received("b@elsewhere.test", subject) == ("fred@example.org", "example.org")
