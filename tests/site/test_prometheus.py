"""Metrics, alert rules and the dashboard's queries in a real Prometheus, which scrapes a murder."""
import json
import pathlib
import re
import subprocess
import urllib.parse

import pytest

import scratch
from event_receiver import Receiver
from issuer import Authority
from local import Lmtp
from roost import ROOT, Murder, free_port, http, wait_for

FILES = pathlib.Path(ROOT, "packaging", "monitoring")


def promtool(*args, text=""):
    r = subprocess.run(["promtool", *args], input=text, capture_output=True, text=True)
    assert r.returncode == 0, r.stdout + r.stderr


@pytest.fixture(scope="module")
def monitored():
    with Receiver() as hook:
        keys = {"metrics_labels": "yes", "webhook_url": hook.url}
        m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits=keys, partitions=["fast"])
        m.mupdate.values.update(keys, admin_listen=f"127.0.0.1:{free_port()}")
        m.start_pair()
        certificate, key, _ = Authority().issue(m.dir, "front", ["front"], days=300, client=False)
        m.front = m.add_frontend({**keys, "tls_server_cert": certificate, "tls_server_key": key})
        m.targets = [d.values["admin_listen"] for d in (m.mupdate, m.front, *m.members.values())]
        yield m
        m.stop()


@pytest.fixture(scope="module")
def prometheus(monitored):
    address, config = f"127.0.0.1:{free_port()}", pathlib.Path(monitored.dir, "prometheus.yml")
    config.write_text(json.dumps({
        "global": {"scrape_interval": "2s", "evaluation_interval": "2s"}, "rule_files": [str(FILES / "alerts.yml")],
        "scrape_configs": [{"job_name": "roost", "static_configs": [{"targets": monitored.targets}]}]}))
    p = scratch.popen(["prometheus", f"--config.file={config}", f"--storage.tsdb.path={monitored.dir}/tsdb", f"--web.listen-address={address}"])
    wait_for(lambda: http(address, "/-/ready")[0] == 200 and query(address, "sum(up) == 4"), "all are scraped", 90)
    yield address
    p.terminate()
    p.wait()


def query(address, expression):
    """The labels of each series that has a number."""
    for name, value in {"$job": "roost", "$server": "backenda", "$__rate_interval": "5m"}.items():
        expression = expression.replace(name, value)
    code, body = http(address, "/api/v1/query?query=" + urllib.parse.quote(expression))
    assert code == 200, (expression, body)
    return [r["metric"] for r in json.loads(body)["data"]["result"] if r["value"][1] != "NaN"]


def test_rules():
    promtool("test", "rules", pathlib.Path(__file__).with_name("alerts_test.yml"))


def test_each_role_keeps_the_conventions(monitored):
    for target in monitored.targets:
        page = http(target, "/metrics")[1]
        assert "roost_build_info" in page
        # promtool takes "summary" for a metric's type, but this name is released.
        promtool("check", "metrics", text=page.replace("roost_summary_bytes", "roost_summaries_bytes"))


def test_a_dead_member_raises_alerts_and_every_panel_has_data(monitored, prometheus):
    wait_for(lambda: not query(prometheus, "ALERTS"), "all is well")
    c = Lmtp(f"127.0.0.1:{monitored.front.lmtp}")
    assert c.deliver("s@example.org", ["fred"], b"a: b\r\n\r\nc\r\n")[0][0] == 250
    c.close()
    monitored.members["backenda2"].kill()
    for alert in "RoostProblem", "RoostDaemonDown":
        wait_for(lambda: query(prometheus, f'ALERTS{{alertname="{alert}",alertstate="firing"}}'), alert, 150)
    dashboard = json.loads((FILES / "dashboard.json").read_text())
    for variable in dashboard["templating"]["list"][1:]:
        series, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
        assert any(label in labels for labels in query(prometheus, series))
    for target in (t for panel in dashboard["panels"] for t in panel.get("targets", [])):
        found = wait_for(lambda: query(prometheus, target["expr"]), target["expr"])
        assert set(re.findall(r"{{(\w+)}}", target.get("legendFormat", ""))) <= set().union(*found), target
