"""A small ActiveSync 14.1 client: WBXML, and the few elements of [MS-ASWBXML] that folders and mail need."""
import base64
import io
from xml.etree.ElementTree import Element

SWITCH_PAGE, END, STRING, OPAQUE, HAS_CONTENT = 0x00, 0x01, 0x03, 0xC3, 0x40
HEADER = bytes([0x03, 0x01, 0x6A, 0x00])  # version 1.3, no public id, UTF-8, no table of strings
AIR_SYNC, EMAIL, FOLDERS, COMPOSE = 0, 2, 7, 21
TOKENS = {
    AIR_SYNC: {"Sync": 0x05, "Add": 0x07, "SyncKey": 0x0B, "Status": 0x0E, "Collection": 0x0F, "CollectionId": 0x12, "GetChanges": 0x13, "Collections": 0x1C},
    EMAIL: {"Subject": 0x14},
    FOLDERS: {"DisplayName": 0x07, "ServerId": 0x08, "Status": 0x0C, "Changes": 0x0E, "Add": 0x0F, "Delete": 0x10, "Update": 0x11, "SyncKey": 0x12,
              "FolderSync": 0x16, "Count": 0x17},
    COMPOSE: {"SendMail": 0x05, "SaveInSentItems": 0x08, "Mime": 0x10, "ClientId": 0x11},
}
NAMES = {(page, token): name for page, tokens in TOKENS.items() for name, token in tokens.items()}


def encode_length(number):
    groups = [number & 0x7F]
    while number := number >> 7:
        groups.insert(0, number & 0x7F | 0x80)
    return bytes(groups)


def decode_length(stream):
    number = 0
    while (byte := stream.read(1)[0]) & 0x80:
        number = number << 7 | byte & 0x7F
    return number << 7 | byte


def encode(page, name, content):
    """CONTENT is a text, opaque bytes, a dict of elements on the same PAGE, or None."""
    if content is None:
        return bytes([TOKENS[page][name]])
    if isinstance(content, dict):
        inner = b"".join(encode(page, *child) for child in content.items())
    elif isinstance(content, bytes):
        inner = bytes([OPAQUE]) + encode_length(len(content)) + content
    else:
        inner = bytes([STRING]) + content.encode() + b"\0"
    return bytes([TOKENS[page][name] | HAS_CONTENT]) + inner + bytes([END])


def decode(data):
    """An element that contains the document. Those that are not in TOKENS are named `other`."""
    stream, page, path = io.BytesIO(data), AIR_SYNC, [Element("document")]
    if data:
        stream.read(1)
        if decode_length(stream) == 0:  # the public id is in the table of strings
            decode_length(stream)
        decode_length(stream)
        stream.read(decode_length(stream))
    while byte := stream.read(1):
        token = byte[0]
        if token == SWITCH_PAGE:
            page = stream.read(1)[0]
        elif token == END:
            path.pop()
        elif token == STRING:
            path[-1].text = b"".join(iter(lambda: stream.read(1) or b"\0", b"\0")).decode()
        elif token == OPAQUE:
            path[-1].text = stream.read(decode_length(stream)).decode(errors="replace")
        else:
            path[-1].append(element := Element(NAMES.get((page, token & ~HAS_CONTENT), "other")))
            if token & HAS_CONTENT:
                path.append(element)
    return path[0]


class Phone:
    """A device of USER at a site of internet.py. It keeps the keys of its synchronizations."""

    def __init__(self, site, server, user, password):
        self.site, self.url = site, f"https://{server}/Microsoft-Server-ActiveSync?User={user}&DeviceId=phone1&DeviceType=Test"
        self.headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode(), "MS-ASProtocolVersion": "14.1",
                        "Content-Type": "application/vnd.ms-sync.wbxml"}
        self.folder_key, self.keys = "0", {}

    def post(self, page, command, content):
        """The HTTP response."""
        return self.site.get(f"{self.url}&Cmd={command}", "POST", HEADER + bytes([SWITCH_PAGE, page]) + encode(page, command, content), self.headers)

    def call(self, *request):
        response = self.post(*request)
        assert response.status == 200, response
        document = decode(response.body)
        assert document.findtext(".//Status", "1") == "1", response
        return document

    def folder_changes(self):
        """The kind, the id and the name of each change since the last call."""
        document = self.call(FOLDERS, "FolderSync", {"SyncKey": self.folder_key})
        self.folder_key = document.findtext(".//SyncKey")
        return [(c.tag, c.findtext("ServerId"), c.findtext("DisplayName")) for c in document.iterfind(".//Changes/*") if c.tag != "Count"]

    def new_subjects(self, folder):
        """The first call for the id FOLDER only gets a key."""
        collection = {"SyncKey": self.keys.get(folder, "0"), "CollectionId": folder}
        if folder in self.keys:
            collection["GetChanges"] = None
        document = self.call(AIR_SYNC, "Sync", {"Collections": {"Collection": collection}})
        self.keys[folder] = document.findtext(".//SyncKey", collection["SyncKey"])
        return [added.findtext(".//Subject") for added in document.iter("Add")]

    def send(self, text):
        """The HTTP response, which is empty after a success."""
        return self.post(COMPOSE, "SendMail", {"ClientId": str(hash(text)), "SaveInSentItems": None, "Mime": text})
