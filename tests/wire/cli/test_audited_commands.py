"""Commands that copy a user's mail or change their senders are in the audit log, without secrets."""
import pytest

from roost import PASSWORD, Murder, roost


@pytest.fixture(name="site", scope="module")
def start():
    m = Murder(users=["fred", "bob", "j.doe"]).start()
    m.add_frontend()
    for user in "fred", "bob", "j.doe":
        m.create_user(user)
    m.backup = f"{m.dir}/backup"
    roost("backup", m.backup, m.first)
    yield m
    m.stop()


def audit_log(site):
    return site.json("audit")["entries"]


def recorded(site, *words, **how):
    """Run a command, and return the new entries."""
    before = audit_log(site)
    site.roost(*words, **how)
    return [entry for entry in audit_log(site) if entry not in before]


def test_only_a_change_of_senders_is_recorded(site):
    (entry,) = recorded(site, "user", "senders", "fred", "--block", "eve@example.org")
    assert entry["operation"] == "roost user senders" and "eve@example.org" in str(entry)
    assert recorded(site, "user", "senders", "fred") == []


def test_unblocking_an_address_is_recorded(site):
    (entry,) = recorded(site, "login", "unblock", "192.0.2.7")
    assert (entry["operation"], entry["state"]) == ("roost login unblock", "succeeded") and "192.0.2.7" in str(entry)
    assert recorded(site, "login", "slowed") == []


def test_copies_of_mail_are_recorded(site, tmp_path):
    (tmp_path / "users").write_text(f"fred bob {PASSWORD}\n")
    for words in (("export", "fred", "--maildir", tmp_path / "mail"),
                  ("import", f"imap://127.0.0.1:{site.frontends[0].imap}", "--no-tls", "--no-sieve", "--users", tmp_path / "users", "--state", tmp_path / "state"),
                  ("restore", "--user=fred", "--from", site.backup)):
        (entry,) = recorded(site, *words)
        assert (entry["operation"], entry["state"]) == (f"roost {words[0]}", "succeeded")
        assert words[1] in str(entry) and PASSWORD not in str(entry)


def test_a_misplaced_password_is_not_recorded(site, tmp_path):
    address = f"127.0.0.1:{site.first.imap}"
    assert recorded(site, "import", f"imap://fred:hunter2@{address}", "fred", status=2) == []
    for words in ("fred", "hunter2"), ("fred bob hunter2",), ("fred", "--password-file", "hunter2"):
        assert recorded(site, "import", f"imap://{address}", *words, "--state", tmp_path, status=1) == []
    (entry,) = recorded(site, "restore", "--user", "fred", "--from", f"sftp://fred:hunter2@{address}/backups", status=1)
    assert entry["state"] == "failed" and "--from=(hidden URL)" in str(entry) and "hunter2" not in str(entry)


def test_a_purge_erases_the_names_of_restored_folders(site):
    for folder in "user.j^doe.Divorce", "user.fred.Holidays":
        site.roost("restore", "--mailbox", folder, "--from", site.backup, status=1)
    assert "Divorce" in str(audit_log(site))
    site.roost("user", "delete", "j.doe", "--purge", "--wait")
    assert "Divorce" not in str(audit_log(site)) and "Holidays" in str(audit_log(site))
