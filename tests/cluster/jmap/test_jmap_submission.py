"""Submissions across outages, failovers, moves, renames and deletions, and the limits on sending."""
import concurrent.futures
import contextlib
import shutil
import threading

import pytest

from jmap import Client, JmapCluster, message
from mta import Program, Smtp, SmtpSession
from roost import reload, status, wait_for
from sending import Sender, envelope
from tools import roost, run_on, tool
from wrong_clock import Clock


@pytest.fixture(scope="module", name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}).start()
    yield m
    m.stop()


@pytest.fixture(name="new_sender")
def senders(m):
    made = []

    def make(server):
        made.append(Sender(m, m.new_user(server)))
        return made[-1]
    yield make
    m.mta.set_down(False)
    for s in made:
        s.user.close()


def command(m, *words):
    code, output = tool(m, *words)
    assert code == 0, output


def fail_over_during_a_call(master, s):
    """The call is resent, and creates each submission once."""
    draft = s.draft()
    arguments = {"create": {f"k{n}": s.new(draft, hold=3600) for n in range(201)}, "onSuccessDestroyEmail": ["#k0"]}
    logged = len(master.text())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        call = pool.submit(s.user.responses, ("EmailSubmission/set", arguments))
        wait_for(lambda: "outbox.job.submitted" in master.text()[logged:], "the call has begun", pause=0.002)
        master.kill()
        (_, result, _), (_, emails, _) = call.result()
    master.start()
    assert {key: error["type"] for key, error in result["notCreated"].items()} == {"k200": "overQuota"} and emails["destroyed"] == [draft]
    assert sorted(s.user.call("EmailSubmission/query")["ids"]) == sorted(created["id"] for created in result["created"].values())


@pytest.mark.slow
def test_held_mail_is_sent_once_after_a_failover_a_move_and_a_rename(m, new_sender):
    """The MTA is down until then, so no timing matters. The users make no request that could wake the new masters."""
    stays, moves, renamed, deleted, cancels, filed = senders = [new_sender("backenda") for _ in range(6)]
    m.mta.set_down(True)
    ids = {s: s.submit(hold=3600 if s is cancels else 1) for s in senders}
    master = wait_for(m.in_sync_master, "the pair is in sync")
    wait_for(lambda: stays.get(ids[stays])["deliveryStatus"][stays.to]["smtpReply"] == "451 down" and status(master)["outbox_jobs"] == 5, "the MTA defers")
    fail_over_during_a_call(master, new_sender("backenda"))
    wait_for(m.in_sync_master, "the pair is in sync again")
    new_name = m.new_name()
    for words in ["move", moves.user.name, "backendb"], ["move", cancels.user.name, "backendb"], ["delete", deleted.user.name]:
        command(m, *words)
    command(m, "rename", renamed.user.name, new_name + "-renamed")
    m.admin(f'RENAME "user/{filed.user.name}/#jmapsubmission" "user/{filed.user.name}/Recovered/#jmapsubmission"')  # as a released copy has it
    assert cancels.cancel(ids[cancels]) is None
    m.mta.set_down(False)
    for s in stays, moves, renamed:
        s.wait_for_mail()
    wait_for(lambda: not any(status(d)["outbox_jobs"] for d in m.members.values()), "no job is left")
    assert [len(s.sent()) for s in senders] == [1, 1, 1, 0, 0, 0]
    assert [s.get(ids[s])["undoStatus"] for s in (stays, moves, cancels)] == ["final", "final", "canceled"]


def test_a_hand_over_waits_for_the_mta(m, new_sender, monkeypatch):
    """The MTA has queued the message, and answers only when the master has been asked to hand over."""
    s, may_answer, accept = new_sender("backenda"), threading.Event(), m.mta.accept
    monkeypatch.setattr(m.mta, "accept", lambda mail: (accept(mail), may_answer.wait(60)))
    master = wait_for(m.in_sync_master, "the pair is in sync")
    submission = s.submit()
    s.wait_for_mail()
    logged = len(master.text())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        failover = pool.submit(roost, "failover", "backenda", "-C", m.config)
        wait_for(lambda: "driver.handover.waiting" in master.text()[logged:], "the hand-over waits")
        may_answer.set()
        failover.result()
    assert wait_for(m.in_sync_master, "the pair is in sync again") is not master
    s.wait_until_final(submission)
    wait_for(lambda: not any(status(d)["outbox_jobs"] for d in m.members.values()), "no job is left")
    assert len(s.sent()) == 1


def test_waiting_mail_is_withheld_after_an_undeletion_or_the_loss_of_its_address(m, new_sender):
    undeleted, replaced, renamed, in_envelope, in_header = senders = [new_sender("backendb") for _ in range(5)]
    names = {replaced: m.new_name(), renamed: renamed.user.name + "-renamed"}
    alias = f"alias-{in_header.user.name}@example.org"
    roost("alias", "add", alias, in_envelope.user.name, in_header.user.name, "-C", m.config)
    wait_for(lambda: in_header.user.call("Identity/get")["list"][1:], "the alias is listed")
    m.mta.set_down(True)
    for s in undeleted, replaced, renamed:
        s.submit()
    in_envelope.submit(envelope=envelope(alias, in_envelope.to))
    in_header.submit(in_header.draft(From=alias))
    roost("alias", "remove", alias, in_envelope.user.name, in_header.user.name, "-C", m.config)
    for s in undeleted, replaced:
        roost("user", "delete", s.user.name, "-C", m.config)  # this keeps the line in users_file
    command(m, "rename", renamed.user.name, names[renamed])
    for s in replaced, renamed:
        m.admin(f"CREATE user/{s.user.name} backendb")
    roost("undelete", f"user.{undeleted.user.name}", "-C", m.config)
    roost("undelete", f"user.{replaced.user.name}", "--as", f"user.{names[replaced]}", "-C", m.config)
    m.mta.set_down(False)
    for s, reason in zip(senders, ["withheld"] * 2 + ["no longer yours"] * 3):
        s.user.close()
        s.user = Client(m.front, names.get(s, s.user.name))
        text, _, original = wait_for(s.notices, "the user has a notice")[0].get_payload()
        assert reason in text.get_content() and original.get_content()["To"] == s.to and not s.sent()


