"""Threads of a daemon that are stopped one by one, as one is that waits for a disk which does not answer: the rest of the process goes on."""
import contextlib
import ctypes
import functools
import os
import pathlib

import pytest

import schedule
from roost import wait_for

SEIZE, INTERRUPT, DETACH = 0x4206, 0x4207, 17  # ptrace(2)
ALL = 0x40000000  # __WALL: wait for threads, too (waitpid(2))
libc = ctypes.CDLL(None, use_errno=True)
libc.ptrace.argtypes = [ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p]
libc.ptrace.restype = ctypes.c_long


def ptrace(request, thread):
    if libc.ptrace(request, thread, None, None) != 0:
        raise OSError(ctypes.get_errno(), f"ptrace {request:#x}")


def threads(pid, name):
    """Those whose names begin with NAME."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/comm") as f:
            if f.read().startswith(name):
                yield int(thread)


def is_polling(pid, thread):
    """Whether a stopped thread is in a system call on an epoll descriptor."""
    call = pathlib.Path(f"/proc/{pid}/task/{thread}/syscall").read_text().split()
    try:
        return call[0] != "-1" and os.readlink(f"/proc/{pid}/fd/{int(call[1], 16)}") == "anon_inode:[eventpoll]"
    except FileNotFoundError:
        return False


def hold(thread):
    if schedule.IS_ACTIVE:
        schedule.request(f"hold {thread}")
        return
    try:
        ptrace(SEIZE, thread)
    except PermissionError:
        pytest.skip("tracing is not permitted")
    ptrace(INTERRUPT, thread)
    os.waitpid(thread, ALL)


def release(thread):
    if schedule.IS_ACTIVE:
        schedule.request(f"release {thread}")
    else:
        ptrace(DETACH, thread)


def stop(pid, thread, anywhere):
    hold(thread)
    if anywhere or is_polling(pid, thread):
        return True
    release(thread)
    return False


@contextlib.contextmanager
def stopped(pid, name, anywhere=False):
    """Stops event loops while they wait for events. With ANYWHERE, a thread may hold a lock and so block the others."""
    found = list(threads(pid, name))
    assert found, f"no thread {name}"
    with contextlib.ExitStack() as cleanup:
        for thread in found:
            wait_for(functools.partial(stop, pid, thread, anywhere), f"{name} waits for events")
            cleanup.callback(release, thread)
        yield
