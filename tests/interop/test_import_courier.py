"""`roost import` from a real Courier, by IMAP and from its Maildirs."""
import pytest

from courier import Courier
from imap_source import mail
from importing import Importer, cluster  # noqa: F401
from roost import PASSWORD

DATE = '"03-Feb-2011 04:05:06 +0000"'


def ok(response):
    assert response[0] == "OK", response
    return response[1]


@pytest.fixture
def site(cluster, tmp_path):  # noqa: F811
    s = Importer(cluster, tmp_path)
    with Courier(s.user) as s.old:
        with s.old.imap(s.user) as c:
            for name in "INBOX.Work", "INBOX.Work.B&APw-ro":
                ok(c.create(name))
            ok(c.subscribe("INBOX.Work"))
            for folder, flags, subject in [("INBOX", r"(\Deleted)", "gone"), ("INBOX", r"(\Seen $Label1)", "read"), ("INBOX", None, "new"),
                                           ("INBOX.Work", r"(\Flagged)", "plan"), ("INBOX.Work.B&APw-ro", None, "desk")]:
                ok(c.append(folder, flags, DATE, mail(subject)))
            ok(c.select("INBOX")), ok(c.expunge())
        yield s


def test_a_user_moves_by_imap(site, tmp_path):
    (tmp_path / "secret").write_text(PASSWORD + "\n")
    words = site.old.url, site.user, "--no-tls", "--no-sieve", "--password-file", tmp_path / "secret"
    site.run(*words)
    assert site.flags() == {2: r"read $Label1 \Seen", 3: "new"} and site.flags("Work") == {1: r"plan \Flagged"}
    assert site.messages("Work/B&APw-ro") == {1: ("", "3-Feb-2011 04:05:06 +0000", mail("desk"))}
    assert "Work" in site.folders("lsub") and "Work/B&APw-ro" not in site.folders("lsub")

    with site.old.imap(site.user) as c:
        ok(c.append("INBOX", None, DATE, mail("late")))
    assert "UID 4 is missing" in site.run(*words, "--check", status=1)
    assert "is switched" in site.run(*words, "--switch") and site.flags()[4] == "late"


def test_a_user_moves_from_files(site):
    """The files' UIDs, keywords and subscriptions are not read, as the reference says."""
    assert "is switched" in site.run("--maildir", site.old.dir / "%u/Maildir", site.user, "--switch")
    assert sorted(site.flags().values()) == ["new", r"read \Seen"] and list(site.flags("Work").values()) == [r"plan \Flagged"]
    assert list(site.messages("Work/B&APw-ro").values()) == [("", "3-Feb-2011 04:05:06 +0000", mail("desk"))]
    assert not any("courier" in name for name in site.folders())
