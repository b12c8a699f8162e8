"""The tables of bench/cold, with Roost's targets as ratios to Dovecot."""
import collections
import mmap
import os
import pathlib
from typing import Optional

import lmdb_pages
from cold_disk import DELAY_MS

BEFORE, AFTER, REFERENCE = "Roost", "compacted", "Dovecot"
CROWD, NOOP = f"{DELAY_MS} ms disk: the crowd, s", f"{DELAY_MS} ms disk: longest NOOP, ms"
SPACE, WRITTEN, STORE = "bytes on disk for a byte of mail", "bytes written for a byte of mail", "warm STORE 1:* +FLAGS, ms"
KEPT = "kB that stay in memory"
LIST_TASKS = "newest 50", "first sync", "SORT"
LIST_BYTES = {f"kB read: {task}": 1.5 for task in LIST_TASKS}
TARGETS_BEFORE = {**{f"reads: {task}": 1.0 for task in (*LIST_TASKS, "SEARCH BODY", "download")}, **LIST_BYTES}
TARGETS = {**{f"reads: {task}": 0.5 for task in (*LIST_TASKS, "download")}, "reads: SEARCH FROM": 1, "reads: SEARCH BODY": 1,
           **LIST_BYTES, CROWD: 1, NOOP: 3, SPACE: 1, WRITTEN: 0.6, STORE: 1 / 1.5}
MAX_RANGES, MAX_FILES = 20, 20
Figures = dict[str, float]
Columns = dict[str, Figures]


def cell(row: str, value: Optional[float]) -> str:
    if value is None:
        return f"{'-':>11}"
    return f"{value:11,.{0 if row.startswith(('reads', 'kB')) else 3 if row.startswith('  ') else 2}f}"


def verdict(row: str, ours: Figures, theirs: Figures, target: Optional[float]) -> str:
    if row not in ours or not theirs.get(row) or row.startswith("  "):
        return ""
    ratio = ours[row] / theirs[row]
    return f"{ratio:8.2f}" + ("" if target is None else f" {'met' if ratio <= target else 'MISSED':6} ({target:.2g})")


def print_table(mix: str, columns: Columns) -> None:
    """Without a column after compaction, Roost's only column is held to all targets."""
    targets = {**TARGETS, SPACE: 0.75} if mix == "attachments" else TARGETS
    judged = {BEFORE: TARGETS_BEFORE, AFTER: targets} if AFTER in columns else {BEFORE: targets} if BEFORE in columns else {}
    groups = "reads", "kB read", KEPT, CROWD, NOOP, STORE, WRITTEN, SPACE, "  "
    rows = dict.fromkeys(row for figures in columns.values() for row in figures)
    print(f"\n{'mix: ' + mix:34}" + "".join(f"{name:>11}" for name in columns) + "".join(f"    {name + ' / ' + REFERENCE:19}" for name in judged))
    for row in (row for group in groups for row in rows if row.startswith(group)):
        verdicts = (verdict(row, columns[name], columns.get(REFERENCE, {}), limits.get(row)) for name, limits in judged.items())
        print((f"{row:34}" + "".join(cell(row, c.get(row)) for c in columns.values()) + "".join(f"{v:23}" for v in verdicts)).rstrip())


def runs_of(pages: set[int]) -> list[range]:
    starts, ends = sorted(page for page in pages if page - 1 not in pages), sorted(page + 1 for page in pages if page + 1 not in pages)
    return list(map(range, starts, ends))


def print_reads(title: str, cached: dict[str, set[int]], top: pathlib.Path) -> None:
    """Ranges are offset+length in KiB, and include holes. Directories, inodes and extent trees are read too, but are not listed."""
    kb = mmap.PAGESIZE // 1024
    print(title)
    for path, pages in sorted(cached.items(), key=lambda item: item[0].endswith(".seg"))[:MAX_FILES]:
        runs = runs_of(pages)
        print(f"  {os.path.relpath(path, top)}: {len(pages) * kb} KiB in {len(runs)} ranges:",
              *(f"{r.start * kb}+{len(r) * kb}" for r in runs[:MAX_RANGES]), "..." * (len(runs) > MAX_RANGES))
        if path.endswith("/data.mdb"):
            tables = lmdb_pages.tables_by_page(pathlib.Path(path).read_bytes())
            counts = collections.Counter(tables.get(page, "free") for page in pages)
            print("    pages:", ", ".join(f"{table} {count}" for table, count in sorted(counts.items())))
    if len(cached) > MAX_FILES:
        print(f"  and {len(cached) - MAX_FILES} more files")


def disagreements(answers: dict[str, dict[str, str]]) -> list[str]:
    """ANSWERS has each server's fingerprints, by question."""
    questions = dict.fromkeys(question for own in answers.values() for question in own)
    given = {question: {name: own[question] for name, own in answers.items() if question in own} for question in questions}
    return [f"{question}: {by_server}" for question, by_server in given.items() if len(set(by_server.values())) > 1]
