"""Requests like those of Twake Mail (August 2026), Ltt.rs (2023), Bulwark (1.6 and later) and Stormbox (July 2026), derived from their sources.
They keep each client's capabilities, properties, references and deviations from the RFCs."""
import json
import urllib.parse

import pytest

from jmap import URN, message, reference
from jmap_mail import flags_in, folders, get_email, update_email
from jmap_push import EventSource, WebSocket
from sending import Sender, parse

NEWEST = [{"property": "receivedAt", "isAscending": False}]
FOLDER = "id name parentId role sortOrder isSubscribed myRights totalEmails unreadEmails totalThreads unreadThreads".split()
SUMMARY = "id threadId mailboxIds keywords size receivedAt from to cc subject preview hasAttachment".split()
DETAILS = "blobId sentAt bcc replyTo messageId inReplyTo references".split()
BODY = "bodyStructure textBody htmlBody attachments bodyValues".split()
TEXT, PDF = "The invoice is attached.", b"%PDF-1.7"
INVOICE = message("March", f"--b\r\n\r\n{TEXT}\r\n--b\r\nContent-Type: application/pdf; name=march.pdf\r\n\r\n{PDF.decode()}\r\n--b--",
                  Content_Type="multipart/mixed; boundary=b", Message_ID="<march@example.org>", List_Unsubscribe="<mailto:leave@example.org>")


class App(Sender):
    """A user whose .inbox has the emails .invoice and .older. Requests use .socket once that is set."""

    def __init__(self, cluster, user):
        super().__init__(cluster, user)
        self.inbox, self.drafts, self.sent_box, self.trash = folders(user, "INBOX", "Drafts", "Sent", "Trash")
        self.older, self.invoice = user.append(date="01-Jan-2020 10:00:00 +0000"), user.append(INVOICE)
        self.socket = None

    def ask(self, *calls, using="mail"):
        """The arguments of the responses. No call and no object may be refused."""
        using = [URN + name for name in ["core", *using.split()]]
        if self.socket:
            self.socket.put("Request", id="r1", using=using, methodCalls=[self.user.invocation(i, *call) for i, call in enumerate(calls)])
        responses = self.socket.message()["methodResponses"] if self.socket else self.user.responses(*calls, using=using)
        for name, result, _ in responses:
            assert name != "error" and not any(result.get(key) for key in ("notCreated", "notUpdated", "notDestroyed", "notSent")), json.dumps(result)
        return [result for _, result, _ in responses]

    def objects(self, type, using="mail", **arguments):
        return self.ask((type + "/get", arguments), using=using)[0]["list"]

    def page(self, filter, properties, *further, **arguments):
        """The responses after that of the query: its emails, and those of the FURTHER calls."""
        return self.ask(("Email/query", {"filter": filter, "sort": NEWEST, "limit": 20, **arguments}),
                        get_of("Email", "0", "Email/query", "/ids", properties=properties), *further)[1:]

    def patch(self, patch):
        self.ask(("Email/set", {"update": {self.invoice: patch}}))

    def save(self, email, **arguments):
        return self.ask(("Email/set", {"create": {"e": email}, **arguments}))[0]["created"]["e"]["id"]

    def letter(self, **more):
        return {"mailboxIds": {self.drafts: True}, "keywords": {"$draft": True, "$seen": True}, "from": [{"name": "", "email": self.address}],
                "to": [{"email": self.to}], "subject": "Re: March", **more}

    def submission(self, patch, email="#e", has_envelope=False):
        envelope = {"envelope": {"mailFrom": {"email": self.address}, "rcptTo": [{"email": self.to}]}} if has_envelope else {}
        return "EmailSubmission/set", {"create": {"s": self.new(email, **envelope)}, "onSuccessUpdateEmail": {"#s": {"keywords/$draft": None, **patch}}}

    def outgoing(self):
        """The message that the MTA has received. Its copy must be in Sent, and no draft may remain."""
        assert (flags_in(self.user, "Sent"), flags_in(self.user, "Drafts")) == ([{"\\Seen"}], [])
        return parse(self.wait_for_mail()[0].text)


@pytest.fixture
def app(jmap_cluster, user):
    return App(jmap_cluster, user)


