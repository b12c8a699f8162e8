"""Events and cards for bench/dav, as a phone or Thunderbird writes them. The same number always gives the same text."""
import base64
import datetime
import random

FIRST_DAY = datetime.datetime(2022, 1, 3)
DAYS = 5 * 365
MONTH = "20260601T000000Z", "20260701T000000Z"
WORDS = "review plan budget call lunch project team dentist travel report design customer release training family school concert".split()
FAMILY_NAMES = "Abel Baker Clark Díaz Evans Fischer García Hansen Ito Jones Kowalski Larsen Müller Novak".split()
HEAD = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Roost//Benchmark//EN"]
ZONE = ["BEGIN:VTIMEZONE", "TZID:Europe/Berlin",
        "BEGIN:DAYLIGHT", "TZOFFSETFROM:+0100", "TZOFFSETTO:+0200", "TZNAME:CEST", "DTSTART:19700329T020000",
        "RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=3", "END:DAYLIGHT",
        "BEGIN:STANDARD", "TZOFFSETFROM:+0200", "TZOFFSETTO:+0100", "TZNAME:CET", "DTSTART:19701025T030000",
        "RRULE:FREQ=YEARLY;BYDAY=-1SU;BYMONTH=10", "END:STANDARD", "END:VTIMEZONE"]


def folded(lines: list[str]) -> bytes:
    return "".join("\r\n ".join(line[i:i + 70] for i in range(0, len(line), 70)) + "\r\n" for line in lines).encode()


def event_lines(number: int, sequence: int = 0) -> list[str]:
    """They are spread over five years. One in 20 recurs weekly for a while, and one in 50 yearly for ever."""
    rng = random.Random(number)
    start = FIRST_DAY + datetime.timedelta(days=rng.randrange(DAYS), hours=rng.randrange(8, 19))
    rule = ["RRULE:FREQ=YEARLY"] if number % 50 == 1 else [f"RRULE:FREQ=WEEKLY;COUNT={rng.randrange(4, 60)}"] if number % 20 == 0 else []
    return ["BEGIN:VEVENT", f"UID:event-{number}", "DTSTAMP:20260101T000000Z", f"SEQUENCE:{sequence}",
            f"DTSTART;TZID=Europe/Berlin:{start:%Y%m%dT%H%M%S}", f"DTEND;TZID=Europe/Berlin:{start + datetime.timedelta(hours=1):%Y%m%dT%H%M%S}",
            *rule, "SUMMARY:" + " ".join(rng.choices(WORDS, k=3)), f"LOCATION:Room {rng.randrange(100)}",
            "DESCRIPTION:" + " ".join(rng.choices(WORDS, k=rng.randrange(1, 60))),
            "BEGIN:VALARM", "ACTION:DISPLAY", "DESCRIPTION:Reminder", "TRIGGER:-PT15M", "END:VALARM", "END:VEVENT"]


def event(number: int, sequence: int = 0) -> bytes:
    return folded([*HEAD, *ZONE, *event_lines(number, sequence), "END:VCALENDAR"])


def calendar_file(numbers: range) -> bytes:
    return folded([*HEAD, *ZONE, *(line for number in numbers for line in event_lines(number)), "END:VCALENDAR"])


def card(number: int) -> bytes:
    """One in 20 has a photo of 12 kB."""
    rng = random.Random(number)
    family, given = rng.choice(FAMILY_NAMES), rng.choice(WORDS).title()
    photo = ["PHOTO;ENCODING=b;TYPE=JPEG:" + base64.b64encode(rng.randbytes(12_000)).decode()] if number % 20 == 0 else []
    return folded(["BEGIN:VCARD", "VERSION:3.0", f"UID:card-{number}", f"N:{family};{given};;;", f"FN:{given} {family}",
                   f"EMAIL;TYPE=WORK:person{number}@example.net", f"TEL;TYPE=CELL:+1 555 01{rng.randrange(100):02}",
                   f"ADR;TYPE=HOME:;;{rng.randrange(200)} Main Street;Springfield;;12345;", f"ORG:{rng.choice(WORDS).title()} Ltd", *photo, "END:VCARD"])
