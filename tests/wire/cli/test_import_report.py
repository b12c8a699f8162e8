"""The report of `roost import`: its order, its decisions, and the lines of a run that is interrupted."""
import signal
import subprocess

import pytest

from imap_source import SECRET, Folder, Source
from importing import Importer, cluster, decisions_of, report_of  # noqa: F401
from roost import wait_for


@pytest.fixture
def site(cluster, tmp_path):  # noqa: F811
    """Three users at an IMAP server. Each has one message, and that of the second cannot be read."""
    s = Importer(cluster, tmp_path)
    s.old, s.names = Source(), [s.user + letter for letter in "abc"]
    s.old.users = {name: {"INBOX": Folder({1: name})} for name in s.names}
    s.old.users[s.names[1]]["INBOX"].quirks = {1: "refused"}
    (tmp_path / "secret").write_text(SECRET)
    s.words = [s.old.url, *reversed(s.names), "--no-tls", "--no-sieve", "--master", "boss", "--password-file", tmp_path / "secret"]
    yield s
    s.old.close()


def test_the_report_is_sorted_and_ends_with_the_decisions(site):
    a, b, c = site.names
    site.old.capabilities = "ACL"
    site.old.users[c]["INBOX"].acl = f"{a} lr"
    out = site.run(*site.words, "--check", status=1)
    lines = report_of(out).splitlines()
    subjects = [line.split(": ")[0] for line in lines[:-4]]
    assert subjects == sorted(subjects) and set(subjects) == {a, b, c}
    assert lines[-4:-1] == [f"incomplete: {name}" for name in site.names]
    assert decisions_of(out)[0] == f"{c}: shares folders, and should be switched together with: {a}"

    site.old.capabilities = ""
    out = site.run(*site.words, "--switch", status=1)
    subjects = [line.split(": ")[0] for line in report_of(out).splitlines()[:-2]]
    assert subjects == sorted(subjects) and report_of(out).count("FAILED") == 1
    assert [line for line in decisions_of(out) if ": failed: " in line][0].startswith(f"{b}: INBOX: failed: UID 1")
    assert not list(site.state.glob("report.*"))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_run_keeps_its_lines(site, number):
    a, b, c = site.names
    site.old.users[a]["INBOX"].quirks = {1: "silent"}

    def waiting():
        return "".join(path.read_text() for path in site.state.glob("report.*"))

    with subprocess.Popen(site.argv("import", *site.words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as p:
        try:
            wait_for(lambda: f"{b}: 0 copied" in waiting() and f"{c}: 1 copied" in waiting(), "the later users are done")
            if number == signal.SIGTERM:
                assert any(line.startswith(f"so far: {b}: INBOX: FAILED") for line in p.stderr)
        finally:
            p.send_signal(number)
        kept = p.stdout.read() + waiting()
    assert p.returncode == -number
    assert kept.count(f"{b}: INBOX: FAILED") == 1 and kept.count(f"{c}: 1 copied") == 1


def test_a_virtual_folder_is_named_once_for_all_users(site):
    site.old.capabilities, site.old.own_namespaces = "URL-PARTIAL", '("Virtual/" "/")("Old/" "/")'
    for name, folders in site.old.users.items():
        folders["INBOX"].quirks = {}
        folders |= {"Virtual/All": Folder({1: name}), "Virtual/Flagged": Folder(), "Old/2020": Folder({1: "o"}), "Old/2021": Folder(), "Empty": Folder()}
        folders["Virtual/All"].home = "INBOX"
    assert [line.split(", and is")[0] for line in decisions_of(site.run(*site.words))] == [
        f"{', '.join(site.names)}: Virtual/All: is a virtual folder",
        f"{', '.join(site.names)}: Virtual/Flagged: may be a virtual folder, but is copied because it is empty: give --skip 'Virtual/Flagged' to leave it out"]


def test_a_name_that_matches_no_folder_is_reported(site):
    a, _, c = site.names
    site.old.users[c] |= {"Virtual/All": Folder({1: "x"}), "Trash": Folder({1: "t"}), "Old": Folder({1: "o"}), "Old/2020": Folder({1: "o"})}
    words = [word for word in site.words if word != site.names[1]]
    skips = [f"--skip={name}" for name in ("Old", "Virtual", "trash", "it's", "INBOX")]
    assert decisions_of(site.run(*words, *skips, "--skip", "Virt*", "--skip", "Trash")) == [
        "--skip 'Virtual' has matched no folder; you may mean --skip 'Virtual/*'",
        "--skip 'trash' has matched no folder; you may mean --skip 'Trash'",
        "--skip 'it'\\''s' has matched no folder of these users",
        "--skip 'INBOX' has no effect, because the INBOX is always imported"]
    assert site.folders(user=c) == {"INBOX", "Old/2020"}
    assert "applies to a single user" in site.run(*words, "--emptied", "Old", status=1)
    out = site.run(*[word for word in words if word != a], "--emptied", "Old/2020")
    assert decisions_of(out) == ["--emptied 'Old/2020' has matched no folder that has lost all its mail"]
