"""`roost setup --webmail` on a running site: Roundcube, and the frontend's own pages behind its nginx."""
import base64
import concurrent.futures
import html.parser
import json
import os
import re
import shlex
import smtplib
import ssl
import urllib.parse
import zlib

import pytest

from api import basic
from authenticator import App
from dav import card, unfold
from internet import PUBLIC_NAME, message, new_subject
from packaged import PASSWORD, blocks
from roost import wait_for
from webmail import ORIGIN, Roundcube, add_contact, check_proxy, contact_form, list_contacts, logged_in, refused_logins


def deploy(site, directory, *names):
    certificate = site.ca.issue(site.host.root / "root" / directory, *names)
    site.sh(f"/usr/share/roost/deploy-certificate {directory}")
    return certificate


def presented(site, name):
    with site.tls().wrap_socket(site.connect(PUBLIC_NAME, 443), server_hostname=name) as connection:
        return connection.getpeercert(True)


@pytest.fixture(scope="module")
def site(site):
    """Afterwards, webmail is removed as the manual says."""
    site.earlier_certificate = deploy(site, "earlier", "earlier.webmail.example")
    assert f"Webmail       {ORIGIN}/" in site.sh("roost setup --webmail")
    yield site
    site.sh("rm -rf /etc/roost/public/{earlier,later}")
    site.sh("".join(blocks("reference/webmail.md", "Remove webmail")))
    assert site.get(ORIGIN + "/").headers["Location"] == "/account/"
    assert "nginx" not in site.sh("cat /etc/roost/mail-programs")


def test_the_frontends_services_work_behind_nginx(site):
    check_proxy(site, "wendy", "192.0.2.121")


def test_only_roundcubes_public_files_are_served(site):
    assert site.get(ORIGIN + "/").headers["Location"] == "/webmail/"
    assert site.get(f"http://{PUBLIC_NAME}/webmail/").headers["Location"] == ORIGIN + "/webmail/"
    for path in "skins/elastic/images/logo.svg", "program/js/app.min.js", "program/resources/blank.gif", "plugins/archive/archive.min.js":
        assert site.get(f"{ORIGIN}/webmail/{path}").status == site.get(f"{ORIGIN}/webmail/static.php/{path}").status == 200
    for path in "config/config.inc.php", "plugins/roost/roost.php", "plugins/managesieve/composer.json", "installer/", "logs/errors.log", "index.php/x", \
            "temp/", "skins/../config/debian-db.php", "skins/..%2f..%2fwebmail/config/x.css", "plugins/managesieve/config.inc.php":
        assert site.get(f"{ORIGIN}/webmail/{path}").status == site.get(f"{ORIGIN}/webmail/static.php/{path}").status == 404


def test_a_wrong_password_counts_against_the_browsers_address(site):
    site.add_user("walter")
    site.add_address("192.0.2.122")
    browser = Roundcube(site, "192.0.2.122", {"X-Forwarded-For": "198.51.100.1", "X-Real-IP": "198.51.100.2"})
    assert not browser.log_in("walter", "mistyped") and browser.log_in("walter@example.org")
    assert wait_for(lambda: refused_logins(site, "walter"), "the log line") == [("imap", "192.0.2.122", "1")]
    assert 'href="/account/"' in browser.request("_task=settings").text
    assert 'href="/account/#/senders"' in browser.request("_task=settings&_action=plugin.managesieve").text


def test_privileged_networks_apply_to_the_browsers_address(site):
    site.add_address("192.0.2.124")
    assert not Roundcube(site, "192.0.2.124").log_in("admin", site.sh("cat /etc/roost/setup/passwords/admin"))
    browser = logged_in(site, "fred")
    browser.source = "192.0.2.124"
    assert '"task":"settings"' in browser.request("_task=settings").text
    site.host.until("journalctl -u roost-login | grep 'login.attempt.accepted.*address=192.0.2.124 user=fred'")


def test_one_address_cannot_occupy_all_processes(site):
    """Roundcube keeps each failed login for a second."""
    site.add_address("192.0.2.123")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: Roundcube(site, "192.0.2.123").try_password("willy", "wrong").text, range(8)))
    assert any("Too many failed login attempts" in answer for answer in answers)
    logged_in(site, "fred")


