"""SEARCH finds the text of attachments through `search_converter`. The second member of the pair has no index."""
import glob
import os
import re
import subprocess
from unittest import mock

import pytest

import scratch
from documents import OFFICE_XML, OPEN_DOCUMENT, archive, docx, pdf, with_attachments
from imap_commands import must, ok
from roost import Murder, is_running, metric, reload, status, wait_for
from tools import roost, run_on
from traces import traces

SHIPPED = os.path.normpath(os.path.dirname(__file__) + "/../../../../packaging/attachment-to-text")
# The first line of the attachment selects the behaviour.
FAKE = f"""#!/bin/sh
notes=$1
read -r action
case $action in
say) echo "$2"; exec cat ;;
crash) echo halfway; kill -SEGV $$ ;;
refuse) echo halfway; echo private >&2; exit 1 ;;
flood) echo beginning; yes flood >&2 & exec yes flood ;;
allocate) dd if=/dev/zero of=/dev/null bs=300M count=1 && echo allocated ;;
leave) sleep 600 & echo $! >"$notes/left"; echo parent ;;
hang) [ -e "$notes/cured" ] && exec echo recovered; sleep 600 & echo $! >"$notes/hung"; wait ;;
missing) [ -e "$notes/installed" ] && exec echo installed; exec no-such-program ;;
stall) sleep 600 & echo $! >"$notes/stalled"; wait ;;
killed) [ -e "$notes/spared" ] && exec echo survived; kill -KILL $$ ;;
shout) exec tr a-z A-Z ;;
version) [ ! -e "$notes/upgraded" ] || echo upgraded ;;
report) (env; cat /proc/$$/status /proc/$$/limits; echo nice $(nice); ls -l /proc/$$/fd) >"$notes/report" ;;
*) exec {SHIPPED} "$2" </dev/stdin ;;
esac
"""


def select(site, name):
    c = site.raw().login("fred")
    must(c, f"SELECT {name}")
    return c


def fill(site, name, *messages):
    c = site.raw().login("fred")
    must(c, f"CREATE {name}")
    c.send(f"a APPEND {name}".encode() + b"".join(b" {%d+}\r\n%s" % (len(m), m) for m in messages) + b"\r\n")
    ok(c.until("a"))
    if site.first is site.one:
        wait_for_index(site)
    return select(site, name)


def wait_for_index(site):
    lsn = site.one.applied()
    wait_for(lambda: (s := status(site.one)) and s["lsn"] >= lsn and s["search_index"] == "current" and s["search_lag"] == 0, "all is indexed", 90)


def count_conversions(site):
    return metric(site.first, "roost_search_conversions_total")


def note(site, name):
    path = f"{site.dir}/{name}"
    return wait_for(lambda: os.path.exists(path) and open(path).read(), f"the converter has written {name}")


def cached(daemon):
    """Each entry has two names."""
    return set(glob.glob(daemon.values["partition-default"] + "/search/attachments/*/*/*"))


@pytest.fixture(scope="module")
def site():
    """The master is .first."""
    s = Murder(backends={"backenda": ["one", "two"]}, loops=1, site=False)
    s.one, s.two = s.members.values()
    s.program = s.dir + "/converter"
    with open(s.program, "w") as f:
        os.fchmod(f.fileno(), 0o700)
        f.write(FAKE)
    for d in s.one, s.two:
        d.values.update({"search_converter": f"{s.program} {s.dir}", "search_converter_max_input": "512K",
                         "search_converter_max_output": "4K", "search_converter_memory": "256M",
                         "search_converter_timeout_s": 600, "expunge_mode": "immediate"})
    s.two.values["search_index"] = "no"
    s.expect_event("search.converter.unavailable")
    try:
        with mock.patch.dict(os.environ, scratch.open_to_sandboxes(s.dir, "/proc", SHIPPED)):  # FAKE uses these
            s.start_pair()
            yield s
    finally:
        s.stop()


def says(text, **options):
    return with_attachments(b"say\n" + (text if isinstance(text, bytes) else text.encode()), **options)


