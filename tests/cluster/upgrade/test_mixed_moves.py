"""Users move between this version and release 0.3.0 in both directions, with either as the mupdate server."""
import pytest

import released
from imap_commands import append, must
from recovering import Site
from roost import FORMAT_LEVEL, ROOST, status, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


@pytest.mark.parametrize("first", ["released", "current"])
def test_a_user_moves_there_and_back_with_either_directory(first):
    old, s = released.executable(RELEASE), Site(["fred"])
    directories = [old, ROOST] if first == "released" else [ROOST, old]
    s.b.executable, s.m.mupdate.executable = old, directories[0]
    try:
        s.start()
        wait_for(lambda: status(s.b).get("format_level", 0) >= FORMAT_LEVEL, "the release, which is ready sooner, has its format level")
        s.create("fred")
        mail = []
        for executable in directories:
            if executable != s.m.mupdate.executable:
                s.m.mupdate.stop()
                s.m.mupdate.executable, log = executable, len(s.m.mupdate.text())
                s.m.mupdate.start()
                wait_for(lambda: s.m.mupdate.text()[log:].count("directory.server.told") >= 2, "both servers have reported")
            for source, target in (s.a, s.b), (s.b, s.a):
                mail.append(f"mail-{len(mail)}")
                append(s.at("fred", source), "INBOX", mail[-1])
                answer = s.at("admin", source).cmd(f"XFER user/fred {target.values['servername']}")[1]
                assert answer == "OK done on all servers"
                assert f"MESSAGES {len(mail)}" in must(s.at("fred", target), "STATUS INBOX (MESSAGES)")[0]
        assert s.subjects("fred") == mail and not any(status(d)["quarantined"] for d in (s.a, s.b))
    finally:
        s.m.stop()
