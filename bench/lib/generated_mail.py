"""A seeded generator of mail as people receive it today: HTML newsletters, notifications, personal mail and attachments.
2,000 messages have about 160 MB. The language is invented, but its words have the lengths and the Zipf distribution of a real one."""
import base64
import binascii
import dataclasses
import datetime
import email.utils
import itertools
import random
import textwrap

# No other word contains these, so servers that find words and servers that find substrings agree. Their letters are common ones, and
# their hits are spread evenly, which is the worst case for an index of blocks.
RARE_WORD, COMMON_WORD = "cormorant", "lavender"  # in the text of 30 and of 500 messages in 2,000
SUBJECT_WORD, SENDER_WORD = "timetable", "henderson"  # in the Subject and in the From of 30 messages in 2,000
PLACES = {RARE_WORD: (67, 3), COMMON_WORD: (4, 3), SUBJECT_WORD: (67, 9), SENDER_WORD: (67, 11)}  # the period, and the first message

VOCABULARY_SIZE, PEOPLE, COMPANIES = 60_000, 300, 80
MAX_ATTACHMENT = 2_000_000
FIRST_DATE = datetime.datetime(2026, 1, 5, tzinfo=datetime.timezone.utc)
FREQUENT_WORDS = ("the to and of a you in your for is on with this that we it our at be are from or have as will by not can all new more if "
                  "an has us was but about now here up get out one time see please just what when email view order today thanks").split()
ONSETS = "b c d f g h j k l m n p r s t v w y z c d l m n p r s t bl br ch cl cr dr fl fr gr pl pr qu sc sh sp st str th tr wh".split()
VOWELS = "a e i o u a e i o a e i o e ai ea ee ie io oo ou y".split()
CODAS = [""] * 16 + "b ck ct d f g l ll m mp n n nd ng nt p r r rd rt s ss st t x".split()
ENDINGS = [""] * 12 + "s s s e e ed ed ing ing er es ly al tion ment able ity ive".split()
ACCENTS = str.maketrans("aeou", "äéôü")
FONTS = "Helvetica,Arial,sans-serif", "'Open Sans',Roboto,'Segoe UI',sans-serif", "Georgia,'Times New Roman',serif"


@dataclasses.dataclass
class Sender:
    name: str
    address: str
    domain: str
    styles: list[str]  # a company's template, which all its messages share
    token_bytes: int  # of a tracking link


def has_word(number: int, word: str) -> bool:
    """Whether the message with this index has the planted WORD."""
    period, first = PLACES[word]
    return number % period == first


def crlf(text: str) -> bytes:
    return text.replace("\n", "\r\n").encode()


def text_part(subtype: str, text: str) -> bytes:
    return crlf(f"Content-Type: text/{subtype}; charset=utf-8\nContent-Transfer-Encoding: quoted-printable\n\n") + binascii.b2a_qp(crlf(text + "\n"))


def encoded_word(text: str) -> str:
    if text.isascii():
        return text
    return "\n ".join(f"=?UTF-8?B?{base64.b64encode(text[at:at + 15].encode()).decode()}?=" for at in range(0, len(text), 15))


