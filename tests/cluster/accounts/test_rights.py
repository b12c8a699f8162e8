"""The full matrix of access rights: each command that names or uses a mailbox, with each right alone, all but one, none and all. On a backend, and
through a frontend with the mailbox on the server of the users' INBOXes and on another. What each command needs was written from the RFCs.

Bob works in mailboxes of Alice's, one for each set of rights. A mailbox that he may not know of has to be answered as one that is not there."""
import re
from collections import namedtuple

import pytest

from roost import Murder

RIGHTS = "lrswipkxtean"
SETS = {"none": "", "all": RIGHTS, **{f"only-{r}": r for r in RIGHTS}, **{f"but-{r}": RIGHTS.replace(r, "") for r in RIGHTS}}
TEXT = b"Subject: x\r\n\r\ntext\r\n"
LITERAL = "{%d+}\r\n%s" % (len(TEXT), TEXT.decode())
MESSAGES = 8  # in each mailbox; two places take some from the same ones
MISSING = "missing"

# ALL of these rights, and one of ANY. UNDO: what the administrator does where it was done.
Row = namedtuple("Row", "rfc all any command undo", defaults=("",))

NAMED = [
    Row("RFC 4314 section 4", "r", "", "EXAMINE {box}"),
    Row("RFC 4314 section 4", "r", "", "SELECT {box}"),
    Row("RFC 4314 section 4", "r", "", "STATUS {box} (MESSAGES UIDNEXT)"),
    Row("RFC 8474 section 4.3", "r", "", "STATUS {box} (MAILBOXID)"),
    Row("RFC 4314 section 4", "", "lrikxa", "MYRIGHTS {box}"),
    Row("RFC 4314 section 4", "a", "", "GETACL {box}"),
    Row("RFC 4314 section 4", "a", "", "LISTRIGHTS {box} carol"),
    Row("RFC 4314 section 4", "a", "", "SETACL {box} carol lr"),
    Row("RFC 4314 section 4", "a", "", "DELETEACL {box} carol"),
    Row("RFC 4314 section 4", "i", "", "APPEND {box} " + LITERAL),
    Row("RFC 4314 section 4", "", "", "SUBSCRIBE {box}"),
    Row("RFC 4314 section 4", "", "", "UNSUBSCRIBE {box}"),
    Row("RFC 9208 section 4.1", "r", "", "GETQUOTAROOT {box}"),
    Row("RFC 9208 section 4.1", "r", "", "GETQUOTA {box}"),
    Row("RFC 5464 section 3.3", "l", "rswip", "GETMETADATA {box} /private/comment"),
    Row("RFC 5464 section 3.3", "l", "rswip", 'SETMETADATA {box} (/private/comment "x")'),
    Row("RFC 4467 section 7", "", "lrikxa", "RESETKEY {box} INTERNAL"),
    # Within its owner's tree; where it gets another owner the manual asks for the right "a", too.
    Row("RFC 4314 section 4", "x", "", 'RENAME {box} "Other Users/alice/{place}/new-{set}"', "RENAME user/alice/{place}/new-{set} {admin}"),
    Row("mailboxes.md, Access rights", "xa", "", "RENAME {box} new-{set}", "RENAME user/bob/new-{set} {admin}"),
]
# What is refused is the new mailbox: its parent may be named in the answer or not.
PARENT = [
    Row("RFC 4314 section 4", "k", "", 'CREATE "Other Users/alice/{place}/{set}/sub"', "DELETE {admin}/sub"),
    Row("RFC 4314 section 4", "k", "", 'RENAME Mine-{set} "Other Users/alice/{place}/{set}/sub"', "RENAME {admin}/sub user/bob/Mine-{set}"),
]
# From a mailbox of Bob's own, which is selected.
TARGET = [
    Row("RFC 4314 section 4", "i", "", "COPY 1 {box}"),
    Row("RFC 6851 section 4.4", "i", "", "MOVE 1 {box}"),
    Row("RFC 8508 section 3.1", "i", "", "REPLACE 1 {box} " + LITERAL),
]
# With the mailbox selected, which needs "r".
SELECTED = [
    Row("RFC 4314 section 4", "e", "", "EXPUNGE"),
    Row("RFC 4315 section 2.1", "e", "", "UID EXPUNGE 1:*"),
    Row("RFC 4314 section 4", "", "", "FETCH 1 BODY[TEXT]"),
    Row("RFC 4314 section 4", "", "", "COPY 1 Keep"),
    Row("RFC 6851 section 4.4", "te", "", "MOVE 1 Keep"),
    Row("RFC 8508 section 3.1", "te", "", "REPLACE 1 Keep " + LITERAL),
    Row("RFC 5257 section 3.4", "", "", 'STORE 1 ANNOTATION (/comment (value.priv "x"))'),
    Row("RFC 5257 section 3.4", "n", "", 'STORE 1 ANNOTATION (/comment (value.shared "x"))'),
    Row("RFC 4314 section 4", "w", "", r"STORE 1 +FLAGS (\Flagged)"),
    Row("RFC 4314 section 4", "w", "", "STORE 1 +FLAGS (word)"),
    Row("RFC 4314 section 4", "s", "", r"STORE 1 +FLAGS (\Seen)"),
    Row("RFC 4314 section 4", "t", "", r"STORE 1 +FLAGS (\Deleted)"),
    Row("RFC 4314 section 4", "t", "", r"STORE 1 -FLAGS (\Deleted)"),
]


