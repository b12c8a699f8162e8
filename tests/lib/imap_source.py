"""A scripted IMAP and POP3 server to import from, with the quirks of others. It knows no command that changes mail."""
import base64
import copy
import re
import socketserver
import threading

SECRET = 's3cr3t "wörd"'
DATE = "03-Feb-2011 04:05:06 +0000"


def mail(subject):
    return f"Subject: {subject}\r\nMessage-ID: <{subject}@old.example>\r\n\r\nof {subject}\r\n".encode()


class Folder:
    def __init__(self, subjects=None, attributes="", validity=77):
        self.bodies = {uid: mail(s) for uid, s in (subjects or {}).items()}
        self.attributes, self.validity = attributes, validity
        self.flags, self.quirks = {}, {}  # by UID
        self.home = ""  # of a virtual folder: the one that holds its messages
        self.acl, self.rights, self.next_uid, self.is_subscribed = "", "l", 1, True

    def as_seen_with(self, rights):
        """The same folder and messages for another user, who has their own flags."""
        view = copy.copy(self)
        view.rights, view.flags, view.attributes = rights, {}, ""
        return view


class Imap(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def say(self, text):
        self.wfile.write((text.encode() if isinstance(text, str) else text) + b"\r\n")

    def line(self):
        text = self.rfile.readline().decode().rstrip("\r\n")
        if m := re.search(r"\{(\d+)\}$", text):
            self.say("+ go on")
            return text[:m.start()] + self.rfile.read(int(m[1])).decode() + self.line()
        return text

    def handle(self):
        self.source = self.server.source
        self.folders = self.source.folders
        try:
            self.say("* OK ready")
            while text := self.line():
                tag, verb, rest = (text + " ").split(" ", 2)
                self.say(f"{tag} {getattr(self, 'on_' + verb.lower())(rest.strip()) or 'OK done'}")
        except OSError:
            pass  # the importer was killed, or a quirk hangs up

    def on_capability(self, _):
        self.say("* CAPABILITY IMAP4rev1 NAMESPACE " + self.source.capabilities)

    def on_logout(self, _):
        self.say("* BYE")

    def on_login(self, rest):
        self.source.logins.append(rest)
        self.folders = self.source.users.get(rest.split("\0")[0], self.source.folders)
        return None if SECRET in rest else f"NO not with {rest!r}"

    def on_authenticate(self, mechanism):
        self.say("+ ")
        refusal = self.on_login(base64.b64decode(self.line()).decode())
        if refusal and mechanism == "XOAUTH2":
            self.say("+ e30=")
            assert self.line() == ""
        return refusal

    def on_namespace(self, _):
        self.say(f'* NAMESPACE (("{self.source.prefix}" "{self.source.separator}"){self.source.own_namespaces}) {self.source.other_namespaces}')

    def on_list(self, _, word="LIST"):
        for name, f in self.folders.items():
            if word == "LSUB" and not f.is_subscribed:
                continue
            self.say(f'* {word} ({f.attributes}) "{self.source.separator}" {{{len(name.encode())}}}\r\n{name}')

    def on_lsub(self, rest):
        self.on_list(rest, "LSUB")

    def named(self, name):
        return self.folders[re.sub(r"\\(.)", r"\1", name[1:-1]) if name[0] == '"' else name]

    def on_getacl(self, name):
        if self.named(name).acl is None:
            return "NO [NOPERM] no"
        self.say("* ACL x " + self.named(name).acl)

    def on_myrights(self, name):
        self.say(f'* MYRIGHTS x "{self.named(name).rights}"')

    def on_getquotaroot(self, _):
        self.say(f'* QUOTA "ROOT" ({self.source.quota})')

    def on_examine(self, name):
        f = self.folder = self.named(name)
        f.next_uid = max(f.next_uid, max(f.bodies, default=0) + 1)
        self.say(f"* {len(f.bodies)} EXISTS\r\n* OK [UIDVALIDITY {f.validity}] (\r\n* OK [UIDNEXT {f.next_uid}] {{3}}")

    def on_fetch(self, _):
        for number in range(1, len(self.folder.bodies) + 1):
            self.say(f'* {number} FETCH (X-MAILBOX "{self.folder.home}")')

    def on_uid(self, rest):
        _, uids, items = rest.split(" ", 2)
        for number, (uid, body) in enumerate(sorted(self.folder.bodies.items()), 1):
            quirk = self.folder.quirks.get(uid)
            if quirk == "unlisted" or (uids != "1:*" and str(uid) not in uids.split(",")):
                continue
            if "BODY.PEEK[]" not in items:
                gmail = f" X-GM-MSGID {hash(body) % 2**64}" if "X-GM-MSGID" in items else ""
                details = f' RFC822.SIZE {len(body)} INTERNALDATE "{DATE}"' if "RFC822.SIZE" in items else ""
                self.say(f"* {number} FETCH (FLAGS ({self.folder.flags.get(uid, '')}) UID {uid}{gmail}{details})")
                continue
            self.source.fetched.append(uid)
            if quirk == "refused":
                return "NO cannot be converted"
            if quirk == "silent":
                self.rfile.read()
            if quirk in ("silent", "hangs up"):
                raise ConnectionAbortedError
            text = b"NIL" if quirk == "nil" else b"{%d}\r\n%s" % (len(body), body)
            self.say(b'* %d FETCH (BODY[] %s RFC822.SIZE 7 INTERNALDATE "%s" UID %d)' % (number, text, DATE.encode(), uid))
        return None


class Pop3(Imap):
    def handle(self):
        messages = sorted(self.server.source.folders["INBOX"].bodies.items(), reverse=True)
        self.say("+OK")
        while words := self.line().split():
            self.say("+OK")
            if words[0] == "UIDL":
                self.say("\r\n".join(f"{n} old-{uid}" for n, (uid, _) in enumerate(messages, 1)))
            if words[0] == "TOP":
                self.say(b"Status: O\r\n" + messages[int(words[1]) - 1][1].split(b"\r\n\r\n")[0] + b"\r\n")
            if words[0] in ("UIDL", "TOP", "CAPA"):
                self.say(".")


class Source:
    def __init__(self, host="127.0.0.1"):
        self.host, self.inbox = host, Folder()
        self.folders = {"INBOX": self.inbox}
        self.capabilities, self.prefix, self.separator = "", "", "/"
        self.users = {}  # the folders of those who do not see .folders, if a master user logs in for them
        self.other_namespaces, self.quota = 'NIL (("#shared." "."))', "STORAGE 1 5000 MESSAGE 1 900"
        self.own_namespaces = ""  # beside the first
        self.logins, self.fetched, self.servers = [], [], []
        self.url = "imap://" + self.listen(Imap)

    def listen(self, handler, tls=None):
        server = socketserver.ThreadingTCPServer((self.host, 0), handler)
        server.daemon_threads, server.source = True, self
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.servers.append(server)
        return f"{self.host}:{server.server_address[1]}"

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()
