"""The rules for src/engine/store/ that the build cannot enforce. The order of its parts is in src/meson.build."""
import os
import re

from project import c_files, code_of, fail_on, includes, line_of, read

STORE = "src/engine/store/"

# The headers that other layers may include. All of common/ is public, too.
PUBLIC_HEADERS = {
    "archive": {"archive.h", "archive_format.h", "archive_read.h", "archive_verify.h"},
    "core": {"keyword_census.h", "store_follow.h", "store_gap.h", "store_pack_repair.h", "store_pack_scan.h", "store_repair.h", "store_state.h", "store_term.h",
             "damage_report.h", "store_archived.h", "store_damage.h", "store_stubs.h", "store_tidy.h"},
    "changes": {"import.h", "intent.h", "intent_effect.h", "intent_subject.h", "store_quotas.h", "store_turn.h"},
    "view": {"imap_event.h", "prefetch.h", "store_set.h", "store_view.h", "view_digests.h", "view_find.h", "view_kept.h", "view_keywords.h", "view_others.h",
             "view_outbox.h", "view_quotas.h", "view_scripts.h"},
    "body": {"body.h", "body_suspect.h", "body_wait.h"},
    "transfer": {"index_check.h", "pack_copy.h", "parcel.h", "store_compact.h", "store_copy.h", "store_erase.h", "store_fill.h"},
    "salvage": {"salvage_archived.h", "salvage_file.h", "store_salvage.h"},
    "open": {"cyrus_spool.h", "partition_list.h", "store.h", "store_identity.h", "store_readers.h"},
    "tool": {"archive_findings.h", "compact_request.h", "store_salvage_from.h", "store_tool.h", "undelete.h", "verify_archive.h"},
    "backup": {"backup_manifest.h", "backup_reader.h", "backup_retention.h", "backup_set.h", "restore_fill.h"},
    "repository": {"repository.h", "repository_copy.h", "restored_mail.h"},
}


def part_of(name):
    return name.removeprefix(STORE).split("/")[0] if name.startswith(STORE) else None


def matches(names, pattern, advice):
    found = []
    for name in names:
        text = code_of(read(name))
        found += [f"{name}:{line_of(text, m.start())}: {m[0]}: {advice}" for m in re.finditer(pattern, text, re.M)]
    return found


def test_every_file_of_the_store_is_in_a_part():
    fail_on([f"{name}: is in no part of the store" for name in c_files("src") if os.path.dirname(name) + "/" == STORE])


def test_other_layers_include_only_public_headers():
    parts = {os.path.basename(name): part_of(name) for name in c_files("src") if name.startswith(STORE) and name.endswith(".h")}
    found = [f"{header} is not in {STORE}{part}" for part, headers in PUBLIC_HEADERS.items() for header in headers if parts.get(header) != part]
    for name in c_files("src"):
        for line, _, header in includes(name) if part_of(name) is None else []:
            part = parts.get(header, "common")
            if part != "common" and header not in PUBLIC_HEADERS.get(part, ()):
                found.append(f"{name}:{line}: {header} is internal to the store")
    fail_on(found)


def test_only_the_index_accesses_tables():
    """The packs cannot see the index. Their tables are those of the catalog."""
    names = [name for name in c_files("src") if part_of(name) not in (None, "index", "pack")]
    pattern = r"\bT_[A-Z_]+\b|\bkv_(?:open|get|put|del|seek|reseek|next|before|count|clear|cursor_end)(?:_next|_here|_last)?\("
    found = matches(names, pattern, "add a function to index/")
    found += [f"{name}:{line}: {header} is private to index/" for name in names for line, _, header in includes(name)
              if header.endswith("index_tables.h")]
    fail_on(found)


def test_intents_see_the_turn_and_not_the_store():
    fail_on([f"{name}:{line}: use turn_private.h and store_state.h" for name in c_files("src") if name.startswith(STORE + "changes/ops_")
             for line, _, header in includes(name) if header == "store_core.h"])


def test_nothing_outside_the_store_switches_over_intents():
    operations = "|".join(re.findall(r"INTENT\((INTENT_\w+),", read(STORE + "changes/intent.h")))
    assert "INTENT_APPEND" in operations
    fail_on(matches([name for name in c_files("src") if part_of(name) is None], rf"\bcase (?:{operations})\b",
                    "add a column to struct intent_row"))


def test_format_levels_have_names_in_one_header():
    names = [name for name in c_files("src") if name != STORE + "common/format_levels.h"]
    pattern = r"^#define STORE_(?:FORMAT_)?LEVEL\w*|\bstore_(?:format_level|set_level|level_in_turn)\([^()]*\)\s*(?:[<>]=?|[=!]=)\s*\d"
    fail_on(matches(names, pattern, "name the level in format_levels.h"))


def test_replica_agrees_on_the_level_of_term_ids():
    """The replication core cannot include the store's header."""
    def level(name, macro):
        return re.search(rf"#define {macro} (\d+)", read(name))[1]
    assert level("src/engine/replica/message.h", "MESSAGE_LEVEL_FORKED") == level(STORE + "common/format_levels.h", "STORE_LEVEL_TERM_IDS")
