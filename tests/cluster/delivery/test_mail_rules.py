"""The rules of the site, the domains and the users: the command, the verdict at the port, the delivery, the trace and the API (docs/rules.md)."""
import json
import pathlib
import uuid

import pytest

from addresses import AliasSite
from api import Api, basic
from registry import wait_for_copies
from roost import PASSWORD

pytestmark = pytest.mark.sanitized

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org"}
SUPPLIER = "198.51.100.7"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = AliasSite(users=(), limits=KEYS)
    m.open({}, web=True, **KEYS)
    m.registry.put("filter/frontend1", {"id": "1", "kept": True, "applies_rules": True})
    m.create_account("fred")
    yield m
    m.stop()


@pytest.fixture
def firm(m):
    """A new domain with the users ann and bob."""
    domain = f"f{uuid.uuid4().hex[:8]}.example"
    m.roost("domain", "create", domain)
    for name in "ann", "bob":
        m.create_account(f"{name}@{domain}")
    return domain


def rule(m, *words, status=0):
    return m.roost("rule", *words, status=status)


def at_port(m, *recipients, author="pat@post.example", incoming=True, **facts):
    """The frontend's answer to the filter, and the queue id."""
    queue = uuid.uuid4().hex[:12]
    facts = {"queue": queue, "from": "bounces@relay.example", "author": author, "client": SUPPLIER, "incoming": incoming, **facts}
    lines = [f"{name} {'' if value is True else value}" for name, value in facts.items() if value] + [f"to {address}" for address in recipients]
    return m.ask("verdict", "\n".join(lines) + "\n").removeprefix("OK "), queue


def answer(m, *recipients, **facts):
    return at_port(m, *recipients, **facts)[0]


def decisions(m, name):
    return [event for event in m.json("trace", name)["events"] if event["event"] == "mail.message.judged"]


def deliver(m, recipient, author, header=""):
    """The message's id."""
    name = f"{uuid.uuid4().hex}@test"
    wait_for_copies(m)
    assert m.send(recipient, message=f"{header}Message-ID: <{name}>\r\nFrom: {author}\r\n\r\ntext\r\n".encode())[1][0][0] == 250
    return name


def folder(m, user, name):
    with m.imap(user, member=m.front) as c:
        [found] = [box for box in ("INBOX", "Junk") if c.select(box, readonly=True)[0] == "OK" and c.search(None, "HEADER", "Message-ID", name)[1][0]]
    return found


def filed(m, user, author, header="", to=None):
    return folder(m, user, deliver(m, to or user, author, header))


def tried(m, recipient, author, *options):
    [result] = m.json("rule", "test", recipient, "--from", author, *options)["recipients"]
    return result["outcome"], result["reason"], result["scope"], result["rule"]


def vouched(author):
    return f"X-Spam-Flag: YES\r\nX-Roost-Verified-From: {author}\r\n"


def test_the_narrowest_list_wins_at_the_port_at_the_delivery_and_in_a_trial(m, firm):
    ann, bob = f"ann@{firm}", f"bob@{firm}"
    rule(m, "block", "Shop.example", "--site")
    rule(m, "allow", "news.shop.example", "--site")
    rule(m, "allow", "@shop.example", "--domain", firm.upper())
    rule(m, "block", "ads@shop.example", "news.shop.example", "--domain", firm)
    rule(m, "allow", "ads@shop.example", "--user", ann)
    m.roost("user", "senders", bob, "--block", "example")
    table = [("fred@example.org", "pat@shop.example", ("junk", "blocked", "site", "shop.example")),
             ("fred@example.org", "pat@a.NEWS.shop.example", ("accept", "allowed", "site", "news.shop.example")),
             ("fred@example.org", "pat@myshop.example", ("junk", "score", None, None)),
             (ann, "pat@shop.example", ("accept", "allowed", firm, "shop.example")),
             (ann, "pat@news.shop.example", ("junk", "blocked", firm, "news.shop.example")),
             (ann, "ads@shop.example", ("accept", "allowed", "user", "ads@shop.example")),
             (bob, "pat@shop.example", ("junk", "blocked", "user", "example"))]
    for user, author, expected in table:
        is_allowed = expected[0] == "accept"
        assert tried(m, user, author, "--score", "spam") == expected
        reply, queue = at_port(m, user, author=author, verified=author, finding="score", score="7.30", symbols="BAYES_SPAM(7.3)")
        [event] = decisions(m, queue)
        assert (reply.split()[0], event["outcome"], event["reason"], event.get("scope"), event.get("rule")) == ("allow" if is_allowed else "accept", *expected)
        assert (event["score"], event["symbols"], event["verified"]) == ("7.30", "BAYES_SPAM(7.3)", "yes")
        assert filed(m, user, author, vouched(author)) == ("INBOX" if is_allowed else "Junk")
    assert m.ask("allowed", f"pat@shop.example {ann}") == "OK all" and m.ask("allowed", f"pat@shop.example {bob}") == "NOTFOUND"

    # A forger of an allowed sender meets the wider block.
    name = deliver(m, ann, "The Shop <ADS@shop.example.>")
    assert folder(m, ann, name) == "Junk"
    told = m.roost("trace", name)
    assert f"the domain {firm} has blocked ads@shop.example; {ann} has allowed ads@shop.example, but neither SPF" in told and "Sieve" not in told
    assert tried(m, "fred@example.org", "pat@post.example", "--envelope", "bounces@mail.shop.example")[1] == "blocked"
    rule(m, "remove", "shop.example", "news.shop.example", "--site")
    assert filed(m, "fred@example.org", "pat@shop.example") == "INBOX"

    # The site's block of a top-level domain spares its own users, but not a single address.
    rule(m, "block", "example", bob, "--site")
    authors = "pat@shop.example", ann, ann.upper(), bob
    assert [filed(m, "fred@example.org", author) for author in authors] == ["Junk", "INBOX", "INBOX", "Junk"]
    rule(m, "remove", "example", bob, "--site")


