"""The layers of src/meson.build, for the lints."""
import os
import re

from project import c_files, read


def layer_rows():
    """The table layer_uses of src/meson.build: each layer's path, and the names of the layers that it uses."""
    table = re.search(r"^layer_uses = \{(.*?)^\}", read("src/meson.build"), re.M | re.S)
    assert table, "src/meson.build has no layer_uses"
    return {m[1]: re.findall(r"'([\w/-]+)'", m[2]) for m in re.finditer(r"'([\w/-]+)': \[([^\]]*)\]", table[1])}


LAYER_ROWS = layer_rows()


def listed(variable):
    return re.findall(r"'([\w/]+)'", re.search(rf"^{variable} = \[(.*?)\]", read("src/meson.build"), re.M | re.S)[1])


DIVIDED = listed("divided_layers")


def is_part(path):
    return "/" in path and path.split("/")[0] in DIVIDED


def layer_name(path):
    return path if is_part(path) else os.path.basename(path)


def layers():
    """The layers that each layer may use. A layer without files of its own stands for those that it uses."""
    uses = {}
    for path, used in LAYER_ROWS.items():
        uses[layer_name(path)] = sorted({*used, *(passed for u in used if is_part(u) for passed in uses.get(u, []))})
    with_files = {layer_of(name) for name in c_files("src")}
    return {layer: used + [part for u in used if u not in with_files for part in uses.get(u, [])] for layer, used in uses.items()}


def layer_of(name):
    """The name of the innermost layer that holds the file, or None."""
    paths = [path for path in LAYER_ROWS if name.startswith(f"src/{path}/")]
    return layer_name(max(paths, key=len)) if paths else None
