"""The imported users of tests/released/0.5.0.tar.xz and their source, shared by the script that wrote them and the tests that open them."""
import hashlib
import re

from imap_source import SECRET, Source, mail

SWITCHED, UNSWITCHED = "sam", "una"
NAMES = SWITCHED, UNSWITCHED


class Imports:
    """Both users have the same mail at the source, .inbox. The imports into the cluster M keep their state in its folder `imports`."""

    def __init__(self, m):
        self.m, self.source, self.state = m, Source(), m.path / "imports"
        self.inbox = self.source.inbox
        self.inbox.bodies, self.inbox.flags = {1: mail("a"), 2: mail("b"), 5: mail("c")}, {1: r"\Seen"}
        (m.path / "source-password").write_text(SECRET)

    def close(self):
        self.source.close()

    def state_of(self, user, url):
        """The name of a state's directory depends on the mupdate server's host and on the source's address (docs/internals/formats.md)."""
        target, source = (hashlib.sha256(f"{side}\n{user}".encode()).hexdigest()[:32] for side in ("127.0.0.1", url.removeprefix("imap://")))
        return self.state / target / source

    def adopt_state(self, url):
        """Continue with the state that was written when the source was at URL."""
        for user in NAMES:
            self.state_of(user, url).rename(self.state_of(user, self.source.url))

    def run(self, user, *words):
        login = "--no-tls", "--no-sieve", "--master", "boss", "--password-file", self.m.path / "source-password"
        return self.m.tool("import", self.source.url, user, *login, "--state", self.state, *words)

    def messages(self, user):
        """The subject and the flags of each message in USER's INBOX in Roost, by UID."""
        with self.m.client(user) as c:
            c.mail.imap("EXAMINE INBOX")
            lines = c.mail.imap("UID FETCH 1:* (FLAGS ENVELOPE)")
        found = {}
        for line in lines:
            flags = re.search(r"FLAGS \((.*?)\)", line)[1].replace(r"\Recent", "").split()
            subject = re.search(r'ENVELOPE \(NIL "(\w+)"', line)[1]
            found[int(re.search(r"UID (\d+)", line)[1])] = " ".join([subject, *flags])
        return found
