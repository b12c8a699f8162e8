"""Uploads and downloads (RFC 8620 section 6), and the methods of RFC 9404."""
import base64
import hashlib
import json
import re
import secrets

import pytest

import damage
from jmap import CORE, URN, Client, JmapCluster, message, send_twice
from managesieve import ManageSieve
from roost import metric, status, wait_for
from s3 import S3Server
from tools import roost

FOX = "The quick brown fox jumped over the lazy dog."


def create(user, **sources):
    return user.call("Blob/upload", create={name: {"data": data} for name, data in sources.items()})


def exists(user, blob, account=None):
    return {200: True, 404: False}[user.try_download(blob, account=account).status]


def blob_of(user, email_id):
    return user.call("Email/get", ids=[email_id], properties=["blobId"])["list"][0]["blobId"]


def test_any_bytes_come_back(user, new_user):
    """RFC 8620 section 6.1."""
    for data in b"", b"\0", b"a\nb\r\n\r\n", bytes(range(256)) * 1000:
        result = json.loads(user.try_upload(data, "image/png").body)
        assert result == {"accountId": user.account, "blobId": result["blobId"], "type": "image/png", "size": len(data)}
        assert user.download(result["blobId"]) == data
    blob, other = result["blobId"], new_user()
    for wrong in blob[:-1] + "1", blob + "0", "U" + "0" * 32 + "1", "U", "B", "V", "P", f"P0-999999_{blob}", f"P-_{blob}", "P0-0_", "P0-0_Bx":
        assert not exists(user, wrong), wrong
    other.upload(b"x")
    assert not exists(other, blob) and not exists(other, blob_of(user, user.append()))


def test_a_shared_account(user, new_user):
    """RFC 8620 section 6.1: only the uploader reads an upload. An email's blob needs the right to read the email, also
    in a lookup (RFC 9404 section 5)."""
    guest = new_user("backendb")
    user.imap("CREATE Shared")
    private, shared, own = blob_of(user, user.append()), blob_of(user, user.append(mailbox="Shared")), user.upload(b"own")
    user.imap(f"SETACL Shared {guest.name} lr")
    wait_for(lambda: user.account in guest.session()["accounts"], "the account is shared")
    assert [exists(guest, blob, user.account) for blob in (shared, private, f"P0-9_{private}", own)] == [True, False, False, False]
    user.imap("COPY 1 INBOX")
    found = guest.call("Blob/lookup", accountId=user.account, ids=[shared, private], typeNames=["Mailbox"])["list"]
    assert [blob["matchedIds"] for blob in found] == [{"Mailbox": [user.mailbox_id("Shared")]}, {"Mailbox": []}]
    assert guest.try_upload(b"x", account=user.account).status == 403
    user.imap(f"SETACL Shared {guest.name} lri")
    blob = guest.upload(b"guest", account=user.account)
    assert exists(guest, blob, user.account) and not exists(user, blob) and not exists(guest, blob)


def test_a_script_is_a_blob(user, jmap_cluster):
    blob = "V" + hashlib.sha256(b"keep;").hexdigest()
    assert not exists(user, blob)
    sieve = ManageSieve(jmap_cluster.front.sieve, user.name)
    sieve.put("a", "keep;")
    sieve.close()
    assert user.download(blob) == b"keep;"


def test_uploads_are_hidden_and_outside_the_quota(user, jmap_cluster):
    """RFC 8620 section 6: they have a quota of their own."""
    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 1 MAILBOX 1)")
    before = user.imap('LIST "" *'), user.imap("GETQUOTAROOT INBOX")
    assert exists(user, user.upload(b"x" * 5000))
    assert (user.imap('LIST "" *'), user.imap("GETQUOTAROOT INBOX")) == before
    assert user.own_imap.cmd('SELECT "#jmap"')[1].startswith("NO")
    user.deliver()
    assert len(user.call("Email/get", ids=None, properties=["id"])["list"]) == 1


def test_a_folder_that_has_the_name(user):
    user.imap('CREATE "#jmap"')
    assert "rename that folder" in create(user, a=[])["notCreated"]["a"]["description"]
    user.imap('RENAME "#jmap" Other')
    assert exists(user, user.upload(b"x"))


