"""PushSubscription. The push service listens on loopback, which only backenda is allowed to reach."""
import datetime
import json
import re
import time

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils

from jmap import URN, Client, basic, send_twice
from jmap_push import PushService, base64url, from_base64url, state_of
from roost import reload, wait_for
from tools import roost


@pytest.fixture(scope="module")
def service(jmap_cluster, tmp_path_factory):
    with PushService(tmp_path_factory.mktemp("push")) as s:
        reload(jmap_cluster.members["backenda1"], **s.values)
        yield s
        reload(jmap_cluster.members["backenda1"], **dict.fromkeys(s.values))


def date_in(seconds):
    return datetime.datetime.fromtimestamp(int(time.time()) + seconds, datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")


def listed(client):
    return client.call("PushSubscription/get")["list"]


def refusal(client, id, patch):
    error = client.call("PushSubscription/set", update={id: patch})["notUpdated"][id]
    return error["type"], error.get("properties")


def wait_until_ended(cluster, endpoint, why):
    wait_for(lambda: re.search(f"backend.push.ended .*id={endpoint.id} .*{why}", cluster.first.text()), "it is destroyed")


def test_nothing_follows_the_verification_until_its_code_is_returned(user, service):
    """RFC 8620 sections 7.2 to 7.2.2."""
    endpoint, witness = service.endpoint(), service.endpoint().subscribe(user)
    response = endpoint.create(user)
    assert not {"accountId", "oldState", "newState"} & set(response)
    id = response["created"]["p"]["id"]
    assert response["created"]["p"]["verificationCode"] is None and "url" not in response["created"]["p"]
    verification = endpoint.message()
    code = verification.pop("verificationCode")
    assert verification == {"@type": "PushVerification", "pushSubscriptionId": id} and len(code) == 32
    assert code != user.call("PushSubscription/get", ids=[witness.id])["list"][0]["verificationCode"]
    assert endpoint.last.fields["Content-Type"] == "application/json" and int(endpoint.last.fields["TTL"]) > 0
    assert refusal(user, id, {"verificationCode": "0" * 32}) == ("invalidProperties", ["verificationCode"])
    user.deliver()
    witness.until_current(user)
    assert user.call("PushSubscription/get", ids=[id])["list"][0]["verificationCode"] is None and endpoint.posts.empty()
    assert user.call("PushSubscription/set", update={id: {"verificationCode": code, "types": ["Email"]}})["updated"] == {id: None}
    user.deliver()
    assert endpoint.change() == {user.account: {"Email": state_of(user, "Email")}}
    assert user.call("PushSubscription/set", destroy=[id])["destroyed"] == [id]
    user.deliver()
    witness.until_current(user)
    assert endpoint.posts.empty()


@pytest.mark.smoke
def test_messages_are_encrypted_and_signed(jmap_cluster, user, service):
    """RFC 8620 section 7.2, RFC 9749 sections 3 and 4."""
    key = wait_for(lambda: user.session()["capabilities"][URN + "webpush-vapid"], "the cluster has a key")["applicationServerKey"]
    endpoint = service.endpoint(has_keys=True).subscribe(user)
    verification = endpoint.last
    user.deliver()
    endpoint.until_current(user)
    for post in (verification, endpoint.last):
        assert post.fields["Content-Encoding"] == "aes128gcm"
        signed, claims, signature = re.fullmatch(rf"vapid t=([\w-]+\.([\w-]+))\.([\w-]+), k={key}", post.fields["Authorization"]).groups()
        numbers = (int.from_bytes(from_base64url(signature)[at:at + 32], "big") for at in (0, 32))
        ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), from_base64url(key)).verify(
            utils.encode_dss_signature(*numbers), signed.encode(), ec.ECDSA(hashes.SHA256()))
        claims = json.loads(from_base64url(claims))
        assert 0 < claims.pop("exp") - time.time() < 86400 and claims == {"aud": service.origin, "sub": "mailto:postmaster@example.org"}
    for daemon in (user.frontend, jmap_cluster.first, jmap_cluster.mupdate):
        assert not [secret for secret in (key, endpoint.url, endpoint.keys["auth"]) if secret in daemon.text()]


