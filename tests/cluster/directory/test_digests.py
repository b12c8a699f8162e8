"""A master and the directory compare digests, and exchange only the rows of ranges that differ. A report causes no scan of all accounts."""
import re
import subprocess

import pytest

import released
from fixtures import directories_on_etcd, own_murder, single_etcd  # noqa: F401
from mupdate import Directory, Mupdate
from registry import connect, request
from roost import ROOST, Murder, Raw, wait_for, wait_for_level

OURS = [f"m{i:04}" for i in range(1300)]


def start_cluster():
    m = Murder(partitions=["fast"]).start()
    c = Raw(m.first.imap).login("admin")
    c.send("".join(f"c CREATE {name}\r\n" for name in OURS))
    assert all(c.until("c")[1].startswith("OK") for _ in OURS)
    c.close()
    return m


def rows(m, *location):
    c = wait_for(lambda: Mupdate(m, "admin"), "the mupdate server listens")
    found = [line.partition(" ")[2] for line in c.ok("LIST", *location)]
    c.close()
    return found


def import_records(daemon, records):
    text = "".join(f"active\t{name}\t{location}\t\n" for name, location in records)
    daemon.write()
    subprocess.run([daemon.executable, "mupdate", "import", "-C", daemon.config], input=f"roost-directory\t1\n{text}end\t{len(records)}\n", text=True, check=True)


def new_account(number, name):
    record = {"name": name, "state": "active", "server": "backenda", "partition": "default", "generation": 1}
    return request(f"account/{number:032x}", 0, record) + request(f"name/{name}", 0, {"account": f"{number:032x}"})


def since_start(daemon):
    return daemon.text()[daemon.said:]


def report(m):
    """Start the master, and return the figures of its comparison."""
    told = m.mupdate.text().count("directory.server.told")
    m.first.start()
    wait_for(lambda: m.mupdate.text().count("directory.server.told") > told and "mailboxes.compared" in since_start(m.first), "the master has reported")
    line = re.search("driver.mailboxes.compared (.*)\n", since_start(m.first))[1]
    return {key: int(value) for key, value in re.findall(r"(\w+)=(\d+)", line) if key != "steps"}


def test_no_rows_are_sent_if_all_agree(m):
    m.first.stop()
    assert report(m) == {"directory": len(OURS), "announced": 0, "removed": 0, "rows": 0}


@pytest.mark.parametrize("damage, announced, removed", [
    (lambda acl: ["ACTIVATE", "m0700", "backenda!default", "eve\tl\t"], 1, 0),
    (lambda acl: ["ACTIVATE", "m0700", "backenda!fast", acl], 1, 0),
    (lambda acl: ["DEACTIVATE", "m0000", "backenda!default"], 1, 0),
    (lambda acl: ["DELETE", "m1299"], 1, 0),
    (lambda acl: ["RESERVE", "a", "BackendA!default"], 0, 1),
    (lambda acl: ["ACTIVATE", "z" * 511, "backenda!default", ""], 0, 1),
], ids=["acl", "partition", "reserved", "missing", "surplus", "longest"])
def test_one_difference_costs_the_rows_of_one_range(m, damage, announced, removed):
    before = rows(m)
    m.first.stop()
    c = Mupdate(m, "admin")
    c.ok(*damage(before[0].split('"')[5]))
    c.close()
    figures = report(m)
    assert (figures["announced"], figures["removed"]) == (announced, removed) and 0 < figures["rows"] <= 512
    assert rows(m) == before


def test_more_differences_than_may_be_unanswered_are_repaired(m):
    before = rows(m)
    m.first.stop()
    c = Mupdate(m, "admin")
    c.send("".join(f'a DELETE "{name}"\r\na RESERVE "{name}x" "backenda!default"\r\n' for name in OURS))
    assert all(c.line().startswith("a OK") for _ in range(2 * len(OURS)))
    c.close()
    assert report(m) == dict.fromkeys(["directory", "announced", "removed", "rows"], len(OURS))
    assert rows(m) == before


@pytest.mark.real_time
@pytest.mark.older_layout
def test_the_index_is_rebuilt_after_a_released_version_has_written(own_murder):  # noqa: F811
    m = own_murder
    before = rows(m)
    m.first.stop()
    m.mupdate.stop()
    m.mupdate.executable = released.executable()
    m.mupdate.start()
    c = wait_for(lambda: Mupdate(m, "admin"), "the released version opens the store")
    c.ok("ACTIVATE", "m0700", "backenda!default", "eve\tl\t")
    c.ok("ACTIVATE", "new", "elsewhere!default", "")
    c.close()
    m.mupdate.stop()
    m.mupdate.executable = ROOST
    m.mupdate.start()
    assert rows(m, "elsewhere!") == ['MAILBOX "new" "elsewhere!default" ""']
    assert report(m)["announced"] == 1
    assert rows(m, "backenda!") == before


