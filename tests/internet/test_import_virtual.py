"""`roost import-site` against Postfix itself. An old Postfix delivers by a table, and a new one to Roost, which has imported that table.
Each address must end in the same mailboxes and outside addresses, with the same number of copies, unless the import has named it."""
import contextlib
import itertools
import random
import re
import smtplib

import pytest

import internet
from addresses import AliasSite
from plain_postfix import PlainPostfix
from registry import wait_for_copies
from roost import SEED, free_port, status, wait_for

MAIN, SECOND, TWIN, HOST = "example.org", "example.com", "twin.example", "old.example.org"
SYSTEM_USERS = ["ann", "bob", "cy", "ann-lena"]
PARTNERS = [f"p{n}@{SECOND}" for n in range(12)]
USERS = [*(f"{name}@{MAIN}" for name in SYSTEM_USERS), f"dan@{SECOND}", f"eve@{SECOND}"]
PLAIN_USERS = [user for user in USERS if "-" not in user]  # Postfix gives the mail for ann-lena-shop to ann
ALIASES = ["info", "sales", "team"]
UNKNOWN = "anyothername"  # stands in the report for the names that only a catch-all receives
SENDER = "pat@sender.example"
KEYS = {"virtdomains": "userid", "defaultdomain": MAIN, "recipient_delimiter": "+-"}
NUMBERS = itertools.count()

# In the first two, the main domain's users are virtual. All are also system accounts.
LAYOUTS = [{"myorigin": "$myhostname"}, {"myorigin": MAIN}, {"myorigin": "$mydomain", "mydestination": "$myhostname, localhost, $mydomain"}]


@pytest.fixture(scope="module", name="m")
def cluster():
    if reason := internet.obstacle():
        pytest.skip(reason)
    port = free_port()
    m = AliasSite(users=(), sieve=True, limits={**KEYS, "smtp_backend": "host", "smtp_host": f"127.0.0.1:{port}"})
    m.open({}, socketmap_splits_aliases="yes", **KEYS)
    with open(m.config, "a") as f:
        f.write(f"recipient_delimiter: {KEYS['recipient_delimiter']}\n")
    for domain in MAIN, SECOND, TWIN:
        m.roost("domain", "create", domain)
    for user in USERS + PARTNERS:
        m.roost("user", "create", user, "--no-password")
    maps = f"socketmap:inet:127.0.0.1:{m.socketmap}"
    m.postfix = PlainPostfix({"myhostname": "mail.example.org", "mydestination": "localhost", "recipient_delimiter": "+-", "virtual_mailbox_domains": f"{maps}:domains",
                              "virtual_mailbox_maps": f"{maps}:recipients", "virtual_alias_maps": f"{maps}:aliases",
                              "virtual_transport": f"lmtp:inet:[127.0.0.1]:{m.front.lmtp}"}, port=port)
    with contextlib.closing(m.postfix):
        yield m
    m.stop()


def send(postfix, addresses):
    """One message for each address. Returns the addresses by subject, and the fates so far."""
    subjects, fates = {}, {address: [] for address in addresses}
    for address in addresses:
        subjects[subject := f"trial{next(NUMBERS)}x"] = address
        with smtplib.SMTP("127.0.0.1", postfix.port, "sender.example", timeout=60) as smtp:
            try:
                smtp.sendmail(SENDER, address, f"From: {SENDER}\r\nMessage-ID: <{subject}@test>\r\nSubject: {subject}\r\n\r\ntext\r\n")
            except smtplib.SMTPRecipientsRefused as e:
                fates[address].append("refused" if e.recipients[address][0] >= 500 else "deferred")
            except smtplib.SMTPDataError as e:
                fates[address].append("refused" if e.smtp_code >= 500 else "deferred")
    return subjects, fates


def add_files(postfix, subjects, fates):
    """Postfix passes a message's detail on to other sites, and Roost does not."""
    for box, mail in postfix.take_mail():
        address = subjects[re.search(r"trial\d+x", mail.as_string())[0]]
        to = re.sub("[+-]detail@", "@", mail["Delivered-To"].lower()) if box == "outside" else box if "@" in box else f"{box}@{MAIN}"
        fates[address].append("refused" if to == SENDER else to)


def summary(fates):
    """A bounce counts only if nobody has the message."""
    return {address: sorted(end for end in ends if end != "refused") or ["refused" if ends else "discarded"] for address, ends in fates.items()}