def test_blob_upload(user):
    """RFC 9404 section 4.1: sources are joined, also those that the same call creates; each id becomes a creation id. Section 5: the
    content need not match its type."""
    joined = [{"data:asText": "How"}, {"blobId": "#fox", "offset": 3, "length": 7}, {"data:asBase64": "AP8=", "blobId": None}, {"blobId": "#fox", "offset": 41}]
    result = user.request(
        ("Blob/upload", {"create": {"joined": {"data": joined, "type": "image/png"}, "fox": {"data": [{"data:asText": FOX}]}, "none": {"data": []}}}),
        ("Blob/get", {"ids": ["#fox"]}), createdIds={})
    made, got = (r[1] for r in result["methodResponses"])
    ids = result["createdIds"]
    assert made["notCreated"] is None and made["created"]["joined"] == {
        "id": ids["joined"], "blobId": ids["joined"], "accountId": user.account, "type": "image/png", "size": 16}
    assert user.download(ids["joined"]) == b"How quick \0\xffdog." and user.download(ids["none"]) == b""
    assert got["list"] == [{"id": ids["fox"], "data:asText": FOX, "size": 45}]


def test_blob_upload_refuses(user):
    """RFC 9404 sections 3.1 and 4.1: the limits, and no guessing about invalid sources."""
    assert user.session()["capabilities"][URN + "blob"] == {}
    limits = user.session()["accounts"][user.account]["accountCapabilities"][URN + "blob"]
    large = user.upload(b"x" * (limits["maxSizeBlobSet"] // 4))
    small, text = user.upload(b"abc"), {"data:asText": "a"}
    invalid = [[{}], [5], [{"data:asText": 5}], [{"data:asBase64": "!"}], [{**text, "data:asBase64": ""}], [{**text, "offset": 0}], None,
               [{"blobId": small, "offset": 4}], [{"blobId": small, "offset": 1, "length": 3}], [{"blobId": small, "length": -1}]]
    result = create(user, **{f"i{i}": data for i, data in enumerate(invalid)}, missing=[{"blobId": "Ux"}], circle=[{"blobId": "#circle"}],
                    many=[text] * (limits["maxDataSources"] + 1), enough=[text] * limits["maxDataSources"], large=[{"blobId": large}] * 4 + [text])
    assert list(result["created"]) == ["enough"] and limits["maxDataSources"] >= 64
    assert {name: error["type"] for name, error in result["notCreated"].items()} == {
        **{f"i{i}": "invalidProperties" for i in range(len(invalid))}, "missing": "blobNotFound", "circle": "blobNotFound", "many": "tooLarge", "large": "tooLarge"}
    assert user.error("Blob/upload", create={f"c{i}": {"data": []} for i in range(501)}) == "requestTooLarge"


@pytest.mark.smoke
def test_a_resent_call_stores_each_blob_once(user, jmap_cluster):
    first, second = send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "Blob/upload", {
        "create": {"b": {"data": [{"blobId": "#a"}] * 2}, "a": {"data": [{"data:asText": "x"}]}}})
    assert second == first and first["created"]["b"]["size"] == 2
    assert user.upload(b"")[33:] == "3"  # its UID


def test_blob_get(user):
    """RFC 9404 section 4.2: ranges, text, and digests of the range."""
    blob = user.upload("a\0\xe4b".encode())

    def get(*properties, **arguments):
        (found,) = user.call("Blob/get", ids=[blob], properties=properties or None, **arguments)["list"]
        assert found.pop("id") == blob
        return found
    assert get() == {"data:asText": "a\0\xe4b", "size": 5}
    assert get(length=3) == {"data:asText": None, "data:asBase64": "YQDD", "isEncodingProblem": True, "size": 5}
    assert get("data:asText", offset=3) == {"data:asText": None, "isEncodingProblem": True}
    assert get("data:asText", "data:asBase64", offset=4, length=2) == {"data:asText": "b", "data:asBase64": "Yg==", "isTruncated": True}
    assert get("data", offset=5) == {"data:asText": ""} and get("data", offset=6) == {"data:asText": "", "isTruncated": True}
    assert get("size", offset=1, length=4) == {"size": 5} and get("size", offset=1, length=5) == {"size": 5, "isTruncated": True}
    for name in user.session()["accounts"][user.account]["accountCapabilities"][URN + "blob"]["supportedDigestAlgorithms"]:
        digest = hashlib.new("sha1" if name == "sha" else name.replace("-", ""), b"a\0").digest()
        assert get(f"digest:{name}", length=2) == {f"digest:{name}": base64.b64encode(digest).decode()}
    assert user.call("Blob/get", ids=["Ux", "#y"])["notFound"] == ["Ux", "#y"]
    for arguments in {"ids": None}, {"ids": [], "properties": ["digest:crc"]}, {"ids": [], "offset": -1}:
        assert user.error("Blob/get", arguments) == "invalidArguments"


def test_a_blob_outlives_its_email_within_a_call(user):
    """RFC 8620 section 6."""
    (old,) = user.call("Email/get", ids=[user.append()])["list"]
    new = {"mailboxIds": old["mailboxIds"], "attachments": [{"blobId": old["textBody"][0]["blobId"], "type": "a/b"}]}
    result = user.call("Email/set", destroy=[old["id"]], create={"new": new})
    assert result["destroyed"] == [old["id"]] and list(result["created"]) == ["new"]
    assert not exists(user, old["blobId"])


def test_blob_lookup(user, new_user):
    """RFC 9404 section 4.3: a blob that is invisible looks like one that does not exist."""
    types = user.session()["accounts"][user.account]["accountCapabilities"][URN + "blob"]["supportedTypeNames"]
    (email,) = user.call("Email/get", ids=[user.append()])["list"]
    other = new_user()
    ids = [email["blobId"], email["textBody"][0]["blobId"], blob_of(other, other.append()), user.upload(b"x"), "Bx", f"P0-999999_{email['blobId']}"]
    matched = {"Email": [email["id"]], "Mailbox": [user.mailbox_id()], "Thread": [email["threadId"]]}
    assert user.call("Blob/lookup", ids=ids, typeNames=types)["list"] == [
        {"id": blob, "matchedIds": matched if i < 2 else dict.fromkeys(types, [])} for i, blob in enumerate(ids)]
    assert user.error("Blob/lookup", ids=ids, typeNames=["Email Mailbox"]) == "unknownDataType"
    assert user.responses(("Blob/lookup", {"ids": ids, "typeNames": ["Email"]}), using=[CORE, URN + "blob"])[0][1]["type"] == "unknownDataType"


# ---- with a pair of members ----

@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    """backendb has an archive, and memory for one message of each user."""
    key = tmp_path_factory.mktemp("jmap") / "archive.key"
    key.write_text(secrets.token_hex(32) + "\n")
    key.chmod(0o600)
    with S3Server() as s3:
        cluster = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, jmap_upload_quota="256K")
        cluster.s3 = s3
        cluster.members["backendb1"].values.update(s3.settings, archive_url=s3.url("site"), archive_key_file=key, max_inflight="8M")
        wait_for(cluster.start().in_sync_master, "the pair is in sync")
        yield cluster
        cluster.stop()


