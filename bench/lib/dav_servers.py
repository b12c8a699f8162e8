"""Roost, Cyrus and Radicale with the same events and cards, for bench/dav. Each syncs its disk before it answers a PUT."""
import os
import shutil
import socket
import subprocess
import tempfile

import cyrus
import dav_data
from dav_client import Dav
from jmap_costs import SETTINGS
from roost import PASSWORD, ROOST, Murder, free_port, wait_for

USER = "ann"
IMPORT_BATCH = 10_000  # events in one file


def default_collections(user: str) -> tuple[str, str]:
    return f"/dav/calendars/user/{user}/Default/", f"/dav/addressbooks/user/{user}/Default/"


def put_each(client: Dav, count: int) -> None:
    for number in range(count):
        client.put(f"{client.calendar}event-{number}.ics", dav_data.event(number))
        client.put(f"{client.addressbook}card-{number}.vcf", dav_data.card(number))


class RoostServer:
    """A frontend before a synchronous pair."""
    name = "Roost"

    def __init__(self) -> None:
        limits = {**SETTINGS, "index_map_size": "8G", "journal_segment_size": "64M"}
        self.cluster = Murder(["fred", USER, "small", "large"], {"backenda": ["backenda1", "backenda2"]}, limits)
        self.cluster.mupdate.values["log_level"] = "warning"

    def start(self) -> None:
        self.cluster.start_pair()
        admin = self.cluster.raw().login("admin")
        for user in USER, "small", "large":
            assert admin.cmd(f"CREATE user/{user}")[1].startswith("OK")
        admin.close()
        self.front = self.cluster.add_frontend(SETTINGS, web=True)

    def client(self, user: str = USER) -> Dav:
        return Dav(self.front.http, user, PASSWORD, *default_collections(user))

    def fill(self, count: int) -> None:
        put_each(self.client(), count)

    def import_events(self, user: str, count: int) -> None:
        path = self.cluster.dir + "/events.ics"
        for first in range(0, count, IMPORT_BATCH):
            with open(path, "wb") as f:
                f.write(dav_data.calendar_file(range(first, min(first + IMPORT_BATCH, count))))
            subprocess.run([ROOST, "calendar", "import", user, "Default", path, "-C", self.cluster.config], stdout=subprocess.DEVNULL, check=True)

    def restart(self) -> None:
        for member in self.cluster.members.values():
            member.stop()
        for member in self.cluster.members.values():
            member.start()
        wait_for(lambda: self.client("small").ctag(default_collections("small")[0]), "Roost serves again", 120)

    def stop(self) -> None:
        self.cluster.stop()
        shutil.rmtree(self.cluster.dir, ignore_errors=True)


class CyrusServer:
    name = "Cyrus"

    def __init__(self) -> None:
        self.port = free_port()
        self.peer = cyrus.Cyrus(tempfile.mkdtemp(prefix="roost-dav."), [USER], free_port(), free_port())
        self.peer.more_services = f' http cmd="httpd -C {self.peer.dir}/imapd.conf" listen="127.0.0.1:{self.port}" prefork=2\n'
        self.peer.more_settings = "httpmodules: caldav carddav\nhttpallowcompress: no\nhttpprettytelemetry: no\ncaldav_allowattach: no\n"

    def start(self) -> None:
        self.peer.start()

    def client(self) -> Dav:
        return Dav(self.port, USER, "pw", *default_collections(USER))

    def fill(self, count: int) -> None:
        put_each(self.client(), count)

    def restart(self) -> None:
        self.peer.halt()
        self.peer.resume()

    def stop(self) -> None:
        self.peer.stop()


class RadicaleServer:
    name = "Radicale"

    def __init__(self) -> None:
        self.dir, self.port = tempfile.mkdtemp(prefix="roost-dav."), free_port()
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with open(self.dir + "/config", "w") as f:
            f.write(f"[server]\nhosts = 127.0.0.1:{self.port}\ntimeout = 1800\n[auth]\ntype = none\n[logging]\nlevel = error\n"
                    f"[storage]\nfilesystem_folder = {self.dir}/data\n")
        self.process = subprocess.Popen(["radicale", "--config", self.dir + "/config"], stdin=subprocess.DEVNULL, env={"PATH": os.defpath})
        wait_for(lambda: socket.create_connection(("127.0.0.1", self.port)), "Radicale listens", 60).close()

    def client(self) -> Dav:
        return Dav(self.port, USER, "pw", f"/{USER}/calendar/", f"/{USER}/contacts/")

    def fill(self, count: int) -> None:
        """Whole files, because each single PUT reads the complete collection."""
        client = self.client()
        client.put(client.calendar, dav_data.calendar_file(range(count)))
        client.put(client.addressbook, b"".join(map(dav_data.card, range(count))))

    def halt(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()

    def restart(self) -> None:
        self.halt()
        self.start()

    def stop(self) -> None:
        self.halt()
        shutil.rmtree(self.dir, ignore_errors=True)


Server = RoostServer | CyrusServer | RadicaleServer
