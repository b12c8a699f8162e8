"""A client that sends its commands and then ends its input, as `nc -N` does, gets all answers and then the end."""
import re
import socket

import pytest

from roost import Murder


def start_cluster():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"]}).start()
    m.add_frontend()
    m.create_user("fred")
    return m


@pytest.mark.parametrize("at", ["frontend", "backend"])
@pytest.mark.parametrize("last", ["", "z SELECT {20+}\r\nincomplete", "z IDLE\r\n"], ids=["nothing", "incomplete", "idle"])
def test_imap_commands_before_the_end_are_answered(murder, at, last):
    c = murder.raw((murder.first if at == "backend" else murder.frontends[0]).imap)
    commands = [c.login_command("fred"), "CREATE early", *["APPEND early {9+}\r\nTo: x\r\n\r\n"] * 3, "SELECT early", "FETCH 1:* BODY[]", "CLOSE",
                "DELETE early"]
    c.send("".join(f"t{n} {command}\r\n" for n, command in enumerate(commands)) + last)
    c.s.shutdown(socket.SHUT_WR)
    answers = re.findall(r"^t(\d+) (\w+)", c.f.read().decode(), re.MULTILINE)
    c.close()
    assert answers == [(str(n), "OK") for n in range(len(commands))]
