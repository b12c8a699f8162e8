"""What `make` reports on a system without apt or root, and that the lists of libraries agree."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from packaged import listed_packages
from roost import ROOT

REQUIRED = set(re.findall(r"dependency\('([^']+)'(?!.*required:)", Path(ROOT, "meson.build").read_text())) - {"threads", "dl"}
COMPILER = os.environ.get("CC", "cc")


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


def install_deps_as_user(folder, installed, *sections):
    """Runs it with imitations of the system's commands, for a user whom sudo refuses."""
    commands = {"id": "echo 1000", "sudo": "exit 1", "apt-get": "exit 100", "dpkg-query": f"printf 'installed %s\\n' {' '.join(installed)}"}
    for name, script in commands.items():
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
    return subprocess.run([Path(ROOT, "packaging/install-deps"), *sections], env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"},
                          capture_output=True, text=True)


def test_installed_alternatives_are_accepted(tmp_path):
    others = {"libcurl4-openssl-dev": "libcurl4-gnutls-dev", "postgresql": "postgresql-99", "libpython3*-testsuite": "libpython3.99-testsuite"}
    done = install_deps_as_user(tmp_path, [others.get(name, name) for name in listed_packages("build", "test", "all")], "build", "test", "all")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


def test_a_user_without_root_continues_if_the_build_has_what_it_needs(tmp_path):
    done = install_deps_as_user(tmp_path, set(listed_packages("build")) - {"meson"}, "build")
    assert done.returncode == 0 and "missing: meson\n" in done.stdout and "run as root" in done.stderr


def test_an_unknown_section_is_refused(tmp_path):
    done = install_deps_as_user(tmp_path, [], "tests")
    assert done.returncode != 0 and "no section [tests]" in done.stderr


def test_only_the_top_meson_build_looks_for_libraries():
    assert [path for path in Path(ROOT, "src").rglob("meson.build") if re.search(r"\b(dependency|find_library)\(", path.read_text())] == []


def test_the_package_declares_the_libraries_that_make_installs():
    def libraries(text):
        return set(re.findall(r"[\w.+-]+-dev\b", text)) - {"libc6-dev"}
    installed = " ".join(listed_packages("build", "deb"))
    assert libraries(Path(ROOT, "debian/control").read_text()) == libraries(installed)


@pytest.mark.slow
@pytest.mark.parametrize("endian, header, reason", [("big", "#include_next <limits.h>", "big-endian"), ("little", "", "glibc")])
def test_the_build_refuses_systems_that_cannot_work(tmp_path, endian, header, reason):
    (tmp_path / "limits.h").write_text(header + "\n")
    (tmp_path / "cross").write_text(f"[binaries]\nc = ['{COMPILER}', '-I{tmp_path}']\n"
                                    f"[host_machine]\nsystem = 'linux'\ncpu_family = 's390x'\ncpu = 's390x'\nendian = '{endian}'\n")
    done = subprocess.run(["meson", "setup", "--cross-file", tmp_path / "cross", tmp_path / "build", ROOT], capture_output=True, text=True)
    assert re.search(f"ERROR: .*{reason}", done.stdout) and "dependency" not in done.stdout, done.stdout


def test_the_build_refuses_an_old_compiler(tmp_path):
    macros = "-U__GNUC__ -D__GNUC__=15"
    script = tmp_path / "old-cc"
    script.write_text(f'#!/bin/sh\nexec /usr/bin/gcc {macros} "$@"\n')
    script.chmod(0o755)
    done = subprocess.run(["meson", "setup", tmp_path / "build", ROOT], env={**os.environ, "CC": str(script)}, capture_output=True, text=True)
    assert re.search("ERROR: .*needs GCC 16 or Clang 22, but the compiler is gcc 15", done.stdout), done.stdout
