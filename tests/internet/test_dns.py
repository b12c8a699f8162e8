"""The site's DNS records, DKIM keys and MTA-STS policy, as another provider sees them."""
import hashlib
import json

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from roost import wait_for

ASK_FOR_KEY = "postmap -q example.org socketmap:{}:dkim"


def signature_of(site, user):
    mail = site.provider.received("pat@example.net", site.submit(user, "pat@example.net"))
    assert (mail.signers, mail.dmarc) == ([user.partition("@")[2]], "pass")
    return "".join(mail.message["DKIM-Signature"].split())


def test_the_printed_records_pass_the_check(site):
    site.publish_domain("example.org")
    site.publish_host("mail.example.org", site.host.address)
    assert "p=quarantine" in site.dns.texts("_dmarc.example.org")[0]
    site.host.until("roost dns example.org --check")


def test_mail_stays_valid_through_a_rotation(site):
    site.add_domain("turn.example")
    site.add_user("ann@turn.example")
    old, new = (key["selector"] for key in json.loads(site.sh("roost dkim rotate turn.example --json"))["keys"])
    assert "is missing" in site.sh("! roost dkim activate turn.example 2>&1")
    assert f"s={old};" in signature_of(site, "ann@turn.example")
    site.publish_domain("turn.example")
    site.host.until("roost dkim activate turn.example")
    assert f"s={new};" in signature_of(site, "ann@turn.example")
    assert f"{old}._domainkey" in site.sh("roost dns turn.example")


def test_setup_gives_the_key_of_release_0_3_0_to_the_existing_domains_once(site):
    def create_without_key(domain):
        site.sh(f"grep -v dkim_signer /etc/roost/admin.conf > /root/old.conf; chmod 600 /root/old.conf; roost domain create {domain} -C /root/old.conf")

    def keys(domain):
        return [(key["selector"], key["value"].partition("p=")[2]) for key in json.loads(site.sh(f"roost dkim show {domain} --json"))["keys"]]

    old_key = "/etc/roost/setup/private/dkim.key"
    public = site.sh(f"rm -f /etc/roost/setup/private/dkim.imported; openssl genrsa -out {old_key} 1024; openssl pkey -in {old_key} -pubout -outform DER | base64 -w0").strip()
    create_without_key("old.example")
    site.sh("roost setup")
    assert keys("old.example") == [("roost", public)]
    create_without_key("later.example")
    site.sh(f"roost setup; rm {old_key}")
    [(selector, key)] = keys("later.example")
    assert selector != "roost" and key != public


def test_only_rspamd_gets_the_keys(site):
    def ask(account, address):
        return site.sh(f"runuser -u {account} -- /usr/sbin/{ASK_FOR_KEY.format(address)} 2>&1 || true")

    assert "BEGIN PRIVATE KEY" in ask("_rspamd", "unix:/run/roost-keys/maps")
    for account, address in ("www-data", "unix:/run/roost-keys/maps"), ("roost-frontend", "unix:/run/roost-keys/maps"), ("postfix", "unix:/run/roost-keys/maps"):
        assert "only for dkim_signer" in ask(account, address)
    assert "the login process has this map" in ask("_rspamd", "inet:127.0.0.1:2526")

    main = "systemctl show --value -p MainPID roost-frontend"
    old = site.sh(main).strip()
    site.sh(f"kill -USR2 {old}")
    site.host.until(f"test $({main}) != {old}")
    assert "BEGIN PRIVATE KEY" in ask("_rspamd", "unix:/run/roost-keys/maps")


def test_a_public_certificate_makes_the_policy_enforced(site):
    def policy(**more):
        return site.get("https://mta-sts.example.org/.well-known/mta-sts.txt", **more).body.decode()

    def presented_key(public):
        with site.smtp() as smtp:
            smtp.starttls(context=site.tls(public))
            key = x509.load_der_x509_certificate(smtp.sock.getpeercert(True)).public_key()
        return "3 1 1 " + hashlib.sha256(key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)).hexdigest()

    def listed_keys():
        return [record["value"] for record in json.loads(site.sh("roost dns example.org --json"))["optional"]]

    key = presented_key(public=False)
    wait_for(lambda: listed_keys() == [key], "the key that Postfix presents")
    assert "mode: testing" in policy()
    site.ca.issue(site.host.root / "root/mail.example.org", "mail.example.org", "mta-sts.example.org")
    before = site.sh("postconf -n smtpd_tls_chain_files tls_server_sni_maps")
    try:
        site.sh("/usr/share/roost/deploy-certificate /root/mail.example.org")
        wait_for(lambda: "mode: enforce" in policy(), "the enforced policy")
        assert "mx: mail.example.org\r\n" in policy(public=True) and listed_keys() == [presented_key(public=True)]
        assert site.get("https://mail.example.org/account/", public=True).headers["Strict-Transport-Security"]
        assert "the policy has changed" in site.sh("! roost dns example.org --check")
        site.publish_domain("example.org")
        assert site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
    finally:
        settings = "".join(f"postconf '{line}'; " for line in before.splitlines())
        site.sh(f"postconf -X smtpd_tls_chain_files tls_server_sni_maps; {settings} postfix reload 2>&1; rm -r /etc/roost/public/*; systemctl reload roost-frontend")
        wait_for(lambda: "mode: testing" in policy(), "the policy as it was")
        site.publish_domain("example.org")
