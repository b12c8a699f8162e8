/* list_index.h - what commands list without reading all records: the shared folders, the mailboxes whose ACL names a
 * group, and the numbers of users and mailboxes at each location. It is a part of the index of servers
 * (server_index.h), which builds it and keeps it current. A failed access marks the transaction. */
#ifndef ROOST_DIRECTORY_LIST_INDEX_H
#define ROOST_DIRECTORY_LIST_INDEX_H

#include "buffer.h"
#include "record_store.h"

/* Add the entries of the record NAME, or remove them. T may lend NAME and RECORD. */
void list_index_change(struct kv_txn *t, struct bytes name, const struct record *record, bool adds);

/* Return false to stop. */
typedef bool list_index_fn(void *arg, struct bytes name);
/* These call FN for active mailboxes, in order, from the name FROM on. */
void list_index_each_shared(struct kv_txn *t, struct bytes from, list_index_fn *fn, void *arg);
/* The INBOXes that an administrator's IMAP commands may not reach: the user has '@' or a character that mailbox names
 * escape, or the domain is not ASCII. */
void list_index_each_misplaced(struct kv_txn *t, struct bytes from, list_index_fn *fn, void *arg);
/* An ACL may omit the default domain, so this includes the groups of the same name in other domains. */
void list_index_each_naming(struct kv_txn *t, struct bytes group, struct bytes from, list_index_fn *fn, void *arg);

/* Append "USERS MAILBOXES LOCATION" and a line feed for each spelling of a location that has records. */
void list_index_write_locations(struct kv_txn *t, struct buffer *to);

#endif