def ask(c, commands):
    """All at once; of each the untagged lines and the tagged one."""
    first = c.tags + 1
    c.tags += len(commands)
    c.send("".join(f"p{first + i} {x}\r\n" for i, x in enumerate(commands)))
    return [c.until(f"p{first + i}") for i in range(len(commands))]


def done(c, commands):
    for command, (_, answer) in zip(commands, ask(c, commands)):
        assert answer.startswith("OK"), (command, answer)


def allows(row, rights):
    return set(row.all) <= set(rights) and (not row.any or bool(set(row.any) & set(rights)))


def make(admin, place, sets):
    for name in sets:
        box = f"user/alice/{place}/{name}"
        done(admin, [f"CREATE {box}", f'SETACL {box} bob "{SETS[name]}"', f"SETQUOTA {box} (MESSAGE 1000)", f"APPEND {box}" + f" {LITERAL}" * MESSAGES])


def start_cluster():
    m = Murder(users=["alice", "bob", "carol"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}).start()
    m.add_frontend()
    admin = m.raw(m.frontends[0].imap).login("admin")
    done(admin, ["CREATE user/alice backenda", "CREATE user/bob backenda", "CREATE user/alice/Near backenda", "CREATE user/alice/Far backendb",
                 "SETACL user/alice bob lr", "SETACL user/alice/Near bob k", "SETACL user/alice/Far bob k",
                 "SETQUOTA user/alice (MESSAGE 9999)", "CREATE user/bob/Keep", "APPEND user/bob/Keep" + f" {LITERAL}" * 200])
    done(admin, [f"CREATE user/bob/Mine-{name}" for name in SETS])
    for place in ("Near", "Far"):
        make(admin, place, SETS)
    m.admin = admin
    return m


@pytest.fixture(params=["backend-Near", "frontend-Near", "frontend-Far"])
def bob(request, murder):
    daemon, place = request.param.split("-")
    c = murder.raw(murder.first.imap if daemon == "backend" else murder.frontends[0].imap).login("bob")
    c.place, c.admin = place, murder.admin
    yield c
    c.close()


def fill(c, text, name):
    return text.replace("{box}", f'"Other Users/alice/{c.place}/{name}"').replace("{admin}", f"user/alice/{c.place}/{name}").replace(
        "{place}", c.place).replace("{set}", name)


def as_missing(answer, name):
    """With the name of the missing mailbox instead."""
    return [x.replace(f"/{name}", f"/{MISSING}") for x in answer[0]], answer[1]


def undo(c, row, answers):
    done(c.admin, [fill(c, row.undo, name) for name, (_, a) in zip(SETS, answers) if row.undo and a.startswith("OK")])


def test_commands_that_name_a_mailbox(bob):
    wrong = []
    for row in NAMED:
        asked = ask(bob, [fill(bob, row.command, name) for name in [*SETS, MISSING]])
        *answers, missing = [([x for x in lines if "[CLOSED]" not in x], end) for lines, end in asked]  # that is about the one before
        for (name, rights), answer in zip(SETS.items(), answers):
            tagged = answer[1]
            if allows(row, rights):
                right = tagged.startswith("OK")
            elif "l" in rights:
                right = tagged.startswith("NO [NOPERM]")
            else:
                right = as_missing(answer, name) == missing
            if not right:
                wrong.append((row.rfc, row.command, name, answer, missing))
        ask(bob, ["UNSELECT"])
        undo(bob, row, answers)
    assert not wrong, "\n".join(map(str, wrong))


