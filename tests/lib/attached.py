"""Messages with attachments, and the reply that a site gives to them."""
import base64
import io
import smtplib
import struct
import uuid
import zipfile

from internet import message, new_subject

# Only the two signatures of a Windows program.
PROGRAM = b"MZ".ljust(60, b"\0") + struct.pack("<I", 128).ljust(68, b"\0") + b"PE\0\0".ljust(200, b"\0")


def part(content=b"data", name=None, kind="application/octet-stream", disposition=""):
    """DISPOSITION has further parameters of that field."""
    parameters = f'; filename="{name}"' * (name is not None) + disposition
    return (f"Content-Type: {kind}\r\nContent-Disposition: attachment{parameters}\r\nContent-Transfer-Encoding: base64\r\n\r\n"
            + base64.encodebytes(content).decode().replace("\n", "\r\n"))


def multipart(*parts):
    boundary = uuid.uuid4().hex
    return f'Content-Type: multipart/mixed; boundary="{boundary}"\r\n\r\n' + "".join(f"--{boundary}\r\n{text}\r\n" for text in parts) + f"--{boundary}--\r\n"


def forwarded(*parts, name="note.eml"):
    return f'Content-Type: message/rfc822; name="{name}"\r\n\r\nFrom: kim@example.com\r\nSubject: Files\r\nMIME-Version: 1.0\r\n{multipart(*parts)}'


def zipped(files, comment=b"", is_encrypted=False):
    """FILES has the content for each name. IS_ENCRYPTED only sets the flags."""
    with zipfile.ZipFile(packed := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.comment = comment
        for name, content in files.items():
            archive.writestr(name, content)
    data = bytearray(packed.getvalue())
    if is_encrypted:
        data[6] |= 1
        data[data.index(b"PK\1\2") + 8] |= 1
    return bytes(data)


def mail(sender, recipient, *parts):
    """Returns its subject and its text."""
    header = message(sender, recipient, subject := new_subject(), Content_Type=None).partition(b"\r\n\r\n")[0]
    return subject, header + b"\r\n" + multipart("Content-Type: text/plain\r\n\r\nHello, here are the files.", *parts).encode()


def reply(smtp, sender, recipient, text):
    """The reply to the message, as one line."""
    try:
        smtp.sendmail(sender, recipient, text)
    except smtplib.SMTPDataError as refusal:
        return f"{refusal.smtp_code} {refusal.smtp_error.decode()}"
    return "250"


def incoming(site, *parts, recipient="fred@example.org", **options):
    """The reply to a message from the provider. OPTIONS are those of site.smtp()."""
    with site.smtp(source=site.provider.address, helo="mx.example.net", **options) as smtp:
        return reply(smtp, "pat@example.net", recipient, mail("pat@example.net", recipient, *parts)[1])


def submitted(site, *parts, **options):
    """The reply to a message from fred. OPTIONS are those of site.submission()."""
    with site.submission("fred", **options) as smtp:
        return reply(smtp, "fred@example.org", "pat@example.net", mail("fred@example.org", "pat@example.net", *parts)[1])