def found(c, key, text):
    c.send(b"s SEARCH CHARSET UTF-8 %s {%d+}\r\n%s\r\n" % (key.encode(), len(text.encode()), text.encode()))
    return [int(n) for line in ok(c.until("s")) if line.startswith("* SEARCH") for n in line.split()[2:]]


MAIL = [
    with_attachments(pdf("Invoice for Müller")),
    with_attachments(docx("<w:p><w:r><w:t>Quar</w:t></w:r><w:r><w:t>terly</w:t></w:r></w:p><w:p><w:r><w:t>Straße</w:t></w:r></w:p>"),
                     content_type='application/octet-stream; name="=?utf-8?q?B=C3=BCro.DOCX?="'),
    b"Content-Type: message/rfc822\r\n\r\n" + says("forwarded\n  twice"),
    says(b"before \xff\xc3\x00 after"),
    with_attachments(b"say\nfirst", b"say\nsecond"),
    says("picture", content_type="image/png"),
    says("oversize" + " " * 600000),
    says("bulky" + " " * 300000),
    says("injected", content_type=OPEN_DOCUMENT + "$text"),
    with_attachments(*(b"say\nnumber%d." % n for n in range(1, 22))),
] + [b"Subject: plain\r\n\r\nnothing\r\n"] * 200  # the index is not asked about a small mailbox
SEARCHES = [("BODY", "MÜLLER", [1]), ("TEXT", "quarterly STRASSE", [2]), ("BODY", "forwarded twice", [3]), ("BODY", "before", [4]),
            ("BODY", "after", [4]), ("BODY", "second", [5]), ("BODY", "first application", []), ("BODY", "picture", []), ("BODY", "oversize", []),
            ("BODY", "bulky", [8]), ("BODY", "injected", []), ("BODY", "number20.", [10]), ("BODY", "number21.", []), ("SUBJECT", "invoice", []),
            ("FUZZY BODY", "invoise letter", [1]), ("1:3 NOT BODY", "invoice", [2, 3]), ("BODY invoice BODY", "cover", [1])]


def check_searches(site):
    c = select(site, "Mail")
    assert [(key, text, found(c, key, text)) for key, text, _ in SEARCHES] == SEARCHES


@pytest.fixture(scope="module")
def mail(site):
    fill(site, "Mail", *MAIL)


def test_searches_use_what_the_indexer_has_converted(site, mail):
    conversions, answered = count_conversions(site), metric(site.one, "roost_search_answered_total")
    check_searches(site)
    assert metric(site.one, "roost_search_answered_total") > answered
    assert found(fill(site, "Again", b"From: another\r\n" + MAIL[0]), "BODY", "invoice") == [1]
    assert count_conversions(site) == conversions


def test_a_bad_attachment_is_tried_once(site):
    failures = metric(site.one, "roost_search_conversion_failures_total")
    c = fill(site, "Bad", *(with_attachments(action + b"\n", b"say\nsibling") for action in (b"crash", b"refuse", b"allocate", b"flood", b"leave")))
    conversions = count_conversions(site)
    assert [found(c, "BODY", word) for word in ("halfway", "allocated", "beginning", "parent", "sibling")] == [[], [], [4], [5], [1, 2, 3, 4, 5]]
    assert count_conversions(site) == conversions and metric(site.one, "roost_search_conversion_failures_total") == failures + 3
    wait_for(lambda: "killed by signal 11" in site.one.text() and "exited with status 1" in site.one.text(), "the failures are logged")
    assert "private" not in site.one.text()
    wait_for(lambda: not is_running(int(note(site, "left"))), "the converter's child is killed")


def test_a_conversion_that_was_killed_is_repeated_a_few_times(site):
    def search_days_later(c):
        for path in cached(site.one):
            os.utime(path, (0, 0))
        return found(c, "BODY", "survived")

    c = fill(site, "Killed", with_attachments(b"killed\nalways"))
    conversions = count_conversions(site)
    assert [search_days_later(c) for _ in range(5)] == [[]] * 5 and count_conversions(site) == conversions + 3
    c = fill(site, "Spared", with_attachments(b"killed\nonce"))
    open(site.dir + "/spared", "w").close()
    assert search_days_later(c) == [1]


