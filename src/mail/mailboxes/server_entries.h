/* server_entries.h - the server's metadata, once it is in the registry (site_metadata_is_migrated()). */
#ifndef ROOST_MAIL_MAILBOXES_SERVER_ENTRIES_H
#define ROOST_MAIL_MAILBOXES_SERVER_ENTRIES_H

#include "mail_metadata.h"

/* The shared entries of one command. A single entry may be as large as `metadata_max_value`. */
#define SERVER_ENTRIES_MAX_CHANGES 100
#define SERVER_ENTRIES_MAX_BYTES (128u << 10)

struct server_entries;

/* The entries that USER sees; they live in A. NULL: they are still in a server's store. Any thread. */
struct server_entries *server_entries_open(const struct config *config, struct bytes user, struct arena *a);
/* The value of NAME, in SCRATCH; p is NULL if there is none. */
struct bytes server_entries_value(struct server_entries *e, struct bytes name, struct buffer *scratch);
/* Call FN for each private or each shared entry. NAME is lent. HASH changes with the value. */
typedef void server_entry_fn(void *arg, struct bytes name, uint64_t hash);
void server_entries_each(struct server_entries *e, bool is_private, server_entry_fn *fn, void *arg);

/* For struct user_limits: the size of a user's private entries. Any thread. */
uint64_t server_entries_usage(const struct config *config, struct bytes user, struct bytes mailbox);

/* Whether this server can tell that an entry is missing: its store is the one that keeps them, or its copy of the
 * registry has them all. A site_wait_fn; NAME is that of the only entry that is wanted, or empty. */
bool server_entries_are_readable(const struct mail_user *u, struct bytes name);
/* Whether a change of these entries belongs in the registry, perhaps after waiting for the migration. */
bool server_entries_are_the_sites(const struct mail_entry *entries, size_t count);
/* As mail_metadata_set(), after its checks. Errors: LIMIT, UNAVAILABLE. */
void server_entries_set(const struct mail_user *u, const struct mail_entry *entries, size_t count, mail_done_fn *done);

#endif
