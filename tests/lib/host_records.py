"""The registry's records of a site's hosts, as setup and each host's service write them."""
import contextlib

import registry


def planned(number, **more):
    """The entry of a host with the NUMBERth member of backenda and the NUMBERth frontend of a `Murder`."""
    return {"id": number, "name": f"host{number}.example.org", "key": f"key{number}", "frontend": f"frontend{number}",
            "members": [{"server": "backenda", "name": f"backenda{number}"}], **more}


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
