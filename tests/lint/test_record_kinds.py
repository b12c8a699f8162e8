"""One file defines the registry's kinds of records, and each has a row in the table."""
import re

from project import c_files, code_of, fail_on, read
from registry_table import DEFINED, ROWS, expand


def test_every_kind_has_a_row():
    assert {key if "/" in key else "site/" + key for key in map(expand, DEFINED)} - {"site/"} == set(ROWS)


def test_no_other_file_spells_a_kind():
    # The directory, DAV and JMAP use a few of the same words in other paths.
    kinds = "|".join({prefix.split("/")[0] for prefix in ROWS} - {"group", "job", "member", "name", "server"})
    pattern = rf'"(?:{kinds})/[\w/-]*"|#define \w+_RECORDS .*"|registry_(?:get|peek|edit|create|remove|list\w*)\([^,()]+, "\w|SITE_RECORDS(?:, BYTES_LIT\(| )"'
    fail_on([f"{name}: {found} belongs in registry_kinds.h" for name in c_files("src")
             if not name.endswith("/registry_kinds.h") and re.search(pattern, text := read(name))
             for found in re.findall(pattern, code_of(text, keep_strings=True))
             if not (name.startswith("src/cli/setup/") and found.startswith('"private/'))])  # a folder of setup's directory
