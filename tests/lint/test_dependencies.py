"""What `make` reports on a system without apt, and that the lists of libraries agree."""
import re
import shutil
import subprocess
from pathlib import Path

from roost import ROOT

REQUIRED = set(re.findall(r"dependency\('([^']+)'(?!.*required:)", Path(ROOT, "meson.build").read_text())) - {"threads", "dl"}


def make_deps(folder, *tools, **variables):
    for name in "make", "dirname", "sed", "sort", "head", *tools:
        (folder / name).symlink_to(shutil.which(name))
    return subprocess.run(["make", "-C", ROOT, "deps-build"], env={"PATH": str(folder), **variables}, capture_output=True, text=True)


def test_everything_that_is_missing_is_named_in_one_message(tmp_path):
    done = make_deps(tmp_path, "gcc", "pkg-config", PKG_CONFIG_LIBDIR=str(tmp_path))
    assert done.returncode != 0 and "  tools: meson >= 1.0.0, ninja\n" in done.stderr
    libraries = re.search("by pkg-config name: (.*)", done.stderr)[1].split(", ")
    assert {library.split()[0] for library in libraries} == REQUIRED and "openssl >= 3.0" in libraries


def test_nothing_is_reported_if_nothing_is_missing(tmp_path):
    done = make_deps(tmp_path, "gcc", "pkg-config", "meson", "ninja")
    assert (done.returncode, done.stderr) == (0, "")


def test_only_the_top_meson_build_looks_for_libraries():
    assert [path for path in Path(ROOT, "src").rglob("meson.build") if re.search(r"\b(dependency|find_library)\(", path.read_text())] == []


def test_the_package_declares_the_libraries_that_make_installs():
    def libraries(text):
        return set(re.findall(r"[\w.+-]+-dev\b", text)) - {"libc6-dev"}
    installed = Path(ROOT, "packaging/debian-packages.txt").read_text().split("[bench]")[0]
    assert libraries(Path(ROOT, "debian/control").read_text()) == libraries(installed)