def get_of(type, call_id, method, path, **arguments):
    return type + "/get", {"#ids": reference(call_id, method, path), **arguments}


def changes_of(type, state, **for_updated):
    return [(type + "/changes", {"sinceState": state}, type), get_of(type, type, type + "/changes", "/created"),
            get_of(type, type, type + "/changes", "/updated", **for_updated)]


def ids(response):
    return [found["id"] for found in response["list"]]


def as_text(*fields):
    return [f"header:{name}:asText" for name in fields]


def move(source, target):
    return {f"mailboxIds/{source}": None, f"mailboxIds/{target}": True}


def text_of(email, body):
    return email["bodyValues"][email[body][0]["partId"]]["value"]


def files_of(mail):
    return {part.get_filename(): part.get_payload(decode=True) for part in mail.walk() if part.get_filename()}


def test_false_removes_an_email_from_a_mailbox(app):
    app.patch({f"mailboxIds/{app.inbox}": False, f"mailboxIds/{app.trash}": True})
    assert get_email(app.user, app.invoice, "mailboxIds") == {"mailboxIds": {app.trash: True}}
    app.patch({"mailboxIds": {app.trash: False, app.inbox: True}})
    for patch in {"mailboxIds": {app.inbox: False}}, {f"mailboxIds/{app.inbox}": False}:
        assert update_email(app.user, app.invoice, patch) == "mailboxIds"
    assert get_email(app.user, app.invoice, "mailboxIds") == {"mailboxIds": {app.inbox: True}}


# ---- Twake Mail ----

def test_twake_sets_up_its_folders(app):
    state = app.ask(("Mailbox/get", {}))[0]["state"]
    names = {"outbox": "Outbox", "junk": "Spam", "templates": "Templates"}
    created = app.ask(("Mailbox/set", {"create": {role: {"name": name, "isSubscribed": True} for role, name in names.items()}}))[0]["created"]
    app.ask(("Mailbox/set", {"update": {folder["id"]: {"role": role} for role, folder in created.items()}}))
    app.patch({"keywords/$flagged": True})
    app.patch(move(app.inbox, created["junk"]["id"]) | {"keywords/$seen": True})
    _, new, updated = app.ask(*changes_of("Mailbox", state, properties=[*FOLDER, "namespace", "rights"]))
    assert {folder["role"]: folder["name"] for folder in new["list"]} == names
    assert [(set(folder), folder["totalEmails"]) for folder in updated["list"]] == [(set(FOLDER), 1)]
    assert flags_in(app.user, "Spam") == [{"\\Seen", "\\Flagged"}]


def test_twake_reads_and_searches(app):
    properties = SUMMARY + DETAILS + as_text("X-Priority", "Importance", "Priority", "List-Unsubscribe")
    page, = app.page({"inMailbox": app.inbox}, properties)
    assert [email[properties[-1]] for email in page["list"]] == ["<mailto:leave@example.org>", None]
    email, = app.objects("Email", ids=[app.invoice], fetchHTMLBodyValues=True, properties=[*BODY, "headers", *as_text("X-SMIME-Status", "List-Post")])
    assert text_of(email, "htmlBody") == TEXT and app.user.download(email["attachments"][0]["blobId"]) == PDF
    wanted = {"operator": "AND", "conditions": [
        {"text": "invoice", "inMailboxOtherThan": [app.trash], "after": "2021-01-01T00:00:00.000Z", "hasAttachment": True, "notKeyword": "$seen"},
        {"operator": "NOT", "conditions": [{"text": "reminder"}]}]}
    page, snippets = app.page(wanted, properties, ("SearchSnippet/get", {"filter": wanted, "#emailIds": reference("0", "Email/query", "/ids")}))
    assert ids(page) == [app.invoice] and "<mark>invoice</mark>" in snippets["list"][0]["preview"]


