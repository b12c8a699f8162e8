"""Every kind of file that a cluster stores, and how to flip a bit in it."""
import re
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class FileKind:
    name: str
    place: str  # "member", "mupdate", "frontend", "login", "archive" or "backup"
    pattern: str  # of the path below that place's directory
    aim: str = ""  # the name of a text that the file has, and that is damaged; without one, the middle of the content is
    holds_data: bool = True  # otherwise nothing depends on the content, so damage need not be noticed
    mail: str = ""  # which messages are lost if no good copy is left
    rebuilt: str = ""  # of a cache: the event after which the damaged bytes are no longer used, although they may remain


def scratch_files(place):
    """Locks, reserved space, hints of offsets, the notes of a stop, and the trace, which is a log."""
    return FileKind(f"{place}-scratch", place, r".*/(lock\.mdb|reserve|spare|\d+\.db-shm|\d+\.db-wal)|.*\.starts|.*/sync-probe|trace-\w+/\d|[\w-]+\.note", holds_data=False)


KINDS = (
    FileKind("segment", "member", r"mail/journal/\w+\.seg", "recent", mail="recent"),
    FileKind("checkpoint", "member", r"mail/journal/\w+\.ckp"),
    FileKind("pack", "member", r"mail/journal/packs/\w+\.pack", "packed", mail="packed"),
    FileKind("summaries", "member", r"mail/journal/packs/\w+\.sum", "summary", rebuilt="store.summary.damaged"),
    FileKind("catalog", "member", r"mail/journal/packs/catalog/data\.mdb", "catalog"),
    FileKind("index-note", "member", r"mail/index/data\.mdb", "note"),
    FileKind("index-script", "member", r"mail/index/data\.mdb", "script"),
    FileKind("index-name", "member", r"mail/index/data\.mdb", "mailbox"),
    FileKind("index-mark", "member", r"mail/index\.boot"),
    FileKind("search-index", "member", r"mail/search/\d+\.db", "filters"),
    FileKind("identity", "member", r"mail/identity"),
    FileKind("peers", "member", r"mail/peers"),
    FileKind("moves", "member", r"mail/moves"),
    FileKind("newest-segment", "member", r"mail/journal/newest"),
    FileKind("last-erasure", "member", r"mail/journal/erased"),
    FileKind("member-registry", "member", r"registry-backend/data\.mdb", "reply"),
    FileKind("member-clock", "member", r"clock-backend"),
    scratch_files("member"),
    FileKind("directory", "mupdate", r"directory/data\.mdb", "mailbox"),
    FileKind("mupdate-registry", "mupdate", r"registry-mupdate/data\.mdb", "reply"),
    FileKind("mupdate-clock", "mupdate", r"clock-mupdate"),
    scratch_files("mupdate"),
    FileKind("list", "frontend", r"mailboxes/data\.mdb", "mailbox"),
    FileKind("list-mark", "frontend", r"mailboxes/complete"),
    FileKind("frontend-registry", "frontend", r"registry-frontend-redacted1/data\.mdb", "reply"),
    scratch_files("frontend"),
    FileKind("login-list", "login", r"mailboxes/data\.mdb", "mailbox"),
    FileKind("login-list-mark", "login", r"mailboxes/complete"),
    FileKind("login-registry", "login", r"registry-login/data\.mdb", "reply"),
    scratch_files("login"),
    FileKind("archived-object", "archive", r"mail/.*", mail="archived"),
    FileKind("archive-label", "archive", r"label"),
    FileKind("backup-label", "backup", r"repository"),
    FileKind("backup-chunk", "backup", r"data/.*"),
    FileKind("backup-point", "backup", r"points/.*"),
    FileKind("backup-host", "backup", r"hosts/.*"),
    FileKind("backup-archive", "backup", r"archive/.*"),
)


def files_below(directory):
    return {str(path.relative_to(directory)): path for path in sorted(Path(directory).rglob("*")) if path.is_file()}


def files_of(kind, directory):
    return [path for name, path in files_below(directory).items() if path.stat().st_size and re.fullmatch(kind.pattern, name)]


def unknown_files(place, directory):
    """An empty file has no bit that could flip."""
    patterns = [kind.pattern for kind in KINDS if kind.place == place]
    return [name for name, path in files_below(directory).items() if path.stat().st_size and not any(re.fullmatch(p, name) for p in patterns)]


@dataclass(frozen=True)
class Flip:
    path: Path
    start: int
    damaged: bytes  # the changed byte with those around it

    def is_gone(self):
        """Whether the file has been repaired, replaced or removed."""
        try:
            return self.path.read_bytes()[self.start:self.start + len(self.damaged)] != self.damaged
        except FileNotFoundError:
            return True


def flip_bit(path, offset):
    with open(path, "r+b") as f:
        data = bytearray(f.read())
        data[offset] ^= 1
        f.seek(offset)
        f.write(data[offset:offset + 1])
    start = max(offset - 16, 0)
    return Flip(path, start, bytes(data[start:offset + 16]))


def flip_middle(path):
    """Zeros are unused space, unless the file has nothing else."""
    data = path.read_bytes()
    middle = len(data.rstrip(b"\0")) // 2
    return flip_bit(path, len(data) - len(data[middle:].lstrip(b"\0")) if any(data) else 0)


def damage(kind, directory, text=None):
    """Flip a bit in TEXT, or in the middle of the largest file of KIND. The free pages of a database have old copies of a record, so there every
    occurrence is changed. Returns the flips."""
    paths = sorted(files_of(kind, directory), key=lambda path: path.stat().st_size)
    assert paths, f"{directory} has no {kind.name}"
    if text is None:
        return [flip_middle(path) for path in (paths[-1:] if kind.holds_data else paths)]
    places = [(path, found.end() - 1) for path in paths for found in re.finditer(re.escape(text), path.read_bytes())]
    assert places, f"no {kind.name} in {directory} has {text!r}"
    return [flip_bit(*place) for place in (places if paths[0].suffix in (".mdb", ".db") else places[-1:])]
