/* registry_kinds.h - defines every kind of record in the registry by the prefix of its keys.
 *
 * Each kind needs a row in registry_rules.c; an update that writes any other record fails. */
#ifndef ROOST_REGISTRY_REGISTRY_KINDS_H
#define ROOST_REGISTRY_REGISTRY_KINDS_H

#define ACCOUNT_RECORDS "account/"            /* by account id */
#define ADMIN_FACTOR_RECORDS "admin-factors/" /* by name in lower case */
/* One record for each target of an alias, except outside addresses. It is named "ACCOUNT-ID/ALIAS",
 * or "FIELD-HASH/ALIAS" with the target_field(), and its `target` is the value of which HASH is the hash. */
#define ALIAS_INDEX_RECORDS "alias-of/"
#define ALIAS_RECORDS "alias/" /* by address in lower case */
/* The audit log's entries are below its rings' letters, such as "a/" and "u/". */
#define AUDIT_RECORDS "audit/"
/* The rings of the daemons' events. */
#define AUDIT_ACCESS_RECORDS AUDIT_RECORDS "e"
#define AUDIT_FAILED_LOGIN_RECORDS AUDIT_RECORDS "f"
#define BACKUP_RECORDS "backup/" /* by server, in lower case */
#define BACKUP_ROUND_RECORDS BACKUP_RECORDS "/"
/* By server. It is separate from BACKUP_TEST_RECORDS, whose existence means a failure to older releases. */
#define BACKUP_CHECK_RECORDS BACKUP_ROUND_RECORDS "check/"
#define BACKUP_DIRECTORY_RECORDS BACKUP_RECORDS "/directories/" /* by server, in lower case */
#define BACKUP_HOST_RECORDS BACKUP_ROUND_RECORDS "host/"        /* by daemon */
#define BACKUP_RUN_RECORDS BACKUP_ROUND_RECORDS "run/"          /* by server, in lower case */
#define BACKUP_TEST_RECORDS BACKUP_ROUND_RECORDS "test/"        /* by server; only while its last test has failed */
#define BUSY_RECORDS "busy/"             /* by user name, while a job concerns it: { "job": id } */
#define CHANGE_RECORDS "change/"         /* by number, in 20 digits */
#define CLOCK_RECORDS "clock/"           /* "confirmed": the time that an operator has confirmed last */
#define DAEMON_RECORDS "daemon/"         /* by "SERVER/MEMBER" or "/FRONTEND" */
#define DEVICE_RECORDS "devices/"        /* by domain (device.h) */
#define DKIM_RECORDS "dkim/"             /* by domain */
#define DOMAIN_RECORDS "domain/"         /* by domain in lower case */
#define EXTERNAL_RECORDS "external/"     /* by "SOURCE/KEY": { "account": id } */
#define FACTOR_USE_RECORDS "factor-use/" /* by the owner's key; see factor_check.h */
#define FILTER_RECORDS "filter/"         /* by the frontend's name: the state of its spam filter (filter_state.h) */
/* "round": { "id", "proposal" }, the directory's latest question. */
#define FORGETTING_RECORDS "forgetting/"
/* By "SERVER/MEMBER" or "/FRONTEND": { "round": its id, "limit", "reason", "master" }. */
#define FORGETTING_ANSWER_RECORDS FORGETTING_RECORDS "by/"
/* By user name in lower case, from a rename until the name is claimed again: { "account": id }. */
#define FORMER_NAME_RECORDS "former-name/"
#define GROUP_RECORDS "group/" /* by group_name(): { "id": random, "members": count } */
/* By a hexadecimal digit: { PROCESS: [[name's digest, guesses, expiry in seconds since 1970]...] }. */
#define GUESS_RECORDS "guesses/"
#define HISTORY_RECORDS "history/" /* by server or daemon (event_history.h) */
#define HOST_RECORDS "host/"       /* by id: the state that the host itself reports (docs/internals/hosts.md) */
/* By user name: { "keys": [...] }, the StoredKeys' first bytes of the lines of users_file that the cluster replaces. */
#define IMPORTED_RECORDS "imported/"
#define JOB_RECORDS "job/" /* by id, while it is open */
/* By account id: { "digests": [...] }, the newest last. */
#define KNOWN_ADDRESS_RECORDS "known/"
#define DOMAIN_LIMIT_RECORDS "limits/" /* by domain: { "users", "max_users", "aliases", "max_aliases", "closed" } */
#define LOGIN_RECORDS "login/"         /* by account id */
/* By user name: { "before": microseconds, "ended": [microseconds...], "generation": number }. A session is known by
 * the time of its login. */
