/* private_entries.h - a user's private metadata of the server (RFC 5464). All entries of a user are one record, so that
 * removed ones leave nothing in the registry. Any thread. */
#ifndef ROOST_ACCOUNTS_PRIVATE_ENTRIES_H
#define ROOST_ACCOUNTS_PRIVATE_ENTRIES_H

#include "account.h"

/* By account id, or "admin:NAME" for an administrator without an account: { "entries": { NAME: base64 } }. */
#define PRIVATE_RECORDS "private/"

/* Of private_entries_size(). A migration may store up to what a record holds. */
#define PRIVATE_ENTRIES_MAX_BYTES (64u << 10)
#define PRIVATE_ENTRIES_MAX_STORED (136u << 10)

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

#endif
