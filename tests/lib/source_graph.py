"""Which definitions of the C sources refer to which others, found from their text. A reference to a function or a table counts as its use."""
import collections
import dataclasses
import re

from project import c_files, read

TOKEN = re.compile(r'/\*.*?\*/|\'(?:\\.|[^\'\\\n])*\'|"((?:\\.|[^"\\\n])*)"|(?:\.|->)\w+|(\w+)', re.S)
# The formatter starts only definitions and declarations in the first column.
DEFINITION = re.compile(r"^(?:#define (\w+)(?:.*\\\n)*.*|(?=[a-z_A-Z])[^;=({]*?(\w+)(?:\([^;{]*\)\n\{\n(?:.*\n)*?\}|(?:\[[^]\n]*\])* =[^;]*;))", re.M)
TABLE_WITH_TYPE = re.compile(r"^(?:static )?(?:const )?struct(?: \w+)? \{\n(?:\t.*\n)*\} (\w+)(?:\[[^]\n]*\])* =[^;]*;", re.M)


@dataclasses.dataclass(eq=False)
class Definition:
    file: str
    name: str
    text: str
    words: set
    strings: set


def definitions_in(file):
    # A semicolon in a string or a comment must not end a table.
    text = re.sub(r'/\*.*?\*/|\'(?:\\.|[^\'\\\n])*\'|"(?:\\.|[^"\\\n])*"', lambda m: "" if m[0][0] == "/" else m[0].replace(";", ","), read(file), flags=re.S)
    for match in (*DEFINITION.finditer(text), *TABLE_WITH_TYPE.finditer(text)):
        tokens = TOKEN.findall(match[0])
        yield Definition(file, match[match.lastindex], match[0], {word for _, word in tokens}, {string for string, _ in tokens})


class SourceGraph:
    def __init__(self, skipped=()):
        self.all = [d for file in c_files("src") if not file.startswith(skipped) for d in definitions_in(file)]
        self.by_name = collections.defaultdict(list)
        for d in self.all:
            self.by_name[d.name].append(d)

    def resolve(self, name, file):
        found = self.by_name.get(name, ())
        own = [d for d in found if d.file == file]
        return own or [d for d in found if not d.file.endswith(".c") or not d.text.startswith(("static", "#"))]

    def reachable(self, roots, is_left_out):
        """Each definition that ROOTS lead to, with the one through which it was first reached."""
        parents, pending = dict.fromkeys(roots), collections.deque(roots)
        while pending:
            d = pending.popleft()
            for used in (used for word in sorted(d.words) for used in self.resolve(word, d.file)):
                if used not in parents and not is_left_out(used):
                    parents[used] = d
                    pending.append(used)
        return parents
