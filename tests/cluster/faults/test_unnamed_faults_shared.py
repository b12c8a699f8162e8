"""The role stays when the archive, LDAP or the directory fails, because the members share them."""
import contextlib
import os
import re
import secrets
import time
from unittest import mock

import pytest

import s3
import schedule
from causes import archive_keys
from ldap_peer import Half, LdapPeer, done, found
from promise_clients import Temporary, imap, literal
from promise_cluster import until_empty
from roost import PASSWORD
from unnamed_faults import DEADLINE_S, PROCESSES, USERS, Client, create, files, site, survey, terms, threads, visit_all, working

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")


class SharingClient(Client):
    """It also needs what the members share: the archive for old mail, LDAP for a group's folder, and the directory for a new folder."""

    def use(self, *commands):
        with imap(self.frontend, self.user, PASSWORD) as session:
            for command in commands:
                if not (reply := session.attempt(command)[1]).startswith("OK"):
                    raise Temporary(reply)

    def read_old_mail(self):
        self.use("EXAMINE Old", "FETCH 1 BODY.PEEK[]")

    def use_team_folder(self):
        self.use('EXAMINE "Shared Folders/team"')

    def file_mail(self):
        self.use(f"CREATE Folder{next(self.numbers)}")

    def steps(self):
        return self.read_old_mail, self.use_team_folder, self.file_mail, *super().steps()


class Newcomer(SharingClient):
    """No daemon has cached its groups."""

    def __init__(self, cluster):
        super().__init__(f"new{len(cluster.commands)}", cluster.frontends[0])
        create(cluster, self.user).check_returncode()

    def steps(self):
        return self.use_team_folder, self.receive, self.read


def answer_with_group(base, search, attribute):
    return [found("cn=staff," + base, "cn", ["staff"]), done()]


@contextlib.contextmanager
def sharing_site(directory):
    """Gives the cluster, its clients, and the servers of the archive and LDAP."""
    with contextlib.ExitStack() as stack:
        archive, ldap = stack.enter_context(s3.S3Server()), LdapPeer(answer_with_group)
        stack.callback(ldap.stop)
        cluster, _, _ = stack.enter_context(site("one_busy", **archive_keys(archive, directory), auth_mech="pts", ldap_uri=ldap.url, ldap_base="dc=example",
                                                 ldap_member_base="dc=example", ldap_member_method="filter", ptscache_timeout=5))
        with imap(cluster.master("backenda"), "admin", PASSWORD) as session:
            session.must("CREATE team")
            session.must("SETACL team group:staff lrs")
        clients = [SharingClient(user, cluster.frontends[0]) for user in USERS]
        for client in clients:
            client.use("CREATE Old", "APPEND Old " + literal("Subject: old\r\n\r\n" + "".join(secrets.token_hex(38) + "\r\n" for _ in range(2000))))
        for member in cluster.members:
            cluster.run("compact", at=member).check_returncode()
        until_empty(lambda: visit_all(clients), "all are served", DEADLINE_S)
        yield cluster, clients, archive, ldap


# Each of these gives a context for each fault of something that the members share.

def archive_faults(archive, _):
    @contextlib.contextmanager
    def failing(fault):
        archive.fault = fault
        yield
        archive.fault = None
    return {fault: failing(fault) for fault in sorted(s3.FAULTS)}


def ldap_faults(_, ldap):
    answers = {"silent": [], "unavailable": [done(52)], "busy": [done(51)], "half": [Half(done())]}
    return {name: mock.patch.object(ldap, "answer", lambda *_, answer=answer: answer) for name, answer in answers.items()}


def directory_faults(*_):
    process = PROCESSES["directory"]
    cuts = [f"mute,{a},{b}" for peers in ("*", "backend:*", "frontend:*") for a, b in ((process, peers), (peers, process))]
    return {fault: schedule.faults(fault) for fault in (*threads(process), *files(process), *cuts)}


@pytest.mark.slow
@pytest.mark.parametrize("faults_of", [archive_faults, ldap_faults, directory_faults])
def test_a_fault_that_the_members_share_moves_no_role(faults_of, tmp_path):
    survey()
    harmful = []
    with sharing_site(tmp_path) as (cluster, clients, *servers):
        masters = set(terms(cluster))
        for name, fault in faults_of(*servers).items():
            if not re.search(os.environ.get("TEST_FAULTS", ""), name):
                continue
            schedule.extend(1000)
            if faults_of is ldap_faults:
                clients = [Newcomer(cluster) for _ in USERS]
            with fault, working(cluster, clients):
                time.sleep(DEADLINE_S)
                harmful += [name] * bool(visit_all(clients))
            with working(cluster, clients):
                until_empty(lambda: visit_all(clients), f"all are served after {name}", 2 * DEADLINE_S)
            print(name, "was noticed" * (name in harmful), flush=True)
            assert set(terms(cluster)) == masters, f"{name} has moved the role"
    assert harmful, "no client has needed it"
