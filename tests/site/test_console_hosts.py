"""The console's overview shows the hosts, and backups that were lost with one."""
from browser import Page, chromium
from host_records import keep_backups_on, planned, write_joined, write_plan
from roost import PASSWORD, Murder, kill_together


def test_the_overview_shows_a_lost_host():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]})
    keep_backups_on(m, "backenda2")
    with m, chromium() as browser:
        front, other = m.add_frontend(web=True), m.add_frontend()
        m.wait_master()
        hosts = [planned(1, mupdate=True), planned(2, backups=True)]
        write_joined(m, hosts)
        write_plan(m, [*hosts, planned(3, name="<b>new</b>", members=[])])
        m.roost("backup")
        kill_together(m.members["backenda2"], other)
        page = Page(browser, f"http://127.0.0.1:{front.api}/")
        page.log_in("admin", PASSWORD)
        page.wait_text(".verdict h2", "Host host2.example.org is down")
        page.wait_text(".verdict code", "roost host replace host2.example.org")
        page.wait_text(".problems strong", "Host <b>new</b> waits")
        assert "`" not in page.text()
        page.wait_text("tr[data-key='2']", "Down")
        page.wait_text("tr[data-key='3']", "<b>new</b>")
        page.wait_text(".lines", "Out of reach")
        page.look("hosts")
        page.driver.find_element("css selector", ".verdict a").click()
        page.wait_text("main", "/usr/share/doc/roost/reference/problems.md#host_down")
        assert "](" not in page.text()
        page.look("problem")
        page.open("/problems/unheard_of")
        page.wait_text("main", "no such kind of problem")
        page.assert_clean()
