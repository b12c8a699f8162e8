/* source_account.h - binds the entries of a source to accounts, by their keys (docs/internals/accounts.md).
 *
 * A bound account has the fields `source` and `source_key`. `source_name` is the entry's name if it differs from the
 * account's, and `source_quota_kb` is the last quota that the source had. `quota_due` asks the home server to apply it.
 * `source_disabled` shows backends that the entry was disabled when it was last used.
 * SOURCE is the name of a driver. */
#ifndef ROOST_SOURCES_SOURCE_ACCOUNT_H
#define ROOST_SOURCES_SOURCE_ACCOUNT_H

#include "account.h"
#include "source_entry.h"

enum source_binding {
	BINDING_NO_ACCOUNT,
	BINDING_OPEN,     /* the account of the entry's name has yet to be bound to it */
	BINDING_MADE,     /* the account belongs to the entry, whatever its name is */
	BINDING_CONFLICT, /* the account of the entry's name belongs to another entry; WHY names the cure */
};

/* ENTRY is a user. *ACCOUNT_R is set unless there is no account. */
enum source_binding source_account_find(struct registry_txn *t, const struct config *config, const char *source,
                                        const struct source_entry *entry, struct account *account_r, struct fault *why);
bool source_account_is_bound(const struct account *a);
/* The name that A's entry had when it was last used. Empty if that is A's own name. */
const char *source_account_entry_name(const struct account *a);
/* Whether A has ENTRY's name, display name and quota on record. */
bool source_account_is_current(const struct account *a, const struct source_entry *entry);

/* The functions below are for updates. */

/* Create or bind ENTRY's account, and copy its values. With a SERVER that is not empty, an account without an INBOX
 * becomes an ACCOUNT_NEW there, or on its domain's server. False with WHY. */
bool source_account_write(struct registry_txn *t, const struct config *config, const char *source,
                          const struct source_entry *entry, const char *server, struct fault *why);
/* The next entry of A's name will get A. It uses two keys of the update. */
void source_account_unbind(struct registry_txn *t, const struct account *a);

#endif
