"""The faults of clients: hidden extensions, the programs' names, refused commands in the trace, and recordings."""
import contextlib
import pathlib
import re
import time

import pytest

import api_site
from local import Lmtp
from registry import Registry, wait_for_copies
from roost import PASSWORD, Murder, Raw, reload, roost, wait_for
from trace_record import skip_on_a_full_disk

OUTLOOK = 'ID ("name" "Microsoft Office 365" "version" "15.20" "vendor" "Microsoft Corporation")'
MESSAGE = "Subject: confidential\r\n\r\nconfidential\r\n"
APPEND = f"APPEND INBOX {{{len(MESSAGE)}+}}\r\n{MESSAGE}"
ANN = "ann@one.example"
MAIL_USERS = "outlook", "horde", "refused", "flood"


def start_cluster():
    m = Murder(users=MAIL_USERS, backends={"backenda": ["a1", "a2"]}).start()
    m.front = m.add_frontend()
    m.wait_master()
    for name in MAIL_USERS:
        with contextlib.closing(m.at("admin")) as admin:
            ok(admin, f"CREATE user/{name}")
    return m


def ok(c, *commands):
    """The lines of the last answer, as one text."""
    for command in commands:
        lines, done = c.cmd(command)
        assert done.startswith("OK"), (command, done)
    return "\n".join([*lines, done])


def offered(text):
    return set(re.search(r"CAPABILITY ([^\]\n]*)", text)[1].split())


def greeted(m):
    c = Raw(m.front.imap)
    c.greeting = c.line()
    return c


def refusals(m, user):
    return [e for e in m.json("trace", "--user", user)["events"] if e["event"].startswith("mail.command.")]


def stored_commands(daemon):
    return "".join(path.read_text() for path in pathlib.Path(daemon.values["configdirectory"]).glob("trace-*/re*/*"))


def test_microsofts_service_gets_no_uidonly_whenever_it_names_itself(m):
    login, enable = f"LOGIN outlook {PASSWORD}", "ENABLE UIDONLY CONDSTORE"
    ok(m.at("outlook"), APPEND)
    early = greeted(m)
    assert "UIDONLY" not in offered(ok(early, OUTLOOK, login)) | offered(ok(early, "CAPABILITY"))
    late = greeted(m)
    assert {"UIDONLY", "XLIST"} <= offered(ok(late, login)) and "UIDONLY" not in offered(ok(late, OUTLOOK))
    for c in early, late:
        assert ok(c, enable).startswith("* ENABLED CONDSTORE\n")
    last = m.at("outlook")
    ok(last, enable, "STATUS INBOX (MESSAGES)", OUTLOOK)
    for c in early, late, last:
        assert ok(c, "SELECT INBOX", "FETCH 1 (UID)").startswith("* 1 FETCH (UID 1")
    other = m.at("outlook")
    ok(other, 'ID ("name" "Thunderbird" "os" "Microsoft Windows")', enable, "SELECT INBOX")
    assert other.cmd("FETCH 1 (UID)")[1].startswith("BAD [UIDREQUIRED]")