def test_twake_forwards(app):
    """It returns attachments with their partId, calls the charset of a picture base64, and asks for a receipt with Return-Path."""
    attachment, = app.objects("Email", ids=[app.invoice], properties=["attachments"])[0]["attachments"]
    picture = {"blobId": app.user.upload(b"GIF89a"), "size": 6, "name": "a.gif", "type": "image/gif", "charset": "base64", "cid": "a", "disposition": "inline"}
    value = {"value": '<img src="cid:a">', "isEncodingProblem": False, "isTruncated": False, **dict.fromkeys(as_text("Accept-Language", "Content-Language"), "fr-FR")}
    email = app.letter(cc=[], bcc=[], references=["march@example.org"], htmlBody=[{"partId": "html", "type": "text/html"}], bodyValues={"html": value},
                       attachments=[attachment | {"disposition": "attachment"}, picture],
                       **dict.fromkeys(as_text("Disposition-Notification-To", "Return-Path"), app.address))
    draft = app.save(email | {"header:X-JMAP-Identity:asText": app.identity})
    app.ask(("Mailbox/set", {"create": {"out": {"name": "Outbox", "isSubscribed": True}}}), ("Email/set", {"create": {"e": email | {"mailboxIds": {"#out": True}}}}),
            app.submission(move("#out", app.sent_box), has_envelope=True), ("Email/set", {"update": {app.invoice: {"keywords/$forwarded": True}}}), using="mail submission")
    app.ask(("Email/set", {"destroy": [draft]}))
    mail = app.outgoing()
    assert files_of(mail) == {"march.pdf": PDF, "a.gif": b"GIF89a"} and mail["Disposition-Notification-To"] == app.address and "Cc" not in mail
    assert flags_in(app.user, "Outbox") == []


def test_twake_gets_push(app):
    """It looks for both capabilities in the account."""
    capabilities = app.user.session()["accounts"][app.user.account]["accountCapabilities"]
    assert capabilities[URN + "websocket"]["supportsPush"]
    endpoint = urllib.parse.urlsplit(capabilities["com:linagora:params:jmap:ws:ticket"]["generationEndpoint"]).path
    ticket = json.loads(app.user.http("POST", endpoint).body)["value"]
    with WebSocket(app.user, f"?ticket={ticket}", Authorization=None) as socket:
        socket.put("WebSocketPushEnable", dataTypes=["Email", "Mailbox"])
        socket.echo()
        app.user.deliver()
        socket.until_current(app.user)


# ---- Ltt.rs ----

def test_lttrs_follows_threads(app):
    properties = [*SUMMARY, *DETAILS, *BODY, "sender", "header:Autocrypt:asText:all", *as_text("User-Agent", "Autocrypt-Draft-State", "Autocrypt-Setup-Message")]
    query = {"filter": {"inMailbox": app.inbox}, "sort": NEWEST, "collapseThreads": True, "calculateTotal": True}
    found, _, threads, emails, boxes = app.ask(
        ("Email/query", query), get_of("Email", "0", "Email/query", "/ids", properties=["threadId"]), get_of("Thread", "1", "Email/get", "/list/*/threadId"),
        get_of("Email", "2", "Thread/get", "/list/*/emailIds", properties=properties, fetchTextBodyValues=True), ("Mailbox/get", {}))
    assert found["canCalculateChanges"] and ids(emails) == [app.invoice, app.older] and text_of(emails["list"][0], "textBody") == TEXT
    assert ids(app.page(query["filter"], ["threadId"], anchor=app.older, collapseThreads=True)[0]) == [app.older]
    assert ids(app.page({"text": "invoice", "inMailboxOtherThan": []}, ["threadId"], collapseThreads=True)[0]) == [app.invoice]
    *_, updated = app.ask(("Email/set", {"ifInState": emails["state"], "update": {app.invoice: {"keywords/$flagged": True}}}),
                          *changes_of("Email", emails["state"], properties=["keywords", "mailboxIds"]))
    assert updated["list"][0]["keywords"] == {"$flagged": True}
    app.ask(("Mailbox/set", {"ifInState": boxes["state"], "create": {"a": {"name": "Archive", "role": "archive"}}}),
            ("Email/set", {"update": {app.invoice: {"mailboxIds": {"#a": True}}}}))
    delta, added, changes, new, updated, *_ = app.ask(
        ("Email/queryChanges", query | {"sinceQueryState": found["queryState"]}), get_of("Email", "0", "Email/queryChanges", "/added/*/id", properties=["threadId"]),
        *changes_of("Mailbox", boxes["state"], **{"#properties": reference("Mailbox", "Mailbox/changes", "/updatedProperties")}), *changes_of("Thread", threads["state"]))
    assert (delta["removed"], delta["total"], ids(added), changes["updatedProperties"]) == ([app.invoice], 1, [], None)
    assert [(folder["role"], folder["totalEmails"]) for folder in new["list"] + updated["list"]] == [("archive", 1), ("inbox", 1)]


