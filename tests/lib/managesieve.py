"""A client of ManageSieve (RFC 5804)."""
import re

from roost import PASSWORD, Raw, needs_proxy, plain_response, wait_for


def literal(text):
    return f"{{{len(text.encode())}+}}\r\n{text}"


class ManageSieve(Raw):
    """Past the greeting; with USER logged in, for ACTS_FOR if that is given. At the backend of a site, it logs in as a frontend does."""

    def __init__(self, port, user=None, password=PASSWORD, acts_for=""):
        super().__init__(port, timeout=60)
        self.capabilities, self.greeting = self.answer()
        if user and not acts_for and needs_proxy(port, user):
            user, acts_for = "frontend", user
        if user:
            self.ok(f'AUTHENTICATE "PLAIN" "{plain_response(acts_for, user, password)}"')

    def answer(self):
        """The lines before OK, NO or BYE, and that line. A literal's text takes its place."""
        lines = []
        while line := self.line():
            is_last = line.startswith(("OK", "NO", "BYE"))
            if m := re.search(r"\{(\d+)\}$", line):
                line = line[:m.start()] + self.read(int(m[1])).decode() + self.line()
            if is_last:
                return lines, line
            lines.append(line)
        raise EOFError(lines)

    def cmd(self, text):
        self.send(text + "\r\n")
        return self.answer()

    def status(self, text):
        """Such as "NO (ACTIVE)"."""
        return re.match(r"\w+( \(.*?\))?", self.cmd(text)[1])[0]

    def ok(self, text):
        lines, last = self.cmd(text)
        assert last.startswith("OK"), (text[:200], last)
        return lines

    def put(self, name, script, activate=False):
        """A new server stores scripts once it has raised its format level."""
        def attempt():
            last = self.cmd(f'PUTSCRIPT "{name}" {literal(script)}')[1]
            assert last.startswith(("OK", "NO (TRYLATER)")), last
            return last.startswith("OK")
        wait_for(attempt, "the script is stored")
        if activate:
            self.ok(f'SETACTIVE "{name}"')

    def get(self, name):
        return self.ok(f'GETSCRIPT "{name}"')[0]

    def names(self):
        return self.ok("LISTSCRIPTS")


def install(port, user, script, name="main", password=PASSWORD):
    """Make SCRIPT the user's active one; for an administrator, a global one."""
    c = ManageSieve(port, user, password)
    c.put(name, script, activate=True)
    c.close()