def test_the_oldest_uploads_make_room(pair):
    """RFC 8620 section 6. Each user has their own limit, and an upload counts as at least 64 KiB."""
    user, guest = pair.new_user(), pair.new_user()
    user.imap(f"SETACL INBOX {guest.name} lri")
    wait_for(lambda: user.account in guest.session()["accounts"], "the account is shared")
    foreign = guest.upload(b"g" * 250000, account=user.account)
    blobs = [user.upload(b"x" * size) for size in (1, 128 << 10, 64 << 10)]
    assert all(exists(user, blob) for blob in blobs)
    blobs.append(user.upload(b"x"))
    assert [exists(user, blob) for blob in blobs] == [False, True, True, True]
    blobs.append(user.upload(b"x" * 300000))
    assert [exists(user, blob) for blob in blobs] == [False] * 4 + [True] and exists(guest, foreign, user.account)
    user.append()
    log = wait_for(lambda: re.findall(rf"mail\.message\..*user\.{user.name}\b.*", pair.in_sync_master().text()), "the message is traced")
    assert not any("#jmap" in line for line in log)


def test_a_call_does_not_displace_its_own_blobs(pair):
    user = pair.new_user()
    result = create(user, **dict.fromkeys("abcde", []))
    assert [exists(user, blob["id"]) for blob in result["created"].values()] == [True] * 4
    assert result["notCreated"]["e"]["type"] == "overQuota"


