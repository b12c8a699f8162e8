"""The processor time that work costs a server: that of all its threads, to the nanosecond, until it is at rest again."""
import time

from site_servers import Server

STEP_S = 0.05
REST_SHARE = 0.02  # of a processor; the timers of an idle server need less in a step


def wait_for_rest(server: Server, steps: int = 2) -> None:
    """Until the server has done no work in STEPS consecutive steps. This sends no request, because that would be work."""
    quiet, seconds = 0, server.processor_seconds()
    while quiet < steps:
        time.sleep(STEP_S)
        before, seconds = seconds, server.processor_seconds()
        is_quiet = seconds - before < REST_SHARE * STEP_S and not server.is_running()
        quiet = quiet + 1 if is_quiet else 0


class Meter:
    """The server's timers count too, so idle time can only raise a figure."""

    def __init__(self, server: Server) -> None:
        self.server, self.began = server, server.processor_seconds()

    def ms(self) -> float:
        return 1000 * (self.server.processor_seconds() - self.began)

    def ms_at_rest(self, steps: int = 2) -> float:
        wait_for_rest(self.server, steps)
        return self.ms()
