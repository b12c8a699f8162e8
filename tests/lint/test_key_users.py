"""`used_by` decides into which files setup writes a key, so it must name exactly the programs that read the key. This test finds them from
the sources, by following the references from each program's entry point."""
import fnmatch
import functools
import re

import pytest

from project import config_table, fail_on
from source_graph import SourceGraph

USED_BY = dict(re.findall(r'\{ "([\w-]+)", "([MBFT]+)", CONFIG_', config_table()))
NAMES = {"M": "the mupdate server", "B": "a backend", "F": "a frontend", "T": "a command"}
FOLDERS = {"M": ("src/directory/",), "B": ("src/backend/", "src/engine/", "src/mail/"), "F": ("src/frontend/",), "T": ("src/cli/",)}
ENTRY_POINTS = {"M": "directory_run", "B": "backend_run backend_wings", "F": "frontend_run frontend_wings", "T": "command_main"}

# This code names keys in order to describe or check a file, or to write one.
ABOUT_KEYS = ("src/main.c", "src/base/config/config_keys", "src/base/config/config_cyrus", "src/base/config/config_judge.c", "src/base/config/reload_state.c",
              "src/daemon/peer/config_advice.c", "src/observe/health/", "src/io/sandbox/sandbox_roles.c", "src/io/sandbox/launcher.c",
              "src/cli/command_table.c", "src/cli/setup/", "src/cli/local/", "src/cli/config/", "src/cli/command/new_site_rules.c")
TABLES_ABOUT_KEYS = {"text_quantities"}

# The daemons share code that reads some keys only in another role, or without any effect.
READ_IN_OTHER_ROLE = {
    "M": "member servername partition- writers sync_* *_listen advertised_host member_socket_dir loops frontend_config login_socket proxy_* trusted_proxies tls_public_dir "
         "drain_timeout_s max_connections_per_* *_max_sent_per_hour mail_programs_file spam_filter_socket queue_socket trace_* http_* "
         "backup_member backup_holders backup_interval_s backup_key_reminder backup_test_interval_s backup_directory_max_age_s archive_url erase_within expunge_delay "
         # It has only the accounts of programs, and opens no mailbox.
         "oauth_* ldap_* account_* sasl_pwcheck_method sasl_saslauthd_path login_check_* login_account_failures login_secret log_logins ticket_lifetime_s "
         "auth_mech pts_module ptscache_timeout groups_file altnamespace unixhierarchysep crossdomains* domain_admins_keep_names defaultacl deleteright "
         "cyrus_behaviour cyrus_ca_file postuser",
    "B": "mupdate_listen policy_listen frontend_config login_socket tls_public_dir mail_programs_file spam_filter_socket queue_socket "
         "servers jmap http_* account_* login_secret ticket_lifetime_s oauth_sso_scope oauth_sso_reauthenticate oauth_sso_client_secret",
    "F": "servers servername partition- writers sync_* mupdate_listen csync_listen alert* smtp_* defaultacl archive_url erase_within expunge_delay "
         "backup_member backup_holders backup_interval_s backup_key_reminder backup_test_interval_s backup_directory_max_age_s "
         # It checks scripts, but does not run them.
         "sieve_max_actions sieve_max_steps sieve_max_notifications sieve_vacation_* sieve_duplicate_* sieve_spam_* sieve_virus_header",
    # A command reads these from the file of a daemon, or from that of the site that it imports.
    "T": "servers servername member configdirectory partition- writers sync_* *_listen frontend_config login_socket proxy_* ticket_* directory_conversion "
         "compression_level journal_segment_size index_map_size imap_max_keywords backup_member backup_test_* tls_server_cert "
         "public_* mx_hosts mx_name former_mx_hosts mta_sts submission_server service_address spf_include dav account_source account_sql_*",
}
# No function has the names of these keys as they are, or another process reads them from this program's file.
READ_INDIRECTLY = {
    "MBFT": "backup_s3_*",  # the names are composed
    "MBF": "sandbox sandbox_*_paths log_target log_facility "  # before the daemon begins
           "strict_revocations password_scheme",  # by commands that are given the daemon's file
    "B": "sandbox_converter_paths backup_verify_budget backup_test_directory backup_copies_archive",  # by its backup process
    "F": "dns_resolver refuse_digest_passwords",  # by the API, and the commands that it runs
    "T": "cyrus_hosts",  # by setup, from the settings
}


def matches(patterns, key):
    return any(fnmatch.fnmatch(key, pattern) for pattern in patterns.split())


@functools.cache
def graph():
    return SourceGraph(ABOUT_KEYS)


def roots_of(letter):
    roots = [d for name in ENTRY_POINTS[letter].split() for d in graph().by_name[name]]
    needs = {"INSTALLED_ADMIN", "INSTALLED_VIEW", "INSTALLED_DEFAULTS"}
    commands = [d for d in graph().all if d.text.startswith("const struct cli_command") and (needs & d.words or ".choose_config" in d.text)]
    return roots + commands if letter == "T" else roots


def is_read_in(definition, key):
    """A key may also be the name of a field in JSON, and a plain word can be anything."""
    text = re.sub(r"\b(json_\w+|copy_host_text)\([^;\"]*\"[\w-]+\"", "", definition.text)
    if "_" in key or key.endswith("-"):
        return f'"{key}"' in text
    return re.search(rf'\([\w>.-]*\b(config|cfg|c), [^;()]*"{key}"|\.key = "{key}",[^}}]*\.accept', text)


def readers(letter):
    """The definitions that read each key in the program LETTER."""
    foreign = tuple(folder for other, folders in FOLDERS.items() if other != letter for folder in folders) + ("src/api/",)
    if letter == "T":
        foreign = tuple(set(foreign) - {"src/engine/", "src/mail/"})
    found = {}
    for definition in graph().reachable(roots_of(letter), lambda d: d.file.startswith(foreign) or d.name in TABLES_ABOUT_KEYS):
        for key in definition.strings & USED_BY.keys():
            if is_read_in(definition, key):
                found.setdefault(key, []).append(definition)
    return found


@pytest.mark.parametrize("letter", NAMES)
def test_used_by_names_the_readers(letter):
    read, faults = readers(letter), []
    assert len(read) > 50
    for key, used_by in USED_BY.items():
        if key in read and letter not in used_by and not matches(READ_IN_OTHER_ROLE[letter], key):
            faults.append(f"{key} lacks {letter}: {NAMES[letter]} reads it in {read[key][0].name}() of {read[key][0].file}")
        if key not in read and letter in used_by and not any(letter in letters and matches(keys, key) for letters, keys in READ_INDIRECTLY.items()):
            faults.append(f"{key} has {letter}, but {NAMES[letter]} does not read it")
    excused = [key for key in read if letter not in USED_BY[key]]
    faults += [f"READ_IN_OTHER_ROLE no longer needs {pattern}" for pattern in READ_IN_OTHER_ROLE[letter].split() if not fnmatch.filter(excused, pattern)]
    fail_on(faults)