def test_memory_is_charged_to_the_user(pair):
    """A control character takes six bytes in JSON. The largest message can always be downloaded."""
    user, member, text = pair.new_user("backendb"), pair.members["backendb1"], message(body="\1" * 700000)
    ids = [user.append(text)]
    blobs = [blob_of(user, ids[0])]
    largest = user.upload(b"x" * (4 << 20))
    for _, error, _ in user.responses(("Email/get", {"ids": ids, "fetchAllBodyValues": True}), ("Blob/get", {"ids": blobs}),
                                      ("Email/parse", {"blobIds": blobs, "fetchAllBodyValues": True}),
                                      ("Blob/upload", {"create": {"a": {"data": [{"blobId": largest}] * 2}}})):
        assert error["type"] == "serverUnavailable" and "max_inflight_user_percent" in error["description"]
    assert user.call("Email/get", ids=ids, fetchAllBodyValues=True, maxBodyValueBytes=9)["list"]
    assert len(user.download(largest)) == 4 << 20
    wait_for(lambda: metric(member, "roost_inflight_octets") == 0, "the memory is released")


def test_a_damaged_message_is_repaired(pair):
    """A list of messages reads no body."""
    user, master = pair.new_user(), pair.in_sync_master()
    text = message(body="filler\r\n" * 100 + "the damaged words")
    email_id = user.append(text)
    user.call("Email/get", ids=[], properties=["id"])
    pair.expect_event("driver.entry.damaged")
    damage.spoil(master, b"the damaged words")
    user.call("Email/get", ids=[email_id], properties="blobId threadId mailboxIds keywords from subject references preview hasAttachment".split())
    assert not damage.find(master, b"the damaged words")
    assert user.download(blob_of(user, email_id)) == text


def test_attachments_are_read_for_the_first_list_only(pair):
    user, master = pair.new_user(), pair.in_sync_master()
    text = message(body="filler\r\n" * 5000 + "the listed words", Content_Type="application/pdf")
    query = {"ids": [user.append(text)], "properties": ["blobId", "attachments"]}
    first = user.call("Email/get", query)["list"]
    pair.expect_event("driver.entry.damaged")
    damage.spoil(master, b"the listed words")
    assert user.call("Email/get", query)["list"] == first and not damage.find(master, b"the listed words")
    assert user.download(first[0]["blobId"]) == text


def test_damage_that_cannot_be_repaired(pair):
    """It is an error, and not a message that has gone."""
    user = pair.new_user("backendb")
    damaged, sound = user.append(message(body="filler\r\n" * 100 + "the lost words")), user.append()
    blob = blob_of(user, damaged)
    pair.expect_event("driver.entry.damaged")
    pair.expect_event("driver.entry.not_mended")
    place = damage.spoil(pair.members["backendb1"], b"the lost words")
    assert user.error("Email/get", ids=[sound, damaged]) == user.error("Email/parse", blobIds=[blob]) == "serverFail"
    assert user.try_download(blob).status == 500 and user.call("Email/get", ids=[sound])["list"]
    with open(place[0], "r+b") as segment:
        segment.seek(place[1])
        segment.write(b"t")
    assert exists(user, blob)


def test_archived_mail(pair):
    """It is listed without the archive. RFC 8621 section 5: a snippet that cannot be determined is null."""
    user, member, text = pair.new_user("backendb"), pair.members["backendb1"], message(body="old words\r\n" * 1000)
    ids = [user.append(text, date="01-Feb-2020 12:00:00 +0000")]
    wait_for(lambda: not status(member)["archive"]["checking"], "the server can archive")
    roost("compact", member)
    pair.s3.fault = "down"
    (listed,) = user.call("Email/get", ids=ids, properties=["blobId", "subject", "preview", "hasAttachment"])["list"]
    assert user.error("Email/get", ids=ids) == "serverUnavailable" and user.try_download(listed["blobId"]).status == 503
    assert user.call("SearchSnippet/get", filter={"text": "hello old"}, emailIds=ids)["list"] == [{"emailId": ids[0], "subject": None, "preview": None}]
    again = {"blobId": listed["blobId"], "mailboxIds": {user.mailbox_id(): True}}
    assert user.error("Email/import", emails={"e": again}) == "serverUnavailable", "nothing has changed, so it is no serverPartialFail"
    local = user.append()
    assert user.call("Email/get", ids=[local])["list"] and user.error("Email/get", ids=[local, *ids], properties=["headers"]) == "serverUnavailable"
    assert user.call("Blob/get", ids=[listed["blobId"]], properties=["size"])["list"][0]["size"] == len(text)
    pair.s3.fault = None
    wait_for(lambda: user.try_download(listed["blobId"]).body == text, "the archive is back")


