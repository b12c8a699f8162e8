"""Measures the live heap of daemons. Unlike their private memory, it has no free gaps and no stacks, so a small leak shows."""
import pathlib
import subprocess
import sys


class HeapCount:
    def __init__(self, directory: str) -> None:
        self.directory = pathlib.Path(directory)
        library = self.directory / "heap_count.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-O2", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
        self.environment = {"LD_PRELOAD": str(library), "HEAP_COUNT_DIR": directory}

    def kilobytes(self, pid: int) -> float:
        return int.from_bytes((self.directory / str(pid)).read_bytes(), sys.byteorder, signed=True) / 1e3
