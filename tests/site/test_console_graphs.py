"""The graphs of the console's overview, in headless Chromium."""
import contextlib

from api import Api, basic
from browser import Page, chromium
from postfix_queue import PostfixQueue
from roost import PASSWORD, Murder, status, wait_for
from wrong_clock import Clock


def start_cluster():
    return Murder().start()


def test_graphs_of_an_hour_and_a_day(m):
    address = f"127.0.0.1:{m.add_frontend({}, web=True).api}"
    with contextlib.closing(PostfixQueue(f"{m.dir}/queue")) as queue:
        queue.add("QUEUED1", reason="later")
        other = m.add_frontend({"queue_socket": queue.socket})
        clock = Clock(other, uptime=True)
        other.stop()
        other.start()
        wait_for(lambda: status(other)["queue"].get("deferred") == 1, "the queue is known")
        m.at("fred", other).close()
        samples = len(status(other)["history"]["sessions"])
        wait_for(lambda: len(status(other)["history"]["sessions"]) > samples, "the frontend has taken a sample")
        clock.set(600)
        wait_for(lambda: status(other)["uptime_s"] >= 600, "ten minutes have passed")
    wait_for(lambda: Api(address, basic("admin", PASSWORD)).get("/events")["items"], "the cluster keeps accounts")

    with chromium() as driver:
        page = Page(driver, f"http://{address}/")
        page.log_in("admin", PASSWORD)
        page.wait_text("[data-key=queued]", "60 min ago")
        page.wait_text(".card", f"{other.name} has figures for")
        assert "peak 1." in page.script("return document.querySelector('[data-key=queued] svg').ariaLabel")
        assert 0 < page.script("return document.querySelector('[data-key=queued] .line').getTotalLength()") < 10
        page.wait_text("[data-key=served_in_time]", "Overall 100%")
        m.at("fred").close()
        page.wait_text(".verdict", "served in time")
        page.look("graphs")
        page.fill({"Period": "Last day"})
        page.wait_text("[data-key=queued]", "24 h ago")
        page.assert_clean()
