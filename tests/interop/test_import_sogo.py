"""`roost import --dav` from a real SOGo, with the URL of the reference."""
import re

import pytest

import dav
from imap_source import mail
from importing import Importer, write_cli_conf
from project import read
from sogo import SUPER_USER, VERSIONS, Sogo

USERS = {"fred": "Fred (Jr.) Fox", "mary": "Mary", "newcomer": "Newcomer", "editor": "Editor"}
OLD_EVENT = dav.event(uid="old", summary="Wedding").replace("2027", "2007")
PRIVATE_EVENT = dav.event(uid="private", summary="Doctor").replace("SUMMARY", "CLASS:PRIVATE\r\nSUMMARY")


def add_choir(sogo, user, book):
    """The members come from the web pages, from a phone, from a program that writes no UID, and from the list's own form."""
    sogo.web(user, book + "tenor.vcf/saveAsContact", {"c_cn": "Tenor, T", "emails": [{"type": "work", "value": "tenor@example.net"}]})
    sogo.put(user, book + "from%20phone.vcf", dav.card(uid="carol"))
    sogo.put(user, book + "plain.vcf", "BEGIN:VCARD\r\nVERSION:3.0\r\nFN:Bass\r\nEND:VCARD\r\n")
    members = [{"id": "tenor.vcf"}, {"id": "from phone.vcf"}, {"id": "plain.vcf"}, {"id": "new", "email": "alto@example.net", "c_cn": 'Alto "Al": A'}]
    sogo.web(user, book + "choir.vlf/saveAsList", {"c_cn": "Chör; all", "description": "Mondays", "refs": members})


@pytest.fixture(scope="module", params=VERSIONS)
def sogo(request):
    with Sogo(request.param, USERS, SOGoDAVCalendarStartTimeLimit=365) as s:
        calendar, book = s.create("fred", "Calendar", "Choir (old)"), s.create("fred", "Contacts", "Kunden & Co")
        s.web("fred", calendar + "save", {"name": "Choir (old)", "color": "#336699"})
        s.web("fred", calendar + "task.ics/saveAsTask", {"summary": "Buy sheet music"})
        s.put("fred", "Calendar/personal/private.ics", PRIVATE_EVENT)
        s.put("fred", "Calendar/personal/old.ics", OLD_EVENT)
        s.put("fred", "Contacts/personal/mother.vcf", dav.card(uid="mother"))
        add_choir(s, "fred", book)
        team = s.create("mary", "Calendar", "Team")
        s.put("mary", team + "meeting.ics", dav.event(uid="team"))
        s.share("mary", team, "fred")
        s.share("fred", "Calendar/personal/", "mary")
        yield s


@pytest.fixture
def move(dav_cluster, bob, sogo, tmp_path):
    """move(OLD, LOGIN, ...) imports the user OLD into Bob."""
    write_cli_conf(dav_cluster)
    site = Importer(dav_cluster, tmp_path)
    (tmp_path / "box").write_bytes(b"From a@example.com Thu Feb  3 04:05:06 2011\n" + mail("a"))
    url = sogo.url + re.search(r"^\| SOGo \| `https://HOST(.*?)`", read("docs/reference/import.md"), re.M)[1]

    def run(old, login, *words, status=0):
        (tmp_path / "list").write_text(f"{old} {bob.name}\n")
        return site.run("--mbox", tmp_path / "box", "--users", tmp_path / "list", "--dav", url, "--dav-user", login,
                        "--dav-password-file", sogo.password_file, *words, status=status)
    return run


def collections(cluster, user, kind):
    return {c["name"]: c for c in cluster.json(kind, "list", user.name)["collections"]}


def texts(user, path):
    return [re.sub(r"\r\n[ \t]", "", user.get(member).text) for member in user.members(path)]


def values(text, name):
    return re.findall(f"^{name}:(.*)\r$", text, re.M)


def group_in(user, book):
    """The text of its only group, and the names of the members."""
    cards = texts(user, book)
    group, = (card for card in cards if values(card, "X-ADDRESSBOOKSERVER-KIND") == ["group"])
    names = {"urn:uuid:" + values(card, "UID")[0]: values(card, "FN")[0] for card in cards}
    return group, sorted(names[member] for member in values(group, "X-ADDRESSBOOKSERVER-MEMBER"))


@pytest.mark.parametrize("login", [SUPER_USER, "%u"], ids=["super-user", "own"])
def test_everything_arrives_under_the_names_that_its_owner_sees(dav_cluster, bob, move, login):
    out = move("fred", login)
    assert "has 2 calendars with 3 items" in out and "has 2 address books with 6 items" in out
    assert re.search("calendar Team.*: is left out, because it belongs to another user", out)
    calendars, books = collections(dav_cluster, bob, "calendar"), collections(dav_cluster, bob, "addressbook")
    assert sorted(calendars) == ["Choir (old)", "Personal Calendar"] and calendars["Personal Calendar"]["id"] == "Default"
    assert sorted(books) == ["Kunden & Co", "Personal Address Book"] and books["Personal Address Book"]["id"] == "Default"
    assert calendars["Choir (old)"]["color"] == (None if login == SUPER_USER else "#336699FF")
    assert sorted(values(event, "SUMMARY") for event in texts(bob, bob.calendar)) == [["Doctor"], ["Wedding"]]
    task, = texts(bob, f"{bob.calendars}{calendars['Choir (old)']['id']}/")
    assert "BEGIN:VTODO" in task and values(task, "SUMMARY") == ["Buy sheet music"]
    group, members = group_in(bob, f"{bob.addressbooks}{books['Kunden & Co']['id']}/")
    assert values(group, "FN") == [r"Chör\; all"] and values(group, "NOTE") == ["Mondays"]
    assert members == ['Alto "Al": A', "Bass", "Carol Clark", r"Tenor\, T"]

    assert not re.search(r": [1-9]\d* copied", move("fred", login))
    assert "DIFFERS" not in move("fred", login, "--check")
    assert "is switched" in move("fred", login, "--switch")


def test_a_group_follows_its_members(bob, sogo, move):
    book = "Contacts/personal/"
    add_choir(sogo, "editor", book)
    move("editor", SUPER_USER)
    sogo.put("editor", book + "plain.vcf", "BEGIN:VCARD\r\nVERSION:3.0\r\nFN:Baritone\r\nEND:VCARD\r\n")
    sogo.dav("editor", "DELETE", book + "tenor.vcf")
    move("editor", SUPER_USER)
    assert group_in(bob, bob.addressbook)[1] == ['Alto "Al": A', "Baritone", "Carol Clark"]
    assert "DIFFERS" not in move("editor", SUPER_USER, "--check")

    path, = (path for path in bob.members(bob.addressbook) if "KIND:group" in bob.get(path).text)
    bob.put(path, bob.get(path).text.replace("Mondays", "Fridays"))
    assert "changed in Roost" not in move("editor", SUPER_USER) and "Fridays" in bob.get(path).text


def test_a_user_who_never_used_sogo_is_complete(move):
    out = move("newcomer", SUPER_USER, "--switch")
    assert "has 1 calendar with 0 items" in out and "is switched" in out


def test_a_login_that_is_no_super_user_switches_nobody(bob, move):
    """Mary sees one of Fred's calendars, with his private event disguised."""
    assert "must be in SOGoSuperUsernames" in move("fred", "mary", "--switch", status=1)
    assert bob.members(bob.calendar) == []


def test_a_user_whom_sogo_does_not_know_is_named(move):
    assert "SOGo does not know the user" in move("stranger", SUPER_USER, status=1)