def test_a_network_vouches_for_one_sender_in_one_scope(m, firm):
    ann, author = f"ann@{firm}", "bills@supplier.example"
    refused, queue = at_port(m, ann, author=author, finding="score", clear_spam=True)
    assert (refused, decisions(m, queue)[0]["outcome"]) == ("refuse", "refuse")

    # The entry says that it does not help, and names the network that would.
    [entry] = m.json("rule", "allow", "supplier.example", "--user", ann)["rules"]
    assert "neither SPF nor DKIM" in entry["no_effect"] and entry["last_client"] == SUPPLIER
    assert m.json("rule", "allow", "supplier.example", "--user", f"bob@{firm}")["rules"][0]["no_effect"] is None
    assert answer(m, ann, author=author, finding="score", clear_spam=True) == "refuse"
    rule(m, "allow", "supplier.example", "--domain", "example.org")
    assert [entry["no_effect"] for entry in m.json("rule", "list", "--match", "supplier")["rules"]] == [None]
    rule(m, "remove", "supplier.example", "--domain", "example.org")

    rule(m, "allow", "supplier.example", "--domain", firm, "--network", "2001:db8::/48")
    assert m.json("rule", "list", "--domain", firm)["rules"][0]["last_client"] == SUPPLIER
    [entry] = m.json("rule", "allow", "supplier.example", "--domain", firm, "--network", "198.51.100.0/24")["rules"]
    assert (entry["networks"], entry["no_effect"]) == (["198.51.100.0/24", "2001:db8::/48"], None)
    assert m.json("rule", "list", "--user", ann)["rules"][0]["no_effect"] is None
    spam = {"finding": "score", "clear_spam": True}
    assert answer(m, ann, author=author, **spam) == answer(m, ann, author=author, client="2001:db8::1", **spam) == "allow local"
    assert answer(m, ann, "fred@example.org", author=author, **spam) == "accept local"
    assert [answer(m, *count * [ann], author=author, **spam) for count in (50, 51)] == ["allow local", "accept local"]
    assert answer(m, ann, author=author, more=True, **spam) == "accept local"
    for recipient, facts in (ann, {"client": "198.51.101.7"}), (ann, {"author": "pat@post.example"}), (ann, {"own_author": True}), ("fred@example.org", {}):
        assert answer(m, recipient, **{"author": author, **spam, **facts}) == "refuse"
    marked = f"X-Spam-Flag: YES\r\nX-Roost-Filter: client={SUPPLIER}; finding=policy\r\n"
    assert [filed(m, ann, author, marked), filed(m, ann, f"{author}, ceo@example.org", marked)] == ["INBOX", "Junk"]
    assert "fails the DMARC policy" in m.roost("trace", deliver(m, "fred@example.org", author, marked))

    # No entry lets a stranger write from one of the site's domains, not even one that is older or wider than that domain.
    for own in "example.org", "ceo@example.org", "office.example.org", firm:
        assert "belongs to this site" in rule(m, "allow", own, "--domain", firm, "--network", SUPPLIER, status=1)
    rule(m, "allow", "org", "--domain", firm, "--network", SUPPLIER)
    m.roost("domain", "create", "supplier.example")
    assert filed(m, ann, "ceo@example.org", marked) == filed(m, ann, author, marked) == "Junk"
    assert tried(m, ann, "ceo@example.org", "--unverified", "--client", SUPPLIER)[:2] == ("junk", "own_domain")
    assert "belongs to the site" in m.json("rule", "list", "--domain", firm, "--match", "SUPPL")["rules"][0]["no_effect"]


