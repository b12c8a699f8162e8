"""Mail as people and their programs write it: what is shown of it, and what is found (docs/reference/rfcs.md)."""
import base64
import quopri

import pytest

from roost import Murder, metrics_of, wait_for


class Folder:
    def __init__(self, c):
        self.c = c

    def ask(self, command):
        lines, done = self.c.cmd(command)
        assert done.startswith("OK"), (command, done)
        return "\n".join(lines)

    def add(self, *messages):
        for message in messages:
            data = (message if isinstance(message, bytes) else message.encode()).replace(b"\n", b"\r\n")
            self.ask(b"APPEND real {%d+}\r\n%s" % (len(data), data))
        return self

    def finds(self, key, text):
        return self.ask(f"SEARCH CHARSET UTF-8 {key} {{{len(text.encode())}+}}\r\n{text}") != "* SEARCH"


@pytest.fixture
def folder(backend):
    f = Folder(backend.raw().login("cleo"))
    f.ask("CREATE real")
    f.ask("SELECT real")
    yield f
    f.ask("UNSELECT")
    f.ask("DELETE real")
    f.c.close()


@pytest.mark.parametrize("label, codec, text", [
    ("KS_C_5601-1989", "cp949", "뷁 안녕"), ("korean", "cp949", "햏자"), ("ISO-8859-6-I", "iso8859-6", "مرحبا"), ("logical", "iso8859-8", "תודה"),
    ("GB_2312-80", "gb18030", "𠀀堃"), ("big5", "big5hkscs", "我嘅a嘢"), ("big5", "cp950", "一～五‧€／"),
    ("Shift-JIS", "cp932", "髙橋①"), ("latin5", "cp1254", "“ğ”"),
    ("tis-620", "cp874", "ไทย…"), ("x-cp1251", "cp1251", "Дом"), ("x-mac-cyrillic", "mac-cyrillic", "Яблоко"), ("l1", "cp1252", "œuvre"),
    ("us-ascii", "cp1252", "it’s"), ("unknown-8bit", "utf-8", "żółć"), ("default", "cp1252", "5 €"), ("unicode-1-1-utf-7", "utf-7", "Süß"),
    ("utf-16", b"\xfe\xff\x04\x14\x04\x30", "Да"), ("iso-2022-jp", "iso2022-jp", "日本語の件名"), ("iso-2022-kr", "iso2022-kr", "한국"),
    ("csISO2022JP", b"\x1b$B-!|b\x1b(I1\x1b(B", "①髙ｱ"), ("euc-jp", b"\xad\xa2\xa4\xa2", "②あ")])
def test_charsets_and_words_cut_anywhere(folder, label, codec, text):
    raw = codec if isinstance(codec, bytes) else text.encode(codec)
    words = "\n ".join(f"=?{label}?Q?={byte:02X}?=" for byte in raw)
    folder.add(f"Subject: {words}\nContent-Type: text/plain; charset={label}\nContent-Transfer-Encoding: base64\n\n{base64.b64encode(raw).decode()}\n")
    assert folder.finds("SUBJECT", text) and folder.finds("BODY", text) and text in folder.ask("FETCH 1 PREVIEW")


@pytest.mark.parametrize("written, shown", [
    ('; name*1="b c"; x=1; NAME*0=a', '("name" "ab c" "x" "1")'),
    ("; name*0*=utf-8'de'%C3%A4; name*1=\" 5%\"", '("name*" "utf-8\'de\'%C3%A4%205%25")'),
    ("; name*0=a; name*1*=%41", '("name*" "\'\'a%41")'),
    ("".join(f"; name*{i}={i}" for i in range(12)), '("name" "01234567891011")'),
    ("; name=Scan (2) of\n May.png; x=y", '("name" "Scan (2) of May.png" "x" "y")'),
    ("; name=a.png (a picture)", '("name" "a.png")'),
    ("; name=a b.png size=3", '("name" "a b.png" "size" "3")'),
    (" x=y(why);; (c) z (d) = (e) \"1\"", '("x" "y" "z" "1")'),
    ('; name="=?utf-8?q?=C3=A4?="', '("name" "=?utf-8?q?=C3=A4?=")'),
    ("; x=1\nContent-Type: text/html", '("x" "1")')])
