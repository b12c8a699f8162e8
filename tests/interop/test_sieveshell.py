"""Cyrus's sieveshell through the frontend."""
import subprocess

from local import password_of
from managesieve import install


def test_sieveshell(murder, tmp_path):
    address = murder.info["frontends"][0]["sieve"]
    install(int(address.split(":")[1]), "jon", "keep;", "old", password_of("jon"))
    script = 'require "fileinto";\r\nif header :contains "subject" "plan" { fileinto "Work"; }\r\n'
    (tmp_path / "work").write_text(script)
    (tmp_path / "bad").write_text("nonsense;\n")
    (tmp_path / "commands").write_text("put bad\nput work\nactivate work\ndelete old\nlist\nget work back\ndeactivate\ndelete work\nlist\nquit\n")
    r = subprocess.run(["sieveshell", "--user", "jon", "--authname", "jon", "--password", password_of("jon"), "--execfile", "commands", address],
                       cwd=tmp_path, capture_output=True, text=True, timeout=60)
    assert r.stdout.count("failed") == 1 and "line 1" in r.stdout, (r.stdout, r.stderr)
    assert r.stdout.count("work  <- active script") == 1 and "old" not in r.stdout, r.stdout
    assert (tmp_path / "back").read_bytes() == script.encode()
