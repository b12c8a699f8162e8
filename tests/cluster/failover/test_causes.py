"""Each cause in src/base/cause.c is provoked in real daemons. The role moves only if the table says that another member could do better."""
import concurrent.futures
import contextlib
import imaplib
import itertools
import poplib
import re
import secrets
import subprocess
import time

import pytest

import damage
import dav
import schedule
import served_site
from causes import (SCOPES, Errors, append_much, archive_keys, archive_mail, create_address_book, create_folder, download, fetch, get_card,
                    put_card, receive_much, retrieve, upload_blob, upload_script)
from full_disk import leave
from ldap_peer import LdapPeer, done, silent_server
from promise_clients import Temporary, connected, deliver, imap, literal, managesieve, pop3, text_of
from promise_cluster import PAIR_AND_SINGLE, until_empty
from roost import PASSWORD, ROOT, reload
from s3 import S3Server
from served_site import NUMBERS, USERS, moves, partner_of, read, receive, timed

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")
needs_dav = pytest.mark.skipif(not dav.has_libical(), reason="needs a build with libical")

# A role that can move does so within 15 s.
WATCH_S = 25


@contextlib.contextmanager
def site(*arguments, **values):
    with served_site.site(*arguments, log_level="debug", **values) as cluster:
        cluster.front, cluster.first = cluster.frontends[0], cluster.master("backenda")
        yield cluster


def is_reported(cluster, cause):
    return re.search(rf" net\.cause\.reported .*cause={cause} ", cluster.first.text())


def watch(cluster, cause, *requests, seconds=WATCH_S, is_named=True):
    """All users repeat REQUESTS, which must fail. The role must move, or the frontend must not even complain."""
    before, mark = moves(cluster), len(cluster.front.text())
    with Errors(cluster.front, requests) as errors:
        if SCOPES[cause] == "master":
            until_empty(lambda: moves(cluster) == before, "the role moves", seconds)
        else:
            time.sleep(seconds)
    assert bool(is_reported(cluster, cause)) == is_named, errors.texts
    assert "XROOST" not in str(errors.texts)
    if SCOPES[cause] != "master":
        assert set(errors.texts) == set(itertools.product(requests, USERS)), errors.texts
        assert moves(cluster) == before and "frontend.server.unserved" not in cluster.front.text()[mark:]
    return errors


def failures(cluster):
    return sum(row["failed"] for row in cluster.front.page()["outcomes"])


@pytest.mark.parametrize("request_", [receive_much, append_much, upload_script, upload_blob, pytest.param(put_card, marks=needs_dav)])
def test_a_full_disk(request_, small_disk):
    """The master does not hand over first."""
    disks = [small_disk("80m") for _ in range(2)]
    with site(disks=disks) as cluster:
        reload(cluster.first, failover_if_unserved="no")
        leave(disks[cluster.members.index(cluster.first)], 0)
        until_empty(lambda: timed(receive_much, cluster.front, "ann")[0], "the reserve is used")
        watch(cluster, "disk_full", request_)


def delete_message(front, user):
    with pop3(front, user, PASSWORD) as ask:
        ask("DELE 1")
        ask("QUIT")


@pytest.mark.slow("delete_message")
@pytest.mark.parametrize("request_", [receive, delete_message])
def test_a_failing_disk(request_):
    """The member ends after its first failed commit, which has to be a request's. IMAP gives no error, because the frontend repeats the command."""
    with site() as cluster:
        for user in USERS * 3:
            receive(cluster.front, user)
            retrieve(cluster.front, user)  # a user's first login writes too
        with schedule.faults(f"broken,backend:{cluster.first.name}/*,EIO,*:*/mail/index/*"):
            watch(cluster, "store_failed", request_)


@pytest.mark.parametrize("request_", [fetch, retrieve, download])
def test_damage_that_cannot_be_repaired(request_):
    with site(verify_rate=0) as cluster:
        for user in USERS:
            assert deliver(cluster.front, user, text_of(user, 5000))
        for user, member in itertools.product(USERS, cluster.members):
            damage.spoil(member, f"text of {user}".encode())
        watch(cluster, "damaged", request_)


