"""The manual and new source files use standard terms: docs/internals/contributing.md, "Words".

Only words that are never right are rejected. Commands, keys, event names and protocol words are exempt, because they are written as code, in
upper case, or joined to other words.
"""
import functools
import re
import subprocess

import pytest

from project import TOP, code_of, fail_on, read, tracked

# The last commit before this check. Its text is not checked, wherever it has been moved since.
BASELINE = "db9c8382"
SOURCES = ("src", "tests", "bench", "packaging")

REPLACEMENTS = {
    r"anew": "again",
    r"at once": "immediately, or concurrently",
    r"blanks": "spaces",
    r"by (?:itself|themselves)": "automatically, or alone",
    r"capitals": "upper case",
    r"go(?:es|ing)? on": "continue",
    r"is had": "is available",
    r"mail programs?": "client",
    r"mend(?:s|ed|ing)?": "repair",
    r"murders?": "cluster",
    r"octets?": "byte",
    r"parcels?": "batch",
    r"reigns?": "term",
    r"verbs?": "command",
}
WORD = re.compile(r"(?<![\w./$-])(?<!roost )(?:%s)(?![\w/=(-]|\.\w)" % "|".join(f"({w})".replace(" ", r"\s+") for w in REPLACEMENTS), re.I)
IDENTIFIER = re.compile(r"\b(?:\w+_MOST|MOST_\w+|(?:\w+_)?(?:go_on|is_meant)(?:_\w+)?)\b")
C_PROSE = r"/\*.*?\*/|//[^\n]*|'(?:\\.|[^'\\\n])'|\"(?:\\.|[^\"\\\n])*\""
SCRIPT_PROSE = r"\"\"\".*?\"\"\"|#[^\n]*|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*'"


def hide(match):
    return re.sub(r"[^\n]", "_", match[0]) if "\n" in match[0] else "_" * len(match[0])


def prose_of(name, text):
    """TEXT with everything but sentences hidden. Line numbers are preserved."""
    if name.endswith(".md") or name == "CHANGES":
        return re.sub(r"^```.*?^```|(?<=\n\n)(?: {4}[^\n]*\n)+|`[^`]*`|\]\([^)]*\)", hide, text, flags=re.M | re.S)
    kept = C_PROSE if name.endswith((".c", ".h")) else SCRIPT_PROSE
    text = re.sub(rf"({kept})|\w+", lambda m: m[1] if m[1] and " " in m[1] else hide(m), text, flags=re.S)
    return re.sub(r"`[^`\n]*`", hide, text)


def avoided_words(name, text):
    """(line number, message) for each word to avoid."""
    lines = text.split("\n")
    is_about_cyrus = "cyrus" in name or name == "docs/migration.md"
    for m in WORD.finditer(prose_of(name, text)):
        number = text.count("\n", 0, m.start()) + 1
        is_cyrus_term = m[0].lower().startswith("murder") and (is_about_cyrus or "Cyrus" in lines[number - 1])
        if not m[0].isupper() and not is_cyrus_term:
            yield number, f"\"{m[0]}\": write {list(REPLACEMENTS.values())[m.lastindex - 1]}"


@functools.cache
def baseline():
    """The lines of all old source files, and the identifiers to avoid that they already had."""
    done = subprocess.run(["git", "grep", "-hI", "", BASELINE, "--", *SOURCES], cwd=TOP, capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        pytest.skip("needs the project's history")
    return {line.strip() for line in done.stdout.split("\n")}, set(IDENTIFIER.findall(done.stdout))


def is_new(text, old_lines):
    """A file that was moved or split consists mostly of old lines. Short lines, such as braces, are in every file."""
    lines = [line for line in map(str.strip, text.split("\n")) if len(line) > 20 and not line.startswith("#include")]
    return 2 * sum(line in old_lines for line in lines) < len(lines)


def source_problems(name, text, old_lines, old_identifiers):
    if not is_new(text, old_lines):
        return []
    lines = [line.strip() for line in text.split("\n")]
    found = [f"{name}:{number}: {message}" for number, message in avoided_words(name, text) if lines[number - 1] not in old_lines]
    identifiers = set(IDENTIFIER.findall(code_of(text))) - old_identifiers
    return found + [f"{name}: {word}: write MAX_, or name the action" for word in sorted(identifiers)]


def test_the_manual_uses_standard_terms():
    fail_on([f"{name}:{number}: {message}" for name in tracked("*.md", "CHANGES") for number, message in avoided_words(name, read(name))])


def test_new_source_files_use_standard_terms():
    texts = {name: read(name) for name in tracked(*SOURCES) if "/corpus/" not in name and not name.endswith("/test_words.py")}
    sources = {name: text for name, text in texts.items() if name.endswith((".c", ".h", ".py")) or text.startswith("#!")}
    fail_on([problem for name, text in sources.items() for problem in source_problems(name, text, *baseline())])


@pytest.mark.parametrize("name, text, lines", [
    ("docs/a.md", "It is made\nanew. Octets go\non.", [2, 2, 2]),
    ("docs/a.md", "Run `roost murder`, or roost murder --at-once.\n\n    3 octets\n\n[Link](a.md#the-reign), application/octet-stream, OCTETS", []),
    ("docs/a.md", "A Cyrus murder.\nA murder.", [2]),
    ("docs/reference/cyrus.md", "A murder has no parcel.", [1]),
    ("src/a.c", 'int verb = f(parcel, "murder", "driver.entry.mended");\n/* The verb. */\nputs("10 octets");', [2, 3]),
    ("tests/a.py", 'def test(murder):\n    murder.stop()  # It goes on.', [2]),
])
def test_only_prose_is_checked(name, text, lines):
    assert [number for number, _ in avoided_words(name, text)] == lines


def test_moved_text_is_not_new():
    old = ["/* The parcel is sent anew. */", "static int count_the_rows(void);"]
    new = ["/* Each of these has ten octets. */", "#define ROWS_MOST 10 /* a limit */", "static int count_the_columns(void);"]
    assert source_problems("src/a.c", "\n".join(old + new[:1]), set(old), set()) == []
    assert source_problems("src/a.c", "\n".join(old + new), set(old), set()) == [
        'src/a.c:3: "octets": write byte', "src/a.c: ROWS_MOST: write MAX_, or name the action"]