def test_a_restored_server_sends_nothing(m, new_sender):
    """RFC 8621 section 7: what was canceled or sent after the backup stays so."""
    s, backend = new_sender("backendb"), m.members["backendb1"]
    m.mta.set_down(True)
    due, later = s.submit(), s.submit(hold=3600)
    run_on(backend, "backup", m.dir + "/backup")
    output = roost("restore", "--from", m.dir + "/backup", "--user", s.user.name, "--as", m.new_name(), "-C", m.config)
    assert output.count("waiting to be sent") == 1 and "#jmap" not in output
    assert s.cancel(later) is None
    m.mta.set_down(False)
    s.wait_until_final(due)
    s.user.own_imap.close()
    s.user.own_imap = None
    backend.kill()
    shutil.rmtree(backend.values["configdirectory"])
    run_on(backend, "restore", "--from", m.dir + "/backup")
    backend.start()
    assert [s.wait_until_final(one)["deliveryStatus"][s.to]["delivered"] for one in (due, later)] == ["unknown"] * 2
    wait_for(lambda: len(s.notices()) == 2, "the user has the notices")
    assert len(s.sent()) == 1 and "perhaps" in s.notices()[0]["Subject"]


class SpamFilter(SmtpSession):
    def accept(self, mail):
        return "550-5.7.1 This looks\r\n550 5.7.1 like spam"


def test_a_refused_message_has_the_reply_to_its_data(m, new_sender):
    """RFC 8621 section 7: the lines of a reply are joined."""
    s, backend, mta = new_sender("backendb"), m.members["backendb1"], Smtp(session=SpamFilter)
    reload(backend, smtp_host=mta.address)
    final = s.wait_until_final(s.submit(envelope=envelope(s.address, "never@example.net", s.to)))
    reload(backend, smtp_host=m.mta.address)
    mta.close()
    assert [(x["delivered"], x["smtpReply"]) for x in final["deliveryStatus"].values()] == [
        ("no", "550 nobody of that name"), ("no", "550 5.7.1 This looks like spam")]
    assert wait_for(s.notices, "the user has a notice")[0].get_payload()[1].get_payload()[2]["Status"] == "5.7.1"


class UnclearSession(SmtpSession):
    def answer(self, line):
        return "550 5.4.1 Access denied" if line.startswith("RCPT") else super().answer(line)


def test_an_unclear_refusal_is_final_after_an_hour():
    with contextlib.ExitStack() as undo:
        mta = undo.enter_context(contextlib.closing(Smtp(session=UnclearSession)))
        m = JmapCluster({"backenda": ["backenda1"]})
        clock = Clock(m.first, uptime=True)
        undo.callback(m.start().stop)
        s = Sender(m, undo.enter_context(contextlib.closing(m.new_user("backenda"))))
        reload(m.first, smtp_host=mta.address)
        s.submit()
        wait_for(lambda: m.first.text().count("outbox.job.deferred") > 1, "it is tried again")
        assert "outbox.job.failed" not in m.first.text()
        clock.set(3700)
        wait_for(lambda: "outbox.job.failed" in m.first.text(), "it is given up", 60)


def test_the_sendmail_program_and_the_limits(m, new_sender, tmp_path):
    """RFC 8621 section 7.5: tooLarge has maxSize."""
    s, backend, program = new_sender("backendb"), m.members["backendb1"], Program(tmp_path)
    draft, large = s.draft(), s.user.append(message(body="x\r\n" * 1000, From=s.address))
    reload(backend, smtp_backend=None, sendmail=tmp_path / "missing")
    assert s.refusal(draft)["type"] == "forbiddenToSend"
    assert s.user.call("VacationResponse/set", update={"singleton": {"isEnabled": True}})["notUpdated"]["singleton"]["type"] == "forbidden"
    reload(backend, sendmail=program.path, sieve_max_sent_per_hour=4, maxmessagesize=2000, outbox_expire_s=1)
    refusal = s.refusal(large)
    assert (refusal["type"], refusal["maxSize"]) == ("tooLarge", 2000)
    ids = {to: s.submit(draft, envelope=envelope(s.address, to)) for to in (s.to, "never@example.net", "later@example.net")}
    assert s.refusal(draft, envelope=envelope(s.address, "a@example.net", "b@example.net"))["type"] == "rateLimit"
    assert [s.wait_until_final(ids[to])["deliveryStatus"][to]["smtpReply"][:9] for to in ids] == ["250 2.0.0", "554 5.0.0", "554 5.4.7"]
    assert [(mail.sender, mail.recipients) for mail in program.mails()] == [(s.address, [s.to])]
    wait_for(lambda: len(s.notices()) == 2, "the user has the notices")

    # The mail of a disabled user waits.
    reload(backend, outbox_expire_s=None)
    program.set_down(True)
    waiting = s.submit(draft)
    command(m, "disable", s.user.name)
    wait_for(lambda: "is disabled" in backend.text().rpartition(waiting)[2], "the job is held")
    program.set_down(False)
    assert len(program.mails()) == 1
    command(m, "enable", s.user.name)
    wait_for(lambda: len(program.mails()) == 2, "it is sent")
