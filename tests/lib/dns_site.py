"""A cluster that signs mail, with a DNS server on loopback as its resolver."""
import getpass
import socket

import dns.zonefile

from addresses import AliasSite, exchange, netstring
from api import Api, basic
from roost import PASSWORD, free_port
from signed_dns import SignedDns


class DnsSite(AliasSite):
    def open(self, **frontend):
        port = free_port()
        self.dns = SignedDns("127.0.0.1", port=port)
        shared = {"dkim_signer": getpass.getuser(), "dns_resolver": f"127.0.0.1:{port}"}
        self.api_address = f"127.0.0.1:{free_port()}"
        self.key_socket = self.dir + ("/keys" if self.separated else "/map")
        sockets = {"dkim_socket": self.key_socket} if self.separated else {}
        super().open({}, **{**shared, **sockets, "api_listen": self.api_address, **frontend})
        self.api = Api(self.api_address, basic("admin", PASSWORD))
        with open(self.config, "a") as f:
            f.writelines(f"{key}: {value}\n" for key, value in shared.items())
        return self

    def close(self):
        self.dns.close()
        self.stop()

    def publish(self, zone_text):
        for records in dns.zonefile.read_rrsets(zone_text, default_ttl=1, rdclass=None):
            self.dns.set(str(records.name), records.rdtype.name, *map(str, records))

    def ask_locally(self, table, key):
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(30)
            s.connect(self.key_socket)
            return exchange(s, netstring(f"{table} {key}"))[0].strip()
