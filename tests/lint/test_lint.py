"""What holds for every file: the layers, the register of events, the keys' documentation, words and calls that are not used.

Each check collects all that is wrong, so that one run tells everything.
"""
import os
import re
import subprocess

from layers import layer_of, layers
from project import TOP, c_files, code_of, config_table, fail_on, includes, line_of, read, tracked

MAX_LINES = 700

# Calls that have no place here, and what to use; some only under src/.
BANNED = {
    "strcpy": "arena_str, buffer_add_str", "strcat": "buffer_add_str", "sprintf": "snprintf, buffer_addf",
    "vsprintf": "vsnprintf", "gets": "getline", "strtok": "cursor", "strtok_r": "cursor", "strncpy": "snprintf",
    "strncat": "snprintf", "atoi": "bytes_to_u64", "atol": "bytes_to_u64", "atoll": "bytes_to_u64", "atof": "bytes_to_u64",
    "system": "fork and exec", "popen": "fork and exec", "alloca": "arena_alloc", "tmpnam": "mkstemp", "mktemp": "mkstemp",
    "rand": "getrandom", "srand": "getrandom", "usleep": "a timer", "asctime": "strftime",
    "ctime": "strftime", "gmtime": "gmtime_r", "localtime": "localtime_r", "gethostbyname": "getaddrinfo",
    "inet_addr": "inet_pton", "inet_ntoa": "inet_ntop", "setjmp": "a result", "longjmp": "a result",
    "sscanf": "cursor", "scanf": "cursor", "fscanf": "cursor",
}
IN_SRC_ONLY = {"sscanf", "scanf", "fscanf", "usleep", "rand", "srand"}

# Put together, so that this file does not hold them itself.
BANNED_WORDS = ["/" + "work/", "session" + " of", "Co-Authored" + "-By"]

VENDORS = {"lmdb.h": "kv", "uv.h": "net", "zlib.h": "net", "sqlite3.h": "fulltext", "pcre2.h": "sieve", "zstd.h": "base",
           "seccomp.h": "sandbox"}
# By which layers a pure one is known: no socket, no clock, no file.
PURE = ["mime", "names", "search", "imap", "sieve", "lmtp", "pop3", "managesieve", "mupdate", "csync", "replica", "health"]
IMPURE_HEADERS = {"sys/socket.h", "netinet/in.h", "time.h", "sys/time.h", "unistd.h", "fcntl.h", "sys/stat.h", "pthread.h",
                  "clock.h", "file.h", "log.h", "poll.h", "netdb.h"}


def headers_by_layer(uses):
    where = {}
    for name in c_files("src"):
        if name.endswith((".h", ".inc")) and layer_of(name) in uses:
            where.setdefault(os.path.basename(name), set()).add(layer_of(name))
    return where


def test_includes_respect_the_layers():
    uses = layers()
    where = headers_by_layer(uses)
    found = []
    for layer, used in uses.items():
        order = list(uses)
        for u in used:
            if u not in order or order.index(u) >= order.index(layer):
                found.append(f"src/meson.build: {layer} uses {u}, which does not stand below it")
    for name in c_files("src"):
        if os.path.dirname(name) == "src":
            continue
        layer = layer_of(name)
        if layer not in uses:
            found.append(f"{name}: is in no layer of src/meson.build")
            continue
        for line, is_own, header in includes(name):
            if not is_own:
                continue
            owners = where.get(os.path.basename(header), set())
            if not owners:
                found.append(f"{name}:{line}: nobody has {header}")
            elif not owners & set([layer] + uses[layer]):
                found.append(f"{name}:{line}: {header} is of {'/'.join(sorted(owners))}, which {layer} may not use")
            elif header.endswith("_private.h") and layer.split("/")[0] not in {owner.split("/")[0] for owner in owners}:
                found.append(f"{name}:{line}: {header} is private to {'/'.join(sorted(owners))}")
    fail_on(found)


def test_header_names_are_unique():
    fail_on([f"{h}: in {', '.join(sorted(w))}" for h, w in sorted(headers_by_layer(layers()).items()) if len(w) > 1])


def test_vendor_headers_have_one_home():
    found = []
    for name in c_files("src"):
        for line, _, header in includes(name):
            home = VENDORS.get(header)
            if home and layer_of(name) != home:
                found.append(f"{name}:{line}: {header} belongs to the layer {home}")
    fail_on(found)


