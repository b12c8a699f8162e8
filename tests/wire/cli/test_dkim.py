"""The DKIM keys in the registry: `roost dkim`, and the map that gives them to the signer."""
import base64
import contextlib
import json
import subprocess
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from dns_site import DnsSite
from fixtures import with_rules
from roost import PASSWORD, ROOST, reload, wait_for
from signed_dns import quoted

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
LENIENT = {"strict_accounts": None}  # a user brings a new domain along


@pytest.fixture(scope="module")
def m(request):
    m = DnsSite(limits=NAMING, rules=getattr(request, "param", None)).open(**NAMING)
    yield m
    m.close()


def keys(m, domain):
    return {key["state"]: key for key in m.roost("dkim", "show", domain, "--json").json()["keys"]}


def record_of(key):
    der = key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return "v=DKIM1; k=rsa; p=" + base64.b64encode(der).decode()


def assert_signs(m, domain, key):
    """The signer gets the private half of the listed KEY."""
    reply = wait_for(lambda: (reply := m.ask_locally("dkim", domain)).startswith(f"OK {key['selector']} ") and reply, "the key at the frontend")
    assert record_of(serialization.load_pem_private_key(reply.split(" ", 2)[2].encode(), None)) == key["value"]


def write_key(path, key, password=None):
    encryption = serialization.BestAvailableEncryption(password) if password else serialization.NoEncryption()
    path.write_bytes(key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, encryption))
    return str(path)


def test_each_domain_has_its_own_key_which_only_the_signer_gets(m):
    for domain in "one.example", "bücher.example":
        m.roost("domain", "create", domain)
    one, other = keys(m, "one.example")["active"], keys(m, "bücher.example")["active"]
    assert one["value"] != other["value"] and one["name"] == f"{one['selector']}._domainkey.one.example."
    assert_signs(m, "ONE.example", one)
    assert_signs(m, "bücher.example", other)
    for name in "sub.one.example", "foreign.example", "a b", "":
        assert m.ask_locally("dkim", name) == "NOTFOUND"
    assert m.ask_locally("recipients", f"roost-probe={0:032}@one.example") == "NOTFOUND"
    assert m.ask("dkim", "one.example").startswith("PERM ")
    signer = m.front.values["dkim_signer"]
    for account in "nobody", "no-such-account":
        reload(m.front, dkim_signer=account)
        assert m.ask_locally("dkim", "one.example").startswith("PERM ")
    reload(m.front, dkim_signer=signer)
    assert_signs(m, "one.example", one)


@pytest.mark.slow
def test_a_new_key_signs_only_when_its_record_is_published(m):
    m.roost("domain", "create", "turn.example")
    assert "no key of turn.example is waiting" in m.roost("dkim", "activate", "turn.example", status=1)
    printed = m.roost("dkim", "rotate", "turn.example")
    assert m.roost("dkim", "rotate", "turn.example") == printed
    old, new = (keys(m, "turn.example")[state] for state in ("active", "waiting"))
    assert "is missing" in m.roost("dkim", "activate", "turn.example", status=1)
    m.dns.set(new["name"], "TXT", quoted(old["value"]))
    assert "is different" in m.roost("dkim", "activate", "turn.example", status=1)
    m.publish(printed)
    with m.dns.failing("turn.example", "servfail"):
        assert "cannot check" in m.roost("dkim", "activate", "turn.example", status=1)
    assert_signs(m, "turn.example", old)
    m.roost("dkim", "activate", "turn.example")
    assert_signs(m, "turn.example", new)
    assert {state: key["value"] for state, key in keys(m, "turn.example").items()} == {"active": new["value"], "retired": old["value"]}

    record = m.registry.get("dkim/turn.example")
    assert json.dumps(record).count("BEGIN PRIVATE KEY") == 1
    record["retired"][0]["since"] -= 15 * 86400
    m.registry.put("dkim/turn.example", record)
    assert list(keys(m, "turn.example")) == ["active"]


@with_rules(LENIENT, "m")
def test_a_domain_that_comes_with_its_first_user_gets_a_key(m):
    subprocess.run([ROOST, "user", "create", "ann@added.example", "-C", m.config], input=PASSWORD + "\n", text=True, check=True, timeout=90)
    assert_signs(m, "added.example", keys(m, "added.example")["active"])