@needs_dav
def test_damage_that_dav_clients_meet():
    with site(verify_rate=0) as cluster:
        for user in USERS:
            put_card(cluster.front, user, "own", f"{secrets.token_hex(2000)} note of {user}")
        for user, member in itertools.product(USERS, cluster.members):
            damage.spoil(member, f"note of {user}".encode())
        watch(cluster, "damaged", get_card)


@pytest.mark.parametrize("request_", [fetch, retrieve, download])
def test_a_master_with_another_ticket_key(request_):
    with site() as cluster:
        for user in USERS:
            receive(cluster.front, user)
        reload(cluster.first, ticket_key="another-key-" * 4)
        watch(cluster, "ticket", request_, seconds=60)


def test_an_error_without_a_cause():
    def receive_in_domain(front, user):
        deliver(front, user + "@example.com", text_of("m1"))

    with site(virtdomains="userid", defaultdomain="example.com") as cluster:
        cluster.first = partner_of(cluster, cluster.first)
        cluster.first.end()
        cluster.first.values["defaultdomain"] = "example.net"
        cluster.first.start()
        until_empty(cluster.unpaired_servers, "the pair is in sync")
        cluster.run("failover", "backenda").check_returncode()
        watch(cluster, "unnamed", receive_in_domain)


@pytest.mark.parametrize("fault, seconds", [("down", WATCH_S), ("hang", 90)])
def test_an_outage_of_the_archive(fault, seconds, tmp_path):
    with S3Server() as s3, site(**archive_keys(s3, tmp_path)) as cluster:
        archive_mail(cluster.front, cluster.members, lambda member: cluster.run("compact", at=member).check_returncode())
        s3.fault = fault
        errors = watch(cluster, "archive", fetch, retrieve, download, seconds=seconds)
        assert errors.texts[fetch, "ann"].endswith("NO [UNAVAILABLE] try again later")
        assert errors.texts[retrieve, "ann"] == "-ERR [SYS/TEMP] archived mail cannot be read now, try again later"
        assert failures(cluster) > 0


@pytest.mark.slow
@pytest.mark.parametrize("is_archived", [False, True])
def test_lines_of_users_that_look_like_reports(is_archived, tmp_path):
    """The message is sent in many pieces. A read from the archive adds real reports."""
    lines = "* XROOST-CAUSE archive site\r\n* XROOST-WAIT archive site\r\n* XPOSITION 0\r\n"
    text = "Subject: reports\r\n\r\n" + "".join(lines + secrets.token_hex(10) + "\r\n" for _ in range(20_000))
    script = f'require "reject"; reject text:\r\n{lines}.\r\n;'
    with S3Server() as s3, site(**archive_keys(s3, tmp_path) if is_archived else {}) as cluster:
        assert deliver(cluster.front, "ann", text)
        for member in cluster.members:
            cluster.run("compact", at=member).check_returncode()
        with imaplib.IMAP4("127.0.0.1", cluster.front.imap) as session:
            session.login("ann", PASSWORD)
            session.select()
            assert session.fetch("1", "BODY.PEEK[TEXT]")[1][0][1].decode() == text.partition("\r\n\r\n")[2]
            assert not [name for name in session.untagged_responses if "XROOST" in name]
        with contextlib.closing(poplib.POP3("127.0.0.1", cluster.front.pop3)) as session:
            session.user("ann")
            session.pass_(PASSWORD)
            for _, received, _ in session.retr(1), session.top(1, 100_000):
                assert b"\r\n".join([*received, b""]).decode().endswith(text)
        with managesieve(cluster.front, "ann", PASSWORD) as ask:
            assert ask(f'PUTSCRIPT "s" {literal(script)}') == ["OK"]
            assert ask('GETSCRIPT "s"')[1:-1] == script.split("\r\n")
        assert bool(is_reported(cluster, "archive")) == is_archived
        assert failures(cluster) == 0


