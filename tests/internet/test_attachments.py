"""A new site refuses executables, however they are named and packed, and no innocent mail."""
import gzip
import struct
import zlib

import pytest

from attached import PROGRAM, forwarded, incoming, multipart, part, submitted, zipped
from roost import wait_for

PDF = b"%PDF-1.4\n1 0 obj\n<< >>\nendobj\ntrailer\n<< >>\n%%EOF\n"
HTML = b"<!DOCTYPE html>\n<html><head><title>Your order</title></head><body><p>Thank you for your order.</p></body></html>\n"
DOCUMENT = zipped({"[Content_Types].xml": "<Types/>", "xl/workbook.xml": "<workbook/>", "xl/printerSettings/printerSettings1.bin": "x"})
# It has the one file setup.exe, with a line of text.
SEVEN_ZIP = bytes.fromhex("377abcaf271c0004659bc28f07000000000000005a000000000000006dd9b97301000268690a000104060001090700070b010001212101000c0300080a017a7a6fed"
                          "00000501190c000000000000000000000000111500730065007400750070002e006500780065000000140a0100bbcd057461a0dd01150601002080a4810000")


def rar(name):
    """An archive of RAR 4 with one stored file."""
    def block(kind, flags, fields):
        header = struct.pack("<BHH", kind, flags, 7 + len(fields)) + fields
        return struct.pack("<H", zlib.crc32(header) & 0xffff) + header
    file = struct.pack("<IIBIIBBHI", 2, 2, 2, zlib.crc32(b"hi"), 0, 20, 0x30, len(name), 0x20) + name
    return b"Rar!\x1a\x07\0" + block(0x73, 0, bytes(6)) + block(0x74, 0x8000, file) + b"hi" + block(0x7b, 0x4000, b"")