def test_hidden_extensions_and_a_missing_charset_across_a_failover(m):
    before = m.at("horde")
    ok(before, APPEND, "SELECT INBOX")
    assert "charset" in before.cmd("THREAD REFERENCES UNDELETED")[1]
    ok(before, "ENABLE UTF8=ACCEPT QRESYNC")

    reload(m.front, suppress_capabilities="utf8=accept CONDSTORE THREAD METADATA XLIST XUNKNOWN")
    after = greeted(m)
    assert "METADATA" not in offered(after.greeting) and "AUTH=PLAIN" in offered(after.greeting)
    for text in ok(after, f"LOGIN horde {PASSWORD}"), ok(after, "CAPABILITY"):
        assert not offered(text) & {"UTF8=ACCEPT", "CONDSTORE", "QRESYNC", "THREAD=REFS", "METADATA", "LIST-METADATA", "XLIST"}
        assert {"IMAP4rev1", "IMAP4rev2", "SORT", "UIDONLY"} <= offered(text)
    assert ok(after, "ENABLE QRESYNC UTF8=ACCEPT").startswith("* ENABLED\n")
    assert "UTF8" not in ok(after, "SELECT INBOX", "ENABLE UTF8=ACCEPT")

    direct = m.at("horde", m.master())
    ok(direct, "SELECT INBOX")
    assert direct.cmd("SORT (DATE) ALL")[1].startswith("BAD")
    assert "* SORT 1" in ok(direct, "ENABLE UTF8=ACCEPT", "SORT (DATE) ALL")
    former = m.master()
    former.kill()
    for keys in "UNDELETED", "1:* UNDELETED", '(NOT SUBJECT "ü")', "UTF-8 ALL", "MODSEQ 1":
        assert "* THREAD (1)" in ok(before, f"UID THREAD REFERENCES {keys}") and "* SORT 1" in ok(before, f"SORT (DATE) {keys}")
    assert "MODSEQ" in ok(before, "STORE 1 +FLAGS (Work)") and "MODSEQ" not in ok(after, "STORE 1 +FLAGS (Home)")
    former.start()
    m.wait_master()

    for name in "IMAP4rev1", "AUTH=PLAIN":
        assert f"{name} cannot be hidden" in reload_refused(m.front, name)
    reload(m.front, suppress_capabilities=None)


def reload_refused(front, name):
    front.values["suppress_capabilities"] = name
    front.write()
    return roost("config", "check", front.own_config(), "--role", "frontend", status=1)


def test_refused_commands_are_traced_with_the_program_and_without_private_text(m):
    skip_on_a_full_disk(m)
    c = greeted(m)
    c.cmd("LOGIN refused confidential too")
    ok(c, 'ID ("name" "Nüm\x1b[2J\u202e Mail")', f"LOGIN refused {PASSWORD}")
    assert m.roost("session", "list", "refused").rstrip().endswith("Nüm?[2J? Mail")
    for command in "STATUS INBOX (PERMFLAGS)", "SELECT Missing", "CREATE INBOX", "SELECT INBOX", "FETCH 9 (UID)", "SEARCH TEXT very confidential", \
            "LOGIN refused confidential", "APPEND Missing {12+}\r\nconfidential", "SELECT {99999999}", "APPEND INBOX {2+}\r\nA confidential":
        c.cmd(command)
    c.send("confidential\r\n2. Select confidential things\r\n")
    ok(c, "NOOP")
    events = refusals(m, "refused")
    assert [(e["command"], e["why"].split()[0]) for e in events] == [
        ("STATUS INBOX (PERMFLAGS)", "BAD"), ("FETCH 9 (UID)", "BAD"), ("SEARCH TEXT ...", "BAD"), ("LOGIN ...", "BAD"), ("APPEND Missing {12+}", "NO"),
        ("SELECT {99999999}", "BAD"), ("APPEND INBOX {2+}", "BAD"), ("(no known command)", "BAD"), ("Select ...", "BAD")]
    assert {e["program"] for e in events} == {"Nüm?[2J? Mail"} and events[1]["mbox"] == "user.refused"
    assert "(Nüm?[2J? Mail): STATUS INBOX (PERMFLAGS) -> BAD STATUS: no such item: PERMFLAGS\n" in m.roost("trace", "--user", "refused")
    assert "PERMFLAGS" in stored_commands(m.front) and "confidential" not in stored_commands(m.front) + m.front.all_logs()


def test_a_flood_is_limited_for_each_session_and_user(m):
    skip_on_a_full_disk(m)
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as lmtp:
        lmtp.deliver("ann@example.org", ["flood"], b"Subject: kept\r\n\r\n")
    m.roost("trace", "--user", "flood")
    mail_record = next(pathlib.Path(m.front.values["configdirectory"]).glob("trace-*/0"))
    mail_events, hour = mail_record.read_text(), time.time() // 3600
    for _ in range(7):
        with contextlib.closing(m.at("flood")) as c:
            c.send("a STATUS INBOX (X)\r\na NOOP\r\n" * 50)
            ok(c, "NOOP")
    events = refusals(m, "flood")
    omitted = [e["why"].split()[1] for e in events if e["event"] == "mail.command.omitted"]
    assert (len(events), omitted) == (101, ["session"] * 4 + ["user"]) or time.time() // 3600 != hour
    with contextlib.closing(m.at("horde")) as c:
        c.cmd("STATUS INBOX (INNOCENT)")
    assert refusals(m, "horde")[-1]["command"] == "STATUS INBOX (INNOCENT)"
    assert mail_record.read_text() == mail_events


