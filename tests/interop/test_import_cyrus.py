"""`roost import` from a single real Cyrus server, with its administrator as the master user."""
import contextlib
import types

import pytest

import dav
from cyrus_server import ADMIN, CyrusServer
from imap_source import mail
from importing import Importer, write_cli_conf
from managesieve import ManageSieve
from roost import PASSWORD

DATE = '"03-Feb-2011 04:05:06 +0000"'
FILING = 'require "fileinto";\r\nfileinto "%s";\r\n'


def ok(response):
    assert response[0] == "OK", response
    return response[1]


def fill(old, fred, mary):
    with old.imap() as c:
        ok(c.setquota(f"user{old.separator}{fred}", "(STORAGE 5000)"))
        ok(c.create(f"team{fred}"))
        ok(c.deleteacl(f"team{fred}", "anyone"))
        ok(c.setacl(f"team{fred}", fred, "lrswi"))
    with old.imap(fred) as c:
        for name in "Work", "Work/B&APw-ro", "Outbox":
            ok(c.xatom("CREATE", old.own(name), *[r"(USE (\Sent))"] * (name == "Outbox")))
        ok(c.subscribe(old.own("Work")))
        ok(c.setacl(old.own("Work"), mary, "lrs"))
        for folder, flags, subject in [("INBOX", r"(\Deleted)", "gone"), ("INBOX", r"(\Seen $Label1)", "read"), ("INBOX", None, "new"),
                                       (old.own("Work"), r"(\Flagged)", "plan"), (old.own("Work/B&APw-ro"), None, "desk"), (old.shared(f"team{fred}"), None, "common")]:
            ok(c.append(folder, flags, DATE, mail(subject)))
        ok(c.select("INBOX")), ok(c.expunge())
    with contextlib.closing(ManageSieve(old.ports["sieve"], fred)) as c:
        c.put("rules", FILING % old.own("Work"), activate=True)


@pytest.mark.parametrize("debian", [True, False], ids=["debian", "upstream"])
def test_users_move_from_cyrus(dav_cluster, tmp_path, debian):
    write_cli_conf(dav_cluster)
    site = Importer(dav_cluster, tmp_path)
    fred, mary = site.user, site.user + "mary"
    (tmp_path / "secret").write_text(PASSWORD + "\n")
    with CyrusServer([fred, mary], debian) as old:
        fill(old, fred, mary)
        with contextlib.closing(dav.Client(types.SimpleNamespace(http=old.ports["http"]), fred)) as c:
            c.propfind(c.calendars, "D:resourcetype"), c.propfind(c.addressbooks, "D:resourcetype")
            c.add(dav.event(uid="party")), c.add(dav.card(uid="carol"))
        words = (f"imap://127.0.0.1:{old.ports['imap']}", fred, mary, "--no-tls", "--master", ADMIN, "--password-file", tmp_path / "secret",
                 "--server", "backenda", "--sieve", f"127.0.0.1:{old.ports['sieve']}", "--pop3", f"pop3://127.0.0.1:{old.ports['pop3']}",
                 "--dav", f"http://127.0.0.1:{old.ports['http']}", "--dav-user", "%u")
        out = site.run(*words)
        assert f"{fred}: has 1 calendar with 1 item" in out and f"{fred}: has 1 address book with 1 item" in out
        assert site.flags() == {2: r"read $Label1 \Seen", 3: "new"} and site.flags("Work") == {1: r"plan \Flagged"}
        assert site.messages("Work/B&APw-ro") == {1: ("", "3-Feb-2011 04:05:06 +0000", mail("desk"))}
        assert site.bodies(f"Other Users/{fred}/Work", mary) == {1: mail("plan")}
        assert site.bodies(f"Shared Folders/team{fred}") == {1: mail("common")}
        assert not any(name.startswith("Shared") for name in site.folders(user=mary)) and "Work" in site.folders("lsub")
        with site.client() as c:
            assert rb"\Sent" in ok(c.list('""', "Outbox"))[0] and b" 5000" in ok(c.getquotaroot("INBOX"))[1][0]
        scripts = "\n".join(dav_cluster.raw().login("admin").cmd(f"XSCRIPTS user/{fred}")[0])
        assert 'fileinto "Work"' in scripts and scripts.count(" ACTIVE") == 1

        assert "FAILED: calendars and address books" in site.run(*words[:-2], "--check", status=1), "Cyrus shows its administrator no calendars"

        with old.imap(fred) as c:
            ok(c.append("INBOX", None, DATE, mail("late")))
        assert "UID 4 is missing" in site.run(*words, "--check", status=1)
        assert site.run(*words, "--switch").count("is switched") == 2 and site.flags()[4] == "late"
