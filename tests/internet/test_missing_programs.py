"""A host that lacks some of the programs still receives and sends mail. It is a host of its own, which gains one program after another."""
import contextlib
from pathlib import Path

import pytest

import internet
import scratch
from internet import PASSWORD

PROGRAMS = "mta-sts-daemon redis-server rspamd unbound".split()


@pytest.fixture(scope="module")
def site():
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-internet.")))) as site:
        site.add_first_host()
        site.sh(f"""systemctl disable --now postfix-mta-sts-resolver redis-server unbound
            mkdir absent; mv $(command -v {" ".join(PROGRAMS)}) absent
            roost setup --domain example.org --user fred >printed; echo '{PASSWORD}' | roost user passwd fred""")
        site.confirm_key()
        site.put_script("fred", 'require "copy"; redirect :copy "copy@example.net";')
        yield site


def assert_mail_flows(site, signers):
    site.publish_domain("example.org")
    assert site.stored("fred", subject := site.deliver("fred@example.org"))[0] == "INBOX"
    assert site.provider.received("copy@example.net", subject).signers == ["example.net"]
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert (mail.dmarc, mail.signers) == ("pass", signers)
    assert [site.answer_on_loopback(port, "pat@example.net")[:3] for port in (25, 2525)] == ["554", "454"]
    assert not site.sh("postconf -n 2>&1 >/dev/null"), "Postfix has warnings"


def test_postfix_alone_and_then_with_rspamd(site):
    assert site.sh("cat printed").count(" is not installed. ") == len(PROGRAMS)
    assert_mail_flows(site, [])
    assert site.sh("mv absent/rspamd /usr/bin; roost setup").count(" is not installed. ") == len(PROGRAMS) - 1
    assert_mail_flows(site, ["example.org"])
