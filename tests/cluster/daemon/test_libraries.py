"""Large libraries are loaded at their first use, and one that is missing is named."""
import pathlib
import subprocess

import pytest

import dav
from roost import ROOST, Murder, loaded_libraries, status, wait_for
from tools import write_admin_config
from watched import problems

LIBRARIES = "libcurl", "libldap", "libical"


def mapped(daemon):
    maps = pathlib.Path(f"/proc/{daemon.process.pid}/maps").read_text()
    return [name for name in LIBRARIES if name in maps]


@pytest.fixture
def hide(tmp_path, monkeypatch):
    """hide(NAME) puts an empty file before that library, for the processes of this test, and returns the file."""
    def add_file(name):
        files = [tmp_path / file for file in loaded_libraries(ROOST) if file.startswith(name)]
        if not files:
            pytest.skip(f"needs a build with {name}")
        files[0].touch()
        return files[0]
    monkeypatch.setenv("LD_LIBRARY_PATH", str(tmp_path))
    return add_file


@pytest.fixture
def site(hide):
    m = Murder(rules={"alerts": None}).start()  # alerts load libcurl
    m.expected.add("base.library.missing")
    m.create_user("fred")
    m.front = m.add_frontend(web=True)
    yield m
    m.stop()


def test_mail_needs_none_of_them(site):
    assert site.raw(site.front.imap).login("fred").cmd("SELECT INBOX")[1].startswith("OK")
    assert mapped(site.mupdate) == mapped(site.first) == []
    assert "libical" not in mapped(site.front)


def test_the_status_names_a_missing_library_until_it_is_there(site, hide):
    file = hide("libical")
    fred = dav.Client(site.front, "fred")
    path = fred.add(dav.event("RRULE:RSCALE=CHINESE;FREQ=YEARLY;COUNT=3"))

    def has_instances_after(year):
        return path in fred.report(path.rpartition("/")[0] + "/", "C:calendar-query", dav.prop("D:getetag") + f"""
            <C:filter><C:comp-filter name="VCALENDAR"><C:comp-filter name="VEVENT"><C:time-range start="{year}0101T000000Z"/>
            </C:comp-filter></C:comp-filter></C:filter>""")

    assert has_instances_after(2028)
    assert file.name in wait_for(lambda: problems(site.front).get(("library_missing", site.first.name)), "the status names it")
    assert site.first.text().count("base.library.missing") == 1

    file.unlink()
    assert "missing_library" not in status(site.first)
    assert mapped(site.first) == ["libical"]
    assert has_instances_after(2028) and not has_instances_after(2040)


@pytest.mark.parametrize("words", ["status --check", "user show fred", "quota list"])
def test_a_command_names_a_missing_libcurl(site, hide, tmp_path, words):
    hide("libcurl")
    write_admin_config(tmp_path / "admin.conf", site.mupdate_port)
    done = subprocess.run([ROOST, *words.split(), "-C", tmp_path / "admin.conf"], capture_output=True, text=True)
    assert done.returncode > 0 and "install libcurl" in done.stderr, done.stdout


def test_groups_fail_as_in_an_outage_without_libldap(site, hide):
    file = hide("libldap")
    front = site.add_frontend({"auth_mech": "pts", "pts_module": "ldap", "ldap_uri": "ldap://127.0.0.1:1", "ldap_base": "dc=example"})
    assert site.raw(front.imap).login("fred").cmd("SELECT INBOX")[1].startswith("OK")
    assert file.name in status(front)["login_process"]["missing_library"]
    checked = subprocess.run([ROOST, "config", "check", front.config], capture_output=True, text=True)
    assert "install libldap" in checked.stdout + checked.stderr