#define LOGOUT_RECORDS "logout/"
#define LOST_MOVE_RECORDS "lost-move/" /* by the job's id: { "mailbox", "source", "target" } */
#define MEMBER_RECORDS "member/"       /* by "GROUP-ID/ACCOUNT-ID"; a new group of an old name starts without members */
#define METADATA_RECORDS "metadata/"   /* by entry: shared metadata of the server (site_table.h) */
#define MISSING_RECORDS "missing/"     /* by account id: { "since": microseconds }; the directory writes them */
#define MX_RECORDS "mx/"               /* by the frontend's name */
#define NAME_RECORDS "name/"           /* by user name: { "account": id } */
/* By "SERVER/MEMBER", or "/MEMBER" for a frontend: the rules of that daemon's file. */
#define NAMING_RECORDS "naming/"
/* By the first three digits of the job's id: { "jobs": "ID=done ID=given-up ..." }, the newest first. */
#define JOB_OUTCOME_RECORDS "outcome/"
#define PART_RECORDS "part/" /* by "ID/NUMBER": { "data": base64 } */
/* By account id, or "admin:NAME" for an administrator without an account:
 * { "entries": { NAME: base64 }, "extra_count": number, "extra_bytes": sum of private_entry_size() }. */
#define PRIVATE_RECORDS "private/"
/* By account id, from a purge until no other record has the user's details: { "step": number, "after": name }. Its
 * removal also changes the record REGISTRY_ERASURE_KEY. */
#define PURGE_RECORDS "purge/"
/* By account id: { "until": seconds }. The frontends look this account up in LDAP or SQL although it has no session. */
#define RECHECK_RECORDS "recheck/"
/* By the first digits of the hash of an INBOX's name: { its other digits: number }. "last" applies to all names. */
#define RELEASED_RECORDS "released/"
/* By the hash of "from": { "from": name, "to": name, "server": name, "attempts": number } (open_rename.h). */
#define RENAMING_RECORDS "renaming/"
/* By domain, or "*" for the site: { "attachments": [kind...], "senders": their number } (mail_rules.h). */
#define RULE_SCOPE_RECORDS "rule-scope/"
/* By account id: { "vacation": true, "subject", "text", "generated_text": true, "html", "start", "end",
 * "forward": [address...], "no_copy": true }, and the list of send_as.h. */
#define RULES_RECORDS "rules/"
#define SCRIPT_RECORDS "script/" /* by name: a global Sieve script (site_table.h) */
/* By "SCOPE/ENTRY": { "action": "allow" or "block", "networks": [network...] } (mail_rules.h). */
#define SENDER_RULE_RECORDS "sender-rule/"
/* By subject: { PROCESS: [[expiry in seconds since 1970, recipients]...] }. */
#define SENT_RECORDS "sent/"
/* By server name in lower case: { "drained": true, "forgotten_before": EPOCH } */
#define SERVER_RECORDS "server/"
/* By account id: { "list": [...] }, the user's ShareNotifications, the oldest first (docs/internals/formats.md). */
#define SHARE_RECORDS "shares/"
/* By "KIND/HASH", with the hash of a name: { "digest", "source" }. These are the hashes of the value that
 * `roost import-site` has stored last, and of its file or database. */
#define SITE_IMPORT_RECORDS "site-import/"
#define TOKEN_RECORDS "token/" /* by id */
#define USAGE_RECORDS "usage/" /* by DOMAIN/SERVER, in lower case: { "bytes", "hidden_bytes" } */

/* Each record of the site is a kind of its own. The following names are below this prefix. */
#define SITE_RECORDS "site/"
#define ALIAS_SERIAL "alias_serial" /* each addition to an alias changes it */
#define SITE_ARCHIVE_RECORD "archive"
#define SITE_BACKUP_KEY_RECORD "backup_key"
#define SITE_CHANGES_RECORD "changes"
#define SITE_FACTOR_RECORD "factors"
#define SITE_HOSTS_RECORD "hosts" /* the hosts of the plan, for the status */
#define SITE_ID_RECORD "id"       /* exists once the cluster keeps accounts */
#define SITE_METADATA_RECORD "metadata"
#define SITE_NAMING_RECORD "naming"
#define SITE_PLAN_RECORD "plan"       /* the setup directory, sealed with a key that only root can read */
#define SITE_RESTART_RECORD "restart" /* the host that may restart its daemons now */
#define SITE_SCRIPTS_RECORD "scripts"
#define LESSON_TOKENS_RECORD "spam-filters" /* { FRONTEND: the token that its lessons need } */
#define SRS_RECORD "srs"
#define WEB_PUSH_SITE_RECORD "vapid" /* the key pair that signs push messages */
#define SITE_WALL_RECORD "wall"

/* These records of the site are used by their complete keys. */
#define CRASH_RECORD "site/crashes"
/* Its version changes when the operator clears all crashes. Even a frontend with a redacted copy sees that. */
#define CRASHES_CLEARED_RECORD "site/crashes-cleared"
/* The ids of the words of `login_secret`: { "current": id, "frontends": { NAME: "ID ID..." } }. */
#define LOGIN_KEYS_RECORD "site/login_keys"
/* While secret members are encrypted: { "since": microseconds, "converting": true }. */
#define SEALING_RECORD "site/sealing"
/* After each change of this record, every daemon erases the replaced and removed values from the file of its copy. */
#define REGISTRY_ERASURE_KEY "site/purges"

#endif
