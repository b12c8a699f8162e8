"""`roost import --dav` from a real Radicale."""
import pytest

import dav
from imap_source import mail
from importing import Importer, write_cli_conf
from radicale import Radicale


@pytest.mark.parametrize("login, count", [("administrator", 2100), ("own", 10)])
def test_calendars_and_contacts_come_from_radicale(dav_cluster, bob, tmp_path, login, count):
    """The larger calendar needs several requests on both sides."""
    old = "ann@example.org"
    write_cli_conf(dav_cluster)
    site = Importer(dav_cluster, tmp_path)
    (tmp_path / "box").write_bytes(b"From a@example.com Thu Feb  3 04:05:06 2011\n" + mail("a"))
    (tmp_path / "list").write_text(f"{old} {bob.name}\n")
    with Radicale(old) as source:
        options = source.options() if login == "administrator" else ("--dav", source.url, "--dav-password-file", source.dir + "/secret")
        words = "--mbox", tmp_path / "box", "--users", tmp_path / "list", *options
        source.create(old, "a1", name="Privat", color="#ff0000ff")
        source.create(old, "book", "addressbook", name="Friends")
        source.put(old, "a1/one%20more.ics", dav.event(uid="one", summary="Grüße " * 30))
        source.put(old, "book/carol.vcf", dav.card(uid="carol"))
        source.put(old, "team.work/", dav.calendar(*(dav.vevent(uid=f"e{n}") for n in range(count))))
        assert f"has 2 calendars with {count + 1} items at the source" in site.run(*words)
        listed = dav_cluster.json("calendar", "list", bob.name)["collections"]
        assert [(c["id"][:9], c["items"]) for c in listed] == [("Default", 1), ("team_work", count)]
        assert [(c["name"], c["color"]) for c in listed] == [("Privat", "#ff0000ff"), ("team.work", None)]
        (event,), (card,) = bob.members(bob.calendar), bob.members(bob.addressbook)
        assert bob.get(event).text == source.request(old, "GET", "a1/one%20more.ics")
        assert "DIFFERS" not in site.run(*words, "--check") and "calendar team.work:" not in site.run(*words)

        source.delete(old, "team.work/e7.ics")
        source.put(old, "team.work/e8.ics", dav.event(uid="e8", summary="Moved"))
        assert "1 copied, 1 removed" in site.run(*words)
        bob.delete(event), bob.delete(card)
        out = site.run(*words, "--check", status=1)
        assert "(UID one) is missing" in out and '"Carol Clark" (UID carol) is missing' in out and out.count("DIFFERS: ") == 2
        site.run(*words, "--mirror")
        assert "DIFFERS" not in site.run(*words, "--check")
        if login == "administrator":
            assert "not this user's" in site.run(*words[:5], source.url, *words[6:], status=1)
            for wrong in "/%n/", "/dav/%u/":
                assert "status 404" in site.run(*words[:5], source.url + wrong, *words[6:], status=1)
            (tmp_path / "list").write_text(f"new@example.org new{bob.name}\n")
            assert "has no calendars or address books" in site.run(*words, "--switch")
