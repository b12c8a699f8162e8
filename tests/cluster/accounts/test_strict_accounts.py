"""With `strict_accounts`, every way to a new name, domain or password follows the same rules."""
import subprocess

import pytest

import registry
from api import Api, basic
from lmtp_commands import deliver, say
from roost import PASSWORD, ROOST, Murder, Raw, reload, wait_for

pytestmark = pytest.mark.sanitized

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org", "strict_accounts": "yes", "autocreate": "yes", "autocreate_post": "yes"}
GOOD = "ten  chars"
NOT_PLAIN, NOT_OURS, TOO_SHORT = "must be a plain address", "is not one of the site's domains", "at least 10 characters"
BAD_NAMES = [("ann lee", NOT_PLAIN), ("ann,bob", NOT_PLAIN), ("ann..lee", NOT_PLAIN), ("ann@other.example", NOT_OURS)]


@pytest.fixture(scope="module")
def site():
    """The configuration of the commands lacks strict_accounts."""
    m = Murder(users=("filed", "a..b", "guest@other.example"), backends={"backenda": ["backenda1"]}, limits=KEYS).start()
    m.front = m.add_frontend(KEYS, web=True)
    m.registry = registry.connect(m)
    wait_for(lambda: m.registry.get("site/id") and (m.registry.get("site/naming") or {}).get("strict"), "the site is strict")
    m.roost("domain", "create", "example.com")
    m.roost("user", "create", "fred", "--password-stdin", text=GOOD)
    m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    yield m
    domains = m.registry.all("domain/")
    m.stop()
    assert not any("other" in name for name in domains)


@pytest.mark.parametrize("name, reason", BAD_NAMES)
def test_commands_and_the_api_refuse_a_name(site, name, reason):
    assert reason in site.roost("user", "create", name, "--no-password", status=1)
    assert reason in site.roost("user", "create", "--csv", "/dev/stdin", text=f'name,quota\nfine,\n"{name}",\n', status=1)
    assert reason in site.roost("user", "rename", "fred", name, status=1)
    for method, path in ("POST", "/users"), ("PATCH", "/users/fred"):
        answer = site.api.request(method, path, {"name": name})
        assert answer.status == 422 and reason.encode() in answer.body
    assert not site.registry.account("fine") and not site.registry.account(name)


@pytest.mark.smoke
@pytest.mark.parametrize("name, reason", BAD_NAMES)
def test_imap_refuses_a_name(site, name, reason):
    c = Raw(site.front.imap).login("admin")
    for command in f'CREATE "user/{name}"', f'RENAME user/fred "user/{name}"':
        reply = c.cmd(command)[1]
        assert reply.startswith("NO [CANNOT]") and reason in reply
    c.close()


def test_plain_names_are_accepted(site):
    site.roost("user", "create", "--csv", "/dev/stdin", text="name,quota\no'neil,\nAnn.Lee-2@Example.COM,\n_scan,\n")
    site.roost("user", "rename", "_scan", "scan@example.com")
    site.roost("alias", "add", "@example.com", "fred")


@pytest.mark.smoke
def test_no_domain_is_added_on_the_side(site):
    for alias, reason in ("@other.example", NOT_OURS), ("x@other.example", NOT_OURS), ("x|y@example.org", NOT_PLAIN):
        assert reason in site.roost("alias", "add", alias, "fred", status=1)
    with site.imap("admin", member=site.front) as admin:
        assert admin.setquota('"@other.example"', "(STORAGE 10)")[0] == "NO"


@pytest.mark.smoke
def test_only_plain_addresses_get_an_inbox_automatically(site):
    c = Raw(site.front.lmtp)
    c.reply()
    say(c, "LHLO test")
    replies = deliver(c, ["filed@example.org", '"a..b"@example.org', "guest@other.example"], b"Subject: x\r\n\r\nx\r\n")
    assert [code for code, _ in replies] == [250, 550, 550]
    c.close()
    with site.imap("guest@other.example", member=site.front) as guest:
        assert guest.select("INBOX")[0] == "NO"


@pytest.mark.parametrize("password", ["1", "é" * 9])
def test_short_passwords_are_refused(site, password):
    for words, text in [(("create", "new", "--password-stdin"), password), (("passwd", "fred"), password),
                        (("passwd", "fred", "--hash"), "{PLAIN}" + password),
                        (("create", "--csv", "/dev/stdin"), f"name,password\nnew,{password}\n"),
                        (("create", "--csv", "/dev/stdin"), f"name,hash\nnew,{{PLAIN}}{password}\n")]:
        assert TOO_SHORT in site.roost("user", *words, text=text, status=1)
    for method, path, body in [("POST", "/users", {"name": "new", "password": password}), ("PATCH", "/users/fred", {"password": password}),
                               ("PATCH", "/users/fred", {"password_hash": "{PLAIN}" + password})]:
        answer = site.api.request(method, path, body)
        assert answer.status == 422 and TOO_SHORT.encode() in answer.body
    site.imap("fred", GOOD, member=site.front).logout()


def test_user_add_follows_the_rules_and_points_to_user_create(site):
    def add(name, password):
        return subprocess.run([ROOST, "user", "add", name, "-C", site.front.config], input=password, capture_output=True, text=True).stderr
    assert TOO_SHORT in add("gus", "1") and NOT_PLAIN in add("gus lee", GOOD)
    assert "`roost user create`" in add("gus", GOOD)


def test_the_rules_end_when_no_daemon_has_the_key(site):
    for daemon in site.first, site.front:
        reload(daemon, strict_accounts="no")
    wait_for(lambda: not site.registry.get("site/naming").get("strict"), "the site is no longer strict")
    site.roost("user", "create", "ann lee", "--password-stdin", text="1")