def test_a_group_answers_as_a_shared_mailbox(site):
    for user in "winnie", "wyatt":
        site.add_user(user)
    site.sh("""roost user create w.info --no-password --display-name 'Help Desk'; roost group create w-desk winnie wyatt
        roost acl set --user w.info INBOX group:w-desk write; roost user send-as w.info --add group:w-desk""")
    winnie, wyatt, info = logged_in(site, "winnie"), logged_in(site, "wyatt"), "w.info@example.org"

    def reply(browser, folder="Other Users/w.info", uid=1):
        """The draft as Roundcube has prepared it, and its sender."""
        location = browser.request(f"_task=mail&_action=compose&_reply_uid={uid}&_mbox={urllib.parse.quote(folder)}").headers["Location"]
        page = browser.request(urllib.parse.urlsplit(location).query).text
        identity, text = re.search(r'<option value="(\d+)" selected[^>]*>([^<]*@[^<]*)', page).groups()
        return (re.search(r'"compose_id":"(\w+)"', page)[1], identity), html.unescape(text)

    # Winnie gets mail for the team, for both, and from the team. The team's own INBOX gets a blind copy.
    site.stored("winnie", site.deliver("winnie@example.org", To=info))
    site.stored("winnie", site.deliver("winnie@example.org", To=f"Help Desk <{info}>", Cc="winnie@example.org"))
    site.stored("winnie", site.submit("wyatt", "winnie@example.org", info, To="list@example.net"))
    site.stored("winnie", site.deliver(info, To="list@example.net"))
    assert [reply(winnie, "INBOX", uid)[1] for uid in (1, 2, 3)] == [f"Help Desk <{info}>", "winnie@example.org", "winnie@example.org"]

    for user, browser in ("winnie", winnie), ("wyatt", wyatt):
        assert "sent_successfully" in browser.send(reply(browser)[0], "pat@example.net", subject := new_subject())
        mail = site.provider.received("pat@example.net", subject)
        assert (mail.sender, mail.spf, mail.signers) == (info, "pass", ["example.org"])
        site.host.until(f"roost trace --user {user} | grep 'from {info}.* by {user}'")

    site.sh("roost user set w.info --display-name Support")
    open_draft, sender = reply(wyatt)
    assert sender == f"Support <{info}>"
    with site.submission("wyatt") as smtp:
        site.sh("roost group remove w-desk wyatt")
        with pytest.raises(smtplib.SMTPRecipientsRefused):
            smtp.sendmail(info, "pat@example.net", message(info, "pat@example.net", new_subject()))
        with pytest.raises(smtplib.SMTPDataError, match="not one of your addresses"):
            smtp.sendmail("wyatt@example.org", "pat@example.net", message(info, "pat@example.net", new_subject()))
    assert "not owned by user" in wyatt.send(open_draft, "pat@example.net", new_subject())
    assert [address for address, _ in wyatt.signatures()] == ["wyatt@example.org"]

    # The map `senders` does not list a group of this size.
    site.sh("""seq -f w-member%g 250 >members; roost user create --csv members
        roost group add w-desk $(cat members)""")
    assert "winnie" not in site.sh(f"postmap -q {info} socketmap:inet:127.0.0.1:2526:senders")
    assert site.provider.received("pat@example.net", site.submit("winnie", "pat@example.net", info)).signers == ["example.org"]
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.submit("wyatt", "pat@example.net", info)


def test_the_largest_attachment_can_be_sent(site):
    site.add_user("wilma")
    browser, subject = logged_in(site, "wilma"), new_subject()
    draft = browser.compose()
    assert "add2attachment_list" in browser.attach(draft, os.urandom(35_490_000))
    assert "add2attachment_list" not in browser.attach(draft, bytes(20_000))
    assert "sent_successfully" in browser.send(draft, "pat@example.net", subject)
    assert site.provider.received("pat@example.net", subject).signers == ["example.org"]


@pytest.mark.slow
def test_mail_can_be_resent(site):
    site.add_user("wolf")
    browser = logged_in(site, "wolf")
    for uid, signer in (1, "example.net"), (2, "example.org"):
        site.stored("wolf", subject := site.deliver("wolf@example.org") if uid == 1 else site.submit("fred", "wolf@example.org"))
        browser.request("_task=mail&_action=bounce&_framed=1", {"_uid": uid, "_mbox": "INBOX", "_from": browser.compose()[1], "_to": "sam@example.net"})
        mail = site.provider.received("sam@example.net", subject)
        assert mail.signers == [signer] and "wolf@example.org" in mail.message["Resent-From"]


def test_roost_and_postfix_have_one_limit(site):
    session = json.loads(site.get(ORIGIN + "/jmap/session", headers=basic("fred", PASSWORD)).body)
    [account] = (account for account in session["accounts"].values() if account["isPersonal"])
    attachments = account["accountCapabilities"]["urn:ietf:params:jmap:mail"]["maxSizeAttachmentsPerEmail"]
    with site.submission("fred") as smtp, site.imap("fred") as imap:
        limit = int(smtp.esmtp_features["size"])
        assert f"APPENDLIMIT={limit}".encode() in imap.capability()[1][0]
    assert 0.9 * limit < attachments * 78 / 57 < limit - 100_000


