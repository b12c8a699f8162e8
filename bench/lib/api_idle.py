"""The part of bench/api that compares a frontend's memory for idle HTTP/1.1 and IMAP connections."""
import base64
import contextlib
import pathlib
import re
import resource
import ssl
from collections.abc import Callable

from certificates import certificate
from http_wire import Http1
from roost import PASSWORD, Daemon, Murder, free_port

CONNECTIONS = 2000
WARM_UP = 100
SETTINGS = {"log_level": "warning", "loops": 1, "max_connections_per_address": 0, "max_connections_per_user": 0, "imap_login_timeout_s": 0,
            "http_idle_timeout_s": 3600}
BASIC = "Authorization: Basic " + base64.b64encode(f"fred:{PASSWORD}".encode()).decode()


def greet(c: Http1) -> None:
    assert c.line().startswith("* OK")


def get_page(c: Http1) -> None:
    assert c.get().status == 200


def log_in(c: Http1) -> None:
    assert c.get("/api/v1/login", BASIC).status == 200


# The key of the port, and what a client does there before it falls silent. No IMAP client selects a mailbox, which would cost more.
CLIENTS: dict[str, tuple[str, Callable[[Http1], object]]] = {
    "imap": ("imap_listen", greet),
    "http": ("http_listen", get_page),
    "imap_logged_in": ("imap_listen", lambda c: c.login("fred")),
    "http_logged_in": ("http_listen", log_in),
    "imaps": ("imaps_listen", greet),
    "https": ("https_listen", get_page),
}


def private_kb(daemon: Daemon) -> int:
    """A frontend's figure includes its login process."""
    return sum(int(re.findall(r"Pss_Anon: +(\d+)", pathlib.Path(f"/proc/{d.process.pid}/smaps_rollup").read_text())[0]) for d in daemon.daemons())


def kb_per_connection(front: Daemon, client: str, tls: ssl.SSLContext, count: int) -> float:
    key, talk = CLIENTS[client]
    before = 0
    with contextlib.ExitStack() as stack:
        for number in range(WARM_UP + count):
            if number == WARM_UP:
                before = private_kb(front)
            c = stack.enter_context(Http1(int(front.values[key].rpartition(":")[2])))
            talk(c.secure(tls) if key in ("imaps_listen", "https_listen") else c)
        after = private_kb(front)
    return round((after - before) / count, 2)


def measure(count: int = CONNECTIONS) -> dict[str, float]:
    """The private memory, in kB, that each connection adds. Each kind of client gets a new frontend, which has no freed memory to reuse."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    m = Murder().start()
    try:
        m.create_user("fred")
        cert, key = certificate(m.dir)
        figures = {}
        for client in CLIENTS:
            front = m.add_frontend({**SETTINGS, "tls_server_cert": cert, "tls_server_key": key, "imaps_listen": f"127.0.0.1:{free_port()}"}, web=True)
            figures[client] = kb_per_connection(front, client, ssl.create_default_context(cafile=cert), count)
            front.stop()
        return figures
    finally:
        m.stop()
