"""Another member may connect while a member still starts: as soon as its port is open, and before all of its threads are there."""
import os
import subprocess

import scratch
from repair import Pair
from roost import http, status, wait_for
from schedule import preload

# Once a thread beside it has opened a port the first thread gets no processor for a while, as on a machine that has much else to do.
LATE_MAIN = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

static atomic_bool is_due;

int listen(int fd, int backlog)
{
	int (*real)(int, int) = (int (*)(int, int))dlsym(RTLD_NEXT, "listen");
	int rc = real(fd, backlog);

	if (gettid() != getpid())
		is_due = 1;
	return rc;
}

int pthread_mutex_unlock(pthread_mutex_t *m)
{
	static int (*real)(pthread_mutex_t *);

	if (real == NULL)
		real = (int (*)(pthread_mutex_t *))dlsym(RTLD_NEXT, "pthread_mutex_unlock");
	if (is_due && gettid() == getpid() && atomic_exchange(&is_due, 0))
		usleep(1000000);
	return real(m);
}
"""


def test_a_member_is_connected_before_its_threads_run(monkeypatch):
    shim = os.path.join(scratch.for_process("roost-shim."), "late.so")
    subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-x", "c", "-", "-o", shim, "-ldl"], input=LATE_MAIN, text=True, check=True)
    p = Pair(lease_ms=5000)
    try:
        p.start()
        master = p.master()
        master.kill()
        with monkeypatch.context() as m:
            m.setenv("LD_PRELOAD", preload(shim))
            master.start()
        wait_for(lambda: http(f"127.0.0.1:{master.admin}", "/role")[0] in (200, 503), "it has started", 30)
        wait_for(lambda: p.master() and len(status(p.master())["in_sync"].split()) == 2, "both are in sync", 60)
        assert master.process.poll() is None
    finally:
        p.stop()