@pytest.mark.real_time
def test_the_converter_is_restricted(site):
    fill(site, "Report", with_attachments(b"report\n"))
    report = note(site, "report")
    assert set(re.findall(r"(?m)^(\w+)=", report)) <= {"PATH", "LANG", "PWD", "SHLVL", "_"}
    assert re.search(r"NoNewPrivs:\s+1", report) and re.search(r"Max address space\s+268435456\s+268435456", report)
    assert re.search(r"Max core file size\s+0\s+0", report) and int(re.search(r"nice (\d+)", report)[1]) >= 15
    assert {int(fd) for fd, target in re.findall(r" (\d+) -> (.*)", report) if target != site.program} == {0, 1, 2}


def test_a_conversion_that_ran_out_of_time_is_repeated_with_more(site):
    reload(site.one, search_converter_timeout_s=1)
    c = fill(site, "Hang", with_attachments(b"hang\n"))
    if os.path.exists(site.dir + "/hung"):  # on a busy machine it may not get that far
        wait_for(lambda: not is_running(int(note(site, "hung"))), "the converter's child is killed")
    open(site.dir + "/cured", "w").close()
    assert found(c, "BODY", "recovered") == []
    reload(site.one, search_converter_timeout_s=600)
    assert found(c, "BODY", "recovered") == [1]


def test_a_search_is_refused_while_the_converter_cannot_run(site):
    c = fill(site, "Missing", with_attachments(b"missing\n"), *MAIL[-200:])
    assert c.cmd("SEARCH BODY installed")[1].startswith("NO [UNAVAILABLE]")
    assert found(c, "BODY", "cover") == [1]
    wait_for(lambda: "no-such-program" in site.one.text(), "the reason is logged")
    open(site.dir + "/installed", "w").close()
    assert found(c, "BODY", "installed") == [1]


def test_a_damaged_entry_is_replaced(site):
    before = cached(site.one)
    c = fill(site, "Damaged", says("fragile"))
    with open((cached(site.one) - before).pop(), "r+b") as f:
        f.seek(-2, os.SEEK_END)
        f.write(b"??")
    conversions = count_conversions(site)
    assert found(c, "BODY", "fragile") == found(c, "TEXT", "fragile") == [1] and count_conversions(site) == conversions + 1


def test_the_configuration_is_checked(site):
    config = site.dir + "/check.conf"
    for line, complaint in [("search_converter: pdftotext", "absolute path"), ("search_converter: /no/such/program", "cannot execute /no/such/program"),
                            ("search_converter_types: pdf", "expected a type")]:
        with open(config, "w") as f:
            f.write(re.sub(r"(?m)^search_converter:.*", line, open(site.one.config).read()))
        assert complaint in roost("config", "check", config, status=1)


def check_erasure(site, word):
    """The converter makes text that the attachment does not contain."""
    def places():
        return {os.path.dirname(path).split("/")[2] for _, path in traces(site.first, {"text": [word.upper().encode()]})}
    gone = fill(site, word, with_attachments(b"shout\n" + word.encode()))
    kept = fill(site, word + "-copy", b"From: another\r\n" + with_attachments(b"shout\n" + word.encode()))
    assert found(gone, "BODY", word) == [1] and places() == {"texts", "owners"}
    for c in gone, kept:
        assert found(c, "BODY", word) == [1]
        others = len(cached(site.first)) - 2
        must(c, r"STORE 1 +FLAGS (\Deleted)")
        must(c, "EXPUNGE")
        run_on(site.first, "compact")
        assert places() == set() and len(cached(site.first)) == others


def test_the_text_is_erased_with_the_mail(site):
    check_erasure(site, "confidential")


def test_reindex_converts_again(site):
    c = fill(site, "Upgraded", with_attachments(b"version\n"), *MAIL[-200:])
    assert found(c, "BODY", "upgraded") == []
    open(site.dir + "/upgraded", "w").close()
    run_on(site.one, "reindex")
    wait_for(lambda: metric(site.one, "roost_search_anew_total") == 1, "the index is rebuilt")
    wait_for_index(site)
    assert found(c, "BODY", "upgraded") == [1]


