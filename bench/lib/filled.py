"""Directories that are filled with many mailboxes, for the benchmarks.

User N is uNNNNNNN, has five mailboxes, and lives on the server filler(N % SERVERS). Each size is imported once and kept in
CACHE; later runs copy it. Delete CACHE to import again, for example after a change of the format."""
import fcntl
import os
import shutil
import subprocess
import tempfile
from typing import Callable

from etcd import Etcd
from roost import ROOST, wait_for

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LOAD = os.path.join(ROOT, "build", "bench", "load-mupdate")
CACHE = os.environ.get("ROOST_BENCH_CACHE", "/var/tmp/roost-bench-cache")
SERVERS = 100
MAP_SIZE = "16G"  # the index_map_size that ten million mailboxes need


def run_import(count: int, values: dict[str, str]) -> None:
    with tempfile.NamedTemporaryFile("w") as config:
        config.writelines(f"{key}: {value}\n" for key, value in values.items())
        config.flush()
        with subprocess.Popen([LOAD, "names", "--names", str(count), "--servers", str(SERVERS)], stdout=subprocess.PIPE) as names:
            subprocess.run([ROOST, "mupdate", "import", "-C", config.name], stdin=names.stdout, check=True)


def cached(name: str, make: Callable[[str], None]) -> str:
    """The folder NAME in the cache. If it is missing, MAKE fills an empty folder first."""
    path = f"{CACHE}/{name}"
    os.makedirs(CACHE, exist_ok=True)
    with open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.isdir(path):
            shutil.rmtree(path + ".new", ignore_errors=True)
            os.mkdir(path + ".new")
            make(path + ".new")
            os.rename(path + ".new", path)
    return path


def fill_lmdb(configdirectory: str, count: int) -> None:
    """Give a mupdate server that has never run COUNT mailboxes."""
    source = cached(f"lmdb-{count}", lambda path: run_import(count, {"configdirectory": path, "index_map_size": MAP_SIZE}))
    shutil.copytree(source + "/directory", configdirectory + "/directory")
    with open(configdirectory + "/directory/data.mdb") as f:
        os.fsync(f.fileno())  # or the server's first commit would write the copy


def filled_etcd(count: int) -> Etcd:
    """A running etcd of one node with COUNT mailboxes. The caller stops it and removes its folder."""
    def make(path: str) -> None:
        store = Etcd(1).start()
        try:
            run_import(count, {"configdirectory": path, "directory_store": "etcd", "etcd_endpoints": store.endpoints[0]})
            subprocess.run(["etcdctl", "--endpoints", store.endpoints[0], "snapshot", "save", path + "/snapshot"], check=True, capture_output=True)
        finally:
            store.stop()
            shutil.rmtree(store.dir)

    snapshot = cached(f"etcd-{count}", make) + "/snapshot"
    store = Etcd(1)
    peer = f"http://127.0.0.1:{store.ports[0][1]}"
    subprocess.run(["etcdctl", "snapshot", "restore", snapshot, "--name", "n0", "--data-dir", store.dir + "/n0", "--initial-cluster", f"n0={peer}",
                    "--initial-advertise-peer-urls", peer], check=True, capture_output=True)
    store.start_node(0)
    wait_for(lambda: store.healthy(0), "etcd has indexed its keys", 600)
    return store
