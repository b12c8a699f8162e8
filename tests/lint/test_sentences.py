"""No code decides by Roost's own English, so any message can be reworded. The sentences that released programs compare are in one file."""
import re
import subprocess
from pathlib import Path

import pytest

from released import LAST
from roost import ROOT

RELEASED = "src/base/released_texts.c"
TOKEN = re.compile(r'''/\*.*?\*/|//[^\n]*|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\w+|->|\S''', re.S)
COMPARISONS = re.compile(r"str(case)?str|strn?(case)?cmp|memmem|memcmp|fnmatch|regcomp|bytes_(search|starts|ends|equal|compare)\w*|cursor_take(_nocase)?")
# Two words. Upper case is for the words of protocols.
SENTENCE = re.compile(r"[a-z]{2}[:,;']? [a-z]")
# The text of a fault is English, so a single word in it is no name either.
MESSAGE = re.compile(r"(->|\.) what\b")

# Files that read the words of other programs.
FOREIGN = {
    "src/backend/cyrus/send/cyrus_copy.c": "Cyrus",
    "src/backend/outbox/outbox_mta.c": "Exim and Postfix",
    "src/backend/outbox/outbox_smtp.c": "MTAs",
    "src/cli/import/import_imap.c": "Exchange",
    "src/cli/import/import_link.c": "Exchange and Gmail",
    "src/io/etcd/etcd_call.c": "etcd",
    "src/io/etcd/etcd_error.c": "etcd",
    "src/observe/trace/postfix_log.c": "Postfix",
    "src/protocol/csync/cyrus_db.c": "Cyrus",
    "src/protocol/csync/cyrus_header.c": "Cyrus",
    "src/protocol/imap/imap_refusal.c": "Cyrus",
}
# Cyrus's words that Roost sends too.
BORROWED = {"Unrecognized command", "Mailbox does not exist", "Mailbox already exists", "Permission denied", "Operation is not supported on mailbox"}
# Macros that are no messages. The code that writes such a marker uses the same macro.
MARKERS = set("""
    ADMIN_TRACE_CHALLENGE CONFIG_ENVIRONMENT EDIT_OF_LARGE_FILE FORMAT INVENTORY_UNREAD JOB_HEADER JOB_PREFIX MASKED_SALT SETTINGS_HEADING STATE_MAGIC
    """.split())


def tokens_of(text):
    return [token for token in TOKEN.findall(text) if not token.startswith(("/*", "//"))]


def strings(tokens):
    return [token[1:-1] for token in tokens if token.startswith('"')]


def closing(tokens, at):
    """The index of the bracket that closes the one at AT."""
    depth = 0
    for end in range(at, len(tokens)):
        depth += (tokens[end] in ("(", "{", "[")) - (tokens[end] in (")", "}", "]"))
        if depth == 0:
            return end
    return len(tokens)


def macros_of(text):
    return {name: strings(tokens_of(body)) for name, body in re.findall(r"(?m)^#define (\w+)[ \t]((?:.*\\\n)*.*)", text) if name not in MARKERS}


def constants_of(tokens):
    """The initializers of constant strings and of their arrays, by name. A table of structures is also listed under its type."""
    found = {}
    for at in (at for at, token in enumerate(tokens) if token == "=" and tokens[at + 1][0] in '{"'):
        name = at - 1
        if tokens[name] == "]":  # of two dimensions, only the first column is a key
            name = next(n for n in range(name, 0, -1) if tokens[n] == "[") - 1
        if tokens[name] == "]":
            rows = tokens[at + 2:closing(tokens, at + 1)]
            found[tokens[name - 2]] = [value for before, value in zip(rows, rows[1:]) if before == "{"]
            continue
        end = closing(tokens, at + 1) + 1 if tokens[at + 1] == "{" else at + 2
        if tokens[name - 1] in ("const", "char", "*"):
            found[tokens[name]] = tokens[at + 1:end]
        elif tokens[at - 1] == "]":
            found.update(columns_of(tokens, name, tokens[at + 2:end - 1]))
    return found


def columns_of(tokens, name, rows):
    """The values in each column of the table at NAME, if its structure is in this file. The keys begin with a dot."""
    starts = [at for at in range(name) if tokens[at] == "{" and "struct" in tokens[max(at - 2, 0):at]]
    start = next((at for at in starts if closing(tokens, at) == name - 1 or tokens[at - 1] == tokens[name - 1]), None)
    if start is None:
        return {}
    body = tokens[start + 1:closing(tokens, start)]
    columns = {"." + before: [] for before, token in zip(body, body[1:]) if token in (",", ";")}
    at = 0
    while at < len(rows):
        if rows[at] == "{":
            end = closing(rows, at)
            for column, value in zip(columns.values(), " ".join(t.replace(" ", "\0") for t in rows[at + 1:end]).split(" , ")):
                column += [t.replace("\0", " ") for t in value.split()]
            at = end
        at += 1
    return columns


