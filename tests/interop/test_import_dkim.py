"""`roost import-site --dkim` with keys that the real OpenDKIM and amavis have made."""
import re
import subprocess

import pytest

from debian_trees import Tree
from dns_site import DnsSite

TREE = Tree("OpenDKIM and amavis", "bookworm", ["opendkim-tools", "amavisd-new"])


def run(*words):
    return subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout


def key_in(record):
    """The tag p= of a record that is divided into quoted strings."""
    return re.search(r"\bp=([\w+/=]+)", "".join(re.findall(r'"(.*?)"', record)))[1]


def test_the_published_records_stay_valid(tmp_path):
    if reason := TREE.why_unavailable():
        pytest.skip(reason)
    keys = tmp_path / "keys"
    (keys / "a.example").mkdir(parents=True)
    run(*TREE.command("/usr/sbin/opendkim-genkey", "--domain=a.example", "--selector=mail", f"--directory={keys}/a.example"))
    run(*TREE.command("/usr/sbin/amavisd", "genrsa", keys / "b.example.pem", "2048"))
    (tmp_path / "domains").write_text("a.example\nb.example\n")
    m = DnsSite(users=[]).open(virtdomains="userid", defaultdomain="example.org")
    m.roost("import-site", "--dkim", keys, "--domains", tmp_path / "domains", "--selector", "dkim")
    opendkim, amavis = (m.roost("dkim", "show", domain).stdout for domain in ("a.example", "b.example"))
    assert "mail._domainkey" in opendkim and key_in(opendkim) == key_in((keys / "a.example/mail.txt").read_text())
    public = run("openssl", "pkey", "-pubout", "-in", keys / "b.example.pem")
    assert "dkim._domainkey" in amavis and key_in(amavis) == "".join(public.splitlines()[1:-1])
    m.close()