@pytest.mark.parametrize("request_", [create_folder, pytest.param(create_address_book, marks=needs_dav)])
def test_a_directory_that_cannot_write(request_):
    with site() as cluster, schedule.faults("broken,mupdate:*/*,ENOSPC"):
        watch(cluster, "directory", request_)


def test_an_outage_of_ldap():
    with silent_server() as ldap, site(auth_mech="pts", ldap_uri=f"ldap://127.0.0.1:{ldap.getsockname()[1]}/", ldap_base="dc=example",
                                       ldap_member_base="dc=example", ldap_member_method="filter", ldap_timeout=1) as cluster:
        with imap(cluster.first, "admin", PASSWORD) as session:
            session.must("CREATE team")
            session.must("SETACL team group:staff lrsip")
        script = 'require "fileinto"; fileinto "Shared Folders/team";'
        for user in USERS:
            with managesieve(cluster.front, user, PASSWORD) as ask:
                ask(f'PUTSCRIPT "main" {literal(script)}')
                ask('SETACTIVE "main"')
        watch(cluster, "lookup", receive)


@pytest.mark.slow
def test_users_who_wait_for_a_name_from_ldap():
    """The wait is long enough for a move, and includes progress reports."""
    def share_inbox(front, user):
        with imap(front, user, PASSWORD) as session:
            session.must(f"SETACL INBOX friend{next(NUMBERS)} l")

    with contextlib.ExitStack() as stack:
        ldap = LdapPeer(lambda *_: [done()])
        stack.callback(ldap.stop)
        cluster = stack.enter_context(site(auth_mech="pts", ldap_uri=ldap.url, ldap_base="dc=example", ldap_user_attribute="uid",
                                           ldap_member_base="dc=example", ldap_member_method="filter", ldap_timeout=30))
        for user in USERS:
            read(cluster.front, user)
        ldap.answer = lambda *_: []
        watch(cluster, "lookup", share_inbox, seconds=60)


def test_too_few_copies():
    with site({"backenda": 3}, min_copies=3) as cluster:
        next(member for member in cluster.members if member is not cluster.first).end()
        watch(cluster, "few_copies", receive)


def test_a_master_at_its_limit_of_memory():
    with site(maxmessagesize="1M") as cluster, contextlib.ExitStack() as held:
        reload(cluster.first, max_inflight="1M", max_inflight_user_percent=0)
        for _ in range(2):
            connection = held.enter_context(connected(cluster.first.lmtp))
            connection.send("LHLO mta\r\nMAIL FROM:<>\r\nRCPT TO:<ann>\r\nDATA\r\n" + text_of("m1", 1_000_000))
        watch(cluster, "memory_limit", receive_much, append_much)


def test_users_at_their_limit_of_memory():
    with site(maxmessagesize="1M") as cluster, contextlib.ExitStack() as held:
        reload(cluster.first, max_inflight="64M", max_inflight_user_percent=2)
        for user in USERS:
            session = held.enter_context(imap(cluster.first, user, PASSWORD))
            session.connection.send("a APPEND INBOX {1000000+}\r\n" + "x" * 990_000)
        watch(cluster, "user_limit", append_much)
        assert failures(cluster) == 0


def test_a_master_at_its_limit_of_connections():
    """The greeting has no report, because the backend does not know its client yet."""
    with site(imap_login_timeout_s=900, pop3_login_timeout_s=900, lmtp_login_timeout_s=900) as cluster, contextlib.ExitStack() as held:
        reload(cluster.first, max_connections=4)
        for port in cluster.first.pop3, cluster.first.sieve:
            while "too many" not in held.enter_context(connected(port)).line():
                pass
        watch(cluster, "connection_limit", retrieve, is_named=False)


