/* private_entries.h - a user's private metadata of the server (RFC 5464). All entries of a user are one record, so that
 * removed ones leave nothing in the registry. Earlier releases allowed more than fits there. The migration makes the
 * rest "extra" entries, which have records of their own and can be read, replaced and removed. Any thread. */
#ifndef ROOST_ACCOUNTS_PRIVATE_ENTRIES_H
#define ROOST_ACCOUNTS_PRIVATE_ENTRIES_H

#include "site_table.h"

#define PRIVATE_ENTRIES_MAX_BYTES (64u << 10) /* of private_entries_size() */

/* The extra entries, by private_extra_name(). */
extern const struct site_table private_extras;

/* The name of USER's record, which belongs to T. Empty if the user needs an account for one. */
struct bytes private_entries_name(struct registry_txn *t, const struct config *config, struct bytes user);
/* The same in an update, which gives such a user an account without an INBOX. Empty with WHY if it cannot. */
struct bytes private_entries_claim(struct registry_txn *t, const struct config *config, struct bytes user,
                                   struct fault *why);

/* The object "entries" of the record NAME; NULL if there is none. */
const json_t *private_entries_get(struct registry_txn *t, struct bytes name);
json_t *private_entries_edit(struct registry_txn *t, struct bytes name);

/* Append the value of ENTRY. False: there is none. ENTRIES may be NULL. */
bool private_entries_value(const json_t *entries, struct bytes entry, struct buffer *to);
/* VALUE.p NULL removes ENTRY. */
void private_entries_set(json_t *entries, struct bytes entry, struct bytes value);
/* What an entry counts towards the limits, and the sum for all. */
size_t private_entry_size(size_t name, size_t value);
size_t private_entries_size(const json_t *entries);

/* The name in private_extras of ENTRY of the record NAME. It belongs to T. */
struct bytes private_extra_name(struct registry_txn *t, struct bytes name, struct bytes entry);
/* Replace or remove ENTRY as private_entries_set() does, if it is an extra one. VALUE has at most SITE_PART_SIZE bytes.
 * Only in an update. */
bool private_extra_change(struct registry_txn *t, struct bytes name, struct bytes entry, struct bytes value);
/* For the watcher of a daemon: if the record NAME is gone, remove its extra entries. */
void private_extras_sweep(struct bytes name);

#endif