def fates_in_postfix(old, addresses):
    subjects, fates = send(old, addresses)
    wait_for(lambda: (before := old.log()) and old.is_idle() and old.is_idle() and old.log() == before, "the old Postfix has delivered all", 120)
    add_files(old, subjects, fates)
    return summary(fates)


def fates_in_roost(m, addresses):
    def is_at_rest():
        before = m.postfix.log()
        return m.postfix.is_idle() and status(m.members["backenda1"])["outbox_jobs"] == 0 and m.postfix.is_idle() and m.postfix.log() == before

    subjects, fates = send(m.postfix, addresses)
    wait_for(lambda: is_at_rest() and is_at_rest(), "all copies have arrived", 120)
    add_files(m.postfix, subjects, fates)
    with m.imap("admin", member=m.front) as admin:
        for user in USERS + PARTNERS:
            if admin.select("user/" + user.removesuffix(f"@{MAIN}"))[1] != [b"0"]:
                for subject in re.findall(r"trial\d+x", str(admin.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))):
                    if subject in subjects:
                        fates[subjects[subject]].append(user)
    return summary(fates)


def compare(m, folder, layout, virtual, aliases, addresses, users=USERS):
    """Returns the fates before and after the move, and the report."""
    domains = [SECOND] + [MAIN] * ("mydestination" not in layout)
    mailboxes = "".join(f"{user} {user.removesuffix('@' + MAIN)}/\n" for user in users + PARTNERS)
    virtual = f"{TWIN} anything\nmarker@{SECOND} dan@{SECOND}\n{virtual}"
    settings = {"myhostname": HOST, "recipient_delimiter": "+-", "virtual_alias_maps": "hash:/etc/postfix/virtual", "virtual_mailbox_maps": "hash:/etc/postfix/mailboxes",
                "virtual_mailbox_domains": " ".join(domains), "smtpd_reject_unlisted_recipient": "yes", **layout}
    aliases = f"devnull: /dev/null\n{aliases}"
    with contextlib.closing(PlainPostfix(settings, virtual, mailboxes, aliases, SYSTEM_USERS)) as old:
        before = fates_in_postfix(old, addresses)
        files = {"virtual": virtual, "aliases": aliases, "mailboxes": mailboxes, "postconf": old.postconf()}
    for name, text in files.items():
        (folder / name).write_text(text)
    options = ["--virtual", folder / "virtual", "--virtual", folder / "aliases", "--users", folder / "mailboxes", "--postconf", folder / "postconf"]
    for alias in {row["alias"] for row in m.json("alias", "list")["aliases"]}:
        m.roost("alias", "delete", alias)
    options += ["--overwrite", "--allow-removals"]
    planned = m.json("import-site", *options, "--dry-run", status=None)
    report = m.json("import-site", *options, status=None)
    print(layout, virtual, aliases, *report["items"], *report["decisions"], sep="\n")
    wait_for_copies(m)
    return before, fates_in_roost(m, addresses), report, planned


@pytest.fixture(scope="module", name="folder")
def sources(tmp_path_factory):
    """Each import follows the same files, and so removes the forwarding of the one before."""
    return tmp_path_factory.mktemp("sources")


def addresses_of(names):
    return [f"{name}{detail}@{domain}" for name, domain in (address.split("@") for address in names) for detail in ("", "+detail", "-detail")]


@pytest.mark.parametrize("layout", LAYOUTS[::2], ids=["virtual", "system"])
def test_a_usual_table_is_the_same_and_only_a_lost_detail_is_named(m, folder, layout):
    virtual = f"""@{TWIN} @{SECOND}
        info@{MAIN} ann@localhost
        sales@{MAIN} bob@{HOST}, team@{SECOND}, office@far.example
        team@{SECOND} dan@{SECOND}, Eve@{SECOND}
        noreply@{MAIN} devnull@localhost
        postmaster@{MAIN} postmaster@localhost
        cy@{MAIN} cy@{MAIN}, cy@far.example
        eve@{SECOND} eve@far.example
        shop@{SECOND} bob-shop@{MAIN}
        """.replace("\n        ", "\n")
    virtual += "".join(f"{user} {', '.join(PARTNERS[:3])}\n" for user in PARTNERS[:3])
    names = [*re.findall(r"(?m)^\w+@\S+", virtual), *USERS[:2], f"dan@{TWIN}", f"team@{TWIN}", f"{UNKNOWN}@{TWIN}", f"{UNKNOWN}@{MAIN}"]
    before, after, report, planned = compare(m, folder, layout, virtual, "postmaster: root\nroot: ann\n", addresses_of(names), PLAIN_USERS)
    assert before[f"info@{MAIN}"] == [f"ann@{MAIN}"] and before[f"noreply@{MAIN}"] == ["discarded"] and before[PARTNERS[0]] == PARTNERS[:3]
    assert after == before
    assert report["failed"] == 0
    assert [d["subject"] for d in report["decisions"]] == [d["subject"] for d in planned["decisions"]] == ["shop@example.com"]
    assert report["outside_domains"] == [{"domain": "far.example"}]