def await_recovery(cluster):
    """The members can agree on a master before it reports its role."""
    until_empty(lambda: not cluster.master("backenda") or cluster.unpaired_servers(), "the pair has a master and is in sync")
    cluster.first = cluster.master("backenda")


@pytest.fixture
def decoder_bugs(tmp_path, monkeypatch):
    subprocess.run(["cc", "-shared", "-fPIC", "-fno-builtin", "-o", tmp_path / "bugs.so", f"{ROOT}/tests/lib/decoder_bugs.c", "-ldl"], check=True)
    monkeypatch.setenv("LD_PRELOAD", schedule.preload(tmp_path / "bugs.so"))
    monkeypatch.setenv("BUGS_FIXED", str(tmp_path / "fixed"))


def test_a_message_that_has_crashed_the_server(decoder_bugs):
    def receive_fatal(front, user):
        with connected(front.lmtp) as connection:
            connection.send(f"LHLO mta\r\nMAIL FROM:<>\r\nRCPT TO:<{user}>\r\nDATA\r\n")
            for _ in range(5):
                connection.reply()
            connection.send(b"Content-Type: text/plain; charset=euc-kr\r\n\r\n\xb0\xa1ABORT\r\n.\r\n")
            if (reply := connection.reply())[0] != 250:
                raise Temporary(reply)

    with site() as cluster:
        for _ in range(2):
            with pytest.raises(Temporary):
                receive_fatal(cluster.front, "ann")
            await_recovery(cluster)
        watch(cluster, "suspect", receive_fatal)


@pytest.mark.slow
def test_commands_that_have_crashed_the_server(decoder_bugs):
    def search_fatally(front, user):
        with imap(front, user, PASSWORD) as session:
            session.must("EXAMINE INBOX")
            if not (reply := session.attempt("SEARCH CHARSET euc-kr SUBJECT {7+}\r\n\u00e4ABORT")[1]).startswith("OK"):
                raise Temporary(reply)

    with site() as cluster:
        for user in USERS * 2:
            with pytest.raises(Temporary):
                search_fatally(cluster.front, user)
            await_recovery(cluster)
        watch(cluster, "suspect", search_fatally)


def test_pop3_commands_that_have_crashed_the_server(decoder_bugs):
    """POP3 copies a line without its LF, and only that copy ends with the fatal word."""
    with site() as cluster:
        for user in USERS:
            with imap(cluster.front, user, PASSWORD) as session:
                session.must("APPEND INBOX " + literal("Subject: fatal\r\n\r\nBadLine\r\ntext\r\n"))
        for user in USERS * 2:
            with pytest.raises(Temporary):
                retrieve(cluster.front, user)
            await_recovery(cluster)
        watch(cluster, "suspect", retrieve)


def test_users_who_have_moved_without_the_frontends_knowledge():
    """The former server remembers a move for a while. After that, it knows only that the user should have an INBOX."""
    with site(PAIR_AND_SINGLE) as cluster:
        for user in USERS:
            receive(cluster.front, user)
        with schedule.faults("mute,mupdate:*,frontend:*", "mute,mupdate:*,login:*"):
            for user in USERS:
                cluster.run("user", "move", user, "backendb").check_returncode()
            watch(cluster, "moving", receive, fetch, retrieve, upload_script)
            time.sleep(600)
            watch(cluster, "not_ready", receive)


def test_changes_that_conflict_with_a_job():
    """The jobs wait for the other server."""
    with site(PAIR_AND_SINGLE) as cluster:
        for user in USERS:
            cluster.run("user", "rename", user, "old" + user).check_returncode()
        with schedule.faults("stuck,backend:backendb1/*"), concurrent.futures.ThreadPoolExecutor() as pool:
            for user in USERS:
                pool.submit(cluster.run, "user", "rename", "old" + user, user)
            until_empty(lambda: len(cluster.open_jobs()) < len(USERS), "the jobs have begun")
            watch(cluster, "conflict", create_folder)
            cluster.kill_commands()