@pytest.mark.slow
def test_import(m, tmp_path):
    m.roost("domain", "create", "moved.example")
    own, key = keys(m, "moved.example")["active"], rsa.generate_private_key(65537, 1024)
    good = write_key(tmp_path / "good", key)
    subprocess.run(["openssl", "genrsa", "-out", tmp_path / "short", "768"], check=True, capture_output=True)
    (tmp_path / "empty").touch()
    (tmp_path / "huge").write_text("x" * 20000)
    for path, selector, problem in ((write_key(tmp_path / "locked", key, b"secret"), "a", "without a passphrase"), (tmp_path / "empty", "a", "not a private key"),
                                    (write_key(tmp_path / "curve", ec.generate_private_key(ec.SECP256R1())), "a", "must be an RSA key"),
                                    (tmp_path / "short", "a", "1024 to 4096"), (tmp_path / "huge", "a", "huge"),
                                    (good, "a b", "a selector is"), (good, "a;h=x", "a selector is"), (good, own["selector"].upper(), "choose another selector")):
        assert problem in m.roost("dkim", "import", "moved.example", "--key", str(path), "--selector", selector, status=1)
    assert "no domain" in m.roost("dkim", "import", "absent.example", "--key", good, "--selector", "mail", status=1)
    printed = m.roost("dkim", "import", "moved.example", "--key", good, "--selector", "mail")
    assert_signs(m, "moved.example", own)
    printed += m.roost("dkim", "activate", "moved.example", "--force")
    assert_signs(m, "moved.example", {"selector": "mail", "value": record_of(key)})

    audit = m.roost("audit", "--json").json()
    assert "roost dkim import" in json.dumps(audit)
    secret = m.ask_locally("dkim", "moved.example").splitlines()[6]
    assert secret not in printed + json.dumps(audit) + "".join(d.all_logs() for d in (m.front, m.mupdate, m.first))


def test_domains_without_a_key_can_share_an_imported_one(m, tmp_path):
    m.roost("domain", "create", "keyed.example")
    own, key = keys(m, "keyed.example"), rsa.generate_private_key(65537, 1024)
    for name in "a.example", "b.example":
        m.registry.put(f"domain/{name}", {"created": 1})
    assert "has no key" in m.roost("dkim", "show", "a.example")
    m.roost("dkim", "import", "--key", write_key(tmp_path / "key", key), "--selector", "roost")
    m.registry.put("domain/c.example", {"created": 1})
    m.roost("dkim", "create")
    for name in "a.example", "b.example":
        assert_signs(m, name, {"selector": "roost", "value": record_of(key)})
    assert keys(m, "keyed.example") == own and keys(m, "c.example")["active"]["value"] != record_of(key)


@pytest.mark.slow
@with_rules(LENIENT, "m")
def test_the_status_warns_while_a_domain_has_no_key(m):
    def warnings():
        return [problem["text"] for problem in m.roost("status", "--json").json()["health"]["problems"] if problem["kind"] == "dkim_key_missing"]

    m.roost("dkim", "create")
    wait_for(lambda: warnings() == [], "no warning")
    m.add_user("bea@unsigned.example")
    wait_for(lambda: warnings() == ["The mail of unsigned.example is not signed: it has no DKIM key"], "the warning")
    m.registry.put("domain/zero.example", {"created": 1})
    wait_for(lambda: "2 domains, such as unsigned.example" in "".join(warnings()), "the warning about both")
    signer = m.front.values["dkim_signer"]
    reload(m.front, dkim_signer=None)
    without_signer = warnings()
    reload(m.front, dkim_signer=signer)
    assert without_signer == []
    m.roost("dkim", "create")
    wait_for(lambda: warnings() == [], "the end of the warning")


@pytest.mark.slow
def test_the_next_owner_of_a_name_inherits_no_key(m):
    m.roost("domain", "create", "sold.example")
    m.roost("dkim", "rotate", "sold.example")
    first = keys(m, "sold.example")
    m.roost("domain", "delete", "sold.example")
    assert m.registry.get("dkim/sold.example") is None
    m.roost("domain", "create", "sold.example")
    [second] = keys(m, "sold.example").values()
    assert second["value"] not in [key["value"] for key in first.values()]
    assert_signs(m, "sold.example", second)

    m.registry.put("domain/sold.example", {"created": 1})  # release 0.3.0 has deleted and created it
    wait_for(lambda: m.ask_locally("dkim", "sold.example") == "NOTFOUND", "the end of the key")
    assert keys(m, "sold.example") == {}


def test_the_api_manages_keys_and_shows_no_private_one(m, tmp_path):
    key, path = rsa.generate_private_key(65537, 1024), "/domains/api.example/dkim"
    write_key(tmp_path / "key", key)
    pem = (tmp_path / "key").read_text()
    m.api.post("/domains", {"name": "api.example"})
    [first] = m.api.get(path)["items"]
    assert m.api.post(path)["items"] == [first]
    assert m.api.request("POST", path + "/import", {"selector": "mail", "private_key": pem[:200]}).status == 422
    replies = [m.api.post(path + "/import", {"selector": "mail", "private_key": pem}), m.api.post(path + "/rotate")]
    assert [(key["selector"], key["state"]) for key in replies[1]["items"]] == [(first["selector"], "active"), ("mail", "waiting")]
    assert m.api.request("POST", path + "/activate", {}).status == 422
    m.publish(m.roost("dkim", "show", "api.example"))
    replies.append(m.api.post(path + "/activate", {}))
    assert_signs(m, "api.example", {"selector": "mail", "value": record_of(key)})
    check = m.api.get("/domains/api.example/dns/check")
    assert {r["name"] for r in check["items"] if r["state"] == "right"} == {key["name"] for key in replies[2]["items"]} and check["missing"] > 0

    audit = json.dumps(m.registry.all("audit"))
    assert "importDkimKey" in audit and pem.splitlines()[1] not in audit + json.dumps(replies) + m.front.all_logs()
    assert "PRIVATE" not in audit + json.dumps(replies)


