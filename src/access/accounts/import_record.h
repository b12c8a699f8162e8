/* import_record.h - what an account records about its import from another server (docs/reference/import.md).
 *
 * Until a user is switched, the old server serves them, and imports follow it. Afterwards imports only add. */
#ifndef ROOST_ACCOUNTS_IMPORT_RECORD_H
#define ROOST_ACCOUNTS_IMPORT_RECORD_H

#include "account.h"

/* The tag of the accounts for which import_record_source_since() is not 0, for registry_list_tagged(). */
#define IMPORT_SOURCE_TAG "at_source_since"

/* A message's shared annotation: an import has appended it soon after its arrival at the source, so its dates are like
 * those of a delivery. */
#define IMPORT_RECENT_ENTRY "/vendor/roost/imported"

bool import_record_is_switched(struct registry_txn *t, const char *account_id);
/* The same for an account that has been read. */
bool import_record_has_switch(const struct account *a);
/* The user's name at the IMAP server from which they were last imported; empty if there was none. */
const char *import_record_old_name(const struct account *a);
/* Since when an old server is known to serve A, in seconds since 1970. It is 0 after the switch, and for a user who
 * was imported only from files or by an earlier release. */
int64_t import_record_source_since(const struct account *a);
/* Whether A went back to the old server without some of the mail in their INBOX. */
bool import_record_has_left_mail(const struct account *a);
/* Whether A is disabled only because the source has locked their login. */
bool import_record_is_locked_by_source(const struct account *a);
/* The number that stands for the passwd-file which had A's login last; 0 if none is known. */
uint64_t import_record_login_file(const struct account *a);
/* Whether that line was removed from its file, and has not been accepted since. */
bool import_record_was_line_removed(const struct account *a);
/* Whether A's line had another hash than Roost at the last import. */
bool import_record_has_other_password(const struct account *a);
/* The deletion of the leaver in whose place A is imported (import_leaver.h); 0 if there is none. */
uint64_t import_record_accepted_deletion(const struct account *a);
/* Whether A, which may be deleted, shows that a login or mail was imported. */
bool import_record_has_trace(const struct account *a);

/* These are for updates. */
void import_record_set_switched(struct registry_txn *t, const struct account *a, bool is_switched);
void import_record_set_source_since(struct registry_txn *t, const struct account *a, int64_t since_s);
void import_record_set_left_mail(struct registry_txn *t, const struct account *a, bool has_left_mail);
/* Call this after disabling an account that was enabled, or after enabling it. */
void import_record_set_locked_by_source(struct registry_txn *t, const struct account *a, bool is_locked);
void import_record_set_login_file(struct registry_txn *t, const struct account *a, uint64_t file);
void import_record_set_old_name(struct registry_txn *t, const struct account *a, const char *name);
void import_record_set_line(struct registry_txn *t, const struct account *a, bool was_removed, bool has_other_password);
void import_record_set_accepted_deletion(struct registry_txn *t, const struct account *a, uint64_t deletion);

#endif
