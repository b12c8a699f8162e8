"""The part of bench/archive that times a full backup and a restore, with and without a delay for each request."""
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
from statistics import median
from typing import Iterator

import seaweed
from archive_proxy import Proxy
from archive_site import Site
from cold_mail import Delivery
from roost import ROOST
from s3 import S3Server


def seconds_of(*arguments: str | pathlib.Path) -> float:
    began = time.monotonic()
    subprocess.run([ROOST, *arguments], stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - began


def restore(site: Site) -> float:
    """Restores the pair's backup beside the running members."""
    place, config = pathlib.Path(site.cluster.dir, "restored"), pathlib.Path(site.cluster.dir, "restored.conf")
    text = pathlib.Path(site.master.config).read_text(encoding="utf-8")
    config.write_text(re.sub(r"(?m)^(configdirectory|partition-default):.*", rf"\1: {place}", text), encoding="utf-8")
    try:
        return seconds_of("restore", "-C", config)
    finally:
        shutil.rmtree(place, ignore_errors=True)


def measure(mailboxes: list[list[Delivery]], delay_s: float, rounds: int, settings: dict[str, str]) -> Iterator[tuple[str, float, float, float]]:
    """Yields the name of each operation, its seconds without and with the delay, and its requests."""
    with contextlib.ExitStack() as stack:
        s3 = stack.enter_context(seaweed.Seaweed() if seaweed.available() else S3Server())
        proxy = stack.enter_context(contextlib.closing(Proxy(s3.port, 0)))
        key_file = pathlib.Path(stack.enter_context(tempfile.NamedTemporaryFile()).name)
        key_file.write_text(os.urandom(32).hex(), encoding="ascii")
        storage = {**s3.settings, "s3_endpoint": f"http://127.0.0.1:{proxy.port}", "backup_url": s3.url("backups"),
                   "archive_key_file": key_file, "backup_interval_s": "0"}
        site = stack.enter_context(contextlib.closing(Site(len(mailboxes), {**storage, "search_index": "no", **settings})))
        site.start()
        for mail in mailboxes:
            site.append(mail, 0)
        site.compact()
        site.settle()
        operations = {"a full backup": lambda: seconds_of("backup", "--full", "-C", site.admin_conf), "a restore": lambda: restore(site)}
        operations["a full backup"]()  # the first one creates the repository
        for name, operation in operations.items():
            seconds: list[list[float]] = [[], []]
            before = proxy.traffic()
            for _, is_delayed in itertools.product(range(rounds), (False, True)):
                proxy.delay_s.value = delay_s * is_delayed
                os.sync()
                seconds[is_delayed].append(operation())
            yield name, median(seconds[False]), median(seconds[True]), proxy.traffic(before).requests / (2 * rounds)