@pytest.mark.slow
@pytest.mark.older_layout("older")
@pytest.mark.parametrize("layout", ["default", "older"])
def test_only_the_secret_decrypts_new_keys(layout):
    def set_secret(secret, is_right):
        Path(m.config).write_text(f"{commands}dkim_secret: {secret}\n")
        reload(m.front, dkim_secret=secret)
        wait_for(lambda: ("dkim_key_unreadable" not in json.dumps(m.roost("status", "--json").json())) == is_right, "the status")

    old, new = "o" * 32, "n" * 32
    with contextlib.closing(DnsSite(limits=NAMING).open(**NAMING, dkim_secret=old)) as m:
        m.roost("domain", "create", "plain.example")
        wait_for(lambda: "dkim_key_unencrypted" in json.dumps(m.roost("status", "--json").json()), "the notice")
        commands = Path(m.config).read_text()
        set_secret(old, True)
        m.roost("domain", "create", "command.example")
        m.api.post("/domains", {"name": "api.example"})
        for domain in "plain.example", "command.example", "api.example":
            assert ("PRIVATE KEY" in json.dumps(m.registry.get(f"dkim/{domain}"))) == (domain == "plain.example")
            assert_signs(m, domain, keys(m, domain)["active"])
            assert m.ask("dkim", domain).startswith("PERM ")
        m.roost("dkim", "rotate", "plain.example")
        m.roost("dkim", "activate", "plain.example", "--force")
        assert "PRIVATE KEY" not in json.dumps(m.registry.get("dkim/plain.example"))

        m.roost("dkim", "rotate", "api.example")
        set_secret(new, False)
        assert "does not decrypt" in m.roost("dkim", "activate", "api.example", "--force", status=1)
        m.roost("dkim", "rotate", "api.example")
        assert m.ask_locally("dkim", "api.example") == "TEMP dkim_secret does not open the key of this domain"
        set_secret(f"{new} {old}", True)
        assert_signs(m, "plain.example", keys(m, "plain.example")["active"])
        assert {state: key["encryption"] for state, key in keys(m, "api.example").items()} == {"active": "older", "waiting": "current"}
        assert "dkim_key_" not in json.dumps(m.roost("status", "--json").json())
        Path(m.config).write_text(commands)
        assert "are encrypted" in m.roost("dkim", "rotate", "plain.example", status=1)


@pytest.mark.slow
def test_encrypted_keys_after_a_second_import_and_with_a_reused_domain(tmp_path):
    secret, key = "s" * 32, rsa.generate_private_key(65537, 1024)
    import_key = "dkim", "import", "old.example", "--key", write_key(tmp_path / "key", key), "--selector", "mail"
    with contextlib.closing(DnsSite(limits=NAMING).open(**NAMING, dkim_secret=secret)) as m:
        m.roost("domain", "create", "old.example")
        m.roost(*import_key)
        m.roost("dkim", "activate", "old.example", "--force")
        assert keys(m, "old.example")["active"]["encryption"] == "none"
        with open(m.config, "a") as commands:
            commands.write(f"dkim_secret: {secret}\n")
        m.roost(*import_key)
        assert "PRIVATE KEY" not in json.dumps(m.registry.get("dkim/old.example"))
        assert_signs(m, "old.example", {"selector": "mail", "value": record_of(key)})

        m.roost("domain", "delete", "old.example")
        wait_for(lambda: m.ask_locally("dkim", "old.example") == "NOTFOUND", "the deletion at the frontend")
        m.roost("domain", "create", "old.example")
        (new,) = keys(m, "old.example").values()
        assert new["encryption"] == "current" and new["value"] != record_of(key)
        assert_signs(m, "old.example", new)


@pytest.mark.smoke
@pytest.mark.parametrize("key", ["dkim_secret", "ticket_key"])
def test_each_word_of_a_secret_must_be_long(m, key, tmp_path):
    path = tmp_path / "login.conf"
    values = {**m.front.login.values, key: f"{'a' * 32} {'b' * 31}"}
    path.write_text("".join(f"{name}: {value}\n" for name, value in values.items()))
    done = subprocess.run([ROOST, "config", "check", path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    assert done.returncode != 0 and f"{key}: each word needs at least 32" in done.stdout and "b" * 31 not in done.stdout
