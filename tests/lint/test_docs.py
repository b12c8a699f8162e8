"""The files and functions that the documents name exist, and the manual stays short."""
import os
import re

from project import TOP, fail_on, read, tracked

SOURCES = ("src", "tests", "bench", "packaging")
# What a recipe adds; and a word in capitals stands for a name.
EXAMPLES = re.compile(r"thing_|cmd_xcount\.c|entry_comment\.c|[A-Z]{4}")
MAX_REFERENCE_PAGES = 45
MAX_WORDS = {"README.md": 900, "docs/reference/limits.md": 1500, "bench/README.md": 1200}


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


def pages_in(*folders):
    return [page for page in pages() if os.path.dirname(page) in folders]


def test_the_manual_stays_short():
    """Words are counted as by `wc -w`."""
    assert len(pages_in("docs/reference")) <= MAX_REFERENCE_PAGES, "a subject has at most one page of reference"
    fail_on([f"{page} has more than {most} words" for page, most in MAX_WORDS.items() if len(read(page).split()) > most])


def test_the_readme_first_says_what_roost_is():
    assert {"IMAP", "Cyrus", "murder", "MUPDATE"} <= set(re.findall(r"\w+", " ".join(read("README.md").split()[:100])))


def test_every_page_is_in_its_index():
    def is_listed(page, index):
        return re.search(rf"\]\({re.escape(os.path.relpath(page, os.path.dirname(index) or '.'))}[)#]", read(index))
    indexes = {"docs": "README.md", "docs/reference": "docs/reference/README.md", "bench/figures": "bench/README.md"}
    fail_on([f"{index} does not link to {page}" for folder, index in indexes.items() for page in pages_in(folder)
             if page != index and not is_listed(page, index)])


def test_a_reference_page_has_its_limits_at_the_end():
    fail_on([f"{page}: its section Limits is not the last" for page in pages_in("docs/reference")
             if "Limits" in re.findall(r"(?m)^## (.*)", read(page))[:-1]])
