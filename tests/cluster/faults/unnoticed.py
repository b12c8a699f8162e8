#!/usr/bin/python3
"""unnoticed.py [--clients N] [--faults N] [--kinds KIND,...] [--hows kill,relieve,freeze] [--seed S]: mail clients live through lost masters.

Prints who noticed, with the last lines of both directions and the fault that was under way. Exit status 1: somebody did, or a change that was
acknowledged is not in effect exactly once. The directory with the daemons' logs is kept then, and named.
"""
import argparse
import asyncio
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))

from local import LocalMurder  # noqa: E402
from model_crowd import Crowd  # noqa: E402
from model_faults import Faults  # noqa: E402
from model_kinds import KINDS  # noqa: E402
from model_stream import Stream  # noqa: E402


def unnoticed(clients, faults, kinds, seed, hows=None, quiet_s=2):
    """The crowd, after its run."""
    murder = LocalMurder(Crowd.users_for(kinds, clients), restart=False).start()
    try:
        crowd = Crowd(murder, seed, kinds, clients)
        asyncio.run(crowd.run(Faults(murder, seed, hows), faults, quiet_s=quiet_s))
        print(crowd.report(), flush=True)
    except BaseException as e:
        print("seed", seed)
        murder.__exit__(type(e), e, None)
        raise
    murder.stop(keep=any(crowd.counts().values()))
    return crowd


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--clients", type=int, default=44)
    p.add_argument("--faults", type=int, default=6)
    p.add_argument("--kinds", default=",".join(KINDS), help=" ".join(KINDS))
    p.add_argument("--hows", default=",".join(Faults.HOWS), help=" ".join(Faults.HOWS))
    p.add_argument("--quiet", type=float, default=2, help="seconds after the last fault")
    p.add_argument("--lines", type=int, default=Stream.kept, help="that are shown of each client")
    p.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 30))
    a = p.parse_args()
    Stream.kept = a.lines
    crowd = unnoticed(a.clients, a.faults, a.kinds.split(","), a.seed, a.hows.split(","), a.quiet)
    if any(crowd.counts().values()):
        print("logs are in", crowd.murder.dir)
        sys.exit(1)


if __name__ == "__main__":
    main()