def test_commands_that_make_a_mailbox_below(bob):
    wrong = []
    for row in PARENT:
        answers = ask(bob, [fill(bob, row.command, name) for name in SETS])
        wrong += [(row.rfc, row.command, name, answer) for (name, rights), (_, answer) in zip(SETS.items(), answers)
                  if not answer.startswith("OK" if allows(row, rights) else "NO [NOPERM]")]
        undo(bob, row, answers)
    assert not wrong, "\n".join(map(str, wrong))


def test_commands_that_bring_messages(bob):
    wrong = []
    for row in TARGET:
        for verb in ("SELECT", "EXAMINE"):
            done(bob, [f"{verb} Keep"])
            *answers, missing = ask(bob, [fill(bob, row.command, name) for name in [*SETS, MISSING]])
            for (name, rights), answer in zip(SETS.items(), answers):
                if allows(row, rights):
                    right = answer[1].startswith("OK" if verb == "SELECT" or "COPY" in row.command else "NO [READ-ONLY]")
                elif "l" in rights:
                    right = answer[1].startswith("NO [NOPERM]")
                else:
                    right = answer == missing
                if not right:
                    wrong.append((row.rfc, verb, row.command, name, answer, missing))
    assert not wrong, "\n".join(map(str, wrong))


def test_commands_in_the_selected_mailbox(bob):
    wrong = []
    for row in SELECTED:
        commands = [x for name in SETS for x in (fill(bob, "SELECT {box}", name), row.command)]
        answers = ask(bob, [*commands, "UNSELECT"])[1::2]
        for (name, rights), (_, answer) in zip(SETS.items(), answers):
            if "r" not in rights:
                right = answer.startswith("BAD")  # nothing is selected
            elif allows(row, rights):
                right = answer.startswith("OK")
            else:
                right = answer.startswith(("NO [NOPERM]", "NO [READ-ONLY]"))
            if not right:
                wrong.append((row.rfc, row.command, name, answer))
    assert not wrong, "\n".join(map(str, wrong))


def test_what_select_says(bob):
    """RFC 4314 section 5.2, and RFC 5257 section 4.4 for "n"."""
    sets = [name for name, rights in SETS.items() if "r" in rights] + ["only-r"]
    for name, (lines, answer) in zip(sets, ask(bob, [fill(bob, "SELECT {box}", name) for name in sets])):
        rights = set(SETS[name])
        assert answer.startswith("OK [READ-WRITE]" if rights & set("switen") else "OK [READ-ONLY]"), (name, answer)
        flags = set(re.search(r"PERMANENTFLAGS \(([^)]*)\)", "".join(lines)).group(1).split())
        assert [x in flags for x in (r"\Seen", r"\Deleted", r"\Flagged", r"\*")] == [x in rights for x in "stww"], (name, flags)


def test_commands_about_many_mailboxes(bob):
    """What is told of each, in answers that are OK in any case."""
    below = f'"Other Users/alice/{bob.place}/*"'
    (listed, _), (status, _), (found, _), (heard, _) = ask(bob, [
        f'LIST "" {below}', f'LIST "" {below} RETURN (STATUS (MESSAGES))',
        f'ESEARCH IN (subtree "Other Users/alice/{bob.place}") RETURN (COUNT) ALL',
        f'NOTIFY SET STATUS (subtree "Other Users/alice/{bob.place}" (MessageNew MessageExpunge))'])
    ask(bob, ["NOTIFY NONE"])

    def told(lines, word, with_text=""):
        return {name for name in SETS for x in lines if word in x and with_text in x and f"/{bob.place}/{name}\"" in x}
    known, read = ({name for name, rights in SETS.items() if set(needs) <= set(rights)} for needs in ("l", "lr"))
    assert told(listed, "* LIST") == known, "RFC 4314 section 4"
    assert told(listed, "* LIST", r"\Noselect") == set()
    assert told(status, "* LIST") == known and told(status, "* STATUS") == read, "RFC 5819 section 2"
    assert told(status, "* LIST", r"\Noselect") == known - read, "RFC 5819 section 2"
    assert told(found, "* ESEARCH") == read, "RFC 7377 section 2.2"
    assert told(heard, "* STATUS") == read, "RFC 5465 section 5"


def test_delete(bob):
    """RFC 4314 section 4."""
    *answers, missing = ask(bob, [fill(bob, "DELETE {box}", name) for name in [*SETS, MISSING]])
    gone = [name for name, rights in SETS.items() if "x" in rights]
    try:
        for (name, rights), answer in zip(SETS.items(), answers):
            if "x" in rights:
                assert answer[1].startswith("OK"), (name, answer)
            elif "l" in rights:
                assert answer[1].startswith("NO [NOPERM]"), (name, answer)
            else:
                assert answer == missing, name
    finally:
        make(bob.admin, bob.place, gone)