EXECUTABLES = {
    "two extensions": (part(name="invoice.pdf.exe"), "exe"),
    "capitals, dots and blanks": (part(name="INVOICE.ScR . ."), "scr"),
    "a harmless type": (part(name="run.bat", kind="text/plain"), "bat"),
    "only in the type": (part(name="invoice.pdf", kind='application/pdf; NAME="invoice.exe"'), "exe"),
    "without quotes": (part(disposition="; filename=my invoice.exe"), "exe"),
    "a quote in the name": (part(name=r"a\".pdf;\".exe"), "exe"),
    "RFC 2047": (part(name="=?utf-8?b?UmVjaG51bmcuZQ==?=\r\n =?utf-8?q?x=65?="), "exe"),
    "RFC 2231": (part(disposition="; filename*=utf-8''M%C3%A4rz%2Eexe"), "exe"),
    "RFC 2231 in pieces": (part(disposition="; filename*1=\"xe\";\r\n filename*0*=utf-8''invoice%2Ee"), "exe"),
    "a second name": (part(name="invoice.pdf", disposition="; filename*=utf-8''invoice.exe"), "exe"),
    "a program under another name": (part(PROGRAM, "photo.jpg", "image/jpeg"), "exe"),
    "a program without a name": (part(PROGRAM, kind="text/plain"), "exe"),
    "a program of DOS": (part(b"\xb4\x4c\xcd\x21", "invoice.com"), "com"),
    "in an attached message": (forwarded(forwarded(part(name="setup.exe"))), "exe"),
    "after many multiparts": (multipart(*(multipart(part(name="a.txt")) for _ in range(80)), part(name="setup.exe")), "exe"),
    "after many kinds": (multipart(*(part(name=f"a.a{i}") for i in range(300)), part(name="setup.vbs")), "vbs"),
    "ZIP": (part(zipped({"docs/invoice.pdf.exe": "x"}), "invoice.zip"), "exe"),
    "ZIP with a blank": (part(zipped({"invoice.exe ": "x"}), "invoice.zip"), "exe"),
    "encrypted ZIP": (part(zipped({"invoice.exe": "x"}, is_encrypted=True), "invoice.zip"), "exe"),
    "ZIP with a long comment": (part(zipped({"invoice.exe": "x"}, b"c" * 5000), "invoice.zip"), "exe"),
    "ZIP with many files": (part(zipped({f"{i}.txt": "" for i in range(3000)} | {"z.exe": "x"}), "invoice.zip"), "exe"),
    "ZIP that is named as a document": (part(zipped({"invoice.exe": "x"}), "invoice.docx"), "exe"),
    "ZIP that looks like a document": (part(zipped({"[Content_Types].xml": "", "invoice.exe": "x"}), "invoice.zip"), "exe"),
    "RAR": (part(rar(b"setup.exe"), "setup.rar"), "exe"),
    "7z": (part(SEVEN_ZIP, "setup.7z"), "exe"),
}
INNOCENT = {
    "a message from a domain": forwarded(part(PDF, "report.pdf"), name="report from example.com"),
    "a picture": part(name="amazon.com", kind="image/png"),
    "a PDF": part(PDF, "amazon.com", "application/pdf"),
    "a PDF without its type": part(PDF, "amazon.com"),
    "a page": part(HTML, "amazon.com", "text/html"),
    "a page with the type of its name": part(HTML, "amazon.com", "application/x-msdos-program"),
    "a key": part(name="pat@example.com", kind="application/pgp-keys"),
    "a report of DMARC": part(zipped({"example.com!example.org!1!2.xml": "<feedback/>"}), "example.com!example.org!1!2.zip"),
    "a compressed log": part(gzip.compress(b"a line\n" * 50), "example.com.gz"),
    "a folder from macOS": part(zipped({"example.com/": "", "__MACOSX/._example.com": "x", "example.com/index.html": HTML}), "site.zip"),
    "a text that begins like a program": part(b"MZ is a maker of motorcycles. " * 9, "notes.txt", "text/plain"),
    "an extension within a name": part(PDF, "setup.exe.pdf", "application/pdf"),
    "a name that quotes a parameter": part(PDF, r"a\"; name=b.exe; \".pdf", "application/pdf"),
    "a book with a script": part(zipped({"mimetype": "application/epub+zip", "page.js": "x"}), "book.epub"),
    "a spreadsheet": part(DOCUMENT, "budget.xlsx"),
    "an inline image": part(name="image001.png@01DA.5F", kind="image/png"),
    "an invitation": part(b"BEGIN:VCALENDAR\r\nEND:VCALENDAR\r\n", "invite.ics", "text/calendar; method=REQUEST"),
    "S/MIME": part(name="smime.p7m", kind='application/pkcs7-mime; smime-type=enveloped-data; name="smime.p7m"'),
    "PGP": part(name="signature.asc", kind="application/pgp-signature"),
    "an empty file": part(b"", ""),
    "a ZIP file that is cut off": part(b"PK\3\4PK\1\2", "cut.zip"),
}


@pytest.mark.parametrize("case", EXECUTABLES)
def test_an_executable_is_refused(site, case):
    attachment, kind = EXECUTABLES[case]
    reply = incoming(site, attachment)
    assert reply.startswith("554") and kind in reply


@pytest.mark.parametrize("case", INNOCENT)
def test_innocent_mail_passes(site, case):
    assert incoming(site, INNOCENT[case]) == "250"


def test_users_cannot_send_an_executable(site):
    reply = submitted(site, part(zipped({"setup.exe": "x"}), "setup.zip"))
    assert reply.startswith("554") and "exe" in reply
    assert submitted(site, *INNOCENT.values()) == "250"


def test_a_further_kind_does_not_hit_the_inside_of_documents(site):
    site.sh("roost rule refuse .bin --site")
    try:
        wait_for(lambda: incoming(site, part(name="firmware.bin")).startswith("554"), "the rule applies")
        assert incoming(site, part(DOCUMENT, "budget.xlsx")) == "250"
    finally:
        site.sh("roost rule remove .bin --site")
    wait_for(lambda: incoming(site, part(name="firmware.bin")) == "250", "the rule has ended")
