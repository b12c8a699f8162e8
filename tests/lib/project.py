"""The project's files as text, for the lint rules."""
import functools
import os
import re
import subprocess

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


@functools.cache
def tracked(*patterns):
    """Files that git knows (also those not committed yet), or all where there is no git."""
    try:
        out = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *patterns],
                             cwd=TOP, capture_output=True, text=True, check=True).stdout.split("\n")
        names = [n for n in out if n]
    except (OSError, subprocess.CalledProcessError):
        names = []
    if not names:
        for where, dirs, files in os.walk(TOP):
            dirs[:] = [d for d in dirs if not d.startswith((".git", "build", "__pycache__", ".pytest"))]
            names += [os.path.relpath(os.path.join(where, f), TOP) for f in files]
        names = [n for n in names if not patterns or n.startswith(tuple(p.rstrip("*") for p in patterns))]
    return sorted(n for n in names if os.path.isfile(os.path.join(TOP, n)))


@functools.cache
def read(name):
    with open(os.path.join(TOP, name), encoding="utf-8", errors="replace") as f:
        return f.read()


def config_table():
    """config_keys.c, with the rows that it includes."""
    return re.sub(r'#include "(\w+\.inc)"', lambda m: read("src/base/config/" + m[1]), read("src/base/config/config_keys.c"))


def c_files(*where):
    return [n for n in tracked(*[w + "/*" for w in where]) if n.endswith((".c", ".h", ".inc"))]


@functools.cache
def code_of(text, keep_strings=False):
    """TEXT with its comments (and what stands in quotes) blanked; lines stay lines."""
    def blank(m):
        if keep_strings and m.group(0)[0] in "\"'":
            return m.group(0)
        return re.sub(r"[^\n]", " ", m.group(0))
    return re.sub(r"/\*.*?\*/|//[^\n]*|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*'", blank, text, flags=re.S)


def line_of(text, at):
    return text.count("\n", 0, at) + 1


def includes(name):
    text = code_of(read(name), keep_strings=True)
    for m in re.finditer(r"^[ \t]*#[ \t]*include[ \t]*([<\"])([^>\"]+)[>\"]", text, re.M):
        yield line_of(text, m.start()), m.group(1) == '"', m.group(2)


def fail_on(found):
    assert not found, "\n" + "\n".join(found)
