"""The page cache of one disk: emptying it under a running server, and listing its contents. Other disks are not affected."""
import contextlib
import ctypes
import errno
import mmap
import os
import pathlib
import re
from typing import Iterable, Iterator

SYS_OPENAT2, SYS_PROCESS_MADVISE = 437, 440
AT_FDCWD, RESOLVE_CACHED, MADV_PAGEOUT = -100, 0x20, 21
MAX_ADVICE = 1 << 30  # the kernel shortens requests of 2 GiB and more
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = ctypes.c_void_p
libc.mmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long]
libc.mincore.argtypes = [ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p]
libc.munmap.argtypes = [ctypes.c_void_p, ctypes.c_size_t]


def checked(result: int, call: str) -> None:
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{call}: {os.strerror(ctypes.get_errno())}")


def open_cached(paths: Iterable[str]) -> Iterator[tuple[str, int]]:
    """Opens each of PATHS that has been looked up since the mount. Opening the others would load their directories and inodes."""
    how = (ctypes.c_uint64 * 3)(os.O_RDONLY | os.O_CLOEXEC, 0, RESOLVE_CACHED)
    for path in paths:
        if (fd := libc.syscall(SYS_OPENAT2, AT_FDCWD, os.fsencode(path), how, ctypes.c_size_t(ctypes.sizeof(how)))) >= 0:
            try:
                yield path, fd
            finally:
                os.close(fd)


def mappings(pid: int, top: pathlib.Path) -> list[tuple[int, int, str]]:
    """The start, end and file of each mapping of a file below TOP."""
    found = re.findall(rf"(?m)^(\w+)-(\w+) .* ({re.escape(str(top))}/.*)$", pathlib.Path(f"/proc/{pid}/maps").read_text())
    return [(int(start, 16), int(end, 16), path) for start, end, path in found]


def locked(pid: int, top: pathlib.Path) -> dict[int, tuple[str, range]]:
    """The file and its pages, by start address, for each mapping below TOP that is locked in memory."""
    found = re.findall(rf"(?m)^(\w+)-(\w+) \S+ (\w+) .* ({re.escape(str(top))}/.*)\n(?:(?!VmFlags).*\n)*VmFlags:.* lo\b",
                       pathlib.Path(f"/proc/{pid}/smaps").read_text())
    return {int(start, 16): (path, range(int(offset, 16) // mmap.PAGESIZE, (int(offset, 16) + int(end, 16) - int(start, 16)) // mmap.PAGESIZE))
            for start, end, offset, path in found}


def files_in_use(pid: int, top: pathlib.Path) -> set[str]:
    paths = {path for _, _, path in mappings(pid, top)}
    for link in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            paths.add(os.readlink(link))
    return {path for path in paths if path.startswith(f"{top}/")}


def load_code(pid: int) -> None:
    """Reads the program and its libraries into the cache, because a wait for their pages is a major fault, too."""
    for path in set(re.findall(r"(?m)^\S+ r-xp .* (/\S+)$", pathlib.Path(f"/proc/{pid}/maps").read_text())):
        pathlib.Path(path).read_bytes()


def map_locked(pid: int, top: pathlib.Path) -> None:
    """Paging out a part of a large folio unmaps all of it, including locked pages. Reading those locks them again."""
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for start, (_, pages) in locked(pid, top).items():
            with contextlib.suppress(OSError):  # it was unmapped meanwhile
                os.pread(memory.fileno(), len(pages) * mmap.PAGESIZE, start)


def page_out(pid: int, top: pathlib.Path) -> None:
    """Mapped pages cannot be evicted through their file. The kernel refuses to page out a locked mapping."""
    pidfd = os.pidfd_open(pid)
    try:
        for start, end, _ in mappings(pid, top):
            for at in range(start, end, MAX_ADVICE):
                vector = (ctypes.c_size_t * 2)(at, min(MAX_ADVICE, end - at))
                result = libc.syscall(SYS_PROCESS_MADVISE, pidfd, vector, ctypes.c_size_t(1), MADV_PAGEOUT, 0)
                if result < 0 and ctypes.get_errno() != errno.EINVAL:
                    checked(result, "process_madvise")
    finally:
        os.close(pidfd)
    map_locked(pid, top)


def evict(paths: Iterable[str]) -> None:
    for _, fd in open_cached(paths):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def cached_ranges(fd: int) -> list[range]:
    """In pages."""
    if not (size := os.lseek(fd, 0, os.SEEK_END)):
        return []
    address = libc.mmap(None, size, mmap.PROT_READ, mmap.MAP_SHARED, fd, 0)
    vector = ctypes.create_string_buffer(-(-size // mmap.PAGESIZE))
    checked(libc.mincore(address, size, vector), "mincore")
    libc.munmap(address, size)
    return [range(*run.span()) for run in re.finditer(b"\1+", vector.raw)]


def cached(paths: Iterable[str]) -> dict[str, list[range]]:
    return {path: ranges for path, fd in open_cached(sorted(paths)) if not os.path.isdir(path) and (ranges := cached_ranges(fd))}