def test_parameters(folder, written, shown):
    assert f'("image" "png" {shown} NIL' in folder.add(f"Content-Type: image/png{written}\n\nx\n").ask("FETCH 1 BODYSTRUCTURE")


@pytest.mark.parametrize("written, shown", [
    ("a@x.org b@y.org\n c@z.org", '(NIL NIL "a" "x.org")(NIL NIL "b" "y.org")(NIL NIL "c" "z.org")'),
    ('a@x.org "B" <b@y.org>', '(NIL NIL "a" "x.org")("B" NIL "b" "y.org")'),
    ("Ann @ Home <a@x.org>", '("Ann @ Home" NIL "a" "x.org")'),
    ("b@y.org via List <a@x.org>", '("b@y.org via List" NIL "a" "x.org")'),
    ("daemon (Mail (the) System), a@x.org (A) (B)", '("Mail (the) System" NIL "daemon" "")("A" NIL "a" "x.org")'),
    ("a @ x . org", '(NIL NIL "a" "x.org")'), ('"a"@x.org', '(NIL NIL "a" "x.org")'), ("<a@x.(y)org>", '(NIL NIL "a" "x.org")'),
    ("Team: b@y.org\nCc: a@x.org", '(NIL NIL "Team" NIL)(NIL NIL "b" "y.org")(NIL NIL NIL NIL)(NIL NIL "a" "x.org")')])
def test_addresses(folder, written, shown):
    assert f"NIL ({shown}) NIL" in folder.add(f"Cc: {written}\n\nx\n").ask("FETCH 1 ENVELOPE")
    assert folder.finds("CC", "a@x.org") and folder.finds("TEXT", "a@x.org") and not folder.finds("CC", "a@y.org")


@pytest.mark.parametrize("encoding, body, decoded", [
    ("(old) BASE64 (style)", "YQ==Yg==\nY2Q=ZWZn", "abcdefg"), ('"base64"', "YWJj", "abc"), ("quoted-printable", "a=\t\nb \t\nc=3d=", "ab\nc=")])
def test_transfer_encodings(folder, encoding, body, decoded):
    assert folder.add(f"Content-Transfer-Encoding: {encoding}\n\n{body}").ask("FETCH 1 BINARY.PEEK[1]").endswith(f"}}\n{decoded})")
    assert folder.finds("BODY", decoded)


def test_boundaries(folder):
    inner = "--a b\nContent-Type: multipart/related; boundary=a b\n\n"
    folder.add("Content-Type: multipart/mixed; boundary*1*=%20b; boundary*0*=''a\n\n" + inner * 2 + "".join(f"--a b\n\n{n}\n--a b--\n" for n in "xyz"))
    assert folder.ask("FETCH 1 (BODY.PEEK[1.1.1] BODY.PEEK[1.2] BODY.PEEK[2])") == "* 1 FETCH (BODY[1.1.1] {1}\nx BODY[1.2] {1}\ny BODY[2] {1}\nz)"
    assert '("text" "plain"' in folder.add("Content-Type: multipart/signed\n\nall alone\n").ask("FETCH 2 BODY") and folder.finds("BODY", "alone")


