"""Identity, EmailSubmission and VacationResponse (RFC 8621 sections 6 to 8), and MDNs (RFC 9007)."""
import datetime
import time

import pytest

from jmap import CORE, URN, message
from jmap_push import EventSource
from roost import wait_for
from sending import Sender, envelope, parse
from tools import run, tool

DISPLAYED = {"actionMode": "manual-action", "sendingMode": "mdn-sent-manually", "type": "displayed"}


@pytest.fixture(name="s")
def sender(jmap_cluster, user):
    return Sender(jmap_cluster, user)


def utc(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def errors(refusals):
    return {key: (error["type"], *error.get("properties", [])) for key, error in refusals.items()}


def test_identities(s, new_user):
    """Section 6: defaults, mayDelete, the immutable address, and forbiddenFrom (also section 9.6)."""
    other, (local, domain) = Sender(s.cluster, new_user()), s.address.split("@")
    before = s.user.call("Identity/get")
    assert before["list"] == [{"id": s.identity, "name": "", "email": s.address, "replyTo": None, "bcc": None, "textSignature": "",
                               "htmlSignature": "", "mayDelete": False}] and local == s.user.name
    result = s.user.call("Identity/set", create={
        "work": {"email": f"{local}+work@{domain}", "name": "Änn", "bcc": [{"name": None, "email": "x@example.net"}]},
        "other": {"email": other.address}, "outside": {"email": f"{local}@example.net"}, "all": {"email": f"*@{domain}"}, "none": {},
        "lines": {"email": s.address, "name": "a\r\nBcc: b", "replyTo": ["x"]}}, update={s.identity: {"textSignature": "-- \nAnn"}})
    assert errors(result["notCreated"]) == {"other": ("forbiddenFrom",), "outside": ("forbiddenFrom",), "all": ("forbiddenFrom",),
                                            "none": ("invalidProperties", "email"), "lines": ("invalidProperties", "name", "replyTo")}
    work = result["created"]["work"]["id"]
    changes = s.user.call("Identity/changes", sinceState=before["state"])
    assert (changes["created"], changes["updated"]) == ([work], [s.identity])
    assert [(i["name"], i["textSignature"], i["mayDelete"]) for i in s.user.call("Identity/get")["list"]] == [("", "-- \nAnn", False), ("Änn", "", True)]
    assert other.user.call("Identity/get", ids=[work])["notFound"] == [work]
    assert errors(s.user.call("Identity/set", update={work: {"email": s.address}})["notUpdated"]) == {work: ("invalidProperties", "email")}
    result = s.user.call("Identity/set", destroy=[s.identity, work])
    assert result["destroyed"] == [work] and errors(result["notDestroyed"]) == {s.identity: ("forbidden",)}


def test_an_alias_is_an_identity_while_it_reaches_the_user(s):
    """Section 7: the envelope gets the Identity's address if the Sender or From field has another."""
    alias = f"alias-{s.user.name}"
    assert tool(s.cluster, "show", s.user.name)[0] == 0
    run("alias", "add", alias + "@example.org", s.user.name, "-C", s.cluster.config)
    identity = wait_for(lambda: s.user.call("Identity/get")["list"][1:], "the alias is listed")[0]
    assert (identity["email"], identity["mayDelete"]) == (alias + "@example.org", True)
    s.submit(identityId=identity["id"])
    assert s.wait_for_mail()[0].sender == identity["email"]
    assert s.get(s.submit(s.draft(From=identity["email"], Sender=s.address)))["envelope"] == envelope(s.address, s.to)
    assert s.user.call("Identity/set", destroy=[identity["id"]])["destroyed"] and len(s.user.call("Identity/get")["list"]) == 1
    created = s.user.call("Identity/set", create={"k": {"email": identity["email"]}})["created"]["k"]["id"]
    run("alias", "remove", identity["email"], s.user.name, "-C", s.cluster.config)
    wait_for(lambda: s.user.call("Identity/set", create={"k": {"email": identity["email"]}})["notCreated"], "the alias is gone")
    assert s.refusal(identityId=created)["type"] == "forbiddenMailFrom"


@pytest.mark.smoke
def test_sending(s):
    """Sections 7 and 7.5: the derived envelope, sendAt, no Bcc, and one implicit Email/set after the response."""
    draft = s.draft(From=f'"ann@work" (a@b) <{s.address}>', Resent_bcc="secret@example.com",
                    Cc=f'Team: {s.to}, "a b"@example.net;', Bcc="secret@example.net,\r\n more@example.net", Date=None, Message_ID=None)
    s.user.imap("CREATE Sent")
    state, began = s.user.call("EmailSubmission/get")["state"], int(time.time())
    first, second = s.user.responses(("EmailSubmission/set", {
        "create": {"k": s.new(draft), "bad": s.new(draft, identityId="none")}, "onSuccessDestroyEmail": ["#bad"],
        "onSuccessUpdateEmail": {"#k": {"mailboxIds": {s.user.mailbox_id("Sent"): True}, "keywords/$draft": None}}}))
    assert (first[0], second[0], second[2], list(second[1]["updated"]), second[1]["destroyed"]) == ("EmailSubmission/set", "Email/set", "0", [draft], None)
    recipients, created = [s.to, '"a b"@example.net', "secret@example.net", "more@example.net"], first[1]["created"]["k"]
    assert created["envelope"] == envelope(s.address, *recipients) and utc(began) <= created["sendAt"] <= utc(time.time())
    assert created["threadId"] == s.user.call("Email/get", ids=[draft])["list"][0]["threadId"]
    assert s.wait_until_final(created["id"])["deliveryStatus"] == {r: {"smtpReply": "250 ok", "delivered": "unknown", "displayed": "unknown"} for r in recipients}
    (mail,) = s.sent()
    assert (mail.sender, mail.recipients) == (s.address, recipients) and b"secret" not in mail.text and b"more@" not in mail.text
    assert parse(mail.text)["Date"] and parse(mail.text)["Message-ID"] and mail.text.endswith(b"\r\n\r\nSome text.\r\n")
    assert s.user.call("EmailSubmission/changes", sinceState=state)["created"] == [created["id"]]
    assert s.cancel(created["id"]) == "cannotUnsend"
    assert "MESSAGES 1" in "".join(s.user.imap("STATUS Sent (MESSAGES)")) and len(s.user.imap('LIST "" *')) == 2


def test_a_letter_to_a_club(s):
    members = [f"member{n}@example.net" for n in range(300)]
    assert len(s.wait_until_final(s.submit(s.draft(Bcc=",\r\n ".join([*members, "member7@EXAMPLE.net"]))))["deliveryStatus"]) == 301
    assert s.sent()[0].recipients == [s.to, *members]


def test_requests_for_delivery_notifications_reach_the_mta(s):
    given = envelope(s.address, "other@example.net", "other@example.net", s.to, ret="HDRS", ENVID="a b=c")
    for wrong in {"NOTIFY": "NEVER,DELAY"}, {"NOTIFY": "DELAY,"}, {"ORCPT": s.to}:
        given["rcptTo"][2]["parameters"] = wrong
        assert s.refusal(envelope=given)["properties"] == ["envelope"]
    given["rcptTo"][2]["parameters"] = {"NOTIFY": "SUCCESS,FAILURE", "ORCPT": "rfc822;a+b@example.net"}
    s.wait_until_final(s.submit(envelope=given))
    assert [s.cluster.mta.parameters[address] for address in (s.address, "other@example.net", s.to)] == [
        " RET=HDRS ENVID=a+20b+3Dc", "", " NOTIFY=SUCCESS,FAILURE ORCPT=rfc822;a+2Bb@example.net"]


def test_the_fields_that_the_site_trusts_are_not_sent(s):
    draft = s.draft(X_Roost_Redirected_By="bob@example.com", x_roost_probe="1", Authentication_Results="mx;\r\n dmarc=pass", X_Note="kept,\r\n folded")
    s.wait_until_final(s.user.call("EmailSubmission/set", create={"k": s.new(draft)})["created"]["k"]["id"])
    (mail,) = s.sent()
    assert b"x-roost" not in mail.text.lower() and b"dmarc" not in mail.text and b"\r\nX-Note: kept,\r\n folded\r\n" in mail.text


def test_refusals(s, new_user):
    """Section 7.5: each SetError with its properties. Section 9.6: both senders are checked."""
    other, draft = Sender(s.cluster, new_user()), s.draft()
    given = {
        "email": (s.new(other.draft()), "invalidProperties", "emailId"),
        "identity": (s.new(draft, identityId=other.identity), "invalidProperties", "identityId"),
        "status": (s.new(draft, undoStatus="canceled"), "invalidProperties", "undoStatus"),
        "no from": (s.new(s.draft(From=None)), "invalidEmail", "from"),
        "two froms": (s.new(s.draft(FROM=other.address)), "invalidEmail", "from"),
        "two senders": (s.new(s.draft(Sender=f"{s.address}, {other.address}")), "invalidEmail", "sender"),
        "single CR": (s.new(s.draft(X_Note=f"a\rFrom: {other.address}")), "invalidEmail", "headers"),
        "from": (s.new(s.draft(From=f"{s.address} <{other.address}>")), "forbiddenFrom"),
        "second author": (s.new(s.draft(From=f"{s.address}, {other.address}", Sender=s.address)), "forbiddenFrom"),
        "sender": (s.new(s.draft(Sender=other.address)), "forbiddenFrom"),
        "resent": (s.new(s.draft(Resent_From=other.address)), "forbiddenFrom"),
        "group": (s.new(s.draft(From=f"Us: {other.address.upper()};")), "forbiddenFrom"),
        "unquoted name": (s.new(s.draft(From=f"{other.address} <{s.address}>")), "forbiddenFrom"),
        "in brackets": (s.new(s.draft(From=f"<{s.address} {other.address}>")), "forbiddenFrom"),
        "joined": (s.new(s.draft(From=f"<{s.user.name}+ {other.address}>")), "forbiddenFrom"),
        "no domain": (s.new(s.draft(From=f'"{s.address}"')), "forbiddenFrom"),
        "far behind": (s.new(s.draft(From=s.address + ("\r\n " + "," * 900) * 12 + other.user.name)), "forbiddenFrom"),
        "encoded": (s.new(s.draft(From=s.address.replace("@", "+=?utf-8?q?=0Aann=40example.org=00?=@"))), "forbiddenFrom"),
        "mbox line": (s.new(s.user.append(b"From ann@example.org 12:00\r\n" + message(From=s.address))), "invalidEmail", "headers"),
        "long": (s.new(s.draft(To="x" * 100000)), "invalidRecipients"),
        "mail from": (s.new(draft, envelope=envelope(other.address, s.to)), "forbiddenMailFrom"),
        "null sender": (s.new(draft, envelope=envelope("", s.to)), "forbiddenMailFrom"),
        "nobody": (s.new(s.draft(To=None)), "noRecipients"),
        "empty": (s.new(draft, envelope=envelope(s.address)), "noRecipients"),
        "invalid": (s.new(draft, envelope=envelope(s.address, s.to, "bob", "a@b>\r\nRCPT TO:<c@d")), "invalidRecipients"),
        "many": (s.new(s.draft(To=",\r\n ".join(f"r{n}@example.net" for n in range(1001)))), "tooManyRecipients"),
        "long list": (s.new(draft, envelope=envelope(s.address, *(f"{n:060}@{n:060}.example" for n in range(999)))), "tooManyRecipients")}
    envelopes = [[], {"mailFrom": s.address, "rcptTo": []}, *(envelope(s.address, s.to, **p) for p in [
        {"BY": "1;R"}, {"RET": "ALL"}, {"RET": "FULL", "ret": "HDRS"}, {"ENVID": "a\r\nRSET"}, {"NOTIFY": "NEVER"},
        {"HOLDFOR": "-1"}, {"HOLDFOR": 1}, {"HOLDFOR": "2592001"}, {"HOLDUNTIL": "soon"}, {"HOLDUNTIL": "2999-01-01T00:00:00Z"},
        {"HOLDFOR": "1", "HOLDUNTIL": utc(0)}])]
    given.update({f"envelope {n}": (s.new(draft, envelope=e), "invalidProperties", "envelope") for n, e in enumerate(envelopes)})
    (_, result, _), = s.user.responses(("EmailSubmission/set", {"create": {k.replace(" ", "-"): v[0] for k, v in given.items()}, "onSuccessDestroyEmail": ["#many"]}))
    assert errors(result["notCreated"]) == {k.replace(" ", "-"): v[1:] for k, v in given.items()}
    assert len(result["notCreated"]["long"]["invalidRecipients"][0]) < 300
    assert result["notCreated"]["many"]["maxRecipients"] == 1000
    assert result["notCreated"]["invalid"]["invalidRecipients"] == ["bob", "a@b>\r\nRCPT TO:<c@d"]
    assert s.user.error("EmailSubmission/set", create={"k": s.new(draft)}, onSuccessUpdateEmail={"#k": 1}) == "invalidArguments"
    other.user.imap(f"SETACL INBOX {s.user.name} lrswipkxtea")
    for method in "Identity/get", "EmailSubmission/set", "VacationResponse/get", "MDN/send":
        wait_for(lambda m=method: s.user.error(m, accountId=other.user.account) == "accountNotSupportedByMethod", "a guest cannot send")
    s.cluster.admin(f"SETQUOTA user/{s.user.name} (STORAGE 1)")
    assert s.refusal(draft)["type"] == "overQuota" and s.user.call("EmailSubmission/get")["list"] == []


def test_delayed_messages(s):
    """Sections 7 and 7.5: sendAt is the time of the release, and destroying the Email or the submission does not cancel. Section 1.5: the
    release is pushed, although no request follows it."""
    draft, release = s.draft(), int(time.time()) + 2
    new = s.new(draft, envelope=envelope(s.address, s.to, holdUntil=utc(release)))
    with EventSource(s.user, types="EmailSubmission") as events:
        first, second = s.user.responses(("EmailSubmission/set", {"create": {"k": new, "stays": new}, "destroy": ["#k"], "onSuccessDestroyEmail": ["#k"]}))
        assert len(first[1]["destroyed"]) == 1 and second[1]["destroyed"] == [draft]
        while "EmailSubmission" not in events.change()[s.user.account] or not s.sent():
            pass
    s.wait_for_mail(2)
    assert time.time() >= release and s.user.call("EmailSubmission/query")["ids"] == [first[1]["created"]["stays"]["id"]]


def test_cancelling_and_queries(s, new_user):
    """Sections 7, 7.3 and 7.4."""
    release = int(time.time()) + 1000
    late, early = s.submit(hold=2592000), s.submit(envelope=envelope(s.address, s.to, HOLDUNTIL=utc(release)))
    found = s.get(early)
    with s.cluster.imap("admin") as admin:
        assert admin.xatom("XFERCHECK", f"user/{s.user.name}")[0] == "OK" and b"waiting to be sent" in b"".join(admin.response("XFERCHECK")[1])
    assert set(found) == set("id identityId emailId threadId envelope sendAt undoStatus deliveryStatus dsnBlobIds mdnBlobIds".split())
    assert (found["undoStatus"], found["sendAt"], found["deliveryStatus"][s.to]["delivered"]) == ("pending", utc(release), "queued")
    assert new_user().call("EmailSubmission/set", update={early: {"undoStatus": "canceled"}})["notUpdated"][early]["type"] == "notFound"
    pending = s.user.call("EmailSubmission/query", filter={"undoStatus": "pending"}, sort=[{"property": "sentAt"}])
    assert pending["ids"] == [early, late]
    _, emails = s.user.responses(("EmailSubmission/set", {"update": {early: {"undoStatus": "canceled"}}, "onSuccessUpdateEmail": {early: {"keywords/back": True}}}))
    assert list(emails[1]["updated"]) == [found["emailId"]] and s.get(early)["undoStatus"] == "canceled" and s.cancel(early) is None
    assert s.user.call("EmailSubmission/set", update={early: {"undoStatus": "pending"}})["notUpdated"][early]["type"] == "invalidProperties"
    assert early in s.user.call("EmailSubmission/queryChanges", filter={"undoStatus": "pending"}, sort=[{"property": "sentAt"}],
                                sinceQueryState=pending["queryState"])["removed"]
    for condition, ids in [({}, [early, late]), ({"emailIds": [found["emailId"]]}, [early]), ({"threadIds": [found["threadId"]]}, [early]),
                           ({"identityIds": []}, []), ({"before": utc(release)}, []), ({"after": utc(release)}, [early, late]),
                           ({"before": utc(release + 1), "identityIds": [s.identity]}, [early])]:
        assert s.user.call("EmailSubmission/query", filter=condition, sort=[{"property": p} for p in ("sendAt", "emailId", "threadId")])["ids"] == ids
    for name in "emailId", "threadId":
        values = [s.get(id)[name] for id in s.user.call("EmailSubmission/query", sort=[{"property": name, "collation": "i;octet"}])["ids"]]
        assert values[0] < values[1]
    assert run("trace", "--from", s.address, "-C", s.cluster.config).count("the user has canceled it") == 1
    assert s.user.error("EmailSubmission/query", filter={"subject": "x"}) == "unsupportedFilter"
    assert s.user.error("EmailSubmission/query", filter={"before": "today"}) == "invalidArguments"


@pytest.mark.smoke
def test_a_canceled_message_is_never_sent(s):
    """Section 7. The cancellations race with the outbox."""
    draft = s.draft()
    create = {f"k{n}": s.new(draft, envelope=envelope(s.address, s.to, f"k{n}@example.net")) for n in range(12)}
    result = s.user.call("EmailSubmission/set", create=create, update={"#" + key: {"undoStatus": "canceled"} for key in reversed(create)})
    too_late = {key for key in create if result["created"][key]["id"] in (result["notUpdated"] or {})}
    assert {error["type"] for error in (result["notUpdated"] or {}).values()} <= {"cannotUnsend"}
    s.wait_until_final(s.submit(draft, envelope=envelope(s.address, s.to, "last@example.net")))
    assert sorted(mail.recipients[1].split("@")[0] for mail in s.sent()) == sorted([*too_late, "last"])


@pytest.mark.smoke
def test_each_recipient_has_a_result(s):
    """Section 7: deliveryStatus. A recipient that is refused or deferred does not hold up the others."""
    never, later = f"never-{s.to}", f"later-{s.to}"
    submission = s.submit(envelope=envelope(s.address, never, s.to, later))
    status = s.wait_until_final(submission)["deliveryStatus"]
    assert {r: (x["delivered"], x["smtpReply"]) for r, x in status.items()} == {
        never: ("no", "550 nobody of that name"), s.to: ("unknown", "250 ok"), later: ("queued", "451 later")}
    wait_for(lambda: s.cluster.mta.attempts().count(later) > 1, "the deferred recipient is tried again")
    assert len(s.sent()) == 1 and s.cluster.mta.attempts().count(never) == 1
    (notice,) = s.notices()
    text, report, original = notice.get_payload()
    assert never in text.get_content() and later not in text.get_content() and original.get_content()["Subject"] == "Hello"
    assert [(r["Final-Recipient"], r["Action"], r["Status"]) for r in report.get_payload()[1:]] == [("rfc822; " + never, "failed", "5.0.0")]
    story = run("trace", original.get_content()["Message-ID"], "-C", s.cluster.config)
    by_sender = run("trace", "--from", s.address, "-C", s.cluster.config)
    for line in f"submitted from {s.address} by {s.user.name}", f"for {s.to}: the MTA took it", f"gave up on it for {never}: 550 nobody":
        assert line in story and line in by_sender
    assert f"notice of non-delivery was stored in user.{s.user.name} " in story and not any(x in story for x in ("#jmap", "Sieve", later))


def test_vacation_is_the_accounts_rule(s):
    """Section 8: the singleton, its dates, and a text that is made from the HTML."""
    def change(**patch):
        return s.user.call("VacationResponse/set", update={"singleton": patch})

    def shown():
        return s.user.call("VacationResponse/get")["list"][0]

    def reply_to(sender):
        s.to = f"{sender}-{s.user.name}@example.net"
        s.user.deliver(message(To=s.address), sender=s.to, recipient=s.address)
        return parse(s.wait_for_mail()[0].text)
    blank = {"id": "singleton", "isEnabled": False, **dict.fromkeys(["fromDate", "toDate", "subject", "textBody", "htmlBody"])}
    assert s.user.call("VacationResponse/get")["list"] == [blank]
    result = s.user.call("VacationResponse/set", create={"k": {}}, destroy=["singleton"])
    assert result["notCreated"]["k"]["type"] == result["notDestroyed"]["singleton"]["type"] == "singleton"
    for name, value in [("subject", "a\r\nBcc: b"), ("textBody", "x" * 8193), ("htmlBody", "x" * 32769), ("fromDate", "today"), ("isEnabled", 1)]:
        assert errors(change(**{name: value})["notUpdated"]) == {"singleton": ("invalidProperties", name)}
    assert change(isEnabled=True)["updated"] == {"singleton": None} and "I am away" in reply_to("one").get_content()
    wanted = {"fromDate": "2001-02-03T04:05:06Z", "toDate": "2999-01-01T00:00:01Z", "subject": "Away", "htmlBody": '<p>Grüße &amp; "bye"</p><p>Ann\\</p>'}
    assert change(**wanted)["updated"] == {"singleton": None} and shown() == {**blank, "isEnabled": True, **wanted}
    reply, text = reply_to("two"), 'Grüße & "bye" Ann\\'
    assert (reply["Subject"], [part.get_content().strip() for part in reply.get_payload()]) == ("Away", [text, wanted["htmlBody"]])
    assert "start: 2001-02-03T04:05:06Z" in tool(s.cluster, "vacation", s.user.name, "--subject", "Gone", "--text", text)[1]
    assert wait_for(lambda: (v := shown())["subject"] == "Gone" and v, "the change arrives")["htmlBody"] == wanted["htmlBody"]
    with EventSource(s.user, types="VacationResponse") as events:
        tool(s.cluster, "vacation", s.user.name, "--text", "Back soon")
        assert "VacationResponse" in events.change()[s.user.account]
    assert wait_for(lambda: (v := shown())["textBody"] == "Back soon" and v, "the change arrives")["htmlBody"] is None


@pytest.mark.smoke
def test_an_mdn_is_sent_once_and_can_be_parsed(s):
    """RFC 9007 sections 2.1 and 2.2."""
    asking = s.user.append(message(Disposition_Notification_To=f"Ann <{s.to}>", Message_ID="<asked@example.org>", Original_Recipient="rfc822; a@b"))
    mdn = {"forEmailId": asking, "disposition": DISPLAYED, "subject": "Gelesen: Grüße", "textBody": "Read.", "includeOriginalMessage": True,
           "reportingUA": "pc; Mail 1", "extensionFields": {"X-Mood": "good"}}
    send = {"unknown": {**mdn, "forEmailId": "none"}, "unasked": {**mdn, "forEmailId": s.draft()}, "foreign": {**mdn, "finalRecipient": "rfc822; ann@example.org"},
            "bad": {**mdn, "reportingUA": "a\r\nb", "disposition": {}, "extensionFields": {"Disposition": "x"}}, "k": mdn, "again": mdn}
    arguments = {"identityId": s.identity, "send": send, "onSuccessUpdateEmail": {"#" + key: {"keywords/$mdnsent": True} for key in send}}
    assert s.user.error("MDN/send", arguments, onSuccessUpdateEmail={}) == s.user.error("MDN/send", arguments, identityId="none") == "invalidArguments"
    assert s.user.error("MDN/send", arguments, accountId="none") == s.user.error("MDN/parse", blobIds=[], accountId="none") == "invalidArguments"
    assert s.user.responses(("MDN/send", arguments), using=[CORE, URN + "mdn"])[0][0] == "error"
    for patch in {"keywords/a b": True}, {"mailboxIds/none": True}, {"size": 1}:
        (_, result, _), = s.user.responses(("MDN/send", {**arguments, "send": {"k": mdn}, "onSuccessUpdateEmail": {"#k": {"keywords/$mdnsent": True, **patch}}}))
        assert result["notSent"]["k"]["type"] == "invalidProperties"
    (_, result, _), (_, emails, _) = s.user.responses(("MDN/send", arguments))
    assert errors(result["notSent"]) == {"unknown": ("notFound",), "unasked": ("notFound",), "foreign": ("forbiddenFrom",), "again": ("mdnAlreadySent",),
                                         "bad": ("invalidProperties", "reportingUA", "disposition", "extensionFields")}
    added = {"finalRecipient": "rfc822; " + s.address, "originalMessageId": "<asked@example.org>", "originalRecipient": "rfc822; a@b", "mdnGateway": None, "error": None}
    assert result["sent"] == {"k": added} and list(emails["updated"]) == [asking]
    assert s.user.call("MDN/send", arguments)["notSent"]["k"]["type"] == "mdnAlreadySent"
    (mail,) = s.wait_for_mail()
    assert mail.sender == "<>" and s.user.call("EmailSubmission/get")["list"] == []
    assert [part.get_content_type() for part in parse(mail.text).get_payload()] == ["text/plain", "message/disposition-notification", "message/rfc822"]
    blob, other = s.user.upload(mail.text), s.user.upload(message())
    result = s.user.call("MDN/parse", blobIds=[blob, other, "none"])
    assert (result["parsed"], result["notParsable"], result["notFound"]) == ({blob: {**mdn, **added}}, [other], ["none"])