def test_lttrs_sends_a_draft(app):
    autocrypt = f"addr={app.address}; keydata=" + " ".join(["A" * 72] * 9)
    draft = app.save(app.letter(inReplyTo=["march@example.org"], textBody=[{"partId": "0", "type": "text/plain"}], bodyValues={"0": {"value": "Thanks."}},
                                attachments=[{"blobId": app.user.upload(PDF), "type": "application/pdf", "name": "a.pdf", "size": len(PDF)}],
                                **{"header:Autocrypt:asText:all": [autocrypt], "header:User-Agent:asText": "Ltt.rs"}))
    app.ask(app.submission({"mailboxIds": {app.sent_box: True}}, draft), using="mail submission")
    mail = app.outgoing()
    assert files_of(mail) == {"a.pdf": PDF} and dict(mail.raw_items())["Autocrypt"].split() == autocrypt.split()


def test_lttrs_sends_encrypted_mail(app):
    """It leaves out the parameter by which the recipient's client recognizes OpenPGP (RFC 3156 section 4)."""
    parts = [{"partId": "v", "type": "application/pgp-encrypted"}, {"blobId": app.user.upload(b"secret"), "type": "application/octet-stream", "name": "encrypted.asc"}]
    email = app.letter(bodyStructure={"type": "multipart/encrypted", "subParts": parts}, bodyValues={"v": {"value": "Version 1"}})
    app.ask(("Email/set", {"create": {"e": email}}), app.submission({"mailboxIds": {app.sent_box: True}}), using="mail submission")
    assert app.outgoing().get_param("protocol") == "application/pgp-encrypted"


# ---- Bulwark ----

def test_bulwark_reads_and_files(app):
    assert {folder["role"] for folder in app.objects("Mailbox")} == {"inbox", "drafts", "sent", "trash"}
    assert ids(app.page({"inMailbox": app.inbox}, SUMMARY, position=0, calculateTotal=True)[0]) == [app.invoice, app.older]
    email, = app.objects("Email", ids=[app.invoice], properties=[*SUMMARY, *DETAILS, *BODY, "headers"], maxBodyValueBytes=256000,
                         fetchTextBodyValues=True, fetchHTMLBodyValues=True, fetchAllBodyValues=True)
    assert text_of(email, "textBody") == TEXT
    for patch, flags in [({"keywords/$seen": True}, {"\\Seen"}), ({"keywords/$seen": False}, set()), ({"keywords": {"$label:red": True}}, {"$label:red"}),
                         ({"keywords": {"$label:red": False, "$flagged": True}}, {"\\Flagged"})]:
        app.patch(patch)
        assert flags_in(app.user, "INBOX")[1] == flags
    with EventSource(app.user, ping=30) as events:
        app.patch({"mailboxIds": {app.trash: True}})
        events.until_current(app.user)
    _, emptied = app.ask(("Email/query", {"filter": {"inMailbox": app.trash}, "limit": 500}), ("Email/set", {"#destroy": reference("0", "Email/query", "/ids")}))
    assert emptied["destroyed"] == [app.invoice]


@pytest.mark.smoke
def test_bulwark_searches(app):
    assert ids(app.page({"operator": "AND", "conditions": [{"inMailbox": app.inbox}, {"text": "invoi* attached*"}]}, SUMMARY)[0]) == [app.invoice]


@pytest.mark.parametrize("type", ["application/pdf", "", "text/calendar; method=REPLY; charset=UTF-8"])
def test_bulwark_sends_without_the_capability(app, type):
    assert [identity["email"] for identity in app.objects("Identity")] == [app.address]
    email = app.letter(cc=[], bcc=[], textBody=[{"partId": "1"}], bodyValues={"1": {"value": "Thanks."}},
                       attachments=[{"blobId": app.user.upload(PDF), "type": type, "name": "file", "disposition": "attachment"}])
    draft = app.save(email, destroy=[app.save(email)])
    app.ask(("Email/set", {"destroy": [draft]}), ("Email/set", {"create": {"e": email}}), app.submission(move(app.drafts, app.sent_box)))
    assert files_of(app.outgoing()) == {"file": PDF}


