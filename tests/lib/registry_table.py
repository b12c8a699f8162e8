"""Reads the table of the registry's kinds of records from its source."""
import re
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[2] / "src/access/registry"
DEFINED = dict(re.findall(r'(?m)^#define (\w+) ((?:\w+ )?"[^"]*")', (FOLDER / "registry_kinds.h").read_text()))


def expand(expression):
    return "".join(expand(DEFINED[word]) if word in DEFINED else word.strip('"') for word in expression.split())


# The words of each row, by its prefix.
ROWS = {expand(prefix): set(re.findall(r"\w+", cells))
        for prefix, cells in re.findall(r"(?m)^\t\{ ([\w ]+),(.*(?:\n\t .*)*)", (FOLDER / "registry_rules.c").read_text())}


def kinds_with(*words):
    return {prefix for prefix, cells in ROWS.items() if cells.intersection(words)}


def kind_of(key):
    return max((prefix for prefix in ROWS if key.startswith(prefix)), key=len)
