"""Meetings, and the mail about them. Users are clients of dav.py."""
import email
import email.policy
import re
import uuid

from dav import calendar, unfold, vevent
from jmap import message
from roost import wait_for

CAROL = "carol@example.net"


def with_calendars(user):
    """Until a user's first request, their invitations are sent by mail."""
    user.members(user.calendar)
    return user


def meeting(organizer, *invited, method=None, answer="NEEDS-ACTION", **properties):
    lines = [f"ATTENDEE;PARTSTAT={answer}:mailto:{address}" for address in invited]
    times = {"dtstart": "20900104T090000Z", "dtend": "20900104T100000Z"}  # Past events send nothing.
    return calendar(vevent(f"ORGANIZER:mailto:{organizer}", *lines, **{**times, **properties}), method=method)


def invite(user, *invited, **properties):
    """Returns the path of the organizer's event."""
    return user.add(meeting(user.address, *invited, **properties))


def reply(organizer, attendee, uid, answer):
    return meeting(organizer.address, attendee, method="REPLY", answer=answer, uid=uid)


def calendar_mail(text, **fields):
    return message(body=text, **{"From": CAROL, "Content_Type": "text/calendar; charset=utf-8", **fields})


def attendees(user, path, parameter):
    """The value of PARAMETER for each address, or None."""
    lines = [line for line in unfold(user.get(path).text) if line.startswith("ATTENDEE")]
    return {line.rpartition("mailto:")[2]: (found := re.search(f';{parameter}="?([^;:"]*)', line)) and found[1] for line in lines}


def wait_for_attendees(user, path, parameter, expected):
    try:
        wait_for(lambda: attendees(user, path, parameter) == expected, f"{parameter} is as expected")
    finally:
        assert attendees(user, path, parameter) == expected


def sent_mail(cluster, user):
    """Each mta.Mail from USER, with its parsed form. Exact repetitions are omitted, since mail is sent at least once."""
    mails = {mail.text: mail for mail in cluster.mta.mails() if mail.sender == user.address}
    return [(mail, email.message_from_bytes(text, policy=email.policy.default)) for text, mail in mails.items()]


def settle(user):
    """Wait until all received mail has been applied. Jobs keep their order, so one more mail shows that."""
    uid = str(uuid.uuid4())
    user.mail.deliver(calendar_mail(meeting(CAROL, user.address, method="REQUEST", uid=uid)))
    (path,) = wait_for(lambda: [path for path in user.members(user.calendar) if uid in user.get(path).text], "the last invitation has arrived")
    assert user.delete(path, schedule_reply="F").status == 204