def test_setup_warns_if_postfix_accepts_more_than_roost(site):
    limit = site.sh("postconf -h message_size_limit").strip()
    site.sh("postconf message_size_limit=60000000")
    try:
        assert "Postfix accepts larger messages (message_size_limit = 60000000)" in site.sh("roost setup")
    finally:
        site.sh(f"postconf message_size_limit={limit}; postfix reload")


@pytest.mark.parametrize("user, command", [("wade", "echo 'another long password' | roost user passwd"), ("wanda", "roost user disable")])
def test_a_session_ends_with_its_password(site, user, command):
    site.add_user(user)
    browser = logged_in(site, user)
    site.sh(f"{command} {user}")
    wait_for(lambda: "_task=login" in browser.request("_task=mail").headers.get("Location", ""), "the session ends")
    assert '"task":"login"' in browser.request("_task=addressbook").text


SAVED = {"confirmation"}
SETTINGS = "/private/vendor/roost/webmail"


def new_user(site, name):
    site.add_user(name)
    return logged_in(site, name)


def php(site, code):
    """Runs CODE as Roundcube does. $db is its database."""
    start = "define('INSTALL_PATH', '/var/lib/roundcube/'); require INSTALL_PATH . 'program/include/clisetup.php'; $db = $rcmail->get_dbh();"
    return site.sh(f"runuser -u www-data -- php -r {shlex.quote(start + code)}")


def expire_caches(site):
    php(site, """$db->query("UPDATE users SET last_login = '2020-01-01'");""")
    site.sh("systemctl start roundcube-gc")


def is_on_the_host(site, text):
    return site.sh(f"cat /var/lib/dbconfig-common/sqlite3/roundcube/* | grep -ac '{text}' || true") != "0"


def phone(site, user, method, name="", body=None):
    r = site.get(f"{ORIGIN}/dav/addressbooks/user/{user}/Default/{name}", method, body, basic(user, PASSWORD))
    assert r.status < 300, r
    return r.body.decode()


def cards(site, user):
    """Their lines by their names."""
    found = [unfold(text) for text in re.findall(r"(?s)BEGIN:VCARD.*?END:VCARD", phone(site, user, "GET"))]
    named = {next(line[3:] for line in lines if line.startswith("FN:")): lines for lines in found}
    assert len(named) == len(found), found
    return named


def sign(browser, address, signature, **more):
    return browser.save("settings", "save-identity", iid=browser.compose()[1], email=address, name="", signature=signature, standard=1, **more)


def everything(browser):
    return (sorted(browser.contacts()), browser.signatures(), browser.responses(), browser.env("_task=mail")["pagesize"],
            [row["email"] for row in browser.contacts(source=1).values()])


def fill(browser, user):
    assert browser.save("addressbook", "save", **contact_form(f"Friend of {user}", "friend@example.net")) == SAVED
    assert sign(browser, f"{user}@example.org", f"Greetings from {user}") == SAVED
    assert browser.save("settings", "save-response", name="Thanks", text="Thank you.") == SAVED
    assert browser.save("settings", "save-prefs", section="mailbox", mail_pagesize=17) == SAVED
    assert "sent_successfully" in browser.send(browser.compose(), "pat@example.net", new_subject())
    return [f"Friend of {user}"], [(f"{user}@example.org", f"Greetings from {user}")], ["Thanks"], 17, ["pat@example.net"]