def comparers_of(text):
    """The file's own small functions that pass a parameter on to a comparison, such as mentions(reply, words)."""
    functions = re.findall(r"(?m)^(?:static )?(?:inline )?bool (\w+)\(([^)]*)\)\n\{\n((?:[^}\n].*\n|\n){1,6})\}", text)
    return {name for name, parameters, body in functions if any(
        re.search(rf"(?:{COMPARISONS.pattern})\([^;]*, (?:bytes_of\()?{parameter}\)", body) for parameter in re.findall(r"(?:char \*|struct bytes )(\w+)", parameters))}


def compared_sentences(text, macros):
    tokens, comparers = tokens_of(text), comparers_of(text)
    constants, found = constants_of(tokens), []
    macros = {**macros, **macros_of(text)}
    for at, token in enumerate(tokens[:-1]):
        if tokens[at + 1] != "(" or not (COMPARISONS.fullmatch(token) or token in comparers):
            continue
        arguments = tokens[at + 2:closing(tokens, at + 1)]
        names = ["." + name if before in (".", "->") else name for before, name in zip(["", *arguments], arguments)]
        values = arguments + [value for name in names for value in constants.get(name, ())]
        texts = strings(values) + [string for value in values for string in macros.get(value, ())]
        found += [string for string in texts if SENTENCE.search(string) or MESSAGE.search(" ".join(arguments))]
    return found


@pytest.fixture(scope="module")
def sources():
    return {str(path.relative_to(ROOT)): path.read_text() for path in sorted(Path(ROOT, "src").rglob("*.[ch]"))}


@pytest.fixture(scope="module")
def macros(sources):
    return {name: texts for path, text in sources.items() if path.endswith(".h") for name, texts in macros_of(text).items()}


def test_no_file_compares_roosts_own_sentences(sources, macros):
    found = {path: sentences for path, text in sources.items() if path != RELEASED and (sentences := compared_sentences(text, macros))}
    assert set(FOREIGN) <= set(found), "remove the file from FOREIGN"
    others = "\n".join(text for path, text in sources.items() if path not in FOREIGN)
    own = [(path, s) for path, sentences in found.items() for s in sentences if path not in FOREIGN or (f'"{s}"' in others and s not in BORROWED)]
    assert not own, f"use fault.code or a name, or {RELEASED}"


@pytest.mark.parametrize("code", [
    'return strstr(why->what, "malformed") != NULL;',
    'return bytes_search(text, BYTES_LIT("the archive")) < text.n;',
    'return bytes_starts(r->text,\n BYTES_LIT("no space left"));',
    'return strcmp(text, SUSPECT_REFUSAL) == 0;',
    '\n#define LATE \\\n "it is late"\n return bytes_equal_str(text, LATE);',
    'static const char late[] = "it is late"; return strcmp(text, late) == 0;',
    'static const char *const words[] = { "ok", "the directory" }; return strstr(text, words[i]);',
    'static const struct row { int code; const char *text; } rows[] = { { 1, "no such mailbox" } }; return strstr(text, rows[i].text);',
    'struct row { const char *text; }; static const struct row rows[2] = { { MUPDATE_ELSEWHERE } }; return bytes_equal_str(text, row->text);',
    '\nstatic bool mentions(struct bytes text, const char *words)\n{\n\treturn bytes_search(text, bytes_of(words)) < text.n;\n}\n mentions(r, "is not ready");'])
def test_planted_comparisons_are_found(code, macros):
    assert compared_sentences(code + "\n", macros)


@pytest.mark.parametrize("code", [
    'return strcmp(kind, "no_master") == 0 || fault_set(why, FAULT_CLIENT, "it has no master");',
    'return bytes_starts(line, BYTES_LIT("MAIL FROM:")); /* strstr(text, "the archive") */',
    'static const struct row { const char *name, *help; } rows[] = { { "list", "shows all users" } }; return strcmp(word, rows[i].name);'])
def test_names_may_be_compared(code, macros):
    assert not compared_sentences(code + "\n", macros)


def released_table(sources, name):
    return strings(tokens_of(re.search(rf"(?s) {name}\[\] = \{{.*?\}};", sources[RELEASED])[0]))


def test_todays_daemons_still_send_what_released_ones_compare(sources):
    written = "\n".join(string for path, text in sources.items() if path != RELEASED for string in strings(tokens_of(text)))
    assert not [text for text in released_table(sources, "released_sentences") + ["too many connections"] if text not in written]


def test_the_released_texts_are_those_of_the_release(sources):
    done = subprocess.run(["git", "-C", ROOT, "grep", "-h", '"', LAST, "--", "src/*.[ch]"], capture_output=True, text=True)
    if done.returncode != 0:
        pytest.skip("the repository's history does not have the release")
    written = done.stdout.replace('" SUSPECT_REFUSAL', "has crashed the server before")
    assert not [text for name in ("released_errors", "released_excuses", "released_sentences") for text in released_table(sources, name) if text not in written]
