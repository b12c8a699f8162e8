"""The basic blocks of the programs in a build that measures coverage, their flags, and their source lines."""
import array
import bisect
import collections
import os
import pathlib
import re
import struct
import subprocess

SOURCES = pathlib.Path(__file__).resolve().parents[2] / "src"
LINE_TABLE = re.compile(r'^0x(\w{16}) +(\d+) +\d+ +(\d+) .*?(end_sequence)?$|^include_directories\[ *(\d+)\] = "(.*)"$'
                        r'|^file_names\[ *(\d+)\]:\n +name: "(.*)"\n +dir_index: (\d+)$', re.MULTILINE)


def read_section(path, wanted):
    """The content of a section of a 64-bit ELF file; nothing if there is none."""
    with open(path, "rb") as f:
        def read(offset, size):
            return os.pread(f.fileno(), size, offset)
        if read(0, 4) != b"\x7fELF":
            return b""
        offset, size, count, names_index = struct.unpack("40xQ10xHHH", read(0, 64))
        sections = [struct.unpack_from("I20xQQ", read(offset + i * size, size)) for i in range(count)]
        names = read(*sections[names_index][1:])
        return next((read(*place) for name, *place in sections if names.startswith(wanted + b"\0", name)), b"")


class Program:
    def __init__(self, path):
        table = array.array("Q", read_section(path, b"__sancov_pcs"))
        self.path, self.addresses, self.is_entry = path, table[0::2], table[1::2]

    def flags(self, directory):
        path = directory / f"{len(self.addresses)}-{self.addresses[-1]}"
        return path.read_bytes()[:len(self.addresses)] if path.exists() else b""

    def functions(self, flags=None):
        """Pairs of a function's identity and the slice of its blocks; with FLAGS, only of those that have run."""
        starts = [m.start() for m in re.finditer(b"\1", bytes(self.is_entry.tolist()))]
        slices = [slice(a, b) for a, b in zip(starts, [*starts[1:], len(self.addresses)]) if flags is None or flags[a]]
        names = subprocess.run(["llvm-symbolizer-22", "--no-inlines", "--obj", self.path], text=True, check=True, stdout=subprocess.PIPE,
                               input="".join(f"{self.addresses[s.start]:#x}\n" for s in slices)).stdout.split("\n\n")
        return [((name, s.stop - s.start), s) for name, s in zip(names, slices)]

    def lines(self, build):
        """For each line below src/, as a pair of file and number, the blocks that have code of it."""
        order = sorted(range(len(self.addresses)), key=self.addresses.__getitem__)
        starts = [self.addresses[block] for block in order]
        text = subprocess.run(["llvm-dwarfdump-22", "--debug-line", self.path], text=True, check=True, stdout=subprocess.PIPE).stdout
        blocks, directories, files = collections.defaultdict(set), {}, {}
        for address, line, file, is_end, directory_index, directory, file_index, name, in_directory in LINE_TABLE.findall(text):
            if address:
                if files[file] and line != "0" and not is_end and (at := bisect.bisect_right(starts, int(address, 16))) > 0:
                    blocks[files[file], line].add(order[at - 1])
            elif directory_index:
                directories[directory_index] = directory
            else:
                path = (build / directories.get(in_directory, "") / name).resolve()
                files[file_index] = path.is_relative_to(SOURCES) and str(path.relative_to(SOURCES))
        return blocks


def set_in(flags):
    """The numbers of the blocks that have run."""
    return [m.start() for m in re.finditer(b"\1", flags)]


class Build:
    """A test program shares its objects with the src/roost of its build. So its blocks are found there by their function, and only that
    executable's line table is read."""

    def __init__(self, path):
        self.roost = Program(path / "src" / "roost")
        self.lines = self.roost.lines(path)
        self.functions = dict(self.roost.functions())
        programs = (Program(file) for file in sorted((path / "tests").glob("*/*")) if file.is_file() and os.access(file, os.X_OK))
        self.tests = [program for program in programs if program.addresses]

    def blocks_run_by(self, test, directory):
        flags = test.flags(directory)
        return {self.functions[function].start + block for function, blocks in (test.functions(flags) if flags else [])
                if function in self.functions for block in set_in(flags[blocks])}

    def lines_of(self, run):
        return {line for line, blocks in self.lines.items() if not run.isdisjoint(blocks)}

    def covered(self, directory):
        """The lines that any program has run."""
        return self.lines_of(set(set_in(self.roost.flags(directory))).union(*(self.blocks_run_by(test, directory) for test in self.tests)))


def common_lines(builds):
    """The lines that count: those for which src/roost has code in every build."""
    return set.intersection(*(set(build.lines) for build in builds))


def covered_lines(builds, directory):
    return common_lines(builds) & set().union(*(build.covered(directory) for build in builds))
