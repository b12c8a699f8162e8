"""Finds the files on which a test's result depends, and computes a digest of their content in the working tree.

A file counts for every test, unless ON_DEMAND lists it. Such a file counts for the Python files that import it or name it in a string.
"""
import ast
import collections
import fnmatch
import functools
import hashlib
import os
import re
import subprocess

PRODUCT = ("src/*", "packaging/*", "debian/*", "meson.build", "meson_options.txt", "docs/man/*")
ON_DEMAND = ("*.md", "CHANGES", "docs/pictures/*", ".ci/*", "bench/*", "tests/*.py", "tests/unit/*", "tests/sim/*", "tests/fuzz/*", "tests/site/*",
             "tests/lint/run", "tests/lint/cppcheck", "tests/lint/flake8", "tests/lint/mypy.ini", "tests/scheduler/recorded",
             "tests/run", "tests/explore", "tests/on-debian", "tests/release-check", "tests/expected-skips")
# These count for every test although ON_DEMAND matches them. The strings of the runner are not followed, because they name all tests.
ALWAYS = (*PRODUCT, "bench/meson.build", "bench/load/*", "tests/lib/runner.py", "tests/lib/parts.py", "tests/lib/scheduled_run.py")
READS_EVERYTHING = "tests/lint/"


def matching(names, patterns):
    """In a pattern, * also matches a slash."""
    expression = re.compile("|".join(map(fnmatch.translate, patterns)) or "$^")
    return {name for name in names if expression.match(name)}


def digest_of(*values):
    return hashlib.sha256(repr(values).encode()).hexdigest()[:20]


@functools.cache
def read_version(path, *identity):
    """The digest of a file, and its text if it is Python. IDENTITY changes when the file does."""
    content = path.read_bytes()
    is_python = path.suffix == ".py" or content.startswith(b"#!/usr/bin/python")
    return digest_of(hashlib.sha256(content).digest(), os.access(path, os.X_OK)), content if is_python else None


@functools.cache
def references(source):
    """The modules that SOURCE imports, and the words of its strings, except those of its docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    modules = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    modules |= {node.module for node in nodes if isinstance(node, ast.ImportFrom)}
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    strings = [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings]
    return modules, set(re.findall(r"[\w.*/-]+", " ".join(strings)))


class Tree:
    """The files below ROOT that git does not ignore, as they are now."""

    def __init__(self, root):
        listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root, check=True, capture_output=True, text=True)
        self.digests, self.sources, self.needs = {}, {}, {}
        for name in listed.stdout.split("\0"):
            if (path := root / name).is_file():
                status = path.stat()
                self.digests[name], self.sources[name] = read_version(path, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
        self.on_demand = matching(self.digests, ON_DEMAND) - matching(self.digests, ALWAYS)
        self.by_base_name = collections.defaultdict(set)
        for name in self.on_demand:
            self.by_base_name[os.path.basename(name)].add(name)

    def modules(self, base_name):
        return {name for name in self.by_base_name.get(base_name, ()) if name.startswith("tests/")}

    def named_by(self, word):
        """The files that a word in a string may mean. A page whose name is a pattern, or is computed, may be any page."""
        base_name = os.path.basename(word)
        if base_name == ".md" or base_name.endswith("*.md"):
            return matching(self.on_demand, ["*.md"])
        if base_name.endswith((".md", ".py")):
            return self.by_base_name.get(base_name, set())
        if base_name.startswith("test_"):
            return self.modules(f"{base_name}.py")
        if path := re.search(r"\b(?:tests|bench)/(?!lib/?$)[\w./-]*\w", word):  # tests/lib alone is a search path
            return matching(self.on_demand, [path[0], f"{path[0]}/*"])
        return set()

    def needed_by(self, name):
        if name.startswith(READS_EVERYTHING):
            return set(self.digests)
        if self.sources[name] is None:
            return set()
        modules, words = references(self.sources[name])
        found = set().union(*(self.modules(f"{module}.py") for module in modules), *map(self.named_by, words))
        if os.path.basename(name).startswith("test_"):
            found |= {other for other in self.modules("conftest.py") if name.startswith(other.removesuffix("conftest.py"))}
            found |= {other for other in self.on_demand if os.path.dirname(other) == os.path.dirname(name) and not other.endswith(".py")}
        return found

    def inputs(self, uses):
        """The files that the patterns USES match, all that those need, and those that count for every test."""
        found, waiting = set(), matching(self.digests, uses)
        while waiting and len(found) < len(self.digests):
            name = waiting.pop()
            found.add(name)
            if name not in self.needs:
                self.needs[name] = self.needed_by(name)
            waiting |= self.needs[name] - found
        return found | (self.digests.keys() - self.on_demand)

    def digest_of_names(self, names):
        return digest_of(sorted((name, self.digests[name]) for name in names))

    def digest_of_files(self, patterns):
        return self.digest_of_names(matching(self.digests, patterns))

    def digest_of_inputs(self, uses):
        return self.digest_of_names(self.inputs(uses))
