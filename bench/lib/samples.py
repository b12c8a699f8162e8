"""Messages for the benches that depend on what is in them: an index or a compressor takes a repeated pattern much faster than language."""
import pathlib
import re
import textwrap

ROOT = pathlib.Path(__file__).resolve().parents[2]


def from_manual(size: int) -> list[bytes]:
    """Different pieces of the manual, of SIZE bytes each."""
    head = b"From: ann@example.org\r\nTo: you@example.org\r\nSubject: From the manual\r\nDate: Mon, 23 Nov 2026 12:00:00 +0000\r\n\r\n"
    words = " ".join(word for path in sorted(ROOT.glob("docs/**/*.md")) for word in path.read_text("ascii", "ignore").split())
    # Indented, so that no line begins with a dot or a tag.
    text, room = "".join(f"  {line}\r\n" for line in textwrap.wrap(words, 72)).encode(), size - len(head) - 4
    return [head + b"  " + text[at:at + room].strip().ljust(room) + b"\r\n" for at in range(0, len(text) - room, room)]


def from_files(directory: pathlib.Path) -> list[bytes]:
    """Each file below DIRECTORY, with the line ends of the wire and without the first line of an mbox. Files with NUL are no mail."""
    texts = (path.read_bytes() for path in sorted(directory.rglob("*")) if path.is_file())
    return [b"\r\n".join(re.sub(rb"\AFrom .*\n", b"", text).splitlines()) + b"\r\n" for text in texts if text and b"\0" not in text]


def for_load(messages: list[bytes]) -> bytes:
    """The file that the load generator takes as --messages."""
    stuffed = (re.sub(rb"(?m)^\.", b"..", message) for message in messages)
    return b"".join(b"%d\n%s" % (len(message), message) for message in stuffed)