def test_pure_layers_include_nothing_that_acts():
    found = []
    for name in c_files("src"):
        if layer_of(name) in PURE:
            for line, _, header in includes(name):
                if header in IMPURE_HEADERS:
                    found.append(f"{name}:{line}: {header} in a pure layer")
    fail_on(found)


LEVELS = ["ERROR", "WARNING", "INFO", "DEBUG"]


def logged_events():
    """Event names by where they are logged, and their levels (None: not fixed text); and calls whose name is no fixed text."""
    events, levels, odd = {}, {}, []
    for name in c_files("src"):
        if name in ("src/base/log/log.h", "src/base/log/log_private.h"):
            continue
        text = code_of(read(name), keep_strings=True)
        for m in re.finditer(r"\blog_(?:event|fields|compose)\s*\(", text):
            depth, end, commas = 1, m.end(), []
            while depth > 0 and end < len(text):
                c = text[end]
                if c == '"':
                    end = re.compile(r'"(?:\\.|[^"\\])*"').match(text, end).end()
                    continue
                depth += c == "("
                depth -= c == ")"
                if c == "," and depth == 1:
                    commas.append(end)
                end += 1
            argument = text[commas[0] + 1:commas[1] if len(commas) > 1 else end - 1]
            names = re.findall(r'"((?:\\.|[^"\\])*)"', argument)
            at = f"{name}:{line_of(text, m.start())}"
            if not names and name != "src/base/log/log.c":
                odd.append(f"{at}: the event's name is not fixed text")
            for n in names:
                events.setdefault(n, at)
                levels.setdefault(n, set()).update(re.findall(r"LOG_(\w+)", text[m.end():commas[0]]) or [None])
    for n in re.findall(r'"(mail\.[a-z.]+)"', read("src/observe/trace/trace_line.c")):
        events[n], levels[n] = "src/observe/trace/trace_line.c", {"INFO"}
    return events, levels, odd


def test_events_are_registered_and_used():
    page = "docs/reference/events.md"
    events, levels, found = logged_events()
    names, part = [], None
    for number, line in enumerate(read(page).splitlines(), 1):
        if line.startswith("## "):
            part = line[3:]
        elif part is None or line in ("", "| event | level | meaning |", "|---|---|---|"):
            continue
        elif not (m := re.fullmatch(r"\| `(([a-z0-9_]+)\.[a-z0-9_]+\.[a-z0-9_]+)` \| ([a-z, ]+) \| (\S.*\.) \|", line)):
            found.append(f"{page}:{number}: not \"| `part.object.outcome` | level | One sentence. |\"")
        else:
            names.append(m[1])
            found += [f"{page}:{number}: {m[1]} stands below {part}"] if m[2] != part else []
            logged = levels.get(m[1], {None})
            want = ", ".join(level.lower() for level in LEVELS if level in logged)
            found += [f"{page}:{number}: {m[1]} is logged at {want}"] if None not in logged and m[3] != want else []
    found += [f"{page}: {n} stands there twice" for n in sorted(set(n for n in names if names.count(n) > 1))]
    found += [f"{page}: not sorted"] if names != sorted(names) else []
    found += [f"{at}: {n} is not in {page}" for n, at in sorted(events.items()) if n not in names]
    found += [f"{page}: nothing logs {n}" for n in names if n not in events]
    fail_on(found)


def metric_names(text):
    return set(re.findall(r"(?<![\w$])(?:roost|process)_[a-z0-9_]+\b(?!\.h)", text.replace("\\n", " ")))


def test_metrics_are_documented():
    """The names in the code's strings, the table and the page agree, and alerts and dashboard use no others."""
    page, table = "docs/reference/metrics.md", "src/base/metrics/metric_table.c"
    told = {m: (kind, re.sub(r"\]\([^)]*\)|[`[]", "", text))
            for m, kind, text in re.findall(r"(?m)^\| `(\w+)` \| (gauge|counter|histogram) \| (.*) \|$", read(page))}
    rows = {m: (kind, text) for m, kind, text in re.findall(r'\{ "(\w+)",\s*"(\w+)",\s*"([^"]*)" \}', read(table))}
    served = {m: name for name in c_files("src") if name != table
              for m in metric_names(" ".join(re.findall(r'"((?:\\.|[^"\\\n])*)"', code_of(read(name), keep_strings=True))))}
    used = {m.removesuffix("_bucket"): name for name in tracked("packaging/monitoring/*") for m in metric_names(read(name))}
    assert len(served) > 50
    found = [f"{at}: {m} is not in {table}" for m, at in {**served, **used}.items() if m not in rows]
    found += [f"{m}: {page} has {told.get(m)}, {table} has {rows.get(m)}" for m in {*told, *rows} if told.get(m) != rows.get(m)]
    found += [f"{table} has {m} twice" for m in rows if read(table).count(f'{{ "{m}",') > 1]
    found += [f"{table}: nothing serves {m}" for m in rows if m not in served]
    found += [f"{table}: {m}: counters, and only they, end in _total" for m in rows if m.endswith("_total") != (rows[m][0] == "counter")]
    fail_on(found)


