"""Search the files of a partition for what is left of a message, in compressed blocks and decoded attachments too."""
import base64
import ctypes
import os
import random

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
MAX_FRAME = 1 << 26

zstd = ctypes.CDLL("libzstd.so.1")
zstd.ZSTD_findFrameCompressedSize.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
zstd.ZSTD_decompress.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_void_p, ctypes.c_size_t]
zstd.ZSTD_decompressBound.argtypes = [ctypes.c_void_p, ctypes.c_size_t]
zstd.ZSTD_findFrameCompressedSize.restype = zstd.ZSTD_decompress.restype = zstd.ZSTD_decompressBound.restype = ctypes.c_size_t


class Secret:
    """A message whose parts are all recognizable."""

    def __init__(self, word):
        attachment = random.Random(word).randbytes(57 * 1500)
        encoded = base64.encodebytes(attachment).replace(b"\n", b"\r\n")
        text, subject, message_id = (f"{kind}{word}secret".encode() for kind in ("text", "subject", "id"))
        self.needles = {"text": [text], "subject": [subject], "Message-ID": [message_id], "attachment": [attachment[5700:5740], encoded[7800:7840]]}
        self.message = (b"Subject: %s\r\nMessage-ID: <%s@example.org>\r\nMIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
                        b"--b\r\n\r\n%s--b\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n\r\n%s--b--\r\n"
                        % (subject, message_id, b"This line has the %s.\r\n" % text * 100, encoded))


def frames(data):
    """The content of every zstd frame in DATA."""
    start = ctypes.cast(ctypes.c_char_p(data), ctypes.c_void_p).value
    at = data.find(ZSTD_MAGIC)
    while at >= 0:
        size = zstd.ZSTD_findFrameCompressedSize(start + at, len(data) - at)
        if size <= len(data) - at and (bound := zstd.ZSTD_decompressBound(start + at, size)) <= MAX_FRAME:
            content = ctypes.create_string_buffer(bound)
            if (length := zstd.ZSTD_decompress(content, bound, start + at, size)) <= bound:
                yield content.raw[:length]
        at = data.find(ZSTD_MAGIC, at + 1)


def contents(data):
    """DATA, and its frames joined, so that a word is also found across two blocks. Frames may contain frames."""
    yield data
    if inner := b"".join(frames(data)):
        yield from contents(inner)


def traces(member, needles):
    """The pairs (kind, file) for the NEEDLES, lists of bytes by kind, that are in MEMBER's partitions. The trace is not searched."""
    found = set()
    for top in (value for key, value in member.values.items() if key.startswith("partition-")):
        for directory, below, names in os.walk(top):
            below[:] = [name for name in below if name != "trace"]
            for path in (os.path.join(directory, name) for name in names):
                try:
                    with open(path, "rb") as f:
                        parts = list(contents(f.read()))
                except FileNotFoundError:
                    continue
                found |= {(kind, os.path.relpath(path, top)) for kind, forms in needles.items() if any(x in part for x in forms for part in parts)}
    return found
