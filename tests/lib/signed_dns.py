"""The whole DNS of a test network: one signed root zone, which tests change while it is served. It also answers stub resolvers."""
import bisect
import contextlib
import functools
import socketserver
import threading
import time

import dns.dnssec
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdatatype as types
import dns.rrset
from cryptography.hazmat.primitives.asymmetric import ec

TTL = 1  # so that resolvers soon see a change


def rrset(name, kind, values, ttl=TTL):
    return dns.rrset.from_text_list(name, ttl, "IN", kind, values, origin=dns.name.root, relativize=False)


def quoted(text):
    """The value of a TXT record."""
    return " ".join(f'"{text[at:at + 255]}"' for at in range(0, len(text), 255))


class DatagramHandler(socketserver.BaseRequestHandler):
    def handle(self):
        if reply := self.server.zone.reply(self.request[0], is_datagram=True):
            self.request[1].sendto(reply, self.client_address)


class StreamHandler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            while size := self.rfile.read(2):
                if reply := self.server.zone.reply(self.rfile.read(int.from_bytes(size, "big")), is_datagram=False):
                    self.wfile.write(len(reply).to_bytes(2, "big") + reply)


class StreamServer(socketserver.ThreadingTCPServer):
    daemon_threads = allow_reuse_address = True


class SignedDns:
    """Serves PORT of ADDRESS. A resolver needs HINTS and ANCHOR as its root.hints and root.key."""

    def __init__(self, address, ttl=TTL, port=53):
        self.ttl, self.lock, self.records, self.names, self.faults = ttl, threading.RLock(), {}, [], {}
        self.private_key = ec.generate_private_key(ec.SECP256R1())
        self.key = dns.dnssec.make_dnskey(self.private_key.public_key(), "ECDSAP256SHA256", flags=257)
        self.hints = f". 3600 NS root.example.net.\nroot.example.net. 3600 A {address}\n"
        self.anchor = f". 3600 IN DNSKEY {self.key}\n"
        self.set(".", "SOA", f"root.example.net. root.example.net. 1 3600 3600 3600 {ttl}")
        self.set(".", "NS", "root.example.net.", ttl=3600)
        self.set(".", "DNSKEY", str(self.key), ttl=3600)
        self.set("root.example.net", "A", address, ttl=3600)
        self.servers = [socketserver.UDPServer((address, port), DatagramHandler), StreamServer((address, port), StreamHandler)]
        for server in self.servers:
            server.zone = self
            threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()

    def set(self, name, kind, *values, ttl=None):
        """VALUES are written as in a zone file. Without any, the records are removed."""
        name, kind = dns.name.from_text(name), types.from_text(kind)
        with self.lock:
            node = self.records.setdefault(name, {})
            node.pop(kind, None)
            if values:
                node[kind] = rrset(name, kind, values, ttl or self.ttl)
            if not node:
                del self.records[name]
            self.names = sorted(self.records)

    def get(self, name, kind):
        """The records, after aliases have been followed."""
        with self.lock:
            node = self.records.get(dns.name.from_text(name), {})
        if types.CNAME in node:
            return self.get(str(node[types.CNAME][0].target), kind)
        return list(node.get(types.from_text(kind), []))

    def texts(self, name):
        return [b"".join(record.strings).decode() for record in self.get(name, "TXT")]

    @contextlib.contextmanager
    def failing(self, domain, how):
        """Queries in DOMAIN get no answer ("hang"), an error ("servfail") or a wrong signature ("bogus")."""
        self.faults = {**self.faults, dns.name.from_text(domain): how}
        try:
            yield
        finally:
            self.faults = {name: fault for name, fault in self.faults.items() if name != dns.name.from_text(domain)}

    @functools.lru_cache(10000)
    def signature(self, name, kind, values, ttl):
        now = int(time.time())
        value = dns.dnssec.sign(rrset(name, kind, values, ttl), self.private_key, dns.name.root, self.key, now - 86400, now + 86400)
        return dns.rrset.from_rdata(name, ttl, value)

    def denial(self, name):
        """The NSEC record of NAME, or of the last name before it."""
        at = bisect.bisect_right(self.names, name)
        owner, following = self.names[at - 1], self.names[at % len(self.names)]
        kinds = " ".join(types.to_text(kind) for kind in sorted({*self.records[owner], types.RRSIG, types.NSEC}))
        return rrset(owner, "NSEC", [f"{following} {kinds}"], self.ttl)

    def exists(self, name):
        at = bisect.bisect_left(self.names, name)
        return at < len(self.names) and self.names[at].is_subdomain(name)

    def resolve(self, name, kind):
        """The code, the answer and the authority section."""
        answer = []
        while (node := self.records.get(name, {})) and types.CNAME in node and kind != types.CNAME and node[types.CNAME] not in answer:
            answer.append(node[types.CNAME])
            name = node[types.CNAME][0].target
        if kind in node:
            return dns.rcode.NOERROR, [*answer, node[kind]], []
        authority = [self.records[dns.name.root][types.SOA], self.denial(name)]
        if self.exists(name):
            return dns.rcode.NOERROR, answer, authority
        while not self.exists(name):
            name = name.parent()
        wildcard = self.denial(dns.name.from_text("*", name))
        return dns.rcode.NXDOMAIN, answer, authority + [wildcard] * (wildcard not in authority)

    def reply(self, wire, is_datagram):
        query = dns.message.from_wire(wire)
        [question] = query.question
        fault = next((how for name, how in self.faults.items() if question.name.is_subdomain(name)), None)
        if fault == "hang":
            return None
        response = dns.message.make_response(query, recursion_available=True)
        response.flags |= dns.flags.AA
        with self.lock:
            code, *sections = (dns.rcode.SERVFAIL, [], []) if fault == "servfail" else self.resolve(question.name, question.rdtype)
        response.set_rcode(code)
        is_signed = query.ednsflags & dns.flags.DO
        for section, found in zip((response.answer, response.authority), sections):
            for records in found:
                if is_signed:
                    signature = self.signature(records.name, records.rdtype, tuple(map(str, records)), records.ttl)
                    if fault == "bogus":
                        signature = dns.rrset.from_rdata(records.name, records.ttl, signature[0].replace(signature=bytes(64)))
                    section += [records, signature]
                elif records.rdtype != types.NSEC:
                    section.append(records)
        wire = response.to_wire(max_size=65535)
        if is_datagram and len(wire) > max(512, query.payload):
            response.answer, response.authority, response.flags = [], [], response.flags | dns.flags.TC
            return response.to_wire()
        return wire