def test_the_other_member_finds_the_same(site, mail):
    message = with_attachments(b"stall\n")
    must(select(site, "INBOX"), f"APPEND INBOX {{{len(message)}+}}\r\n{message.decode()}")
    wait_for(lambda: status(site.one) and os.path.exists(site.dir + "/stalled"), "reading the status has woken the indexer")
    child = int(note(site, "stalled"))
    assert site.one.stop() == 0
    wait_for(lambda: not is_running(child), "a stop kills the converter")
    site.first = site.two
    wait_for(lambda: site.is_master("two"), "the other member serves")
    reload(site.two, search_converter_wait_s=0)
    assert select(site, "Mail").cmd("SEARCH BODY invoice")[1].startswith("NO [LIMIT]") and count_conversions(site) == 0
    reload(site.two, search_converter_wait_s=600)
    check_searches(site)
    check_erasure(site, "unindexed")


def test_a_new_setting_rebuilds_the_index():
    m = Murder(loops=1, limits={"search_converter_timeout_s": 600, "search_converter_wait_s": 600}, site=False).start()
    try:
        m.create_user("fred")
        c = m.raw().login("fred")
        c.send(b"a APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(x), x) for x in [MAIL[0], *MAIL[-200:]]) + b"\r\n")
        ok(c.until("a"))
        for converter, hits in (None, []), (SHIPPED, [1]), ("/bin/true", []):
            if converter:
                m.first.stop()
                m.first.values["search_converter"] = converter
                m.first.start()
            wait_for(lambda: m.is_master(m.first.name) and "search.index.current" in m.first.text()[m.first.said:]
                     and metric(m.first, "roost_search_texts") == 201, "the index is complete", 90)
            c = m.raw().login("fred")
            must(c, "SELECT INBOX")
            assert found(c, "BODY", "invoice") == hits and metric(m.first, "roost_search_answered_total") == 1
        wait_for(lambda: len(cached(m.first)) == 2, "only the last converter's entry is left")
        m.first.stop()
        del m.first.values["search_converter"]
        m.first.values["search_index"] = "no"
        m.first.start()
        wait_for(lambda: m.is_master(m.first.name), "the member serves")
        run_on(m.first, "compact")
        assert cached(m.first) == set()
    finally:
        m.stop()


@pytest.mark.parametrize("content_type, document, text", [
    (OFFICE_XML + "wordprocessingml.document", docx("<w:p><w:t>a</w:t><w:tab/><w:t>b</w:t><w:delText>gone</w:delText></w:p>"), "a b"),
    (OFFICE_XML + "spreadsheetml.sheet",
     archive({"xl/sharedStrings.xml": "<sst><si><t>net</t></si><si><t>gross</t></si></sst>",
              "xl/worksheets/sheet1.xml": '<sheetData><c t="s"><v>1</v></c><c><f>A1*2</f><v>4711</v></c></sheetData>'}), "net gross 4711"),
    (OFFICE_XML + "presentationml.presentation",
     archive({f"ppt/slides/slide{n}.xml": f"<a:p><a:t>s{n}</a:t></a:p>" for n in (10, 2, 1)}), "s1 s2 s10"),
    (OPEN_DOCUMENT + "text", archive({"content.xml": "<d><text:h>A&amp;B</text:h><text:p>c<text:span>é</text:span><text:s/>d</text:p></d>"}), "A&B cé d"),
    (OPEN_DOCUMENT + "spreadsheet", archive({"content.xml": "\0", "META-INF/manifest.xml": "<manifest:encryption-data/>"}), ""),
    (OPEN_DOCUMENT + "presentation", archive({"content.xml": '<!DOCTYPE d [<!ENTITY e "x">]><d>&e;</d>'}), None),
    ("application/pdf", b"no document", None),
], ids=["docx", "xlsx", "pptx", "odt", "encrypted", "entity", "damaged"])
def test_the_shipped_converter(content_type, document, text):
    r = subprocess.run([SHIPPED, content_type], input=document, capture_output=True, check=False)
    assert (r.returncode, r.stdout.decode().split()) == ((0, text.split()) if text is not None else (1, []))