TEXTS = [
    ("text/html", "<head><style>p{color:red}</style><p title=it's>Ca<b>f</b>&eacute;&nbsp;\n<br>&Zcaron;i&shy;&#x17E;&#150;", "café žiž–", "color"),
    ("text/html", "<script>var hidden</script><!-- hidden --><a href='hidden>'>?a=1&lang=en</a>", "1&lang=en", "hidden"),
    ("text/plain; format=flowed; delsp=yes", "> Donau \n> dampf  \n> schiff \nother\n", "Donaudampf schiff", "schiffother"),
    ("text/plain", "one\t \n\n  two Sil\u00adbe\n", "one  two silbe", "onetwo"),
    ("text/html", '<xml:namespace prefix=o><title-bar><!--><a href=?t=ab==">still seen', "still seen", "prefix"),
    ("text/plain; charset=iso-2022-jp", "10時〜12時 1−2".encode("iso2022-jp").decode(), "時〜12時 1−2", "13時"),
    ("text/plain", "ILIK Straße", "ılık STRASSE", "ilk"),
    ("text/calendar\nContent-Transfer-Encoding: quoted-printable", "LOCATION:K=C3\n =B6ln\\, Dom\\nplatz\n", "Köln, Dom platz", "nplatz"),
    ("message/disposition-notification", "Disposition: displayed\n", "displayed", "deleted"),
    ("message/global-delivery-status", "Final-Recipient: utf-8; jörg@example.org\n", "jörg@", "jorg@"),
    ("message/global\nContent-Transfer-Encoding: base64", base64.b64encode("Subject: x\r\n\r\nGrüße".encode()).decode(), "grüße", "gruß"),
    ("application/pdf; name*0*=koi8-r''%F3%DE; name*1*=%C5%D4.pdf", "inside", "счет.pdf", "inside")]


@pytest.mark.parametrize("kind, body, found, missing", TEXTS)
def test_text_is_what_a_person_reads(folder, kind, body, found, missing):
    folder.add(f"Content-Type: {kind}\n\n{body}")
    assert folder.finds("TEXT", found) and not folder.finds("TEXT", missing)


def test_the_search_index_finds_the_same():
    m = Murder(users=["cleo"], site=False).start()
    m.create_user("cleo")
    f = Folder(m.raw().login("cleo"))
    f.ask("CREATE real")
    f.add("From: <ann(a)@x.org>\n\nx", *(f"Content-Type: {kind}\n\n{body}" for kind, body, _, _ in TEXTS), *["\nfiller"] * 200).ask("SELECT real")
    wait_for(lambda: f"roost_search_texts {len(TEXTS) + 201}\n" in metrics_of(m.first), "all is indexed", 120)
    assert f.finds("FROM", "ann@x.org") and [found for _, _, found, _ in TEXTS if not f.finds("TEXT", found)] == []
    m.stop()


@pytest.mark.parametrize("kind, body, preview", [
    ("plain", "Ann wrote:\n\n> Lunch?\nYes.\n>> When?\nAt one:\nsharp\n-- \nBob\n", "Yes. At one: sharp"), ("plain", "> only this\n", "> only this"),
    ("html", "<blockquote>a<blockquote>b</blockquote>c</blockquote>Yes.", "Yes."), ("html", "<blockquote>only", "only")])
def test_preview_has_what_the_sender_wrote(folder, kind, body, preview):
    folder.add(f"Content-Type: text/{kind}\nContent-Transfer-Encoding: quoted-printable\n\n".encode() + quopri.encodestring(body.encode()))
    assert f'PREVIEW "{preview}"' in folder.ask("FETCH 1 PREVIEW")


def test_sorted_as_capitals(folder):
    folder.add(*(f"From: {name} <x@y>\nSubject: {name}\n\nx\n" for name in ("`", "ß", "z", "é", "E", "f")))
    assert folder.ask("SORT (SUBJECT) UTF-8 ALL") == folder.ask("SORT (DISPLAYFROM) UTF-8 ALL") == "* SORT 5 4 6 3 1 2"


def test_only_message_ids_make_threads(folder):
    folder.add(*(f"Subject: s{n}\nMessage-ID: <{n}@x>\nReferences: <null>\nIn-Reply-To: <y> {to}\n\nx\n" for n, to in enumerate(["", "", "<0@x>"])))
    assert folder.ask("THREAD REFERENCES UTF-8 ALL") == "* THREAD (1 3)(2)"
