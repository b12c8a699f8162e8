"""A working day of 300 people behind one address, with the default limits on guessing, in virtual time."""
import asyncio
import itertools
import random
import time

import pytest

import registry
import schedule
from roost import PASSWORD, Murder, http, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not schedule.IS_ACTIVE, reason="it would take eight hours")]

OFFICE = "127.0.5.1"
PEOPLE = [f"clerk{n}" for n in range(300)]
PHONE_OWNERS = PEOPLE[-20:]
HOUR_S = 3600
MAX_GUESSES_PER_HOUR = 245
QUIET = {"peer_timeout_ms": 600000, "log_level": "info"}  # heartbeats would be most of the work


async def log_in(m, name, password=PASSWORD):
    reader, writer = await asyncio.open_connection("127.0.0.1", m.frontends[0].imap, local_addr=(OFFICE, 0))
    await reader.readline()
    writer.write(f"a LOGIN {name} {password}\r\n".encode())
    answer = (await reader.readline()).decode()
    writer.close()
    return answer


async def person(m, name, delay_s):
    """Returns how long the right password has waited, or 0 after an own failure."""
    await asyncio.sleep(delay_s)
    if has_mistyped := random.random() < 0.07:
        assert (await log_in(m, name, f"typo{random.random()}")).startswith("a NO")
    began = time.monotonic()
    assert (answer := await log_in(m, name)).startswith("a OK"), (name, answer)
    return 0 if has_mistyped or name in PHONE_OWNERS else time.monotonic() - began


async def outdated_phone(m, name, end):
    while time.monotonic() < end:
        assert (await log_in(m, name, "last-year")).startswith("a NO")
        await asyncio.sleep(min(random.uniform(300, 900), end - time.monotonic()))


async def guesser(m, names, end):
    checked = 0
    while time.monotonic() < end:
        checked += "AUTHENTICATIONFAILED" in await log_in(m, next(names), f"guess{random.random()}") and time.monotonic() < end
    return checked


async def hour(m, victims, connections=1, spread_s=HOUR_S):
    """Everybody logs in within SPREAD_S. Returns the people who had to wait for a turn."""
    schedule.extend(HOUR_S)
    end, names = time.monotonic() + HOUR_S, itertools.cycle(victims)
    waits, guesses, _ = await asyncio.gather(asyncio.gather(*(person(m, name, random.uniform(0, spread_s)) for name in PEOPLE)),
                                             asyncio.gather(*(guesser(m, names, end) for _ in range(connections))),
                                             asyncio.gather(*(outdated_phone(m, name, end) for name in PHONE_OWNERS)))
    assert 100 < sum(guesses) <= MAX_GUESSES_PER_HOUR
    return {name for name, wait_s in zip(PEOPLE, waits) if wait_s > 5}


async def first_logins(m):
    assert {answer[:4] for answer in await asyncio.gather(*(log_in(m, name) for name in PEOPLE))} == {"a OK"}


def restart_everything(m):
    for daemon in *m.frontends, *m.members.values(), m.mupdate:
        assert daemon.stop() == 0
    m.start()
    front = m.frontends[0].start()
    wait_for(lambda: http(f"127.0.0.1:{front.admin}", "/readyz")[0] == 200, "the frontend serves")


def test_nobody_with_the_right_password_is_refused(tmp_path):
    m = Murder(users=[], limits={**QUIET, "lease_ms": 20000}, loops=1)
    m.mupdate.values.update(QUIET)
    (tmp_path / "people.csv").write_text("name,password\n" + "".join(f"{name},{PASSWORD}\n" for name in PEOPLE))
    with m:
        m.add_frontend({**QUIET, "login_delay_ms": 500, "login_trusted_networks": "127.0.0.1", "max_connections_per_address": 1000})
        m.roost("user", "create", "--csv", tmp_path / "people.csv")
        registry.wait_for_copies(m)
        asyncio.run(first_logins(m))
        invented = [f"nobody{n}" for n in range(1000)]
        assert not asyncio.run(hour(m, invented, connections=10, spread_s=600))
        assert asyncio.run(hour(m, PEOPLE[:1])) <= {PEOPLE[0]}
        assert asyncio.run(hour(m, PEOPLE[1:4])) <= set(PEOPLE[:4])
        restart_everything(m)
        assert not asyncio.run(hour(m, invented, spread_s=0))
        assert not asyncio.run(hour(m, ["admin"], connections=10))
        for victims in PEOPLE[:30], PEOPLE, PEOPLE[::-1]:
            asyncio.run(hour(m, victims))
        assert m.frontends[0].login.text().count(" guess=no ") > 20 * 8 * 3
