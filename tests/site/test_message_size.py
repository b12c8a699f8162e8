"""The recipe in docs/users.md raises the largest message of a site with webmail, in each of its programs."""
import contextlib
import random

import pytest

import internet
from packaged import blocks
from webmail import logged_in

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
OLD_LIMIT, NEW_LIMIT = 50_000_000, 100_000_000


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(internet.Site(tmp_path)) as site:
        site.set_up("--webmail")
        yield site


def limits(site):
    """Those of Postfix and of the frontend."""
    with site.submission("fred") as smtp, site.imap("fred") as imap:
        return int(smtp.esmtp_features["size"]), int(imap.capability()[1][0].partition(b"APPENDLIMIT=")[2].split()[0])


def test_a_message_above_the_former_limit_arrives(site):
    assert limits(site) == (OLD_LIMIT, OLD_LIMIT)
    [recipe] = blocks("users.md", "Raise the message size")
    site.sh(recipe)
    assert limits(site) == (NEW_LIMIT, NEW_LIMIT)
    assert "accepts larger messages" not in site.sh("roost setup")
    assert limits(site) == (NEW_LIMIT, NEW_LIMIT)

    attachment, subject = random.Random(1).randbytes(60_000_000), internet.new_subject()
    site.add_user("ann")
    browser = logged_in(site, "fred")
    draft = browser.compose()
    assert "add2attachment_list" in browser.attach(draft, attachment)
    assert "sent_successfully" in browser.send(draft, "ann@example.org", subject)
    stored = site.stored("ann", subject)[1]
    assert stored["DKIM-Signature"], "the filter has read it too"
    assert stored.get_payload()[-1].get_payload(decode=True) == attachment
