"""Follows docs/quickstart.md word for word, on a bare host of internet.py."""
from packaged import PASSWORD, blocks


def follow_quickstart(site):
    """Ends with a site that is public, and whose status is well. Returns what setup has printed."""
    site.add_first_host()
    commands, promised = blocks("quickstart.md", "Set up a mail site")
    printed = site.sh(commands)
    assert promised in printed and "\nwarning:" not in printed, printed

    users, sending, reading = blocks("quickstart.md", "Send and receive a message")
    site.sh(users)
    # Variables and the function stay defined, as in the reader's shell. The reader also waits "a moment".
    output = site.sh(sending + f"until {' && '.join(reading.splitlines())}; do [ $SECONDS -lt 90 ]; sleep 0.3; done")
    assert "It works." in output and "I am back in May." in output

    assert "roost backup --confirm-key" in site.host.fails("roost status --check")
    site.publish_domain("example.org")
    site.add_host("safe", "192.0.2.9")
    site.sh(blocks("quickstart.md", "Go public")[0])
    site.host.until("roost dns --check")
    site.host.until("roost status --check")
    assert site.sh("systemctl list-units --failed --no-legend") == ""

    site.sh(f"echo '{PASSWORD}' | roost user passwd fred")
    folder, mail = site.stored("fred", site.deliver("fred@example.org"))
    assert folder == "INBOX" and "dmarc=pass" in mail["Authentication-Results"]
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert (mail.spf, mail.signers, mail.dmarc) == ("pass", ["example.org"], "pass")
    return printed
