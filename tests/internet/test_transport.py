"""How mail travels between the site and other servers: TLS, DANE, MTA-STS and a smarthost."""


def test_mail_flows_both_ways(site):
    assert site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert (mail.spf, mail.signers, mail.dmarc, mail.is_encrypted) == ("pass", ["example.org"], "pass", True)
