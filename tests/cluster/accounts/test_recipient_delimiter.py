"""Details after other characters than '+': deliveries, the MTA's maps, Sieve and JMAP (docs/reference/addresses.md)."""
import contextlib

import pytest

import registry
from addresses import AliasSite
from jmap import Client
from mta import Smtp
from probed_mta import look_up
from roost import free_port, reload, roost, wait_for
from sending import Sender, parse

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org", "recipient_delimiter": "+-"}
FILE_BY_DETAIL = """require ["envelope", "subaddress", "variables", "fileinto", "mailbox"];
    if envelope :user :matches "to" "*" { set "name" "${1}"; }
    if envelope :detail :matches "to" "*" { fileinto :create "${name}=${1}"; }"""


@pytest.fixture(scope="module", name="m")
def cluster():
    mta = Smtp()
    m = AliasSite(users=(), backends={"backenda": ["backenda1"]}, limits={**KEYS, "smtp_backend": "host", "smtp_host": mta.address}, sieve=True)
    m.companions.append(mta)
    m.mta = mta
    m.open({}, web=True, socketmap_splits_aliases="yes", **KEYS)
    m.roost("domain", "create", "twin.example")
    for user in "anna", "anna-lena", "anna-gone", "anna-old", "anna-off", "bob", "cleo", "bob@twin.example":
        m.create_account(user)
    m.roost("user", "delete", "anna-gone")
    m.roost("user", "rename", "anna-old", "olga")
    m.roost("user", "disable", "anna-off")
    m.alias("add", "sales@example.org", "anna", "bob")
    m.alias("add", "sales-eu@example.org", "cleo")
    m.alias("add", "@twin.example", "@example.org")
    registry.wait_for_copies(m)
    yield m
    m.stop()


def activate(m, user, script):
    m.roost("sieve", "put", user, "test", "-", "--activate", text=script)


def delivered(m, address):
    message, [(code, text)] = m.send(address)
    assert code == 250, text
    return message


def recipient_at(front, address):
    return look_up(front.values["socketmap_listen"], "recipients", address)


def test_the_longest_name_receives_and_sends(m):
    owners = {"anna-shop": "anna", "Anna-Shop-2+x": "anna", "anna-lenas": "anna", "anna-lena": "anna-lena", "anna-lena+x": "anna-lena",
              "Anna-Lena-shop": "anna-lena", "sales-eu": "cleo", "sales-eu-x": "cleo"}
    owners = {f"{name}@example.org": user for name, user in owners.items()}
    owners |= {"anna-lena-x@twin.example": "anna-lena", "anna-x@twin.example": "anna", "bob-x@twin.example": "bob@twin.example"}
    for address, user in owners.items():
        message = delivered(m, address)
        assert (m.copies(message, f"user/{user}"), m.ask("senders", address)) == (1, f"OK {user}"), address
        assert m.ask("recipients", address) == f"OK {address}" and m.ask("aliases", address) == "NOTFOUND"
    with open(m.config, "a") as config:
        config.write("recipient_delimiter: +-\n")
    assert "anna-lena" in m.roost("user", "list", "--search", "anna-lena-shop@example.org")
    assert m.copies(m.send("anna-off@example.org")[0], "user/anna") == 0

    m.roost("folder", "create", "news")
    m.roost("acl", "set", "news", "anyone", "post")
    unknown = [f"{name}@example.org" for name in ("anna-gone", "Anna-Gone-x", "anna-old", "anna-old+x", "nobody-x", "-news", "anna_shop")]
    for address in *unknown, "anna-gone@twin.example":
        assert (m.codes(address), m.ask("recipients", address), m.ask("senders", address)) == ([550], "NOTFOUND", "NOTFOUND"), address
    assert m.copies(delivered(m, "+news@example.org"), "news") == 1

    m.alias("add", "@example.org", "cleo")
    for name, user in ("anna-gone", "cleo"), ("nobody-x", "cleo"), ("anna-x", "anna"):
        assert m.copies(delivered(m, f"{name}@example.org"), f"user/{user}") == 1
    m.alias("delete", "@example.org")


def test_folders_and_scripts_get_the_detail(m):
    m.roost("folder", "create", "--user", "bob", "my-shop")
    m.roost("acl", "set", "--user", "bob", "my-shop", "anyone", "post")
    assert m.copies(delivered(m, "bob-my-shop@example.org"), "user/bob/my-shop") == 1

    for user in "anna-lena", "cleo":
        activate(m, user, FILE_BY_DETAIL)
    for name, mailbox in [("anna-lena", "anna-lena"), ("anna-lena-a-b", "anna-lena/anna-lena=a-b"), ("anna-lena+c-d", "anna-lena/anna-lena=c-d"),
                          ("sales-eu", "cleo"), ("sales-eu-x", "cleo/sales-eu=x")]:
        assert m.copies(delivered(m, f"{name}@example.org"), f"user/{mailbox}") == 1, name

    targets = wait_for(lambda: m.ask("aliases", "sales-my-shop@example.org").partition("OK ")[2], "the alias is split").split(",")
    message, replies = m.send(*targets)
    assert [code for code, _ in replies] == [250, 250] and m.copies(message, "user/anna") == m.copies(message, "user/bob/my-shop") == 1


def test_nobody_sends_under_a_longer_name(m):
    with contextlib.closing(Client(m.front, "anna")) as anna:
        s = Sender(m, anna)
        for name in "anna-lena", "anna-lena-x", "anna-gone", "anna-old-x", "sales-eu-x", "bob-x":
            assert s.refusal(s.draft(From=f"{name}@example.org"))["type"] == "forbiddenFrom", name
        for name in "anna-shop", "sales-x":
            s.submit(s.draft(From=f"{name}@example.org"))
        assert len(s.wait_for_mail(2)) == 2

    def author_of_reply(arguments, to):
        activate(m, "anna", f'require "vacation"; vacation {arguments} "Away";')
        before = len(m.mta.mails())
        m.send("anna-shop@example.org", message=f"Message-ID: <{before}@test>\r\nTo: {to}\r\n\r\ntext\r\n".encode())
        return parse(wait_for(lambda: m.mta.mails()[before:], "the reply")[0].text)["From"]

    assert "anna-shop@" in author_of_reply(':handle "1"', "anna-lena@example.org, anna-shop@example.org")
    assert "anna-away@" in author_of_reply(':from "anna-away@example.org"', "anna@example.org")
    assert "bob" not in author_of_reply(':from "bob-away@example.org"', "anna@example.org")


def test_mail_waits_while_frontends_disagree(m):
    other = m.add_frontend({**KEYS, "recipient_delimiter": "+", "socketmap_listen": f"127.0.0.1:{free_port()}"})
    for front in other, m.front:
        wait_for(lambda: recipient_at(front, "anna-shop@example.org").startswith("TEMP"), "the address is deferred")
        assert all(recipient_at(front, f"{name}@example.org").startswith("OK") for name in ("anna+shop", "anna-lena"))
    reload(other, recipient_delimiter="+-")
    for front in other, m.front:
        wait_for(lambda: recipient_at(front, "anna-shop@example.org").startswith("OK"), "the address is accepted")

    other.values["recipient_delimiter"] = "-"
    other.write()
    assert "recipient_delimiter: must include +" in roost("config", "check", other.own_config(), status=1)
