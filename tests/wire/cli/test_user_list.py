"""What an operator sees of users: `roost user list` and `roost user show`."""
import imaplib
import re
import subprocess

import pytest

from roost import PASSWORD, ROOST, Murder
from tools import write_admin_config

TEXT = b"Subject: x\r\n\r\n" + b"y" * 2000 + b"\r\n"


@pytest.fixture(scope="module", params=["yes", "no"], ids=["slash", "dot"])
def m(request):
    sep = {"unixhierarchysep": request.param}
    m = Murder(users=("karl", "karl-heinz"), backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=sep)
    m.start()
    m.add_frontend(sep)
    m.sep = "/" if request.param == "yes" else "."
    m.conf = m.dir + "/admin.conf"
    write_admin_config(m.conf, m.mupdate_port)
    admin = imap(m, "admin")
    for name, server in (("karl", "backenda"), ("karl-heinz", "backendb")):
        assert admin.create(f"user{m.sep}{name} {server}")[0] == "OK"
    assert admin.create(f"user{m.sep}karl{m.sep}Archive backendb")[0] == "OK"
    assert admin.setquota(f"user{m.sep}karl", "(STORAGE 5000)")[0] == "OK"
    admin.logout()
    karl = imap(m, "karl")
    karl.create("Entw&APw-rfe")
    for box, flags in (("INBOX", r"(\Seen)"), ("INBOX", None), ("Entw&APw-rfe", None)):
        assert karl.append(box, flags, None, TEXT)[0] == "OK"
    m.karl = karl
    yield m
    m.stop()


def imap(m, user):
    c = imaplib.IMAP4("127.0.0.1", m.frontends[0].imap, timeout=20)
    c.login(user, PASSWORD)
    return c


def user(m, *args):
    return subprocess.run([ROOST, "user", *args, "-C", m.conf], capture_output=True, text=True, timeout=60)


def test_all_users_with_their_servers(m):
    r = user(m, "list")
    assert r.returncode == 0 and [x.split()[:4] for x in r.stdout.splitlines()[1:]] == [["karl", "backenda", "3", "1"],
                                                                                    ["karl-heinz", "backendb", "1", "0"]], r


def test_one_user_with_all_that_he_has(m):
    r = user(m, "show", "karl")
    assert r.returncode == 0, r
    rows = {x.split()[3]: [int(n) for n in x.split()[:3]] for x in r.stdout.splitlines() if re.match(r" *\d+ +\d+ +\d+  user", x)}
    size = len(TEXT)
    assert rows == {f"user{m.sep}karl": [2, 1, 2 * size], f"user{m.sep}karl{m.sep}Archive": [0, 0, 0],
                    f"user{m.sep}karl{m.sep}Entwürfe": [1, 1, size]}, r.stdout
    assert re.search(rf"^ +3 +{3 * size}  in all 3$", r.stdout, re.M), r.stdout
    assert "INBOX: backenda\n" in r.stdout and "sessions: 1\n" in r.stdout and re.search(r"^quota: \dK used of 4.9M$", r.stdout, re.M), r.stdout


def test_nobody(m):
    r = user(m, "show", "egon")
    assert r.returncode == 1 and "egon has no mailbox" in r.stderr, r