def config_keys():
    text = code_of(config_table(), keep_strings=True)
    return re.findall(r"\{\s*\"([\w-]+)\",\s*\"[MBFT]+\",\s*CONFIG_", text)


def documented_keys():
    """The rows of docs/reference/configuration.md: each key of the table, a family without its NAME, with its row's fields."""
    rows = re.findall(r"(?m)^\| `([a-z0-9_-]+)[A-Z]*` \|(.*)\|$", read("docs/reference/configuration.md"))
    return {key: [field.strip() for field in fields.split(" | ")] for key, fields in rows}


def test_configuration_keys_are_documented():
    keys = config_keys()
    assert len(keys) > 20
    assert list(documented_keys()) == keys
    made = subprocess.run([os.path.join(TOP, "docs/reference/generate-configuration")], capture_output=True, text=True, check=True)
    assert made.stdout == read("docs/reference/configuration.md"), \
        "stale: docs/reference/generate-configuration > docs/reference/configuration.md"


def test_cyrus_keys_are_documented():
    made = subprocess.run([os.path.join(TOP, "docs/reference/generate-cyrus-keys")], capture_output=True, text=True, check=True)
    assert made.stdout == read("docs/reference/cyrus-keys.md"), "stale: docs/reference/generate-cyrus-keys > docs/reference/cyrus-keys.md"


def test_the_list_of_problems_is_current():
    made = subprocess.run([os.path.join(TOP, "docs/reference/generate-problems")], capture_output=True, text=True, check=True)
    assert made.stdout == read("docs/reference/problems.md"), "stale: docs/reference/generate-problems > docs/reference/problems.md"


def test_every_kind_of_problem_is_reported():
    """The compiler checks the opposite direction."""
    kinds = [kind for name in tracked("src/observe/health/problems") for kind in re.findall(r"(?m)^PROBLEM\((\w+),", read(name))]
    judges = "".join(read(name) for name in tracked("src/observe/health") if name.endswith(".c"))
    assert kinds
    fail_on([f"no judge reports {kind}" for kind in set(kinds) - set(re.findall(r"\bPROBLEM_(\w+)", judges))])


def test_configuration_keys_have_help_and_are_unique():
    text = config_table()
    keys = config_keys()
    found = [f"{k}: twice in the table" for k in sorted(set(k for k in keys if keys.count(k) > 1))]
    for m in re.finditer(r"\{ \"([\w-]+)\", \"[MBFT]+\", CONFIG_.*?\},\n", text, re.S):
        if not re.search(r"\"[A-Z][^\"]+\" \},\n$", m.group(0)):
            found.append(f"{m.group(1)}: no sentence of help")
    fail_on(found)


def test_configuration_keys_are_used():
    """A key that nothing asks for is a promise that nobody keeps."""
    asked = "\n".join(read(n) for n in c_files("src") if not n.startswith("src/base/config"))
    asked += read("src/io/objects/s3_settings.c").replace('"s3_', '"backup_s3_')  # it adds the prefix at run time
    quoted = set(re.findall(r'"([^"\s]+)(?=")', asked)) | set(re.findall(r"\+(sandbox_\w+)", asked))
    one_choice = {"directory_store"}
    fail_on([f"src/base/config/config_keys.c: nothing asks for {k}" for k in config_keys()
             if k not in quoted and k not in one_choice])


def test_keys_that_name_files_are_known_to_the_sandbox():
    table = "src/io/sandbox/sandbox_roles.c"
    known = set(re.findall(r"\w+", read(table)))
    fail_on([f"{table}: no role may use {k}" for k in config_keys() if k.endswith(("_file", "_dir", "directory", "_cert")) and k not in known])