def test_bulwark_adds_a_contact(app):
    book, = app.objects("AddressBook", "contacts")
    card = {"addressBookIds": {book["id"]: True}, "name": {"components": [{"kind": "given", "value": "Ann"}], "isOrdered": True}, "emails": {"e0": {"address": app.to}}}
    app.ask(("ContactCard/set", {"create": {"c": card}}), using="contacts")
    _, found = app.ask(("ContactCard/query", {"filter": {"text": "ann"}, "limit": 50}), get_of("ContactCard", "0", "ContactCard/query", "/ids"), using="contacts")
    assert found["list"][0]["emails"] == card["emails"]


def test_later_bulwark(app):
    app.ask(("Email/set", {"update": {app.older: {"keywords/$pinned": True}}}))
    page, threads = app.page({"inMailbox": app.inbox}, [*SUMMARY, "header:Authentication-Results:all"], get_of("Thread", "1", "Email/get", "/list/*/threadId"),
                             sort=[{"property": "hasKeyword", "keyword": "$pinned", "isAscending": False}, *NEWEST], calculateTotal=True)
    assert ids(page) == [app.older, app.invoice] and len(threads["list"]) == 2
    email = app.letter(messageId=["own@example.org"], textBody=[{"partId": "1", "type": "text/plain"}], bodyValues={"1": {"value": "Thanks."}})
    *_, status = app.ask(("Email/set", {"create": {"e": email}}), app.submission({"mailboxIds": {app.sent_box: True}}),
                         ("EmailSubmission/get", {"ids": ["#s"], "properties": ["deliveryStatus"]}), using="mail submission")
    assert len(status["list"]) == 1 and app.outgoing()["Message-ID"] == "<own@example.org>"


# ---- Stormbox, which searches its own copy of the list, and saves no drafts ----

def test_stormbox(app):
    app.cluster.admin(f"SETQUOTA user/{app.user.name} (STORAGE 100)")
    with WebSocket(app.user) as app.socket:
        assert len(app.objects("Mailbox", properties=FOLDER)) == 4 and app.objects("Identity", "submission")[0]["email"] == app.address
        assert [(quota["resourceType"], quota["hardLimit"]) for quota in app.objects("Quota", "quota", ids=None)] == [("octets", 102400)]
        archive = app.ask(("Mailbox/set", {"create": {"a": {"name": "Archives", "role": "archive", "isSubscribed": True}}}))[0]["created"]["a"]["id"]
        assert ids(app.page({"inMailbox": app.inbox}, [*SUMMARY, *DETAILS, "sender"], calculateTotal=True, collapseThreads=False)[0]) == [app.invoice, app.older]
        email, = app.objects("Email", ids=[app.invoice], properties=BODY, fetchTextBodyValues=True, fetchHTMLBodyValues=True, maxBodyValueBytes=1 << 18,
                             bodyProperties="partId blobId size name type charset disposition cid language location subParts".split())
        assert text_of(email, "textBody") == TEXT
        app.patch({"keywords/$seen": True})
        app.patch(move(app.inbox, archive))
        assert flags_in(app.user, "Archives") == [{"\\Seen"}]
        texts = {"type": "multipart/alternative", "subParts": [{"type": "text/plain", "partId": "p"}, {"type": "text/html", "partId": "h"}]}
        picture = {"blobId": app.user.upload(b"GIF89a", "image/gif"), "type": "image/gif", "cid": "a@b", "disposition": "inline"}
        email = app.letter(bodyStructure={"type": "multipart/related", "subParts": [texts, picture]}, bodyValues={"p": {"value": ""}, "h": {"value": '<img src="cid:a@b">'}})
        app.ask(("Email/set", {"create": {"e": email}}), app.submission(move(app.drafts, app.sent_box), has_envelope=True), using="mail submission")
    assert [part.get_content_subtype() for part in app.outgoing().walk()] == ["related", "alternative", "plain", "html", "gif"]
