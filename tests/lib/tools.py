"""Run the commands of `roost` and check their exit status."""
import re

from roost import roost, write_admin_config


def run_on(daemon, *words, status=0):
    """All that it says, with DAEMON's configuration. STATUS None: any."""
    r = roost(*words, "-C", daemon.config, status=status, timeout=60)
    print("$ roost", *words, "\n" + r.stdout[:1500] + r.stderr)
    return r


def headings(text):
    return re.findall(r"^partition (\S+)$", text, re.M)


def tool(m, *words):
    """`roost user WORDS` of an administrator: status and all that it says."""
    config = m.dir + "/cli.conf"
    write_admin_config(config, m.mupdate_port, users_file=m.users, **m.keys_of("commands"))
    r = roost("user", *words, "-C", config, status=None, timeout=60)
    return r.returncode, r.stdout + r.stderr


def run(*args, rc=0):
    r = roost(*args, status=rc)
    return r.stdout if rc == 0 else r.stderr


def dump(member):
    return roost("dump", "-C", member.config, timeout=60).stdout


def dump_without_lsn(member):
    """A master also writes entries of its own, which change no mail."""
    return re.sub(r"(?m)^lsn \d+\n", "", dump(member), count=1)