def test_attachments_and_viruses_are_refused_whoever_sends_them(m, firm):
    ann, fred, author = f"ann@{firm}", "fred@example.org", "pat@friend.example"
    rule(m, "allow", author, "--user", ann)
    rule(m, "refuse", "executables", "--site")
    rule(m, "refuse", "*.ISO", "docm", "--domain", firm)
    friend = {"author": author, "verified": author}
    assert answer(m, ann, fred, extensions="pdf zip scr", **friend).endswith("not accepted, also not in an archive: .scr")
    assert answer(m, ann, virus="Test\tVirus%s", **friend) == "refuse The virus scanner refuses the message: Test?Virus?s"
    assert "too many kinds" in answer(m, fred, extensions="*")
    assert answer(m, ann, extensions="pdf exes is", **friend) == "allow local"
    assert tried(m, ann, author, "--attachment", "invoice.pdf.EXE. ") == ("refuse", "attachment", "site", "executables")

    # One answer serves all recipients, so the one who refuses the file gets it as spam.
    reply, queue = at_port(m, ann, fred, extensions="iso", **friend)
    assert answer(m, ann, extensions="iso").startswith("refuse ") and reply == "accept local"
    assert [(event["outcome"], event["reason"]) for event in decisions(m, queue)] == [("junk", "attachment"), ("accept", "none")]
    field = f"X-Roost-Verified-From: {author}\r\nX-Roost-Filter: finding=none; extensions=pdf \r\n\tiso\r\n"
    assert [filed(m, user, author, field) for user in (ann, fred)] == ["Junk", "INBOX"]

    # The users' own mail: the site's rule also holds for other sites, and no list of senders stops it.
    rule(m, "block", "pat@post.example", "--site")
    assert answer(m, "x@far.example", extensions="exe", incoming=False).startswith("refuse ")
    assert answer(m, "x@far.example", extensions="iso", incoming=False) == "accept"
    assert answer(m, fred, ann, extensions="iso", incoming=False).startswith("refuse ")
    rule(m, "remove", "executables", "pat@post.example", "--site")
    assert answer(m, fred, extensions="exe *") == "accept local"

    m.registry.put("filter/frontend1", {"id": "1", "kept": True})
    assert "filter of frontend1 is missing or outdated" in m.json("rule", "list", "--domain", firm)["rules"][0]["no_effect"]
    m.registry.put("filter/frontend1", None)
    assert "no host has reported one" in m.json("rule", "list", "--user", ann)["rules"][0]["no_effect"]
    m.registry.put("filter/frontend1", {"id": "1", "kept": True, "applies_rules": True})


def test_a_page_of_recipients_is_traced_with_the_outcome_of_the_message(m, firm):
    m.alias("add", f"out@{firm}", "x@far.example")
    rule(m, "refuse", ".iso", "--domain", firm)
    page = f"ann@{firm}", f"out@{firm}"
    refusal, queue = at_port(m, *page, extensions="iso", trial=True)
    assert refusal.startswith("refuse ")
    assert answer(m, "fred@example.org", extensions="iso", trial=True, queue=queue) == "accept local"
    assert answer(m, *page, extensions="iso", accepted=True, queue=queue) == "accept -2 local"
    assert [(event["to"], event["outcome"]) for event in decisions(m, queue)] == [(page[0], "junk"), (page[1], "refuse")]


