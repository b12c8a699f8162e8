"""The addresses that a company expects, as Postfix sees them: alias domains, groups, shared addresses, abuse@ and root."""
import smtplib

import pytest

from internet import message, new_subject


def new_user(site):
    site.add_user(name := new_subject().replace("note", "staff"))
    return name


def send_locally(site, recipient):
    """As cron does."""
    site.sh(f"printf 'To: {recipient}\\nSubject: {(subject := new_subject())}\\n\\nA job has failed.\\n' | sendmail -i -t")
    return subject


def is_accepted(site, recipient):
    with site.smtp() as smtp:
        smtp.mail("")
        return smtp.rcpt(recipient)[0] == 250


def test_a_second_domain_receives_and_sends(site):
    site.add_domain(twin := new_subject() + ".org")
    site.sh(f"roost alias add @{twin} @example.org")
    user = new_user(site)
    assert site.stored(user, site.deliver(f"{user}@{twin}"))[0] == "INBOX"
    assert not is_accepted(site, f"nobody@{twin}")
    assert site.provider.received("pat@example.net", site.submit(user, "pat@example.net", f"{user}@{twin}"))
    with pytest.raises(smtplib.SMTPRecipientsRefused, match="not owned"):
        site.submit(user, "pat@example.net", f"fred@{twin}")


def test_a_team_receives_and_answers(site):
    member, outsider, team = new_user(site), new_user(site), new_subject()
    site.sh(f"""roost group create {team} {member}; roost alias add all-{team}@example.org group:{team}
                roost folder create {team}; roost acl set {team} group:{team} write; roost alias add {team}@example.org --folder {team}""")
    subject = site.deliver(f"all-{team}@example.org")
    assert site.stored(member, subject)[0] == "INBOX" and not site.folders(outsider, subject)
    assert site.stored(member, site.deliver(f"{team}@example.org"))[0].endswith(team)
    assert site.provider.received("pat@example.net", site.submit(member, "pat@example.net", f"{team}@example.org"))
    with pytest.raises(smtplib.SMTPRecipientsRefused, match="not owned"):
        site.submit(outsider, "pat@example.net", f"{team}@example.org")


def test_the_postmaster_gets_complaints_and_the_mail_of_the_host(site):
    subjects = [site.deliver("abuse@example.org"), *(send_locally(site, to) for to in ("root", "postmaster", "root@localhost", "postmaster@localhost"))]
    with site.smtp(source=site.provider.address, helo="mx.example.net") as smtp:
        smtp.sendmail("pat@example.net", "Postmaster", message("pat@example.net", "Postmaster", subject := new_subject()))
    for subject in *subjects, subject:
        site.stored("fred", subject)
    assert site.sh("ls /var/mail") == ""


def test_each_alias_for_root_keeps_its_mail(site):
    """The host's programs write to root@example.org, because that is the domain in /etc/mailname."""
    operator, user = new_user(site), new_user(site)
    site.sh(f"""cp /etc/aliases /root/aliases; echo 'root: {operator}@example.org, root@example.org' >> /etc/aliases; newaliases
                roost alias add root@example.org {user}; roost setup""")
    try:
        assert site.sh("postconf -h alias_maps").count("inline:") == 1
        for_host, for_domain = send_locally(site, "root@localhost"), [send_locally(site, "root"), site.deliver("root@example.org")]
        site.stored(operator, for_host)
        for subject in for_host, *for_domain:
            site.stored(user, subject)
        assert not any(site.folders(operator, subject) for subject in for_domain)
    finally:
        site.sh("mv /root/aliases /etc/aliases; newaliases; roost alias delete root@example.org")


def test_postfix_follows_the_delimiters_and_leaves_longer_names_alone(site):
    """Postfix would cut TEAM-USER at the hyphen, and find the alias TEAM."""
    team, member = new_subject().replace("-", ""), new_user(site)
    user, former = f"{team}-lena", f"{team}-gone"
    for name in user, former:
        site.add_user(name)
    site.sh(f"roost user delete {former}; roost alias add {team}@example.org {member} pat@example.net")
    assert "must include +" in site.host.fails("roost config set recipient_delimiter _")
    site.sh("postconf recipient_delimiter=+_")
    assert "Roost accepts details only after +" in site.sh("roost setup")
    assert "gives Postfix the delimiters +_" in site.sh("roost config set recipient_delimiter +-")
    assert site.sh("postconf -xh recipient_delimiter") == "+_"
    try:
        site.sh("roost config unset postfix.recipient_delimiter")
        assert site.sh("postconf -xh recipient_delimiter") == "+-"
        for_team = site.deliver(f"{team}-offers@example.org")
        for_user = [site.deliver(f"{user}{detail}@example.org") for detail in ("", "+x", "-shop")]
        assert site.stored(member, for_team) and site.provider.received("pat@example.net", for_team)
        for subject in for_user:
            assert site.stored(user, subject) and not site.folders(member, subject) and not site.provider.mails(subject)
        assert not is_accepted(site, f"{former}@example.org")

        assert site.provider.received("pat@example.net", site.submit(user, "pat@example.net", f"{user}-shop@example.org")).dmarc == "pass"
        for name in user, former:
            with pytest.raises(smtplib.SMTPRecipientsRefused, match="not owned"):
                site.submit(member, "pat@example.net", f"{name}@example.org")
        site.sh(f"echo 'Subject: {(subject := new_subject())}' | su www-data -s /bin/sh -c '/usr/sbin/sendmail {member}@example.org'")
        assert site.stored(member, subject)
        assert "not authorized" in site.host.fails(f"su nobody -s /bin/sh -c '/usr/sbin/sendmail -f nobody-else@example.org {member}@example.org'")
    finally:
        site.sh("roost config unset recipient_delimiter")
    assert site.sh("postconf -xh recipient_delimiter") == "+"
