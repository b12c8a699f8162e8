"""`roost import` from IMAP servers that throttle, fail for a while, or send a notice in place of a message."""
import shutil
import subprocess
import time

import pytest

import imap_source
from imap_source import SECRET, Folder, Source, mail
from importing import Importer, cluster, report_of  # noqa: F401
from roost import wait_for

MICROSOFT = "BAD Request is throttled. Suggested Backoff Time: 60 milliseconds"


class Throttling(imap_source.Imap):
    """The source's `limits` map a command, or the UID of a body, to a refusal. Each is used once. The refusal then holds for all
    commands until the time that it names is over, and commands that come earlier are recorded."""

    def line(self):
        while text := super().line():
            tag, verb, *words = text.split(" ")
            if time.monotonic() < self.source.closed_until:
                self.source.too_early.append(text)
            refusal = self.source.limits.pop("FLAGS" if "FLAGS" in text else verb, None)
            if refusal is None:
                return text
            self.say(f"{tag} {self.refuse(refusal)}")
        return text

    def refuse(self, refusal):
        self.source.closed_until = time.monotonic() + (0.06 if refusal == MICROSOFT else 0)
        if refusal.startswith("BYE"):
            self.say("* " + refusal)
            raise ConnectionAbortedError
        return refusal

    def on_uid(self, rest):
        _, uids, items = rest.split(" ", 2)
        if "BODY" not in items:
            return super().on_uid(rest)
        for uid in uids.split(","):
            if refusal := self.source.limits.pop(int(uid), None):
                if refusal == "skip":
                    continue
                return self.refuse(refusal)
            super().on_uid(f"FETCH {uid} {items}")
        return None


@pytest.fixture
def site(cluster, tmp_path):  # noqa: F811
    source, importer = Source(), Importer(cluster, tmp_path)
    source.limits, source.too_early, source.closed_until = {}, [], 0
    source.inbox.bodies = {2 * n: mail(n) for n in range(1, 7)}
    (tmp_path / "secret").write_text(SECRET)
    source.words = "imap://" + source.listen(Throttling), importer.user, "--no-tls", "--no-sieve", "--password-file", tmp_path / "secret"
    source.run = lambda *more, status=0: importer.run(*source.words, *more, status=status)
    source.bodies = importer.bodies
    yield source
    source.close()


def test_a_back_off_is_obeyed_at_every_step_and_uids_are_kept(site):
    site.folders["Work"], site.capabilities = Folder({7: "w"}), "ACL"
    site.limits = dict.fromkeys(["LOGIN", "LIST", "EXAMINE", "FLAGS", 4, 10, "GETACL"], MICROSOFT)
    out = site.run()
    assert out.count("waiting 0.1 s") == 7 and site.too_early == []
    assert site.bodies() == site.inbox.bodies and site.bodies("Work") == {7: mail("w")}
    assert site.fetched == [2, 4, 6, 8, 10, 12, 7]


@pytest.mark.parametrize("refusal", ["BYE [OVERQUOTA] Account exceeded command or bandwidth limits.", MICROSOFT.replace("60", "7200000")])
def test_too_long_a_pause_ends_the_user_and_the_next_run_keeps_uids(site, refusal):
    site.folders["Work"] = Folder({7: "w"})
    site.limits = {4: "skip", 8: refusal}
    out = site.run(*(["--max-wait", "0"] if "BYE" in refusal else []), status=1)
    assert out.count("FAILED:") == 1 and "longer pause than --max-wait" in out
    assert site.fetched == [2, 6] and list(site.bodies()) == [2]
    site.run()
    assert site.bodies() == site.inbox.bodies


def test_an_unavailable_source_is_not_mistaken_for_a_bad_message(site):
    class Unavailable(Throttling):
        def on_uid(self, rest):
            if rest.startswith("FETCH 6") and len(site.logins) == 1:
                return "NO Server Unavailable. 15"
            return super().on_uid(rest)
    site.servers[-1].RequestHandlerClass = Unavailable
    site.limits = {6: "NO Server Unavailable. 15"}
    assert "waiting 1.0 s" in site.run()
    assert site.bodies() == site.inbox.bodies


def test_the_notice_of_exchange_is_no_message(site):
    subject = b"Subject: Retrieval using the IMAP4 protocol failed for the following message: 4\r\n"
    site.inbox.bodies[4] = b"From: Microsoft Exchange Server\r\n" + subject + b"\r\nIt could not be retrieved.\r\n"
    site.inbox.bodies[6] = b'From: "Microsoft Exchange Server"\r\nSubject: Fehler beim Abruf mit IMAP4: 6\r\n\r\n'
    site.inbox.bodies[8] = b"Received: by mx\r\nFrom: a@example.com\r\n" + subject + b"\r\nWhat does this mean?\r\n"
    out = site.run(status=1)
    assert report_of(out).count("Exchange cannot convert") == 2 and ": 4 copied" in out
    assert list(site.bodies()) == [2, 8, 10, 12]


def test_appended_mail_is_recognized_although_its_line_ends_were_corrected(site, tmp_path):
    site.run()
    site.inbox.bodies[1] = b"Subject: late\n\nbare\n"
    site.run()
    shutil.rmtree(tmp_path / "state")
    assert "0 copied" in site.run() and len(site.bodies()) == 7


def test_the_rate_limit(site, cluster, tmp_path):  # noqa: F811
    """An import at one byte a second stays at its first command while a faster one is completed."""
    site.inbox.bodies = {uid: mail(uid) for uid in range(1, 13)}
    slow = Importer(cluster, tmp_path)
    with subprocess.Popen(slow.argv("import", site.words[0], slow.user, *site.words[2:], "--rate", "1")) as p:
        try:
            wait_for(lambda: len(site.fetched) == 10, "the first messages are sent")
            site.run("--rate", "1MiB")
            assert site.bodies() == site.inbox.bodies and len(site.fetched) == 10 + 12 and p.poll() is None
        finally:
            p.kill()
    assert "--max-wait takes" in site.run("--max-wait", "soon", status=2)