def test_uploads_follow_their_user(pair, tmp_path):
    def admin(*words):
        return roost(*words, "-C", pair.config)
    user, name = pair.new_user(), pair.new_name()
    blob = user.upload(b"\0data")
    admin("user", "rename", user.name, name)
    user = Client(pair.front, name)
    wait_for(lambda: user.http("GET", "/.well-known/jmap").status == 200 and exists(user, blob), "the new name has it")
    roost("backup", tmp_path / "backup", pair.in_sync_master())
    admin("failover", "backenda")
    assert exists(user, blob)
    admin("user", "move", name, "backendb")
    assert user.download(blob) == b"\0data" and exists(user, user.upload(b"more"))
    # Without this attribute, a master of version 0.3.0 turns the mailbox into a mail folder.
    assert re.search(rf"mailbox user\.{name}\.#jmap .*\n(?:(?!mailbox ).*\n)*attribute uid=0 user=-import name=uid value=4294967292", roost("dump", pair.members["backendb1"]))
    admin("export", name, "--maildir", tmp_path / "export")
    assert f"used by JMAP: user.{name}.#jmap" in admin("user", "show", name)
    assert [u["mailboxes"] for u in json.loads(admin("user", "list", "--json"))["users"] if u["name"] == name] == [1]
    admin("user", "delete", name)
    admin("undelete", f"user.{name}")
    wait_for(lambda: user.http("GET", "/.well-known/jmap").status == 200 and exists(user, blob), "it is undeleted")
    admin("user", "delete", name, "--purge")
    assert f"user.{name}." not in admin("mailbox", "list")
    output = admin("restore", "--from", tmp_path / "backup", "--user", name)
    assert "#jmap" not in output and "waiting" not in output and f"user.{name}.#jmap" not in admin("mailbox", "list")
    assert not any("csync.type" in member.text() for member in pair.members.values())


def upload_to_new_folder(pair, user, folder, server):
    pair.admin(f"CREATE {folder} {server}")
    pair.admin(f"SETACL {folder} {user.name} lrixa")
    (account,) = wait_for(lambda: [id for id, a in user.session()["accounts"].items() if a["name"].endswith("/" + folder.split("/")[0])], "the tree is shared")
    return user.upload(b"x", account=account), account


def test_uploads_go_with_their_shared_tree(pair):
    def hidden():
        return re.findall(r"\S*team\S*#jmap", roost("mailbox", "list", "-C", pair.config))
    user = pair.new_user()
    blob, account = upload_to_new_folder(pair, user, "team", "backenda")
    pair.admin("CREATE team/below")
    pair.admin("DELETE team")
    assert exists(user, blob, account)
    roost("folder", "delete", "team/below", "-C", pair.config)
    assert not hidden()
    upload_to_new_folder(pair, user, "team", "backendb")
    pair.admin("RENAME team old/team")
    assert not hidden()
    upload_to_new_folder(pair, user, "team", "backenda")
    user.imap('RENAME "Shared Folders/team" team')
    assert not hidden()


def test_uploads_expire(pair):
    """The mailbox of a shared tree is deleted if a move has left it behind."""
    user, member = pair.new_user("backendb"), pair.members["backendb1"]
    blob = user.upload(b"x")
    upload_to_new_folder(pair, user, "board/below", "backendb")
    roost("user", "move", "board/below", "backenda", "--shared", "-C", pair.config)
    member.values["jmap_upload_expiry"] = 1
    member.stop()
    member.start()
    wait_for(lambda: not exists(user, blob), "the upload has expired")
    wait_for(lambda: "board.#jmap" not in roost("mailbox", "list", "-C", pair.config), "the mailbox is deleted")