def test_get_hides_the_url_and_the_keys(user, new_user, service):
    """RFC 8620 section 7.2.1."""
    endpoint, other = service.endpoint(has_keys=True).subscribe(user), new_user()
    response = user.call("PushSubscription/get")
    assert set(response) == {"list", "notFound"} and set(response["list"][0]) == {"id", "deviceClientId", "verificationCode", "expires", "types"}
    assert [user.error("PushSubscription/get", properties=[name]) for name in ("url", "keys")] == ["forbidden"] * 2
    assert other.call("PushSubscription/get", ids=[endpoint.id])["notFound"] == [endpoint.id]
    assert other.call("PushSubscription/set", destroy=[endpoint.id])["notDestroyed"][endpoint.id]["type"] == "notFound"


def test_bad_properties(user, service):
    """RFC 8620 sections 7.2 and 7.2.2."""
    endpoint = service.endpoint(has_keys=True)
    address = endpoint.url.removeprefix("https://")
    for name, value in [("url", "http://" + address), ("url", "https://a:b@" + address), ("url", endpoint.url + "\r\nX: y"), ("url", "https://"),
                        ("url", endpoint.url + "0" * 2048), ("url", None), ("deviceClientId", None), ("deviceClientId", "x" * 256),
                        ("keys", {}), ("keys", {**endpoint.keys, "auth": "AAAA"}), ("keys", {**endpoint.keys, "p256dh": base64url(b"\4" + bytes(64))}),
                        ("verificationCode", "x"), ("expires", "soon"), ("expires", date_in(-60)), ("types", "Email"), ("types", [1]), ("id", "P1")]:
        error = endpoint.create(user, **{name: value})["notCreated"]["p"]
        assert (error["type"], error["properties"]) == ("invalidProperties", [name]), value
    endpoint.subscribe(user)
    for name, value in [("url", endpoint.url + "0"), ("keys", None), ("deviceClientId", "other"), ("verificationCode", None)]:
        assert refusal(user, endpoint.id, {name: value}) == ("invalidProperties", [name])
    assert user.error("PushSubscription/set", ifInState="1") == "invalidArguments"


@pytest.mark.smoke
def test_a_call_that_is_sent_again_takes_effect_once(jmap_cluster, user, service):
    old, endpoint = service.endpoint().subscribe(user), service.endpoint()
    first, second = send_twice(jmap_cluster.first, user.name, user.account, "PushSubscription/set",
                               {"create": {"p": {"deviceClientId": "d", "url": endpoint.url}}, "destroy": [old.id]})
    assert first == second and first["destroyed"] == [old.id] and [s["id"] for s in listed(user)] == [first["created"]["p"]["id"]]
    assert endpoint.message() == endpoint.message()


def test_expiry(jmap_cluster, user, service):
    """RFC 8620 section 7.2."""
    endpoint = service.endpoint().subscribe(user)
    assert date_in(29 * 86400) < listed(user)[0]["expires"] <= date_in(30 * 86400)
    assert user.call("PushSubscription/set", update={endpoint.id: {"expires": date_in(99 * 86400)}})["updated"][endpoint.id]["expires"] <= date_in(30 * 86400)
    wait_for(lambda: user.call("PushSubscription/set", update={endpoint.id: {"expires": date_in(1)}})["updated"], "the date arrives in time")
    wait_until_ended(jmap_cluster, endpoint, "expired")
    assert listed(user) == []
    witness = service.endpoint().subscribe(user)
    user.deliver()
    witness.until_current(user)
    assert endpoint.posts.empty()


