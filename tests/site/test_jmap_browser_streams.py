"""A page of another origin uses the streams and ranges of JMAP in Chromium."""
import contextlib

from browser import chromium
from jmap import JmapCluster
from roost import reload, wait_for

PAGE = """
const [origin, Authorization, download, done] = arguments, headers = {Authorization};
window.seen = [];
(async () => {
    const session = await (await fetch(origin + "/.well-known/jmap", {headers})).json();
    const endpoint = session.capabilities["com:linagora:params:jmap:ws:ticket"].generationEndpoint;
    const ticket = await (await fetch(endpoint, {method: "POST", headers})).json();
    const socket = new WebSocket(session.capabilities["urn:ietf:params:jmap:websocket"].url + "?ticket=" + ticket.value, "jmap");
    await new Promise(resolve => socket.onopen = resolve);
    const events = new EventSource(session.eventSourceUrl);
    events.addEventListener("state", event => seen.push(event.data));
    await new Promise(resolve => events.onopen = resolve);
    const part = await fetch(origin + download, {headers: {...headers, Range: "bytes=-2"}});
    return [part.headers.get("Content-Range"), await part.text()];
})().then(done, error => done(String(error)));
"""


def test_a_page_gets_the_change_that_it_has_missed_during_a_restart():
    with contextlib.ExitStack() as stack:
        m = JmapCluster({"backenda": ["backenda1"]}).start()
        stack.callback(m.stop)
        user, driver = stack.enter_context(contextlib.closing(m.new_user())), stack.enter_context(chromium())
        page = f"http://127.0.0.1:{m.front.http}"
        other = m.add_frontend(m.values, web=True)
        reload(other, jmap_cors_origins=page)
        driver.get(page + "/nothing")
        download = f"/jmap/download/{user.account}/{user.upload(b'abcd')}/name"
        assert driver.execute_async_script(PAGE, f"http://127.0.0.1:{other.http}", user.authorization, download) == ["bytes 2-3/4", "cd"]
        other.kill()
        user.deliver()
        other.start()
        wait_for(lambda: "Email" in driver.execute_script("return seen.join()"), "the browser has resumed the stream")
