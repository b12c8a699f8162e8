"""The registry's records of a site's hosts, as setup and each host's service write them."""
import contextlib
import os

import registry


def planned(number, **more):
    """The entry of a host with the NUMBERth member of backenda and the NUMBERth frontend of a `Murder`."""
    return {"id": number, "name": f"host{number}.example.org", "key": f"key{number}", "frontend": f"frontend{number}",
            "members": [{"server": "backenda", "name": f"backenda{number}"}], **more}


def keep_backups_on(m, name):
    """Before the start. Only the member NAME gets a backup_url, and only `roost backup` makes backups."""
    with open(os.open(f"{m.dir}/key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(os.urandom(32).hex() + "\n")
    os.mkdir(f"{m.dir}/vault")
    m.members[name].values["backup_url"] = f"{m.dir}/vault"
    for member in m.members.values():
        member.values.update(backup_member=name, archive_key_file=f"{m.dir}/key", backup_interval_s=0, backup_test_interval_s=0)


def write(m, records):
    with contextlib.closing(registry.connect(m)) as r:
        for key, value in records.items():
            r.put(key, value)
    registry.wait_for_copies(m)


def write_plan(m, hosts, serial=1, **more):
    write(m, {"site/hosts": {"serial": serial, "public_name": "mail.example.org", "hosts": hosts, **more}})


def write_reports(m, hosts, serial=1, **more):
    write(m, {f"host/{h['id']}": {"serial": serial, "key": h["key"], "addresses": [f"192.0.2.{h['id']}"], **more} for h in hosts})


def write_joined(m, hosts):
    write_reports(m, hosts)
    write_plan(m, hosts)
