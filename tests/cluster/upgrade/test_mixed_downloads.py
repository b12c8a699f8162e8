"""A master of release 0.3.0 knows no ranges, and answers each call of a download with the complete blob."""
import contextlib
import random

import pytest

import released
from http_wire import Http2
from jmap import JmapCluster

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def start_cluster():
    released.executable(RELEASE)
    return JmapCluster({"backenda": ["backenda1"]}).start()


def test_a_download_continues_at_a_released_master(m):
    data = random.Random(1).randbytes(2_200_000)
    with contextlib.closing(m.new_user()) as user, Http2(m.front.http) as c:
        path = f"/jmap/download/{user.account}/{user.upload(data)}/name"
        stream = c.request(path, ("authorization", user.authorization))
        c.until(lambda: stream in c.fields)
        m.first.kill()
        m.first.executable = released.executable(RELEASE)
        m.first.start()
        assert c.response(stream).body == data
        assert [user.http("GET", path, fields={"Range": "bytes=" + part}).body for part in ("-10", "5-9", "5-")] == [data[-10:], data[5:10], data[5:]]
