"""Two further layouts of Roost, each of which has one row in bench/headline."""
import pathlib
import re
import tempfile

from cold_disk import run
from hosts import Host
from roost import PASSWORD, Murder, roost, wait_for
from site_servers import DOMAIN, Roost, Server, make_certificate


class Pair(Roost):
    """A site whose server has a second member on another host. The hosts are addresses on loopback, so this needs own_network()."""
    name = "Roost's pair"
    HOSTS = "192.0.2.1", "192.0.2.2"

    def install(self, executable: str) -> Host:
        plan = self.directory / "setup"
        roost("setup", "--dir", plan, "--files-only", "--domain", DOMAIN, "--host", self.HOSTS[0], "--server", "backenda=" + ",".join(self.HOSTS),
              program=[executable])
        first, self.second = (Host(plan, address) for address in self.HOSTS)
        for host in first, self.second:
            run("ip", "address", "replace", host.name, "dev", "lo")
            host.program = executable
            host.install(program=[executable])
            for path in host.etc.glob("*.conf"):
                path.write_text(path.read_text().replace("_listen: *:", f"_listen: {host.name}:"))
        frontend = first.etc / "frontend.conf"  # the clients connect to loopback
        frontend.write_text(re.sub(r"(?m)^(imaps|lmtp)_listen: [\d.]+", r"\1_listen: 127.0.0.1", frontend.read_text()))
        return first

    def resume(self) -> None:
        self.host.processes["backend-backenda2"] = self.second.start("backend-backenda2", env=self.environment)
        super().resume()

    def settle(self) -> None:
        wait_for(lambda: len(self.status("backend-backenda1")["in_sync"].split()) == 2, "both members are in sync")
        super().settle()


class Backend(Server):
    """A backend that serves IMAPS itself. Those of an installed site accept no user's password, so it is that of the tests."""
    name, password = "Roost's backend", PASSWORD

    def __init__(self, directory: pathlib.Path, users: list[str], executable: str) -> None:
        super().__init__(directory, users)
        tempfile.tempdir = str(directory)
        certificate, key = make_certificate(directory)
        self.murder = Murder(users=users, notes_logins=True, limits={
            "tls_server_cert": certificate, "tls_server_key": key, "imaps_listen": f"127.0.0.1:{self.imaps}", "log_level": "info", "index_map_size": "8G"}, site=False)
        self.lmtp, self.all = self.murder.first.lmtp, [self.murder.first, self.murder.mupdate]
        for daemon in self.all:
            daemon.executable = executable

    def create(self) -> None:
        self.resume()
        for user in self.users:
            self.murder.create_user(user)

    def resume(self) -> None:
        self.murder.start()

    def halt(self) -> None:
        for daemon in self.all:
            daemon.stop(60)

    def daemons(self) -> dict[str, int]:
        return {daemon.role: daemon.process.pid for daemon in self.all}