@pytest.fixture
def site():
    site = api_site.start()
    yield site
    site.m.stop()


def test_a_recording_is_limited_audited_and_bound_to_its_account(site):
    m, path = site.m, f"/users/{ANN}/recording"
    skip_on_a_full_disk(m)
    second = m.add_frontend({**api_site.DOMAINS, "trace_size": 0})
    assert "frontend2 cannot record" in site.one.refused(409, "PUT", path, {})
    reload(second, trace_size="256M")

    def recorded(user=ANN):
        return [e.get("command") for e in m.json("session", "recording", user)["events"]]

    ann, tom = m.at(ANN), m.at("tom@two.example")
    ok(ann, 'ID ("name" "<b>Mail</b>")', "SELECT INBOX")
    for api, user in (site.two, ANN), (site.one, "deputy@one.example"):
        for method, body in ("PUT", {}), ("GET", None), ("DELETE", None):
            api.refused(403, method, f"/users/{user}/recording", body)
    site.one.refused(422, "PUT", path, {"minutes": 1441})
    until = site.one.put(path, {"minutes": 5})["until"]
    ok(tom, "NOOP")
    ok(ann, APPEND, 'UID SEARCH UNSEEN BODY "confidential"', "FETCH 1 BODY[]")
    ann.cmd("STATUS INBOX (PERMFLAGS)")
    ok(m.at(ANN, second), "LOGOUT")
    commands = [f"APPEND INBOX {{{len(MESSAGE)}+}}", 'UID SEARCH UNSEEN BODY "..."', "FETCH 1 BODY[]", "STATUS INBOX (PERMFLAGS)", "(login)", "LOGOUT"]
    result = site.one.get(path)
    assert [e["command"] for e in result["events"]] == recorded() == commands and recorded("tom@two.example") == []
    assert (result["until"], result["complete"], result["events"][0]["program"], result["events"][0]["reason"]) == (until, True, "<b>Mail</b>", "OK [APPENDUID]")
    assert [e["command"] for e in site.admin.get("/trace", user=ANN)["events"] if "program" in e] == ["STATUS INBOX (PERMFLAGS)"]
    assert not re.search(f"confidential|{PASSWORD}", stored_commands(site.front) + stored_commands(second))

    # It ends on request, at its time, and when it is full.
    site.one.delete(path)
    ok(ann, "CHECK")
    assert site.one.get(path)["until"] is None
    m.roost("session", "record", ANN, "--minutes", "1")
    registry = Registry(m)
    key = "account/" + registry.account(ANN)["id"]
    assert 0 < registry.get(key)["recording_until"] - time.time() <= 60
    registry.put(key, {**registry.get(key), "recording_until": int(time.time())})
    wait_for_copies(m)
    ok(ann, "CHECK", "UNSELECT")
    assert recorded() == commands
    m.roost("session", "record", ANN)
    for _ in range(11):
        ann.send("a NOOP\r\n" * 999)
        ok(ann, "NOOP")
    assert recorded() == commands + ["NOOP"] * 10000 + [None]
    operations = {"startRecording", "stopRecording", "roost session record"}
    wait_for(lambda: operations <= {entry["operation"] for entry in site.admin.items("/audit")}, "all are audited")

    # It belongs to the account, and not to its name.
    m.roost("user", "rename", ANN, "anna@one.example")
    m.create_account(ANN, "backenda")
    assert recorded() == [] and recorded("anna@one.example")[:len(commands)] == commands
