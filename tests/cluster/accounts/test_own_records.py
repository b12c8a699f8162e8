"""What concerns one user reads no records of other users, groups or folders."""
import pytest

from imap_commands import must
from roost import free_port, metric
from site_cluster import Site

OTHERS = 400


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    groups = tmp_path_factory.mktemp("own") / "groups"
    groups.write_text("".join(f"course{n}: student{n}\n" for n in range(OTHERS)))
    m = Site(("fred", "mary"), {"groups_file": groups, "defaultacl": "admin lrswipkxtea"})
    m.mupdate.admin = free_port()
    m.mupdate.values["admin_listen"] = f"127.0.0.1:{m.mupdate.admin}"
    m.start()
    m.add_frontend({"groups_file": groups})
    for user in "fred", "mary":
        m.place(user, "backenda")
    yield m
    m.stop()


def add_others(site):
    """Folders that each have rights for another group, and a private entry."""
    admin = site.login("admin")
    for n in range(OTHERS):
        admin.send(f"a CREATE course{n} backenda\r\n"
                   f"a SETACL course{n} group:course{n} lr\r\n"
                   f'a SETMETADATA course{n} (/private/comment "x")\r\n')
        assert [admin.until("a")[1][:2] for _ in range(3)] == ["OK"] * 3


def records_read(site, action):
    """The least of several runs, because the daemons' own work is counted too."""
    def total():
        return sum(metric(d, "roost_records_read_total") for d in (site.first, site.mupdate, site.frontends[0]))

    counts = []
    for _ in range(2):
        before = total()
        action()
        counts.append(total() - before)
    return min(counts)


def test_other_folders_and_groups_are_not_read(site):
    admin, fred = site.login("admin"), site.login("fred")
    at_backend = site.raw(site.first.imap).login("fred")
    site.run("group", "create", "staff", "fred", "mary")
    must(fred, "CREATE Old")
    must(fred, "DELETE Old")
    must(admin, "CREATE team backenda")
    must(admin, "SETACL team group:Staff lr")

    def list_as_user():
        for c in fred, at_backend:
            assert any("team" in line for line in must(c, 'LIST "" *'))

    def rename():
        site.run("user", "rename", "mary", "maria")
        site.run("user", "rename", "maria", "mary")

    def delete():
        site.run("user", "delete", "mary")
        site.run("undelete", "mary")

    actions = {"LIST": list_as_user, "show": lambda: site.run("user", "show", "fred"),
               "kept": lambda: site.run("undelete", "fred", "--list"), "rename": rename, "delete": delete}
    small = {name: records_read(site, action) for name, action in actions.items()}
    add_others(site)
    large = {name: records_read(site, action) for name, action in actions.items()}
    assert [name for name in actions if large[name] - small[name] >= OTHERS] == [], (small, large)