def test_contacts_and_groups_are_those_of_the_phone(site):
    browser = new_user(site, "willa")
    own = ["item1.TEL:+1 555 0100", "item1.X-ABLabel:Boat", "BDAY:1980-02-03", "X-FAVOURITE:tea", "CATEGORIES:Sailing", "PHOTO;ENCODING=b;TYPE=PNG:iVBORw0KGgo="]
    phone(site, "willa", "PUT", "c%20c.vcf", card("EMAIL;TYPE=INTERNET,WORK,pref:carol@example.net", "item2.URL:http://old.example", "item2.X-ABLabel:Blog", *own, uid="carol"))
    phone(site, "willa", "PUT", "crew.vcf", card("KIND:group", "MEMBER:urn:uuid:carol", "MEMBER:urn:uuid:absent", version="4.0", fn="Crew"))
    crew = browser.groups()["Crew"]
    [carol] = browser.contacts(crew).values()

    form = contact_form("Carol Clark", "new@example.net", firstname="Carol", surname="Clark", birthday="1980-02-03", cid=carol["ID"])
    assert browser.save("addressbook", "save", **form, **{"phone[]": "+1 555 0100", "subtype_phone[]": "boat"}) == SAVED
    lines = cards(site, "willa")["Carol Clark"]
    assert {*own, "UID:carol", "EMAIL;TYPE=home:new@example.net"} <= set(lines) and not re.search("carol@|item2", str(lines))

    assert browser.save("addressbook", "save", **contact_form("Zoë <b>", "zoe@example.net"), gid=crew) == SAVED
    for action, fields in ("group-delmembers", {"_cid": carol["ID"]}), ("group-rename", {"_name": "Old, crew"}), ("group-create", {"_name": "New"}):
        assert browser.post("addressbook", action, {"_source": 0, "_gid": crew, **fields}) == SAVED
    stored = cards(site, "willa")
    [uid] = (line[4:] for line in stored["Zoë <b>"] if line.startswith("UID:"))
    assert [line.rpartition(":")[2] for line in stored["Old\\, crew"] if "MEMBER" in line] == ["absent", uid]

    phone(site, "willa", "DELETE", "c%20c.vcf")
    assert browser.save("addressbook", "save", **form) == {"error"}
    [zoe] = browser.contacts().values()
    assert browser.post("addressbook", "delete", {"_source": 0, "_cid": zoe["ID"]}) == SAVED
    assert browser.post("addressbook", "group-delete", {"_source": 0, "_gid": crew}) == SAVED
    assert list(cards(site, "willa")) == list(browser.groups()) == ["New"]


class Form(html.parser.HTMLParser):
    """FIELDS has the names and values that a browser would send."""

    def __init__(self, page):
        super().__init__()
        self.fields, self.open = [], None
        self.feed(page)

    def handle_starttag(self, tag, attributes):
        given = dict(attributes)
        if tag in ("input", "select", "textarea") and given.get("name") and given.get("type") != "file":
            self.fields.append((given["name"], None if tag == "select" else given.get("value") or ""))
            self.open = tag
        elif tag == "option" and self.open == "select" and (self.fields[-1][1] is None or "selected" in given):
            self.fields[-1] = (self.fields[-1][0], given.get("value") or "")

    def handle_data(self, text):
        if self.open == "textarea":
            self.fields[-1] = (self.fields[-1][0], text)

    def handle_endtag(self, tag):
        if tag == self.open:
            self.open = None


def test_colleagues_are_a_read_only_source(site):
    def suggestions(text):
        script = json.loads(browser.request("_task=mail&_action=autocomplete&_remote=1", {"_search": text}).text)["exec"]
        return [row["name"] for row in json.loads("[" + re.search(r"ksearch_query_results\((.*)\);", script)[1] + "]")[0]]

    def found(query, form=None):
        script = json.loads(browser.request("_task=addressbook&_action=search&_remote=1&" + query, form).text)["exec"]
        return [json.loads(f"[{row}]")[3]["email"] for row in re.findall(r"this\.add_contact_row\((.*)\);", script)]

    site.sh("roost domain create firm.example; roost user create zoe@firm.example --no-password --display-name 'Zoë <b>Adams; Jr'")
    site.sh("roost alias add sales@firm.example zoe@firm.example; roost alias add payroll@firm.example zoe@firm.example --hidden")
    browser = new_user(site, "ida@firm.example")
    assert "colleagues" not in browser.env("_task=addressbook")["address_sources"] and suggestions("firm") == []

    site.sh("roost domain set firm.example --address-book")
    assert browser.env("_task=addressbook")["address_sources"]["colleagues"]["readonly"]
    listed = {row["email"]: row for row in browser.contacts(source="colleagues").values()}
    assert sorted(listed) == ["ida@firm.example", "sales@firm.example", "zoe@firm.example"]
    assert suggestions("ZOË") == ['"Zoë <b>Adams; Jr" <zoe@firm.example>'] and suggestions("sal") == ["sales@firm.example"]
    assert suggestions("payroll") == suggestions("</x>&\x01") == []
    assert found("_q=adams") == found("", {"_adv": 1, "_search_email": "firm", "_search_firstname": "zo"}) == ["zoe@firm.example"]

    zoe = f"_source=colleagues&_cid={listed['zoe@firm.example']['ID']}"
    page = browser.request(f"_task=addressbook&_action=show&_framed=1&{zoe}").text
    assert "zoe@firm.example" in page and "&lt;b&gt;Adams" in page and "<b>Adams" not in page
    assert "zoe@firm.example" in browser.request(f"_task=addressbook&_action=export&{zoe}&_token={browser.token}").text
    assert "sales@firm.example" in browser.request("_task=mail&_action=list-contacts&_source=colleagues&_remote=1").text
    assert "confirmation" not in browser.post("addressbook", "delete", dict(urllib.parse.parse_qsl(zoe)))
    assert browser.contacts() == {} and browser.save("addressbook", "save", **contact_form("Pat", "pat@example.net")) == SAVED
    assert browser.post("addressbook", "copy", dict(urllib.parse.parse_qsl(zoe + "&_to=0"))) == SAVED
    assert len(cards(site, "ida@firm.example")) == 2 and len(browser.contacts(source="colleagues")) == 3

    site.sh("roost domain set firm.example --no-address-book")
    assert suggestions("sal") == [] and browser.contacts(source="colleagues") == {}
    assert "colleagues" not in browser.env("_task=addressbook")["address_sources"]


