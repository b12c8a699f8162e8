"""The table to which each page of an LMDB 0.9 file belongs. For 64-bit little-endian hosts, and tables without duplicate keys."""
import mmap
import struct
from typing import Iterator

PAGE_HEADER, NODE_HEADER = 16, 8
META_FREE_TABLE, META_MAIN_TABLE, META_TRANSACTION, TABLE_ROOT = 40, 88, 144, 40
BRANCH_PAGE, LARGE_VALUE, NAMED_TABLE = 1, 1, 2
NO_PAGE = 2 ** 64 - 1


def u64(data: bytes, at: int) -> int:
    return struct.unpack_from("<Q", data, at)[0]


def walk(data: bytes, page: int, table: str) -> Iterator[tuple[int, str]]:
    if page == NO_PAGE:
        return
    start = page * mmap.PAGESIZE
    kind, end_of_offsets = struct.unpack_from("<HH", data, start + 10)
    yield page, f"{table} (branch)" if kind & BRANCH_PAGE else table
    for (offset,) in struct.iter_unpack("<H", data[start + PAGE_HEADER:start + end_of_offsets]):
        number, flags, key_size = struct.unpack_from("<IHH", data, start + offset)  # a child page, or the value's size
        value = start + offset + NODE_HEADER + key_size
        if kind & BRANCH_PAGE:
            yield from walk(data, number | flags << 32, table)
        elif flags & NAMED_TABLE:
            yield from walk(data, u64(data, value + TABLE_ROOT), data[value - key_size:value].decode())
        elif flags & LARGE_VALUE:
            yield from ((u64(data, value) + i, f"{table} (large value)") for i in range(-(-(PAGE_HEADER + number) // mmap.PAGESIZE)))


def tables_by_page(data: bytes) -> dict[int, str]:
    """Free pages are missing."""
    meta = max(0, mmap.PAGESIZE, key=lambda start: u64(data, start + META_TRANSACTION))
    return {0: "header", 1: "header", **dict(walk(data, u64(data, meta + META_FREE_TABLE + TABLE_ROOT), "free list")),
            **dict(walk(data, u64(data, meta + META_MAIN_TABLE + TABLE_ROOT), "list of tables"))}