def test_the_number_and_the_rate_are_limited(user, service):
    """RFC 8620 section 8.6."""
    def create(count):
        return user.call("PushSubscription/set", create={f"p{i}": {"deviceClientId": "d", "url": url} for i in range(count)})
    url = service.endpoint().url
    response = create(17)
    assert [error["type"] for error in response["notCreated"].values()] == ["overQuota"]
    user.call("PushSubscription/set", destroy=[created["id"] for created in response["created"].values()])
    assert [error["type"] for error in create(14)["notCreated"].values()] == ["rateLimit"]


def test_a_subscription_belongs_to_its_credentials(jmap_cluster, user, service):
    """RFC 8620 sections 7.2 and 7.2.1."""
    def administer(*words):
        return roost("user", *words, "-C", jmap_cluster.config)
    phone = Client(user.frontend, user.name, basic(user.name, administer("app-password", "add", user.name, "phone").split()[0]))
    wait_for(lambda: phone.http("GET", "/jmap/session").status == 200, "the password is known")
    of_phone, of_user = service.endpoint().subscribe(phone), service.endpoint().subscribe(user)
    assert [[s["id"] for s in listed(c)] for c in (phone, user)] == [[of_phone.id], [of_user.id]]
    phone.close()
    administer("app-password", "revoke", user.name, "phone")
    wait_until_ended(jmap_cluster, of_phone, "credentials")
    assert len(listed(user)) == 1
    administer("disable", user.name)
    wait_until_ended(jmap_cluster, of_user, "credentials")


def test_a_subscription_follows_a_rename(jmap_cluster, user, service):
    def administer(*words):
        return roost("user", *words, "-C", jmap_cluster.config)
    password, name = administer("app-password", "add", user.name, "phone").split()[0], user.name + "x"
    before, after = (Client(user.frontend, n, basic(n, password)) for n in (user.name, name))
    wait_for(lambda: before.http("GET", "/jmap/session").status == 200, "the password is known")
    endpoint = service.endpoint().subscribe(before, types=["Email"])
    administer("rename", user.name, name)
    wait_for(lambda: after.http("GET", "/jmap/session").status == 200, "the name is known")
    after.deliver()
    endpoint.until_current(after)
    before.close()
    after.close()


def test_responses_of_the_push_service(jmap_cluster, user, service):
    """RFC 8620 section 7.2. None of them delays the other subscriptions."""
    slow, busy, moved, unknown, gone, witness, target = endpoints = [service.endpoint() for _ in range(7)]
    for endpoint in endpoints[:-1]:
        endpoint.subscribe(user, types=["Email"])
    slow.is_open.clear()
    busy.replies, moved.replies, unknown.replies, gone.replies = [(429, {"Retry-After": "600"})], [(307, {"Location": target.url})], [(404, {})], [(410, {})]
    user.deliver()
    for endpoint in (slow, busy, moved, witness):
        endpoint.until_current(user)
    wait_until_ended(jmap_cluster, unknown, "no longer has it")
    wait_until_ended(jmap_cluster, gone, "no longer has it")
    moved.until_current(user)
    user.deliver()
    witness.until_current(user)
    assert slow.posts.empty()
    slow.is_open.set()
    slow.until_current(user)
    assert busy.posts.empty() and target.posts.empty() and len(listed(user)) == 4


@pytest.mark.smoke
def test_an_address_inside_the_network_gets_no_connection(jmap_cluster, new_user, tmp_path):
    """RFC 8620 section 8.6. Every URL here names this test's own listener."""
    user = new_user("backendb")
    with PushService(tmp_path) as own:
        endpoint = own.endpoint()
        for host in ("127.0.0.1", "2130706433", "[::ffff:127.0.0.1]"):
            assert endpoint.create(user, url=endpoint.url.replace("127.0.0.1", host))["notCreated"]["p"]["properties"] == ["url"]
        with own.occupy_ipv6():
            id = endpoint.create(user, url=endpoint.url.replace("127.0.0.1", "localhost"))["created"]["p"]["id"]
            wait_for(lambda: re.search(f"backend.push.failed .*id={id} .*not public", jmap_cluster.members["backendb1"].text()), "it is refused")
        assert own.connections == 0
