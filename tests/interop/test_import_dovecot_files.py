"""`roost import` from the Maildirs and mbox files that a real Dovecot has written."""
import pytest

from dovecot_site import DovecotSite
from imap_source import mail
from importing import Importer, cluster  # noqa: F401

DATE = '"03-Feb-2011 04:05:06 +0000"'
UNENCRYPTED = {"2.3": "plugin {\n  mail_crypt_save_version = 0\n}\n", "2.4": 'crypt_write_algorithm = ""\n'}
MBOX = "mail_location = mbox:~/mail\nmbox_lazy_writes = no\nplugin {\n  zlib_save =\n}\n"


def ok(response):
    assert response[0] == "OK", response


@pytest.mark.parametrize("version, option", [("2.3", "--maildir"), ("2.4", "--maildir"), ("2.3", "--mbox")])
def test_uids_flags_and_subscriptions_are_kept(cluster, tmp_path, monkeypatch, version, option):  # noqa: F811
    monkeypatch.setenv("TZ", "UTC")
    site, quoting = Importer(cluster, tmp_path), mail("desk") + b"From here on\r\n"
    with DovecotSite(version, users=[site.user], compression="zstd", extra=UNENCRYPTED[version] + MBOX * (option == "--mbox")) as old:
        with old.imap(site.user) as c:
            ok(c.create("Work/B&APw-ro")), ok(c.create("Other")), ok(c.subscribe("Work/B&APw-ro"))
            for flags, subject in (r"(\Deleted)", "gone"), (r"(\Seen $Label1)", "read"), (None, "new"):
                ok(c.append("INBOX", flags, DATE, mail(subject)))
            ok(c.append("Work/B&APw-ro", r"(\Flagged)", DATE, quoting))
            ok(c.select("INBOX")), ok(c.expunge())
            validity = c.response("UIDVALIDITY")
    assert "is switched" in site.run(option, old.home(site.user) / ("mail" if option == "--mbox" else "Maildir"), site.user, "--switch")
    assert site.flags() == {2: r"read $Label1 \Seen", 3: "new"}
    assert site.messages("Work/B&APw-ro") == {1: (r"\Flagged", "3-Feb-2011 04:05:06 +0000", quoting)}
    assert "Work/B&APw-ro" in site.folders("lsub") and "Other" in site.folders() - site.folders("lsub")
    with site.client() as c:
        ok(c.select("INBOX"))
        assert c.response("UIDVALIDITY") == validity