def test_saving_the_form_keeps_what_a_phone_has_written(site):
    browser = new_user(site, "whitney")
    text = card("ORG:Acme;Sales", "item1.EMAIL;type=INTERNET;type=pref:c@example.net", "item1.X-ABLabel:_$!<Other>!$_", "EMAIL:plain@example.net",
                "TEL;type=CELL;type=VOICE;type=pref:1", "TEL;type=IPHONE;type=CELL:2", "TEL;type=HOME;type=FAX:3", "item2.TEL:4", "item2.X-ABLabel:Boat",
                r"item3.ADR;type=HOME:;Flat 2;1 Road;Town;;123;UK", "item3.X-ABADR:gb", r"NOTE:one\, two\nthree", "BDAY;X-APPLE-OMIT-YEAR=1604:1604-03-04",
                "item4.X-ABRELATEDNAMES;type=pref:Sam", "item4.X-ABLabel:_$!<Spouse>!$_", "IMPP:xmpp:c@example.net", "PHOTO;ENCODING=b;TYPE=PNG:iVBORw0KGgo=")
    phone(site, "whitney", "PUT", "carol.vcf", text)
    page = browser.request(f"_task=addressbook&_action=edit&_source=0&_cid={browser.contacts()['Carol Clark']['ID']}&_framed=1").text
    assert browser.post("addressbook", "save", urllib.parse.urlencode(Form(page).fields), "_framed") == SAVED
    assert [line for line in cards(site, "whitney")["Carol Clark"] if not line.startswith("REV:")] == unfold(text)


def test_a_large_address_book_is_loaded_and_follows_a_replacement(site):
    browser = new_user(site, "winnie")
    site.sh(r"""printf 'BEGIN:VCARD\nVERSION:3.0\nFN:Person %s\nEND:VCARD\n' {1..450} | roost addressbook import winnie Default -""")
    assert "of 450" in browser.request("_task=addressbook&_action=list&_source=0&_remote=1").text
    site.sh("roost addressbook create winnie work; roost addressbook delete winnie Default")
    upload = ('--cut\r\nContent-Disposition: form-data; name="_file[]"; filename="a.vcf"\r\n\r\n' + card("CATEGORIES:Choir") + "\r\n--cut--\r\n").encode()
    browser.request("_task=addressbook&_action=import&_target=0&_groups=1&_framed=1", upload, "multipart/form-data; boundary=cut")
    assert list(browser.contacts()) == list(browser.contacts(browser.groups()["Choir"])) == ["Carol Clark"]
    assert "FN:Carol Clark" in site.sh("roost addressbook export winnie work")


def test_the_database_is_only_a_cache(site):
    browser = new_user(site, "wyatt")
    expected = fill(browser, "wyatt")
    large = base64.b64encode(os.urandom(400_000)).decode()
    assert browser.save("settings", "save-response", name="Large", text=large) == SAVED
    expected[2].insert(0, "Large")
    assert is_on_the_host(site, "from wyatt") and is_on_the_host(site, "of wyatt")
    expire_caches(site)
    assert not is_on_the_host(site, "from wyatt") and not is_on_the_host(site, "of wyatt")
    browser = logged_in(site, "wyatt")
    assert everything(browser) == expected

    id = php(site, """echo $db->query("SELECT response_id FROM responses WHERE name = 'Large'")->fetchColumn();""")
    assert large in browser.request(f"_task=settings&_action=response-get&_id={id}&_remote=1").text
    assert browser.save("settings", "save-response", name="Huge", text=large * 4) == {"error"}
    assert browser.post("settings", "delete-response", {"_id": id}) == SAVED
    with site.imap("wyatt") as imap:
        imap.xatom("GETMETADATA", f"(DEPTH infinity) INBOX {SETTINGS}")
        assert 100 < len(str(imap.response("METADATA"))) < 5000