class Generator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.vocabulary = self.invent_vocabulary()
        ideographs = [chr(code) for code in self.random.sample(range(0x4e00, 0x9fa0), 3000)]
        self.latin, self.cjk = self.zipf_table(self.vocabulary), self.zipf_table(ideographs)
        self.people = [self.invent_sender(False) for _ in range(PEOPLE)]
        self.companies = [self.invent_sender(True) for _ in range(COMPANIES)]
        self.conversations: list[tuple[str, list[str], str]] = []  # the subject, the ids and the last text
        self.is_cjk = False  # the current message

    def invent_vocabulary(self) -> list[str]:
        """Frequent words are short, and one in 30 has accents."""
        choice, words = self.random.choice, dict.fromkeys(FREQUENT_WORDS)
        while len(words) < VOCABULARY_SIZE:
            syllables = choice((1, 1, 2) if len(words) < 2000 else (1, 2, 2, 2, 3))
            word = "".join(choice(ONSETS) + choice(VOWELS) + choice(CODAS) for _ in range(syllables)) + choice(ENDINGS)
            if not any(planted[:6] in word for planted in PLACES):
                words[word.translate(ACCENTS) if len(words) % 30 == 0 and len(words) > 100 else word] = None
        return list(words)

    @staticmethod
    def zipf_table(words: list[str]) -> list[str]:
        """Repeats each word by its frequency, because a choice without weights is much faster."""
        return [word for rank, word in enumerate(words) for _ in range(round(len(words) / (rank + 1)))]

    def name(self) -> str:
        while not (word := self.random.choice(self.vocabulary)).isascii():
            pass
        return word

    def invent_sender(self, is_company: bool) -> Sender:
        r, first, last = self.random, self.name(), self.name()
        domain = f"{last}.example" if is_company else f"mail{r.randrange(12)}.example"
        styles = [f"padding:{r.randrange(32)}px {r.randrange(40)}px;font-family:{r.choice(FONTS)};font-size:{r.randrange(11, 28)}px;"
                  f"line-height:{r.randrange(110, 170)}%;color:#{r.randbytes(3).hex()};background-color:#{r.randbytes(3).hex()};" +
                  ";".join(r.sample(["mso-line-height-rule:exactly", "border-collapse:collapse", "text-align:left", "word-break:break-word", "margin:0 auto",
                                     "-webkit-text-size-adjust:100%", "text-decoration:none", "font-weight:700", "max-width:600px", "border-radius:4px"], 3))
                  for _ in range(16)]
        return Sender(f"{first} {last}".title(), f"{'news' if is_company else first + '.' + last}@{domain}", domain, styles, r.randrange(45, 240))

    def pick(self, senders: list[Sender]) -> Sender:
        """A few senders write most of the mail."""
        return senders[int(len(senders) * self.random.random() ** 2)]

    def token(self, size: int) -> str:
        return base64.urlsafe_b64encode(self.random.randbytes(size)).decode().rstrip("=")

    def phrase(self, words: int) -> str:
        if self.is_cjk:
            return "".join(self.random.choices(self.cjk, k=2 * words))
        return " ".join(self.random.choices(self.latin, k=words)).capitalize()

    def paragraphs(self, count: int, planted: list[str]) -> list[str]:
        r, stop = self.random, "。" if self.is_cjk else "."
        texts = [" ".join(self.phrase(r.randrange(5, 22)) + stop for _ in range(r.randrange(1, 5))) for _ in range(count)]
        for word in planted:
            texts[r.randrange(count)] += f" {self.phrase(3)} {word} {self.phrase(4).lower()}{stop}"
        return texts

    def link(self, sender: Sender) -> str:
        return f"https://click.{sender.domain}/ls/click?upn={self.token(sender.token_bytes)}&utm_source=newsletter&utm_medium=email"

    def multipart(self, subtype: str, *parts: bytes) -> bytes:
        boundary = f"--=_{self.random.randbytes(12).hex()}"
        start = crlf(f'Content-Type: multipart/{subtype};\n boundary="{boundary}"\n\n')
        return start + b"".join(crlf(f"--{boundary}\n") + part + b"\r\n" for part in parts) + crlf(f"--{boundary}--\n")

    def campaign(self, sender: Sender, size: int, planted: list[str]) -> bytes:
        """About SIZE bytes of nested tables, and the same text and links as plain text."""
        rules = "".join(f".c{i}{{{style}}}\n" for i, style in enumerate(sender.styles))
        html = ['<!DOCTYPE html>\n<html xmlns="http://www.w3.org/1999/xhtml"><head><meta name="viewport" content="width=device-width, initial-scale=1">\n'
                f'<style type="text/css">\n{rules}</style></head><body style="{sender.styles[0]}">']
        plain = []
        table = '<table role="presentation" width="100%" border="0" cellpadding="0" cellspacing="0"'
        for text in self.paragraphs(max(1, size // (3150 + 4 * sender.token_bytes)), planted):
            title, button, link, s = self.phrase(5), self.phrase(2), self.link(sender), self.random.sample(sender.styles, 7)
            html.append(f'{table} style="{s[0]}"><tbody><tr>\n<td align="center" valign="top" style="{s[1]}">\n<a href="{self.link(sender)}" target="_blank">'
                        f'<img src="https://cdn.{sender.domain}/images/{self.random.randbytes(16).hex()}.jpg" width="560" alt="" border="0"></a></td></tr>\n'
                        f'<tr><td style="{s[2]}"><h2 style="{s[3]}">{title}</h2>\n<p style="{s[4]}">{text}</p>\n<!--[if mso]>&nbsp;<![endif]-->\n'
                        f'{table}><tr><td style="{s[5]}"><a href="{link}" style="{s[6]}">{button}</a></td></tr></table>\n</td></tr></tbody></table>')
            plain.append(f"{title}\n\n{text}\n\n{button} ( {link} )\n")
        html.append(f'<img src="{self.link(sender)}" width="1" height="1" alt=""></body></html>')
        return self.multipart("alternative", text_part("plain", "\n".join(plain)), text_part("html", "\n".join(html)))

    def letter(self, sender: Sender, text: str) -> bytes:
        plain = text_part("plain", f"{text}\n\n-- \n{sender.name}")
        if self.random.random() < 0.3:
            return plain
        html = "".join(f'<div dir="ltr">{paragraph.replace(">", "&gt;")}</div><br>\n' for paragraph in text.split("\n\n"))
        return self.multipart("alternative", plain, text_part("html", f"<html><body>{html}</body></html>"))

    def attachment(self, size: int) -> bytes:
        """A photo is incompressible, a PDF file mostly, and an old office document hardly."""
        kind, suffix, noise = self.random.choice([("image/jpeg", "jpg", 1), ("application/pdf", "pdf", 0.85)] * 2 + [("application/msword", "doc", 0.2)])
        data = self.random.randbytes(int(size * noise))
        data += self.phrase((size - len(data)) // 4).encode("utf-16-le")
        name = f"{self.name()}-{self.random.randrange(10000)}.{suffix}"
        head = f'Content-Type: {kind}; name="{name}"\nContent-Disposition: attachment; filename="{name}"\nContent-Transfer-Encoding: base64\n\n'
        return crlf(head) + base64.encodebytes(data[:size]).replace(b"\n", b"\r\n")

    def signature(self, field: str, domain: str) -> str:
        digest, value = (base64.b64encode(self.random.randbytes(size)).decode() for size in (32, 256))
        folded = "\n\t ".join(value[at:at + 70] for at in range(0, len(value), 70))
        return (f"{field} a=rsa-sha256; c=relaxed/relaxed; d={domain}; s=s1;\n\th=from:to:subject:date:message-id:mime-version:content-type;\n"
                f"\tbh={digest};\n\tb={folded}\n")

    def header(self, number: int, sender: Sender, subject: str, message_id: str, more: str) -> bytes:
        """All fields but those of the body's type. MORE are those of this kind of message."""
        r, domain = self.random, sender.domain
        date = email.utils.format_datetime(FIRST_DATE + datetime.timedelta(seconds=1200 * number + r.randrange(3600)))
        relays = ["mx.example.org", *(f"out{r.randrange(99)}.{domain}" for _ in range(r.randrange(2, 5)))]
        received = "".join(f"Received: from {source} ({source} [198.51.100.{r.randrange(1, 255)}])\n\t(using TLSv1.3 with cipher TLS_AES_256_GCM_SHA384)\n"
                           f"\tby {target} with ESMTPS id {self.token(9)}\n\tfor <you@example.org>; {date}\n" for target, source in itertools.pairwise(relays))
        results = f"mx.example.org;\n\tdkim=pass header.d={domain} header.b={self.token(6)};\n\tspf=pass smtp.mailfrom={domain};\n\tdmarc=pass header.from={domain}\n"
        signatures = self.signature("DKIM-Signature: v=1;", domain)
        if r.random() < 0.5:
            signatures += self.signature("ARC-Seal: i=1; cv=none;", domain) + self.signature("ARC-Message-Signature: i=1;", domain)
            signatures += f"ARC-Authentication-Results: i=1; {results}"
        name = sender.name
        if has_word(number, SENDER_WORD):
            name = f"{name.split()[0]} {SENDER_WORD.title()}"
        if has_word(number, SUBJECT_WORD):
            subject += f" {SUBJECT_WORD}"
        return crlf(f"{received}Authentication-Results: {results}{signatures}From: {name} <{sender.address}>\nTo: you@example.org\n"
                    f"Subject: {encoded_word(subject)}\nDate: {date}\nMessage-ID: {message_id}\n{more}MIME-Version: 1.0\n")

    def bulk(self, number: int, size: int, planted: list[str]) -> bytes:
        sender = self.pick(self.companies)
        more = (f"Reply-To: reply-{self.token(12)}@{sender.domain}\nList-Id: <news.{sender.domain}>\nList-Unsubscribe: <{self.link(sender)}>,\n"
                f" <mailto:unsubscribe-{self.token(24)}@{sender.domain}>\nList-Unsubscribe-Post: List-Unsubscribe=One-Click\nPrecedence: bulk\n"
                f"Feedback-ID: {self.random.randrange(10 ** 8)}:{sender.domain}\nX-Campaign-ID: {self.token(90)}\n")
        header = self.header(number, sender, self.phrase(self.random.randrange(4, 11)), f"<{self.token(18)}@{sender.domain}>", more)
        return header + self.campaign(sender, size, planted)

    def personal(self, number: int, attachments: list[int], planted: list[str]) -> bytes:
        """Half of these messages reply to a recent one, and quote it without its planted words."""
        r, sender = self.random, self.pick(self.people)
        text = "\n\n".join(self.paragraphs(r.randrange(1, 7), planted))
        subject, earlier = self.phrase(r.randrange(2, 8)), ""
        ids: list[str] = []
        more = "".join(f"Cc: {other.name} <{other.address}>\n" for other in r.sample(self.people, r.randrange(2)))
        if self.conversations and r.random() < 0.5:
            subject, ids, earlier = r.choice(self.conversations[-20:])
            subject = "Re: " + subject.removeprefix("Re: ")
            more += f"In-Reply-To: {ids[-1]}\nReferences: " + "\n ".join(ids[-10:]) + "\n"
        text += "\n\n" + textwrap.indent(earlier[:6000], "> ")
        ids = [*ids, f"<{self.token(24)}@{sender.domain}>"]
        self.conversations.append((subject, ids, text.replace(RARE_WORD, "it").replace(COMMON_WORD, "it")))
        body = self.letter(sender, text)
        if attachments:
            body = self.multipart("mixed", body, *map(self.attachment, attachments))
        return self.header(number, sender, subject, ids[-1], more) + body

    def message(self, number: int) -> bytes:
        r = self.random
        planted = [word for word in (RARE_WORD, COMMON_WORD) if has_word(number, word)]
        self.is_cjk, kind = r.random() < 0.04, r.random()
        if kind < 0.5:
            return self.bulk(number, r.randrange(50_000, 140_000), planted)
        if kind < 0.65:
            return self.bulk(number, r.randrange(4_000, 20_000), planted)
        sizes = [min(MAX_ATTACHMENT, int(r.lognormvariate(11.55, 1))) for _ in range(r.randrange(1, 3))] if kind < 0.73 else []
        return self.personal(number, sizes, planted)


def messages(count: int, seed: int = 1) -> list[bytes]:
    """With the line ends of the wire. A longer list begins with the shorter one."""
    generator = Generator(seed)
    return [generator.message(number) for number in range(count)]


def with_attachments(count: int, size: int, seed: int = 1) -> list[bytes]:
    """Personal messages whose second part has SIZE bytes before its encoding."""
    generator = Generator(seed)
    return [generator.personal(number, [size], []) for number in range(count)]
