"""The scheduler itself: virtual time, repeatable runs, each kind of fault, and the commands around it."""
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import textwrap

import pytest

from scheduled_run import ROOST, ROOT, Run, find_scheduler, why_unavailable

HUNG, USAGE = 71, 64
ENVIRONMENT = {**Run(()).environment(), "PYTHONPATH": str(ROOT / "tests/lib")}
FAILING_TEST = "tests/scheduler/example.py::test_fails_with_a_random_text"
IMPORTS = "import os, signal, socket, subprocess, sys, threading, time, schedule\n"

pytestmark = pytest.mark.skipif(bool(why_unavailable()), reason="the scheduler does not work here")


@pytest.fixture(scope="module")
def product():
    """Python under a name that makes its threads subject to faults. A run cannot see the machine's /dev/shm, where TMPDIR may be."""
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        yield shutil.copy(os.path.realpath(sys.executable), f"{directory}/roost-python")


@pytest.fixture
def run(product):
    def run(program, *options, python=product):
        return subprocess.run([find_scheduler(), *options, "--", python, "-c", IMPORTS + textwrap.dedent(program)], env=ENVIRONMENT,
                              capture_output=True, text=True)
    return run


def output(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


@pytest.mark.parametrize("wait", [
    "time.sleep(100)",
    "threading.Event().wait(100)",
    "import select; select.select([os.pipe()[0]], [], [], 100)",
    "import select; select.epoll().poll(100)",
    "subprocess.run(['sh', '-c', 'sleep 100 & wait'])",
    "signal.sigtimedwait([signal.SIGUSR1], 100)",
    "signal.signal(signal.SIGALRM, lambda *_: None); signal.alarm(100); signal.pause()",
    "p = subprocess.Popen(['flock', '/dev/shm/l', 'sh', '-c', 'echo; sleep 100'], stdout=-1); p.stdout.readline(); os.system('flock /dev/shm/l true')",
])
def test_waiting_takes_virtual_time(run, wait):
    assert 99.9 < float(output(run(f"began = time.time(); {wait}; print(time.time() - began)"))) < 100.5


def test_files_have_virtual_times(run):
    program = """
        for path, data in ("/dev/shm/empty", b""), ("/dev/shm/written", b"x"):
            fd = os.open(path, os.O_CREAT | os.O_WRONLY)
            if data:
                time.sleep(100)
                os.write(fd, data)
            assert abs(time.time() - os.fstat(fd).st_mtime) < 0.1, path
    """
    output(run(program))


def test_files_have_no_real_time_of_birth(run):
    assert output(run("os.system('touch /dev/shm/new; stat --format=%W /dev/shm/new')")) == "0"


def test_the_order_of_a_set_does_not_depend_on_the_heap(run):
    program = """
        garbage = [socket.socket() for _ in range({})][::3]
        schedule.begin(1)
        sockets = [socket.socket() for _ in range(20)]
        print([sockets.index(s) for s in set(sockets)])
    """
    assert output(run(program.format(0))) == output(run(program.format(50)))


def test_an_extra_request_for_random_bytes_does_not_shift_later_ones(run):
    """The request also takes Python's mutex. In a process of the product that can cost a step, which moves the clock."""
    program = "schedule.begin(1); os.urandom({}); time.sleep(1); print(os.urandom(8).hex(), os.urandom(8).hex())"
    first, second = output(run(program.format(0), python=sys.executable)).split()
    assert first != second and output(run(program.format(8), python=sys.executable)).split() == [first, second]


def test_a_process_cannot_see_its_paging(run):
    program = """
        def paging():
            return [open(path).read() for path in ("/proc/self/statm", f"/proc/self/task/{os.getpid()}/stat")]
        before, data = paging(), b"x" * 50_000_000
        assert paging() == before
    """
    output(run(program))


def test_no_timer_of_tcp_expires_soon(run):
    """The sender's window is full, and the receiver asks for keepalives. The table has each socket's timer, in hundredths of a second."""
    program = """
        server = socket.create_server(("127.0.0.1", 0))
        sender, receiver = socket.create_connection(server.getsockname()), server.accept()[0]
        receiver.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
        receiver.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        try:
            while True:
                sender.send(bytes(1 << 20), socket.MSG_DONTWAIT)
        except BlockingIOError:
            pass
        timers = [line.split()[5].split(":") for line in open("/proc/net/tcp").readlines()[1:]]
        print(min(int(left, 16) for kind, left in timers if kind != "00"))
    """
    assert int(output(run(program))) > 6000


@pytest.mark.parametrize("end", ["os._exit(0)", "os.kill(os.getpid(), signal.SIGKILL)"], ids=["exit", "kill"])
def test_an_ending_process_closes_its_sockets_in_one_order(run, end):
    """The scheduler has a copy of the socket that a thread waits for."""
    program = """
        import select
        pairs, poller = [socket.socketpair() for _ in range(3)], select.epoll()
        if os.fork() == 0:
            threading.Timer(1, lambda: {}).start()
            pairs[{}][1].recv(1)
        for ours, theirs in pairs:
            theirs.close()
            poller.register(ours, select.EPOLLIN)
        os.wait()
        print(*(fd for fd, _ in poller.poll()))
    """
    orders = {output(run(program.format(end, awaited))) for awaited in range(3)}
    assert len(orders) == 1 and len(orders.pop().split()) == 3


def test_every_machine_has_two_processors(run):
    program = "print(os.cpu_count(), len(os.sched_getaffinity(0)), os.path.samefile('/sys/devices/system/cpu/online', '/dev/shm/scheduler/processors'))"
    assert output(run(program)) == "2 2 True"


RACE = """
    order = []
    def work(name):
        for _ in range(20):
            os.sched_yield()
            order.append(name)
    threads = [threading.Thread(target=work, args=name) for name in "abc"]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    with socket.create_server(("127.0.0.1", 0)) as server, open("/dev/urandom", "rb") as device:
        print("".join(order), os.urandom(8), device.read(8), server.getsockname(), os.getpid(), time.time_ns(), id(order))
"""


@pytest.mark.smoke
def test_a_seed_decides_everything(run):
    outputs = [output(run(RACE, "--seed", seed)) for seed in "11234"]
    assert outputs[0] == outputs[1]
    assert len({text.split()[0] for text in outputs}) == 4


def test_a_failover_has_the_same_trace_in_two_environments(tmp_path, monkeypatch):
    run = Run(("tests/cluster/faults/test_kills.py::test_master_dies_and_its_partner_takes_over",), 7, ("chaos,20", "delay,*,*,5"))
    for name, value in ("a", ""), ("b", "1"):
        for variable in "CI", "USER", "LOGNAME", "PYTHONUNBUFFERED":
            monkeypatch.setenv(variable, value)
        assert (result := run.execute("--trace", str(tmp_path / name))).code == 0, result.output
    first, second = ((tmp_path / name).read_text().splitlines() for name in "ab")
    assert len(first) > 5000 and any("/writer" in line for line in first)
    assert next(((a, b) for a, b in zip(first, second, strict=True) if a != b), None) is None


def test_a_stopped_process_continues_only_when_asked(run):
    program = """
        child = subprocess.Popen(["sleep", "1"])
        child.send_signal(signal.SIGSTOP)
        time.sleep(60)
        print(child.poll())
        child.send_signal(signal.SIGCONT)
        print(child.wait())
    """
    assert output(run(program)).split() == ["None", "0"]


def test_a_hang_names_the_waiting_threads(run):
    done = run("threading.Event().wait()")
    assert done.returncode == HUNG and "no thread can continue" in done.stderr and "/main[100] futex" in done.stderr
    done = run("while True: time.sleep(1)", "--limit", "50")
    assert done.returncode == HUNG and "the limit is reached" in done.stderr


def test_a_stall_happens_once_and_only_in_a_window(run):
    """Some uses of a mutex are steps too. Python has some as the window opens, and none in a call through PyDLL."""
    program = """
        import ctypes
        step = ctypes.PyDLL(None).sched_yield
        def timed():
            began = time.monotonic()
            step()
            return round(time.monotonic() - began)
        before = [timed() for _ in range(10)]
        with schedule.faults() as window:
            during = [timed() for _ in range(10)]
        print(sum(before), sum(during), len(window.fired), during.index(90))
    """
    fifth, sixth = (list(map(int, output(run(program, "--fault", f"stall,*/main,90000,{number}")).split())) for number in (5, 6))
    assert fifth[:3] == sixth[:3] == [0, 90, 1]
    assert fifth[3] <= 4 and sixth[3] == fifth[3] + 1


def test_a_hang_lasts_from_its_operation_until_the_next_or_its_limit(run):
    program = """
        import ctypes
        def work():
            ctypes.CDLL(None).prctl(15, b"disk")  # PR_SET_NAME
            os.sched_yield()
        with schedule.faults():
            for patience in 100, 100, 5, 100:
                schedule.begin_operation()
                began = time.monotonic()
                (worker := threading.Thread(target=work)).start()
                worker.join(patience)
                print(round(time.monotonic() - began))
    """
    assert output(run(program, "--fault", "hang,*/disk,30000,2", "--fault", "hang,*/disk,90000,3")).split() == ["0", "30", "5", "0"]


def test_a_slow_thread_is_often_late(run):
    program = "began = time.monotonic(); [time.sleep(0.001) for _ in range(100)]; print(time.monotonic() - began)"
    assert float(output(run(program, "--fault", "slow,*/other,400"))) < 0.2
    assert 5 < float(output(run(program, "--fault", "slow,*/main,400"))) < 20


def test_a_test_can_limit_the_delays_outside_its_windows(run):
    program = """
        def sleep():
            began = time.monotonic()
            for _ in range(100):
                time.sleep(0.001)
            print(time.monotonic() - began)
        schedule.limit_delays_outside_windows(20)
        sleep()
        with schedule.faults():
            sleep()
    """
    outside, inside = map(float, output(run(program, "--fault", "slow,*/main,400")).split())
    assert 0.3 < outside < 1 and inside > 5


WRITER = """
    with schedule.faults():
        fd = os.open("/dev/shm/file", os.O_CREAT | os.O_WRONLY)
        for step in lambda: os.write(fd, b"a"), lambda: os.fsync(fd), lambda: os.rename("/dev/shm/file", "/dev/shm/new"):
            try:
                step()
                print("done", flush=True)
            except OSError as error:
                print(error.errno, flush=True)
"""


@pytest.mark.parametrize("fault, code, printed", [
    ("crash,*,2", 137, ""),
    ("crash,*,4", 137, "done done"),
    ("crash,*,5", 0, "done done done"),
    ("crash,*,1,fsync:*/file", 137, "done"),
    ("fail,*,2,ENOSPC", 0, "28 done done"),
    ("fail,*,1,EIO,rename:*", 0, "done done 5"),
    ("broken,*,EIO,[wf]*:/dev/shm/file", 0, "5 5 done"),
])
def test_disk_faults_hit_the_named_call(run, fault, code, printed):
    done = run(WRITER, "--fault", fault)
    assert (done.returncode, done.stdout.split()) == (code, printed.split()), done.stderr


SENDER = """
    server = socket.create_server(("127.0.0.1", 0))
    client = socket.create_connection(server.getsockname())
    peer, _ = server.accept()
    began, received = time.monotonic(), b""
    with schedule.faults():
        try:
            for byte in b"abcdefgh":
                client.send(bytes([byte]))
            client.shutdown(socket.SHUT_WR)
            client.close()
            while data := peer.recv(100):
                received += data
        except ConnectionError as error:
            received = type(error).__name__.encode()
    print(received.decode(), round(time.monotonic() - began))
"""


def test_network_faults_keep_the_order_of_data(run):
    assert output(run(SENDER, "--fault", "cut,*,*,70000,3")) == "abcdefgh 70"
    assert output(run(SENDER, "--fault", "cut,frontend:*,*,70000,3")) == "abcdefgh 0"
    assert output(run(SENDER, "--fault", "reset,*,*,3")) == "ConnectionResetError 0"
    text, seconds = output(run(SENDER, "--fault", "delay,*,*,20000")).split()
    assert text == "abcdefgh" and 5 < int(seconds) <= 20


@pytest.mark.parametrize("fault, waits", [("stuck,*/unnamed", True), ("blocked,*,*:/dev/shm/a*", True), ("blocked,*,*:/dev/shm/b*", False)])
def test_a_lasting_stall_ends_with_its_window(run, fault, waits):
    program = f"""
        (worker := threading.Timer(1, os.mkdir, ["/dev/shm/a"])).start()
        time.sleep(0.5)
        with schedule.faults("{fault}") as window:
            worker.join(500)
            print(worker.is_alive())
        worker.join()
        print(bool(window.fired))
    """
    assert output(run(program)).split() == [str(waits)] * 2


@pytest.mark.parametrize("family, address, aborts, late", [("AF_INET", ("127.0.0.1", 999), 0, "b'x'"), ("AF_INET", ("127.0.0.1", 999), 1, "reset"),
                                                           ("AF_UNIX", "/dev/shm/socket", 0, "b'x'")])
def test_a_mute_process_still_receives(run, family, address, aborts, late):
    other = (f"import socket, struct; s = socket.socket(socket.{family}); s.connect({address!r}); s.send(s.recv(1)); "
             f"s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', {aborts}, 0))")
    program = f"""
        import select
        server = socket.create_server({address!r}, family=socket.{family})
        with schedule.faults("mute,python*,command:*"):
            other = subprocess.Popen([{sys.executable!r}, "-c", {other!r}])
            peer, _ = server.accept()
            peer.send(b"x")
            print(other.wait(), select.select([peer], [], [], 500)[0], len(schedule.seen("link")))
        try:
            print(peer.recv(1))
        except ConnectionResetError:
            print("reset")
    """
    assert output(run(program)).split() == ["0", "[]", "2", late]


def test_marked_branches_are_steered_and_reported(run, tmp_path):
    program = """
        import ctypes
        point = ctypes.CDLL(None).scheduler_test_point
        point.restype = ctypes.c_bool
        point(b"reached", b"a.branch")
        print(sum(point(b"rare", b"a.path") for _ in range(100)))
    """
    assert output(run(program)) == "0"
    taken = int(output(run(program, "--fault", "rare,50", "--report", str(tmp_path / "report"))))
    assert 25 < taken < 75 and {"reached a.branch 1", f"reached a.path {taken}"} <= set((tmp_path / "report").read_text().splitlines())


@pytest.mark.parametrize("fault", ["", "sleep,1", "slow,*", "slow,*,0", "stall,*,5,x", "fail,*,1,EPERM", "chaos,5,5", "crash," + "x" * 300 + ",1"])
def test_a_wrong_fault_is_refused(run, fault):
    done = run("print('ran')", "--fault", fault)
    assert done.returncode == USAGE and "is not a fault" in done.stderr and not done.stdout


def test_a_failure_prints_the_command_that_repeats_it(tmp_path):
    def explanation(done):
        assert done.returncode == 1, done.stdout + done.stderr
        return [line for line in done.stdout.splitlines() if line.startswith("E ")]
    options = {"cwd": ROOT, "capture_output": True, "text": True, "env": {**os.environ, "TMPDIR": str(tmp_path)}}
    first = subprocess.run(["tests/schedule", "--seed", "5", "--fault", "slow,frontend*/*,5", "--fault", "delay,*,frontend*,5", FAILING_TEST], **options)
    assert len(list(tmp_path.glob("roost-scheduled.*/tmp*/"))) == 1, "the test's directory is kept"
    assert "the fault slow,frontend*/*,5 never happened" in first.stdout, "the example has no frontend"
    assert "the fault delay,*,frontend*,5 never happened" in first.stdout
    command = first.stdout.splitlines()[-1].removeprefix("replay: ")
    assert [word for word in shlex.split(command) if not word.startswith("ROOST=")][:3] == ["tests/schedule", "--seed", "5"]
    assert explanation(subprocess.run(command, shell=True, **options)) == explanation(first) != []
    assert explanation(subprocess.run(["tests/schedule", "--seed", "6", FAILING_TEST], **options)) != explanation(first)


def test_a_search_reports_a_failure():
    done = subprocess.run(["tests/explore", "--seed", "3", "--runs", "1", FAILING_TEST], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 1 and f"tests/schedule --seed 3 -- {FAILING_TEST}" in done.stdout and "0 passed, 1 failed" in done.stdout, done


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give up the capability")
def test_without_permission_tests_run_in_real_time():
    done = subprocess.run(["setpriv", "--bounding-set", "-sys_admin", "tests/schedule", "tests/scheduler/example.py::test_is_in_real_time"],
                          cwd=ROOT, capture_output=True, text=True, env={**os.environ, "ROOST": str(ROOST)})
    assert done.returncode == 0 and "These tests run in real time" in done.stdout and "1 passed" in done.stdout, done
