"""The files and functions that the documents name exist, and the manual stays short."""
import os
import re

from project import TOP, fail_on, read, tracked

SOURCES = ("src", "tests", "bench", "packaging")
# What a recipe adds; and a word in capitals stands for a name.
EXAMPLES = re.compile(r"thing_|cmd_xcount\.c|entry_comment\.c|[A-Z]{4}")
MAX_OPERATOR_WORDS = 38_000


def pages():
    return [n for n in tracked() if n.endswith(".md")]


def without_code(text):
    return re.sub(r"^```.*?^```", lambda m: "\n" * m.group(0).count("\n"), text, flags=re.M | re.S)


def test_files_and_functions_are_there():
    """A function as `name()`, a file as `name.c` or by its path."""
    names = tracked()
    base = {os.path.basename(n) for n in names}
    code = "\n".join(read(n) for n in names if n.startswith(SOURCES) and n.endswith((".c", ".h", ".py")))
    words = set(re.findall(r"\w+", code))
    found = []
    for page in pages():
        for number, line in enumerate(without_code(read(page)).split("\n"), 1):
            for name in re.findall(r"`([^`]+)`", line):
                if EXAMPLES.search(name):
                    continue
                function = re.fullmatch(r"(\w+)\(\)", name)
                if function and function.group(1) not in words:
                    found.append(f"{page}:{number}: no function {name}")
                if re.fullmatch(r"[\w-]+\.(c|h|py)", name) and name not in base:
                    found.append(f"{page}:{number}: no file {name}")
                if re.fullmatch(r"(%s)/[\w./-]*" % "|".join(SOURCES), name) and not os.path.exists(os.path.join(TOP, name)):
                    found.append(f"{page}:{number}: {name} is not there")
    fail_on(found)


def test_sources_name_pages_that_exist():
    """Comments and messages refer to the manual by path."""
    fail_on([f"{name}: there is no {page}" for name in tracked(*SOURCES, "debian") if not name.endswith("/test_words.py")
             for page in re.findall(r"\bdocs/[a-z/-]+\.md", read(name)) if not os.path.exists(os.path.join(TOP, page))])


def test_operators_pages_stay_short():
    """Words are counted as by `wc -w docs/*.md README.md`."""
    words = sum(len(read(page).split()) for page in pages() if page == "README.md" or os.path.dirname(page) == "docs")
    assert words <= MAX_OPERATOR_WORDS, "move details that no task needs to docs/reference"
