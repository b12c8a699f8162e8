/* site_table.h - the site's global Sieve scripts and shared server metadata: tables of named values in the registry.
 *
 * A value is any bytes. A small one is in its own record, and a large one in several "part/" records. Any thread. */
#ifndef ROOST_ACCOUNTS_SITE_TABLE_H
#define ROOST_ACCOUNTS_SITE_TABLE_H

#include "account.h"

#define SITE_PART_SIZE (128u << 10) /* the largest value that takes a single update */

struct site_table {
	const char *kind; /* of the values' records: { "data": base64 } or { "parts": count, "id": of the parts } */
	const char *head; /* the name of the "site/" record that has "count" and the table's other state; may be NULL */
};

/* Values are the records of sieve_records.h. The head has "active", "operation" and "migrated": { SERVER: true }. */
extern const struct site_table site_scripts;
/* Values are those of shared entries. The head has "migrated": true. */
extern const struct site_table site_metadata;

/* NULL if there is none. */
const json_t *site_table_head(struct registry_txn *t, const struct site_table *table);
json_t *site_table_edit_head(struct registry_txn *t, const struct site_table *table);

enum site_lookup { SITE_FOUND, SITE_MISSING, SITE_UNREADABLE };
/* Append the value of NAME. */
enum site_lookup site_table_get(struct registry_txn *t, const struct site_table *table, struct bytes name,
                                struct buffer *to);

/* The functions below are for updates. */

bool site_table_has(struct registry_txn *t, const struct site_table *table, struct bytes name);
/* Returns false if only a part of VALUE was written: commit, and call again with the same ID, a random one. */
bool site_table_put(struct registry_txn *t, const struct site_table *table, struct bytes name, struct bytes value,
                    const char *id);
void site_table_remove(struct registry_txn *t, const struct site_table *table, struct bytes name);
/* FROM exists, and TO does not. */
void site_table_rename(struct registry_txn *t, const struct site_table *table, struct bytes from, struct bytes to);

/* Whether the server's metadata, shared and private, is in the registry and no longer on one server. */
bool site_metadata_is_migrated(void);
/* Whether the global scripts that SERVER had stored are in the registry. */
bool site_scripts_are_migrated(struct registry_txn *t, const char *server);
void site_scripts_set_migrated(struct registry_txn *t, const char *server);

#endif
