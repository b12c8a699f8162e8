"""Run the commands of `roost` and check their exit status."""
import os
import re
import subprocess

from roost import PASSWORD, ROOST, Daemon


def run_on(daemon, *words, status=0):
    """All that it says, with DAEMON's configuration. STATUS None: any."""
    r = subprocess.run([ROOST, *words, "-C", daemon.config], capture_output=True, text=True, timeout=60, check=False)
    print("$ roost", *words, "\n" + r.stdout[:1500] + r.stderr)
    assert status in (None, r.returncode)
    return r.stdout + r.stderr


def headings(text):
    return re.findall(r"^partition (\S+)$", text, re.M)


def tool(m, *words):
    """`roost user WORDS` of an administrator: status and all that it says."""
    config = m.dir + "/cli.conf"
    with open(config, "w", encoding="utf-8") as f:
        f.write(f"mupdate_server: 127.0.0.1\nmupdate_port: {m.mupdate_port}\nmupdate_authname: admin\n"
                f"mupdate_password: {PASSWORD}\nusers_file: {m.users}\n")
    r = subprocess.run([ROOST, "user", *words, "-C", config], capture_output=True, text=True, timeout=60, check=False)
    return r.returncode, r.stdout + r.stderr


def run(*args, rc=0):
    r = subprocess.run([ROOST, *args], capture_output=True, text=True, timeout=120)
    assert r.returncode == rc, (args, r.stdout, r.stderr)
    return r.stdout if rc == 0 else r.stderr


def dump(member):
    return subprocess.run([ROOST, "dump", "-C", member.config], capture_output=True, text=True, timeout=60, check=True).stdout


def dump_without_lsn(member):
    """A master also writes entries of its own, which change no mail."""
    return re.sub(r"(?m)^lsn \d+\n", "", dump(member), count=1)


def roost(*words, status=0, env=None):
    words = [x for word in words for x in (("-C", word.config) if isinstance(word, Daemon) else (str(word),))]
    r = subprocess.run([ROOST, *words], capture_output=True, text=True, timeout=120, check=False, env=env)
    assert status in (None, r.returncode), r.stdout + r.stderr
    return r.stdout + r.stderr


def write_admin_config(path, port):
    """The configuration of an administrator's tools for the mupdate server at PORT."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as f:
        f.write(f"mupdate_server: 127.0.0.1\nmupdate_port: {port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")