@pytest.mark.real_time
@pytest.mark.older_layout
def test_the_directory_serves_without_the_index_until_there_is_room_for_it():
    m = Murder()
    m.mupdate.executable = released.executable()
    m.mupdate.values["index_map_size"] = "1800K"
    import_records(m.mupdate, [(f"m{i:05}", "other!default" if i % 1000 else "backenda!default") for i in range(25000)])
    m.mupdate.executable = ROOST
    wait_for(m.mupdate.start().has_started, "it listens")
    try:
        assert "directory.index.delayed" in m.mupdate.text() and len(rows(m, "backenda!")) == 25
        assert report(m) == {"directory": 25, "announced": 0, "removed": 25, "rows": 25}
        m.mupdate.stop()
        m.mupdate.values["index_map_size"] = "64M"
        m.mupdate.start()
        wait_for(lambda: "directory.index.built" in m.mupdate.text(), "the index is complete")
        assert rows(m, "backenda!") == [] and len(rows(m, "other!")) == 24975
        m.mupdate.kill()
        wait_for(m.mupdate.start().has_started, "it listens")
        assert "directory.index" not in since_start(m.mupdate)
    finally:
        m.stop()


def test_any_names_may_limit_a_page():
    m = Directory().start()
    c = Mupdate(m, "admin")
    c.ok("ACTIVATE", "b", "backenda!default", "")
    total = c.do("XDIGEST", "BACKENDA")[1]
    assert re.fullmatch(r'OK "[1-9]\d* [1-9]\d* 0 \n"', total)
    assert c.do("XDIGEST", "backenda", "z" * 2000)[1] == total
    assert c.do("XDIGEST", "")[1] == c.do("XDIGEST", "s" * 2000, "")[1] == 'OK "0 0 0 \n"'
    assert len(c.ok("XROWS", "backenda", "a" * 2000, "")) == 1
    assert c.ok("XROWS", "backenda", "", "b") == c.ok("XROWS", "backenda", "c", "a") == c.ok("XROWS", "", "", "") == []
    c.close()
    m.stop()


@pytest.mark.real_time
def test_a_report_repairs_the_account_that_another_mupdate_server_has_left(directories_on_etcd, single_etcd):  # noqa: F811
    m = Murder(site=False)
    m.why_no_site = "the mupdate servers are those of the etcd tests"
    m.first.values["mupdate_port"] = m.mupdate_port = directories_on_etcd.ports[0]
    one, other = directories_on_etcd.daemons
    other.stop()
    m.first.start()
    try:
        wait_for(lambda: connect(m).get("site/id"), "the cluster keeps accounts")
        m.add_frontend()  # its copy makes the registry current
        m.first.stop()
        import_records(other, [("user.nina", "backenda!default")])
        connect(m).ask("XREGPUT", new_account(1, "nina"))
        one.stop()
        one.start()
        wait_for(lambda: "directory.accounts.scanned" in since_start(one), "all accounts are checked")
        single_etcd.ctl("del", one.values["etcd_prefix"] + "mailbox/user.nina")
        wait_for(lambda: rows(m) == [], "the copy has lost the INBOX")
        m.first.start()
        wait_for(lambda: connect(m).all("missing/"), "the account is marked as missing")
        assert since_start(one).count("directory.accounts.scanned") == 1
    finally:
        m.stop()


def test_a_report_causes_a_scan_if_too_many_users_wait_for_it():
    m = Murder(limits={"log_level": "info"}).start()
    try:
        wait_for_level(m)
        wait_for(lambda: connect(m).get("site/id"), "the cluster keeps accounts")
        m.first.stop()
        m.mupdate.stop()
        m.mupdate.start()
        m.add_frontend()  # its copy makes the registry current
        r = connect(m)
        for start in range(0, 10300, 50):
            r.ask("XREGPUT", "".join(new_account(i, f"u{i}") for i in range(start, start + 50)))
        m.mupdate.stop()
        m.mupdate.start()
        wait_for(lambda: re.search("directory.accounts.scanned .*deferred=10000", since_start(m.mupdate)), "all accounts are checked")
        m.first.start()
        wait_for(lambda: len(connect(m).all("missing/")) == 10300, "all are marked as missing", 120, pause=0.5)
    finally:
        m.stop()