def test_the_data_follows_the_account_and_not_its_name(site):
    browser = new_user(site, "warren")
    contacts, [(_, signature)], *rest = fill(browser, "warren")
    site.sh("roost user rename warren werner")
    site.add_user("warren")
    assert "_task=login" in browser.request("_task=addressbook").headers["Location"]
    assert everything(logged_in(site, "warren")) == ([], [("warren@example.org", "")], [], 50, [])
    expected = (contacts, [("werner@example.org", signature)], *rest)
    assert everything(logged_in(site, "werner")) == expected

    site.sh("roost backup; roost user delete werner --purge --wait")
    expire_caches(site)
    assert not is_on_the_host(site, "from warren") and not is_on_the_host(site, "of warren")
    site.sh(f"roost restore --user werner; echo '{PASSWORD}' | roost user passwd werner")
    assert everything(logged_in(site, "werner")) == expected


def test_a_change_that_roost_refuses_is_shown_as_a_failure(site):
    browser = new_user(site, "wesley")
    expected = fill(browser, "wesley")
    site.sh("roost quota set wesley --messages 1")
    with site.imap("wesley") as imap:
        for size in 30000, 1000, 10:
            for i in range(200):
                if imap.xatom("SETMETADATA", f'INBOX (/private/filler-{size}-{i} "{"x" * size}")')[0] != "OK":
                    break
    noise = os.urandom(300).hex()
    assert browser.save("addressbook", "save", **contact_form("Late", "late@example.net")) == {"error"}
    assert browser.post("addressbook", "group-create", {"_source": 0, "_name": "Late"}) == {"error"}
    assert sign(browser, "wesley@example.org", noise) == {"error"}
    assert browser.save("settings", "save-response", name="Late", text=noise) == {"error"}
    assert browser.save("settings", "save-prefs", section="addressbook", default_addressbook=noise) == {"error"}
    assert not is_on_the_host(site, "late@example.net") and everything(browser) == expected


def test_settings_that_a_client_has_written_are_ignored(site):
    """A preference can override any of Roundcube's settings."""
    site.add_user("wendel")
    deflater = zlib.compressobj(wbits=-15)
    text = base64.b64encode(deflater.compress(b'{"mail_pagesize": 7}') + deflater.flush()).decode()
    with site.imap("wendel") as imap:
        assert imap.xatom("SETMETADATA", f'INBOX ({SETTINGS}/preferences "0" {SETTINGS}/preferences/0-0 "{text}")')[0] == "OK"
    browser = logged_in(site, "wendel")
    assert browser.env("_task=mail")["pagesize"] == 50
    assert browser.save("settings", "save-prefs", section="mailbox", mail_pagesize=17) == SAVED


def test_settings_from_another_account_are_ignored(site):
    assert sign(new_user(site, "wolfram"), "wolfram@example.org", "planted") == SAVED
    site.add_user("wystan")
    with site.imap("wolfram") as imap:
        imap.xatom("GETMETADATA", f"(DEPTH infinity) INBOX {SETTINGS}")
        [entries] = imap.response("METADATA")[1]
    with site.imap("wystan") as imap:
        assert b"/identities/" in entries and imap.xatom("SETMETADATA", entries.decode())[0] == "OK"
    assert logged_in(site, "wystan").signatures() == [("wystan@example.org", "")]


def test_a_ticket_of_a_second_factor_opens_the_address_book(site):
    def call(path, fields=None):
        r = site.get(f"{ORIGIN}/api/v1/login{path}", "POST" if fields else "GET", fields and json.dumps(fields), headers)
        assert r.status < 300, r
        headers["Cookie"] = r.headers.get("Set-Cookie", headers["Cookie"]).split(";")[0]
        return json.loads(r.body)

    site.add_user("wynn")
    add_contact(site, "wynn", "Early", "early@example.net")
    headers = {"Origin": ORIGIN, "X-Requested-With": "page", "Content-Type": "application/json", "Cookie": ""}
    login, app = {"name": "wynn", "password": PASSWORD}, App()
    call("", login)
    headers["Roost-Confirmation"] = call("/confirmation", login)["ticket"]
    call("/factors", app.enrolment(call("/factor-offer")))
    browser = logged_in(site, "wynn", call("/webmail", {**login, **app.proof()})["ticket"] + PASSWORD)
    assert browser.save("addressbook", "save", **contact_form("Late", "late@example.net")) == SAVED
    assert list(browser.contacts()) == ["Early", "Late"] and not Roundcube(site).log_in("wynn")