def test_a_domains_rules_cover_its_aliases_and_folders_and_end_with_it(m, firm):
    m.roost("folder", "create", f"Sales@{firm}", "backenda")
    m.alias("add", f"sales@{firm}", "--folder", f"Sales@{firm}")
    m.alias("add", f"out@{firm}", "x@far.example")
    m.alias("add", f"boss@{firm}", "fred")
    rule(m, "block", "post.example", "--domain", firm)
    rule(m, "refuse", ".iso", "--domain", firm)
    assert answer(m, "fred@example.org", f"out@{firm}") == answer(m, "fred@example.org", f"out@{firm}.") == "accept -2 local"
    assert answer(m, f"out@{firm}", author="pat@other.example") == "accept local"
    rule(m, "allow", "friend.example", "--domain", firm)
    assert answer(m, f"out@{firm}", author="pat@friend.example", verified="pat@friend.example", finding="score") == "accept +1 local"
    assert [filed(m, "fred@example.org", "pat@post.example", to=to) for to in (f"boss@{firm}", None)] == ["Junk", "INBOX"]
    assert [event["reason"] for event in decisions(m, deliver(m, f"sales@{firm}", "pat@post.example"))] == ["blocked"]
    assert [tried(m, f"{name}@{firm}", "pat@post.example")[:2] for name in ("sales", "out")] == [("junk", "blocked"), ("refuse", "blocked")]
    assert "no mailbox to keep it" in decisions(m, at_port(m, f"out@{firm}")[1])[0]["why"]
    m.alias("add", "mixed@example.org", "fred", f"ann@{firm}", "x@far.example")
    assert "could not be refused" in rule(m, "test", "mixed@example.org", "--from", "pat@other.example", "--attachment", "a.iso")
    assert "not forwarded, because" in rule(m, "test", "mixed@example.org", "--from", "pat@other.example", "--score", "spam")
    m.alias("delete", "mixed@example.org")

    m.roost("domain", "delete", firm, "--purge", "--yes")
    m.roost("domain", "create", firm)
    assert m.json("rule", "list", "--domain", firm)["rules"] == []


def test_bad_input_changes_nothing(m, firm):
    file = pathlib.Path(m.dir, "senders.txt")
    file.write_bytes(b"\xef\xbb\xbf# spam\r\none.example\r\n\r\nnot an address\r\n")
    for words, cause in [(["block", "--file", file], "line 4: a sender has the form"), (["block", "fine.example", "a@b@c"], "operand 2"),
                         (["block", firm], "between your own users"), (["block", "example"], "between your own users"),
                         (["block", SUPPLIER], "not an IP address"), (["allow", "Executables"], "can only be refused"),
                         (["refuse", "archives"], "a kind is"), (["refuse", ".tar.gz"], "a kind is"), (["refuse", ".001"], "a kind is"),
                         (["remove", "one.example"], "neither allowed nor blocked"), (["remove", ".iso"], "no rule for .iso"),
                         *((["allow", "one.example", "--network", wide], "too wide") for wide in ("0.0.0.0/0", "10.0.0.0/19", "::/47", "::ffff:0:0/96")),
                         (["allow", "one.example", "--network", "127.0.0.1"], "loopback"), (["allow", "one.example", "--network", "mx.example"], "has the form"),
                         (["allow", "one.example", *(f"--network=192.0.2.{n}" for n in range(11))], "at most 10 networks")]:
        assert cause in rule(m, *words, "--domain", firm, status=1), words
    assert "between your own users" in rule(m, "block", firm, "--site", status=1)
    assert "no domain" in rule(m, "block", "one.example", "--domain", "unknown.example", status=1)
    assert "not for a user" in rule(m, "refuse", ".iso", "--user", "fred", status=1)
    assert "not for a user" in rule(m, "allow", "one.example", "--user", "fred", "--network", SUPPLIER, status=1)
    assert "choose --site" in rule(m, "block", "one.example", status=2)
    assert "no user, alias" in rule(m, "test", f"nobody@{firm}", "--from", "pat@post.example", status=1)
    assert m.json("rule", "list", "--domain", firm)["rules"] == []


