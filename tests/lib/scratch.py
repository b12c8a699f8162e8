"""Directories, processes and threads of a test's own. Directories are gone when it has passed, kept (and named) when it has failed; processes
and threads that it has not ended itself, since it failed before, end with it.

Under pytest the hooks of tests/conftest.py say which test or fixture is at work; elsewhere a directory is its maker's to remove. One that a
fixture of more than one test has made is judged by all tests that used it.
"""
import atexit
import ctypes
import os
import shutil
import subprocess
import tempfile
import threading

owner = None  # the test, or the fixture of several tests, that is at work
made = {}  # owner -> directories
started = {}  # owner -> processes
failed = set()  # owners


def directory(prefix):
    path = tempfile.mkdtemp(prefix=prefix)
    if owner is not None:
        made.setdefault(owner, []).append(path)
    return path


def open_to_sandboxes(*paths):
    """The variable that lets sandboxed processes also use PATHS, where the instruments of a test keep their files."""
    return {"TEST_SANDBOX_PATHS": ":".join([os.environ.get("TEST_SANDBOX_PATHS", ""), *map(str, paths)])}


def remove(path):
    """Its maker needs it no more. Under pytest a failure that comes later may still want it."""
    if owner is None:
        shutil.rmtree(path, ignore_errors=True)


def owner_of(path):
    """Who has made the directory, or one above it: a daemon that a test starts again is still its fixture's."""
    return next((who for who, paths in made.items() if any(f"{path}/".startswith(f"{p}/") for p in paths)), owner)


def popen(*args, **kwargs):
    """A subprocess.Popen that lives no longer than the test or fixture at work, or than the one that has made its working directory."""
    process = subprocess.Popen(*args, **kwargs)
    who = owner_of(kwargs.get("cwd"))
    if who is not None:
        started.setdefault(who, []).append(process)
    return process


def end_process(process):
    if process.poll() is not None:
        return
    process.terminate()  # a supervisor ends its own
    try:
        process.wait(5)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def retire(who):
    """What WHO has made so far is another's from now on, who is judged alike."""
    former = (who, object())
    made[former], started[former] = made.pop(who, []), started.pop(who, [])
    return former


def end(who):
    """WHO is over. The directories that are kept."""
    for process in reversed(started.pop(who, [])):
        end_process(process)
    paths = made.pop(who, [])
    if who in failed or (isinstance(who, tuple) and who[0] in failed):
        return paths
    for path in paths:
        shutil.rmtree(path, ignore_errors=True)
    return []


def end_threads(but):
    """Those that run beside the threads BUT: one that goes on calling would find the next test's daemons at its ports."""
    for thread in set(threading.enumerate()) - but:
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(SystemExit))


def for_process(prefix):
    """What is built once, and removed when this process ends."""
    path = tempfile.mkdtemp(prefix=prefix)
    atexit.register(shutil.rmtree, path, ignore_errors=True)
    return path