def leave_old_rows(site, user, contacts, group, signature, responses):
    """Gives the host the rows that release 0.4.0 would have for USER. CONTACTS are Roundcube's fields, and all are in GROUP."""
    address = user if "@" in user else f"{user}@example.org"
    with site.imap(user) as imap:
        inbox = re.search(r"MAILBOXID \((.*?)\)", imap.status("INBOX", "(MAILBOXID)")[1][0].decode())[1]
    php(site, f"""[$name, $inbox, $contacts, $group, $signature, $responses] = json_decode('{json.dumps([address, inbox, contacts, group, signature, responses])}', true);
        $db->query("UPDATE users SET username = 'moved' || user_id WHERE username = ?", $name);
        $user = rcube_user::create($name, '127.0.0.1');
        $user->save_prefs(['roost_inbox' => $inbox, 'mail_pagesize' => 10 + count($contacts)], true);
        $user->update_identity($user->get_identity()['identity_id'], ['signature' => $signature]);
        array_map(fn ($name) => $user->insert_response(['name' => $name, 'data' => 'Text']), $responses);
        $book = new rcube_contacts($db, $user->ID);
        $book->add_to_group($book->create_group($group)['id'], array_map([$book, 'insert'], $contacts));""")


def test_old_rows_of_several_hosts_are_carried_over_once(site):
    def person(name, *phones, address=None):
        return {"name": name, "email:home": [address or f"{name.split()[0].lower()}@example.net"], "phone:mobile": phones}

    site.add_user("wallace")
    phone(site, "wallace", "PUT", "carol.vcf", card("EMAIL:Carol@example.net", "TEL:555 01"))
    leave_old_rows(site, "wallace", [person("Carol", "555-01", "02"), person("Pat", "03", "04"), person("Sam")], "Club", "Old greetings", ["Yes", "No"])
    site.sh("roost user rename wallace walker; rm /etc/roost/.setup/webmail-carried")
    assert "contacts and settings are now in Roost (users: 1;" in site.sh("roost setup")
    stored = cards(site, "walker")
    assert sorted(stored) == ["Carol Clark", "Club", "Pat", "Sam"]
    assert [line for line in stored["Carol Clark"] if line[:3] in ("TEL", "EMA")] == ["EMAIL:Carol@example.net", "TEL:555 01", "TEL;TYPE=cell:02"]

    browser = logged_in(site, "walker")
    assert everything(browser) == (["Carol Clark", "Pat", "Sam"], [("walker@example.org", "Old greetings")], ["No", "Yes"], 13, [])
    ids, club = {name: row["ID"] for name, row in browser.contacts().items()}, browser.groups()["Club"]
    no = re.search(r'id="rcmrow(\d+)"[^>]*><td class="name">No<', browser.request("_task=settings&_action=responses").text)[1]
    assert SAVED == sign(browser, "walker@example.org", "New greetings") == browser.post("settings", "delete-response", {"_id": no})
    assert SAVED == browser.post("addressbook", "delete", {"_source": 0, "_cid": ids["Sam"]})
    assert SAVED == browser.post("addressbook", "group-delmembers", {"_source": 0, "_gid": club, "_cid": ids["Carol Clark"]})
    assert SAVED == browser.save("addressbook", "save", **contact_form("Pat", "pat@example.net", cid=ids["Pat"]), **{"phone[]": "03", "subtype_phone[]": "mobile"})

    # Setup could not reach the user at this second host, so their login does the work.
    others = [person("Carol"), person("Pat Smith", "04", "05"), person("Sam Jones"), person("Kim", address="pat@example.net")]
    leave_old_rows(site, "walker", others, "club", "Old greetings", ["No", "Maybe"])
    browser = logged_in(site, "walker")
    assert everything(browser) == (["Carol Clark", "Kim", "Pat"], [("walker@example.org", "New greetings")], ["Maybe", "Yes"], 13, [])
    assert [list(browser.contacts(id)) for id in browser.groups().values()] == [["Kim", "Pat"]]
    assert [line[-2:] for line in cards(site, "walker")["Pat"] if line.startswith("TEL")] == ["03", "05"]
    assert not is_on_the_host(site, "Sam Jones")


def test_setup_carries_over_a_malformed_card_of_another_domain_without_being_root(site):
    site.sh("roost domain create carried.example")
    site.add_user(user := "wade@carried.example")
    leave_old_rows(site, user, [{"name": "Pat", "vcard": card("see also: Sam", 'X-SIZE;A="1:2')}], "Club", "", [])
    status = "/var/lib/roundcube/temp/status"
    site.sh(f"""echo "file_put_contents('{status}', file_get_contents('/proc/self/status'));" >> /etc/roundcube/config.inc.php""")
    printed = site.sh("rm /etc/roost/.setup/webmail-carried; roost setup; sed -i '$d' /etc/roundcube/config.inc.php")
    assert "contacts and settings are now in Roost (users: 1;" in printed and "webmail:" not in site.sh("roost setup")
    assert set(site.sh(f"grep -E '^(Uid|Gid|Groups):' {status} | cut -f 2-").split()) == {site.sh("id -u www-data")}
    assert "X-MALFORMED:SEE ALSO:Sam" in site.sh(f"roost addressbook export {user} Default")