def test_no_banned_calls():
    found = []
    for name in c_files("src", "tests", "bench"):
        text = code_of(read(name))
        for m in re.finditer(r"(?<![\w.>])(" + "|".join(BANNED) + r")\s*\(", text):
            if name.startswith("src/") or m.group(1) not in IN_SRC_ONLY:
                found.append(f"{name}:{line_of(text, m.start())}: {m.group(1)}(), use {BANNED[m.group(1)]}")
    fail_on(found)


def test_no_banned_words():
    found = []
    for name in tracked():
        text = read(name)
        for word in BANNED_WORDS:
            if word in text:
                found.append(f"{name}:{line_of(text, text.index(word))}: {word!r}")
        if name.startswith("src/"):
            for m in re.finditer(r"\b(FIXME|XXX|TODO|HACK)\b", text):
                found.append(f"{name}:{line_of(text, m.start())}: {m.group(1)}")
    fail_on(found)


def test_files_are_not_too_long():
    counts = {n: read(n).count("\n") for n in c_files("src")}
    fail_on([f"{n}: {c} lines, over {MAX_LINES}" for n, c in counts.items() if c > MAX_LINES])


def test_files_begin_with_what_they_are_for():
    found = []
    for name in c_files("src", "tests", "bench"):
        m = re.match(r"/\*\s*(.*?)\*/", read(name), re.S)
        if not m or len(m.group(1).split()) < 5:
            found.append(f"{name}: does not begin with a comment that says what it is for")
        elif (own := re.match(r"([\w.-]+\.[ch]) - ", m.group(1))) and own.group(1) != os.path.basename(name):
            found.append(f"{name}: its first comment names {own.group(1)}")
    fail_on(found)


def test_headers_are_guarded_by_their_path():
    found = []
    for name in c_files("src"):
        if not name.endswith(".h"):
            continue
        text = read(name)
        m = re.search(r"^#ifndef (\w+)\n#define (\w+)\n", text, re.M)
        if not m or m.group(1) != m.group(2) or not m.group(1).startswith("ROOST_"):
            found.append(f"{name}: no guard ROOST_...")
    guards = [re.search(r"^#ifndef (\w+)", read(n), re.M).group(1) for n in c_files("src")
              if n.endswith(".h") and re.search(r"^#ifndef (\w+)", read(n), re.M)]
    found += [f"{g}: guards two headers" for g in sorted(set(g for g in guards if guards.count(g) > 1))]
    fail_on(found)


def test_each_capability_has_its_row():
    """In the table of RFCs."""
    page = "docs/reference/rfcs.md"
    words = re.search(r"#define IMAP_CAPABILITIES((?:\s*\\?\n?\s*\"[^\"]*\")+)", read("src/protocol/imap/imap_feature.h"))[1]
    rows = [line for line in read(page).split("\n") if line.startswith("| ") and line.count("|") == 5]
    fail_on([f"src/protocol/imap/imap_feature.h: {word} has no row in {page}" for word in re.sub(r'[\\"\n]', " ", words).split()
             if not any(f"`{word}`" in row.split("|")[3] for row in rows)])


def test_documents_link_to_what_is_there():
    """Links within the repository: the file, and the heading behind a #."""
    def anchors(text):
        return {re.sub(r"[^\w\- ]", "", h.lower()).replace(" ", "-") for h in re.findall(r"(?m)^#+ (.*?)\s*$", text)}
    found = []
    for name in tracked("*.md"):
        text = read(name)
        for m in re.finditer(r"\]\(([^)\s#]*)(?:#([^)\s]*))?\)", text):
            if m[1].startswith(("http:", "https:")):
                continue
            path = os.path.normpath(os.path.join(os.path.dirname(name), m[1])) if m[1] else name
            if not os.path.exists(os.path.join(TOP, path)):
                found.append(f"{name}:{line_of(text, m.start())}: there is no {path}")
            elif m[2] and m[2] not in anchors(read(path)):
                found.append(f"{name}:{line_of(text, m.start())}: {path} has no heading #{m[2]}")
    fail_on(found)


def test_no_test_file_imports_another():
    """Shared helpers and fixtures belong in tests/lib."""
    fail_on([f"{name}: imports {module}" for name in tracked("tests/*.py")
             for module in re.findall(r"(?m)^\s*(?:from|import) (?:\w+\.)*(test_\w+)", read(name))])