def test_many_partners_get_one_copy_each(m, folder):
    virtual = "".join(f"{user} {', '.join(PARTNERS)}\n" for user in PARTNERS)
    before, after, report, _ = compare(m, folder, LAYOUTS[0], virtual, "", [PARTNERS[0], PARTNERS[-1]], PLAIN_USERS)
    assert after == before == {PARTNERS[0]: sorted(PARTNERS), PARTNERS[-1]: sorted(PARTNERS)}
    assert (report["failed"], report["decisions"]) == (0, [])


def random_tables(choices):
    named = [f"{name}@{domain}" for name in ALIASES for domain in (MAIN, SECOND)]
    names = choices.sample(named, choices.randint(2, 5)) + choices.sample(USERS, choices.randint(1, 4))
    names += choices.sample([f"@{MAIN}", f"@{SECOND}", f"info@{TWIN}", "info", "team", "bob"], choices.randint(0, 2))

    def target(name):
        user = choices.choice(SYSTEM_USERS)
        usual = [choices.choice(USERS), choices.choice(names).strip("@"), f"out{choices.randint(1, 3)}@far.example", name if name in USERS else choices.choice(USERS)]
        rare = [f"{user}@localhost", f"{user}@{HOST}", user, "devnull@localhost", f"{user}+tag@{MAIN}", f"{user}-tag@{MAIN}", f"{user.upper()}@{MAIN}",
                f"dan@{TWIN}", f"gone@{SECOND}", "staff@localhost"]
        return choices.choice(usual if choices.random() < 0.75 else rare)

    lines = [f"{name} {', '.join(target(name) for _ in range(choices.randint(1, 3)))}\n" for name in names]
    lines += [f"{user} {user}\n" for user in USERS if choices.random() < 0.5]
    lines += [f"@{TWIN} @{choices.choice([MAIN, SECOND])}\n"] * choices.randint(0, 1)
    return "".join(lines), f"staff: {', '.join(choices.sample(SYSTEM_USERS, 2))}\n"


@pytest.mark.parametrize("number", range(6))
def test_each_address_is_the_same_or_named(m, folder, number):
    choices = random.Random(f"{SEED} {number}")
    virtual, aliases = random_tables(choices)
    names = [f"{name}@{domain}" for name in (*SYSTEM_USERS, "dan", "eve", *ALIASES, UNKNOWN) for domain in (MAIN, SECOND, TWIN)]
    addresses = [address for address in addresses_of(names) if "detail" not in address or choices.random() < 0.4]
    before, after, report, planned = compare(m, folder, LAYOUTS[number % len(LAYOUTS)], virtual, aliases, addresses)
    named = {row["subject"] for row in report["decisions"] if row["outcome"] == "differs"}
    known = {*USERS, *re.findall(r"(?m)^\S+@\S+", virtual)}
    bare = {f"{name}@{MAIN}" for name in re.findall(r"(?m)^(\w+) ", virtual)}
    twin_of = "".join(re.findall(f"(?m)^@{TWIN} @(.*)", virtual))

    def is_named(address):
        name, detail, domain = re.fullmatch("(.*?)([+-]detail|)@(.*)", address).groups()
        spellings = {f"{name}@{domain}", f"{name}@{twin_of if domain == TWIN else domain}"}
        if spellings & bare and before[f"{name}@{domain}"] == ["refused"]:
            return True  # an entry without a domain has served only the old host's names, and now serves the main domain
        if "-" in name and detail and before[address] == ["refused"]:
            return True  # Postfix has split the name itself
        name = name if spellings & (known | bare) or f"{name}@{domain}" in named else UNKNOWN
        return bool({f"{name}@{domain}", f"{name}{detail}@{domain}"} & named)

    differing = {address: (before[address], after[address]) for address in addresses if before[address] != after[address]}
    print(f"seed {SEED}: {len(differing)} of {len(addresses)} differ")
    assert {address: fates for address, fates in differing.items() if not is_named(address)} == {}
    assert {address: after[address] for address in named & set(addresses) - set(differing) - bare} == {}, "these are named without a reason"
    assert planned["decisions"] == report["decisions"]