def test_an_edit_of_roundcubes_options_is_found(site):
    printed = site.sh("""echo "\\$config['support_url'] = 'https://help.example.org';" >>/etc/roundcube/config.inc.php
                         roost config show; sed -i '$d' /etc/roundcube/config.inc.php""")
    assert re.search(r"webmail\.support_url +https://help\.example\.org +edit", printed)


def test_old_rows_wait_until_roost_accepts_them(site):
    site.add_user("wilbur")
    site.stored("wilbur", site.deliver("wilbur@example.org"))
    leave_old_rows(site, "wilbur", [{"name": "Pat", "email:home": ["pat@example.net"]}], "Club", "", [])
    printed = site.sh("roost quota set wilbur --messages 1; rm /etc/roost/.setup/webmail-carried; roost setup")
    assert re.search("warning: some of webmail's contacts .* wilbur: .*quota", printed)
    assert '"warning"' in logged_in(site, "wilbur").request("_task=addressbook").text
    site.sh("roost quota remove wilbur")
    expire_caches(site)
    assert list_contacts(site, "wilbur") == {"Pat": "pat@example.net"}


def test_nginx_presents_each_public_certificate(site):
    own = ssl.PEM_cert_to_DER_cert(site.sh("openssl x509 -in /etc/roost/cert.pem"))
    assert presented(site, "earlier.webmail.example") == site.earlier_certificate
    for _ in "issued", "renewed":
        later = deploy(site, "later", "*.webmail.example.com", "earlier.webmail.example")
        wait_for(lambda later=later: presented(site, "a.webmail.example.com") == presented(site, "earlier.webmail.example") == later, "nginx has reloaded")
    assert presented(site, "a.b.webmail.example.com") == own
    for path in "/webmail/", "/account/":
        assert site.get(ORIGIN + path, headers={"Host": "a.webmail.example.com"}).headers.get_all("Strict-Transport-Security") == ["max-age=31536000"]
        assert "Strict-Transport-Security" not in site.get(ORIGIN + path, headers={"Host": "a.b.webmail.example.com"}).headers
    site.sh("rm -r /etc/roost/public/later; nginx -t")


def test_nginx_gets_the_clusters_renewed_certificate(site):
    def installed():
        return ssl.PEM_cert_to_DER_cert(site.sh("openssl x509 -in /etc/roost/cert.pem"))

    site.sh("roost setup --renew --days 10")
    short = installed()
    wait_for(lambda: presented(site, "other.example") == short, "setup has reloaded nginx")
    site.sh("systemctl start roost-renew")
    wait_for(lambda: presented(site, "other.example") == installed() != short, "the timer's service has reloaded nginx")


def test_old_tls_is_refused(site):
    def handshake(version):
        return f"openssl s_client -{version} -cipher DEFAULT:@SECLEVEL=0 -connect 127.0.0.1:443 </dev/null"

    site.sh(handshake("tls1_2"))
    assert "alert protocol version" in site.host.fails(handshake("tls1_1"))


@pytest.fixture
def frequent_checks(site):
    site.sh("echo 'mail_probe_interval_s: 1' >>/etc/roost/frontend.conf; systemctl reload roost-frontend")
    yield
    site.sh("sed -i /^mail_probe_interval_s/d /etc/roost/frontend.conf; systemctl reload roost-frontend")


def test_the_status_names_a_stopped_program(site, frequent_checks):
    def problems():
        return {p["subject"]: p for p in json.loads(site.sh("roost status --json"))["health"]["problems"] if p["kind"] == "mail_program_down"}

    for unit in "nginx", site.sh("cd /usr/lib/systemd/system; basename php*-fpm.service .service").strip():
        with site.stopped(unit):
            [(subject, problem)] = wait_for(problems, f"the status names {unit}", 90, pause=0.5).items()
        assert subject == f"front1/{unit}" and "webmail" in problem["text"] and f"systemctl restart {unit} " in problem["advice"]
        wait_for(lambda: not problems(), f"the status sees {unit} again", 90, pause=0.5)


def test_setup_names_the_missing_packages(site):
    site.sh("mv /etc/roundcube/debian-db.php /root")
    printed = site.host.fails("roost setup; failed=$?; mv /root/debian-db.php /etc/roundcube; (exit $failed)")
    assert "webmail needs Roundcube" in printed and "apt-get install nginx php-fpm roundcube-sqlite3" in printed


def test_setup_can_be_repeated(site):
    printed = site.sh("roost setup")
    assert "nginx: running" in printed and "wrote" not in printed and "updated" not in printed and "larger messages" not in printed
    assert "has webmail" in site.host.fails("roost setup --behind-proxy")
    logged_in(site, "fred")
