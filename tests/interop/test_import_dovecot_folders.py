"""`roost import` and special folders of a real Dovecot: virtual ones, files in the Maildir, and those with a denial."""
import contextlib
import re
import shlex
import shutil

import pytest

from dovecot_site import MASTER, VERSIONS, DovecotSite
from imap_source import mail
from importing import Importer, cluster, decisions_of  # noqa: F401

VIRTUAL = {"2.3": "mail_plugins = $mail_plugins virtual\nprotocol imap {{\n  mail_plugins = $mail_plugins virtual\n}}\n"
                  "namespace virtual {{\n  prefix = Virtual/\n  separator = /\n  location = virtual:{dir}/virtual:INDEX=~/virtual\n}}\n",
           "2.4": "mail_plugins {{\n  virtual = yes\n}}\nnamespace virtual {{\n  prefix = Virtual/\n  separator = /\n"
                  "  mail_driver = virtual\n  mail_path = {dir}/virtual\n  mail_index_path = ~/virtual\n}}\n"}
HOME_AS_MAILDIR = {"2.3": "mail_location = maildir:~\n", "2.4": "mail_path = ~/\n"}
NO_QUOTA = {"2.3": "protocol imap {\n  mail_plugins = acl zlib mail_crypt imap_acl\n}\n",
            "2.4": "protocol imap {\n  mail_plugins {\n    imap_quota = no\n  }\n}\n"}


def words_for(old, site):
    return old.url, site.user, "--no-tls", "--sieve", f"127.0.0.1:{old.sieve_port}", "--master", MASTER, "--password-file", old.master_password_file


@pytest.mark.parametrize("version", VERSIONS)
def test_a_virtual_folder_doubles_no_mail(cluster, tmp_path, version):  # noqa: F811
    site = Importer(cluster, tmp_path)
    old = DovecotSite(version, users=[site.user])
    old.extra = VIRTUAL[version].format(dir=old.dir)
    (old.dir / "virtual/Unread").mkdir(parents=True)
    old.write_file("virtual/Unread/dovecot-virtual", "*\n  unseen\n")
    (old.dir / "virtual/Drafted").mkdir()
    old.write_file("virtual/Drafted/dovecot-virtual", "*\n  draft\n")
    shutil.chown(old.dir / "virtual", "mail", "mail")
    with old:
        with old.imap(site.user) as c:
            assert c.create("B&APw-ro")[0] == "OK"
            for folder in "INBOX", "B&APw-ro":
                assert c.append(folder, None, None, mail("unread"))[0] == "OK"
            assert c.select("Virtual/Unread", readonly=True) == ("OK", [b"2"])
        out = site.run(*words_for(old, site), "--switch")
    empty, full = (line for line in decisions_of(out) if "virtual" in line)
    assert empty.startswith(f"{site.user}: Virtual/Drafted: may be a virtual folder")
    assert full.startswith(f"{site.user}: Virtual/Unread: is a virtual folder, and is left out")
    assert ": 2 copied" in out and "Virtual/Unread" not in site.folders() and len(site.flags("B&APw-ro")) == 1


@pytest.mark.parametrize("has_quota", [False, True])
@pytest.mark.parametrize("version", VERSIONS)
def test_the_advice_for_a_script_that_is_listed_as_a_folder_works(cluster, tmp_path, version, has_quota):  # noqa: F811
    site = Importer(cluster, tmp_path)
    with DovecotSite(version, users=[site.user], extra=HOME_AS_MAILDIR[version] + ("" if has_quota else NO_QUOTA[version])) as old:
        with contextlib.closing(old.sieve(site.user)) as c:
            c.put("rules", "keep;\r\n", activate=True)
        old.deliver(site.user, mail("first"))
        out = site.run(*words_for(old, site), status=1)
        skips = {option for line in decisions_of(out) for option in re.findall(r"probably a file of Dovecot.* (--skip '.*')", line)}
        assert "--skip 'dovecot/sieve'" in skips
        switch = *words_for(old, site), *shlex.split(" ".join(skips)), "--switch"
        if has_quota:
            old.extra += re.search(r"GETQUOTAROOT may fail .*`(.*)`", site.run(*switch, status=1))[1]
            old.reload()
            switch = *words_for(old, site), "--switch"
        assert "is switched" in site.run(*switch)
    assert len(site.flags()) == 1 and "dovecot/sieve" not in site.folders()


@pytest.mark.parametrize("version", VERSIONS)
def test_a_users_folder_keeps_the_denial_of_a_group(cluster, tmp_path, version):  # noqa: F811
    site = Importer(cluster, tmp_path)
    mary, fred, intern = users = [site.user + letter for letter in "mfi"]
    staff, temps = "staff" + site.user, "temps" + site.user
    groups = {staff: users, temps: [intern]}
    with DovecotSite(version, users=users, groups=groups) as old:
        words = old.url, *users, "--no-tls", "--no-sieve", "--master", MASTER, "--password-file", old.master_password_file
        site.run(*words)
        for group, members in groups.items():
            site.run("create", group, *members, command="group")
        with old.imap(mary) as c:
            assert c.create("HR")[0] == c.setacl("HR", "$" + staff, "lrs")[0] == c.setacl("HR", "-$" + temps, "lrs")[0] == "OK"
        site.run(*words, "--switch")
    assert [any(name.endswith("HR") for name in site.folders(user=user)) for user in (mary, fred, intern)] == [True, True, False]