def test_the_api_pages_a_long_list_and_keeps_each_administrator_to_their_domain(m, firm):
    senders = [f"s{n:03}@bulk.example" for n in range(230)]
    pathlib.Path(m.dir, "long.txt").write_text("\n".join(senders + senders[:5]))
    assert json.loads(rule(m, "block", "--file", f"{m.dir}/long.txt", "--domain", firm, "--json"))["count"] == 230
    admin, boss = (Api(f"127.0.0.1:{m.front.api}", basic(name, PASSWORD)) for name in ("admin", f"ann@{firm}"))
    admin.put(f"/domains/{firm}/admins/ann@{firm}")
    admin.post("/rules", {"action": "block", "value": "everywhere.example", "site": True})
    admin.post("/rules", {"action": "block", "value": "private.example", "domain": "example.org"})
    m.alias("add", f"team@{firm}", "fred", f"bob@{firm}")

    assert boss.post("/rules", {"action": "refuse", "value": "iso"})["rule"]["owner"] == firm
    boss.post("/rules", {"action": "refuse", "value": ".docm", "domain": firm})
    boss.post("/rules", {"action": "allow", "value": "b.example", "user": f"bob@{firm}"})
    boss.post("/rules", {"action": "block", "value": "a.example", "user": f"bob@{firm}"})
    assert [item["value"] for item in boss.items("/rules", user=f"bob@{firm}", limit=1)] == ["a.example", "b.example"]
    assert [item["value"] for item in boss.items("/rules", limit=100)] == [".docm", ".iso", *senders]
    assert [item["value"] for item in boss.items("/rules", q="S22", limit=3)] == senders[220:]
    everything = [(item["owner"], item["value"]) for item in admin.items("/rules", limit=77)]
    assert len(everything) == len(set(everything)) and {(None, "everywhere.example"), ("example.org", "private.example"), (firm, senders[-1])} <= set(everything)

    for scope in {"site": True}, {"domain": "example.org"}, {"user": "fred"}:
        boss.refused(403, "POST", "/rules", {"action": "allow", "value": "everywhere.example", **scope})
        query = {name: str(value).lower() for name, value in scope.items()}
        boss.refused(403, "DELETE", "/rules", value="private.example", **query)
        boss.refused(403, "GET", "/rules", **query)
    boss.refused(422, "GET", "/rules", after="example.org/0.a")
    boss.refused(403, "GET", "/rules/test", **{"to": "fred@example.org", "from": "pat@private.example"})
    results = boss.get("/rules/test", **{"to": f"team@{firm}", "from": "pat@private.example"})["recipients"]
    assert [(result["target"], result["outcome"]) for result in results] == [(f"bob@{firm}", "accept")]
    admin.refused(422, "POST", "/rules", {"action": "block", "value": "a.example"})

    boss.delete("/rules", value=senders[0])
    assert m.registry.get(f"rule-scope/{firm}")["senders"] == 229
    m.registry.put(f"rule-scope/{firm}", {"senders": 10000})
    m.wait_for_frontend()
    boss.refused(409, "POST", "/rules", {"action": "block", "value": "more.example"})
    m.registry.put(f"rule-scope/{firm}", {"senders": 200000})
    assert "at most 200000" in rule(m, "block", "more.example", "--domain", firm, status=1)


def test_a_footer_is_set_by_command_and_api_and_ends_with_its_domain(m, firm):
    file, route = pathlib.Path(m.dir, "notice.txt"), f"/domains/{firm}/footer"
    for content, cause in [(b" \n", "is empty"), (b"\xfc", "not in UTF-8"), (b"x" * 2001, "at most 2000 bytes"),
                           *((f"a{character}b".encode(), "control characters") for character in "\0\r\x1b\x9b")]:
        file.write_bytes(content)
        assert cause in rule(m, "footer", firm, "--file", file, status=1), content
    assert "no domain" in rule(m, "footer", "unknown.example", "--text", "Notice", status=1)
    assert "has no footer" in rule(m, "footer", firm)
    file.write_bytes("\ufeffMüller\r\n\r\nGmbH\r\n".encode())
    assert rule(m, "footer", firm.upper(), "--file", file) == rule(m, "footer", firm) == "Müller\n\nGmbH\n"

    admin, boss = (Api(f"127.0.0.1:{m.front.api}", basic(name, PASSWORD)) for name in ("admin", f"ann@{firm}"))
    admin.put(f"/domains/{firm}/admins/ann@{firm}")
    assert boss.put(route, {"text": "--One\nTwo"}) == boss.get(route) == {"domain": firm, "text": "--One\nTwo", "no_effect": None}
    boss.refused(422, "PUT", route, {"text": ""})
    boss.refused(403, "PUT", "/domains/example.org/footer", {"text": "Notice"})
    m.wait_for_frontend()
    assert m.ask("footer", f"Ann <ann@{firm.upper()}>") == "OK --One\nTwo"
    for field in f'"ann@{firm}" <fred@example.org>', f"ann@sub.{firm}", "<", "":
        assert m.ask("footer", field).startswith("NOTFOUND")
    boss.delete(route)
    assert boss.get(route)["text"] is None

    m.roost("domain", "create", gone := f"gone.{firm}")
    rule(m, "footer", gone, "--text", "Notice")
    m.roost("domain", "delete", gone)
    m.roost("domain", "create", gone)
    assert "has no footer" in rule(m, "footer", gone)
