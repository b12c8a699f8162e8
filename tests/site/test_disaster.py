"""docs/backup.md and docs/disaster.md word for word, on four hosts that lose everything, together with the archive's bucket.

A host has its own name, /etc, /var and home directory. Its daemons run as the user roost, and a script stands in for systemctl.
"""
import contextlib
import imaplib
import os
import re
import shutil
import ssl
import subprocess

import pytest

import scratch
import seaweed
from debian_hosts import run
from hosts import add_address, own_network
from packaged import blocks, steps
from roost import ROOST, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not seaweed.available() or not shutil.which("etcd"), reason="needs root, SeaweedFS and etcd")

ADDRESSES = {"dir": "192.0.2.10", "backenda1": "192.0.2.21", "backenda2": "192.0.2.22", "front1": "192.0.2.30"}
BOOT = """hostname $0; mkdir etc work var; chmod 755 etc var
mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work none /etc; mount --bind var /var; mount -t tmpfs -o mode=755 none /run
install -d /var/bin /var/home /var/tmp /var/log /var/lib /var/spool; touch /var/bin/roost; mount --bind $1 /var/bin/roost
rm -rf /etc/roost; id roost >/dev/null 2>&1 || useradd --system --user-group roost
install -d -o roost -g roost -m 750 /var/lib/roost /var/spool/roost
echo up; exec sleep infinity"""
SYSTEMCTL = """#!/bin/sh -e
[ "$1 $2" = "enable --now" ]; shift 2; cd /
for unit; do
    name=$(echo ${unit#roost-} | tr @ -); command=${name%%-*}
    [ $name != etcd ] || { name=mupdate; command="mupdate etcd"; }
    setpriv --reuid roost --regid roost --clear-groups --inh-caps +net_bind_service --ambient-caps +net_bind_service \\
        roost $command -C /etc/roost/$name.conf >>/var/log/$unit 2>&1 &
done
"""


class Host:
    def __init__(self, folder, name):
        self.root, self.home = folder / name, folder / name / "var/home"
        self.root.mkdir(parents=True)
        self.process = scratch.popen(["unshare", "--uts", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", BOOT, name, os.path.realpath(ROOST)],
                                     cwd=self.root, stdout=subprocess.PIPE)
        assert self.process.stdout.readline() == b"up\n"
        self.init = int(run("pgrep", "-P", str(self.process.pid)))
        (self.root / "var/bin/systemctl").write_text(SYSTEMCTL)
        (self.root / "var/bin/systemctl").chmod(0o755)

    def sh(self, script):
        output = run("nsenter", "--mount", "--uts", "--pid", f"--target={self.init}", "bash", "-eo", "pipefail", "-c", "cd\n" + script,
                     env={"PATH": "/var/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/var/home"})
        print(f"{self.root.name}# {script.strip()}\n{output}")
        return output

    def close(self):
        os.kill(self.init, 9)
        self.process.communicate()


@contextlib.contextmanager
def empty_hosts(folder, files):
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(contextlib.closing(Host(folder, name))) for name in ADDRESSES}
        for host in hosts.values():
            for name, content in files.items():
                (host.home / name).write_text(content)
        yield hosts


def follow(hosts, some_steps):
    return "".join(hosts[name].sh(commands) for where, commands in some_steps for name in re.findall(r"`(\w+)`", where) or hosts)


def install(hosts):
    first, one, two, front = ADDRESSES.values()
    hosts["dir"].sh(f"roost setup --dir /etc/roost/setup --mupdate {first},{one},{two} --server backenda={one},{two} --frontend {front} --writers 2")
    for name, host in hosts.items():
        host.sh(f"""install -d /etc/roost; roost setup install {hosts['dir'].root}/etc/roost/setup/hosts/{ADDRESSES[name]}
            sed -i 's/[*]:/{ADDRESSES[name]}:/; /^sync_peers/a journal_segment_size: 1M' /etc/roost/*.conf""")


def imap(hosts):
    client = imaplib.IMAP4_SSL(ADDRESSES["front1"], ssl_context=ssl.create_default_context(cafile=hosts["front1"].root / "etc/roost/ca.pem"), timeout=60)
    client.login("fred", "secret1234")
    return client


def mail_of(hosts):
    with imap(hosts) as client:
        client.select()
        return [item[1] for item in client.fetch("1:*", "BODY.PEEK[]")[1] if isinstance(item, tuple)]


def files_of(hosts):
    return {name: host.sh("find /etc/roost -printf '%p %m %u %g\\n' -type f -exec sha256sum {} + | sort") for name, host in hosts.items()}


def objects_in(s3, bucket):
    return re.findall(r"<Key>(.*?)</Key>", s3.request("GET", f"/{bucket}?list-type=2")[1].decode())


def test_the_manual_restores_a_cluster_from_the_bucket_and_the_key(tmp_path):
    make_key, settings, *_ = blocks("reference/install-by-hand.md", "Backups")
    configure, *back_up = steps("reference/install-by-hand.md") + steps("backup.md")
    recovery = steps("disaster.md")
    start = recovery[2:-1]
    messages = [b"Subject: %d\r\n\r\n%s\r\n" % (i, os.urandom(300).hex().encode()) for i in range(40)]
    with own_network(), seaweed.Seaweed("mail-backups") as s3:
        add_address("192.0.2.1")  # the loopback interface then has its complete network
        s3.create_bucket("mail-archive")
        s3.create_bucket("mail-drill")
        run("sh", "-ec", make_key, cwd=tmp_path)
        kept = {"archive.key": (tmp_path / "archive.key").read_text(),
                "storage.conf": re.sub(r"(?m)^(s3_\w+): .*", lambda m: f"{m[1]}: {s3.settings[m[1]]}", settings)}

        with empty_hosts(tmp_path / "old", kept) as hosts:
            install(hosts)
            follow(hosts, [configure, *start])
            hosts["front1"].sh("echo secret1234 | roost user create fred")
            with imap(hosts) as client:
                for i, message in enumerate(messages):
                    assert client.append("INBOX", None, '"01-Jan-2020 00:00:00 +0000"' if i < 30 else None, message)[0] == "OK"
            follow(hosts, [("`backenda1` `backenda2` `backenda1`", "roost compact")])
            printed = follow(hosts, back_up)
            assert "ok: 30 archived messages" in printed and "warning" not in printed
            files = files_of(hosts)
        shutil.rmtree(tmp_path / "old")

        live = objects_in(s3, "mail-archive"), objects_in(s3, "mail-backups")
        with empty_hosts(tmp_path / "drill", kept) as hosts:
            follow(hosts, [("every host", blocks("disaster.md", "Practise")[0]), *start, ("`dir`", "roost user confirm --all")])
            assert mail_of(hosts) == messages
        assert (objects_in(s3, "mail-archive"), objects_in(s3, "mail-backups")) == live

        for name in live[0]:
            s3.request("DELETE", f"/mail-archive/{name}")
        with empty_hosts(tmp_path / "new", kept) as hosts:
            printed = follow(hosts, recovery)
            assert "objects to the archive" in printed and "warning" not in printed
            assert mail_of(hosts) == messages and files_of(hosts) == files
            wait_for(lambda: "All is well" in hosts["dir"].sh("roost status"), "the cluster has no problems")
            follow(hosts, [("`backenda1` `backenda2`", "roost compact; roost verify"), ("`dir`", "roost backup --test")])
