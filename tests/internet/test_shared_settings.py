"""`roost config` with the real programs of one host. tests/site/test_site_settings.py has several hosts."""
import json


def edits(site):
    return {row["key"]: row["value"] for row in json.loads(site.sh("roost config show --json"))["settings"] if row["origin"] == "edit"}


def test_a_change_that_fails_is_undone(site):
    before = site.sh("postconf -n; cat /etc/roost/*.conf")
    error = site.host.fails("roost config set quotawarn 70 postfix.mynetworks 127.0.0.1 postfix.smtpd_baner x")
    assert "was undone" in error and "does not know or use the parameter smtpd_baner" in error
    assert site.sh("postconf -n; cat /etc/roost/*.conf") == before


def test_edits_are_adopted_and_can_then_be_changed(site):
    before = site.sh("postconf -n")
    site.sh("""echo 'quotawarn: 70 # ours' >>/etc/roost/backend-backenda1.conf; echo 'smtp_helo_name: own.example.org' >>/etc/roost/backend-backenda1.conf
        postconf smtpd_client_connection_count_limit=77; echo 'x = 1;' >/etc/rspamd/local.d/ours.map""")
    assert {"quotawarn", "postfix.smtpd_client_connection_count_limit", "/etc/rspamd/local.d/ours.map"} <= edits(site).keys()
    assert "backend-backenda1.conf: smtp_helo_name" in site.sh("roost config adopt"), "a host's own name is not adopted"
    site.sh("sed -i /^smtp_helo_name/d /etc/roost/backend-backenda1.conf")
    site.sh("roost config unset quotawarn postfix.smtpd_client_connection_count_limit /etc/rspamd/local.d/ours.map")
    assert site.sh("postconf -n") == before
    site.sh("! grep quotawarn /etc/roost/*.conf && test ! -e /etc/rspamd/local.d/ours.map")


def test_edits_that_would_harm_a_new_host_stay_edits(site):
    site.sh("""cp -p /etc/roost/frontend.conf saved.conf; sed -i 's/^maxmessagesize:.*/maxmessagesize: 90000000/' /etc/roost/frontend.conf
        touch /var/tmp/generic; echo 'of this host' >/etc/ssl/private/own.key
        postconf lmtp_generic_maps=texthash:/var/tmp/generic smtp_tls_eckey_file=/etc/ssl/private/own.key""")
    try:
        assert "no edit that can become a setting" in site.sh("roost config adopt")
        assert edits(site).keys() >= {"maxmessagesize", "postfix.lmtp_generic_maps", "postfix.smtp_tls_eckey_file"}
        site.sh("! grep -r 'of this host' /etc/roost/setup/private")
    finally:
        site.sh("cp -p saved.conf /etc/roost/frontend.conf; postconf -X lmtp_generic_maps smtp_tls_eckey_file")


def test_a_table_of_aliases_is_built_in_its_own_format(site):
    site.sh("echo 'sales: fred' >/etc/postfix/aliases; roost config set postfix.alias_database 'hash:/etc/aliases, hash:/etc/postfix/aliases'")
    assert site.sh("postalias -q sales /etc/postfix/aliases") == "fred"
    site.sh("roost config unset postfix.alias_database")
