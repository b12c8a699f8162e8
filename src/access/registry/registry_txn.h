/* registry_txn.h - reading and changing the records of the registry (docs/internals/accounts.md).
 *
 * A record is a JSON object. Its key is a kind from registry_kinds.h, followed by a name. The same
 * functions work on a daemon's copy (registry.h) and, in a command, on the directory (registry_remote.h).
 *
 * A transaction belongs to one thread. It sees its own changes, and owns every JSON value that it returns. */
#ifndef ROOST_REGISTRY_REGISTRY_TXN_H
#define ROOST_REGISTRY_REGISTRY_TXN_H

#include "buffer.h"
#include "certainty.h"
#include "fault.h"
#include "json_get.h"
#include "registry_kinds.h"

#define REGISTRY_MAX_KEY 500            /* bytes; a key has no control characters */
#define REGISTRY_MAX_VALUE (192u << 10) /* bytes of one record */
#define REGISTRY_MAX_BATCH (512u << 10) /* bytes that one update writes */
#define REGISTRY_MAX_KEYS 120           /* records that one update reads with registry_get() or writes */

struct registry_txn;

/* Returns NULL if there is no such record. An update is repeated if the record changes before the commit. */
const json_t *registry_get(struct registry_txn *t, const char *kind, struct bytes name);
/* The same, but an update does not depend on the record, and it does not count towards REGISTRY_MAX_KEYS. */
const json_t *registry_peek(struct registry_txn *t, const char *kind, struct bytes name);
/* The version of the stored record, also of a removed one; 0 if there never was one, or it is forgotten. */
uint64_t registry_version(struct registry_txn *t, const char *kind, struct bytes name);

/* Returns the record, or a new empty one, which the commit stores as the caller leaves it. Keep fields that you do not
 * know: a later release may have added them. A record that is unchanged is not written. Only in an update. */
json_t *registry_edit(struct registry_txn *t, const char *kind, struct bytes name);
/* The same without reading, for a NAME that nobody can have used, such as a random id. */
json_t *registry_create(struct registry_txn *t, const char *kind, struct bytes name);
void registry_remove(struct registry_txn *t, const char *kind, struct bytes name);

/* NAME is the key without the kind. RECORD is lent for the call. Return false to stop. */
typedef bool registry_list_fn(void *arg, struct bytes name, const json_t *record);
/* Call FN for each stored record of KIND whose name begins with PREFIX and is greater than AFTER, in order. Both may be
 * empty. FN may use T. The list ignores T's own changes, and an update does not depend on it. It may omit
 * deleted accounts. */
void registry_list(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                   registry_list_fn *fn, void *arg);
/* The same with deleted accounts. Its cost includes the tombstones. */
void registry_list_all(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                       registry_list_fn *fn, void *arg);
/* Like registry_list(), but it may omit the records that lack TAG. registry_rules.c lists the tags. */
void registry_list_tagged(struct registry_txn *t, const char *kind, struct bytes tag, struct bytes after,
                          registry_list_fn *fn, void *arg);
/* Like registry_list(), but faster, because FN gets the record as compact JSON. */
typedef bool registry_raw_fn(void *arg, struct bytes name, struct bytes record);
void registry_list_raw(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                       registry_raw_fn *fn, void *arg);
/* These read such a RECORD, in which no nested object may have the member FIELD. FIELD and VALUE, which is JSON, are
 * literals. The text is empty if it is missing, and is lent by RECORD or by the buffer SCRATCH. */
#define REGISTRY_RAW_HAS(record, field, value) \
	(registry_raw_find(record, BYTES_LIT("\"" field "\":" value)) < (record).n)
#define REGISTRY_RAW_TEXT(record, field, scratch) registry_raw_text(record, BYTES_LIT("\"" field "\":\""), scratch)
size_t registry_raw_find(struct bytes record, struct bytes opening);
struct bytes registry_raw_text(struct bytes record, struct bytes opening, struct buffer *scratch);

/* A copy of TEXT with a NUL, which belongs to T. */
const char *registry_copy(struct registry_txn *t, struct bytes text);
/* Copies the content of TEXT in the same way, and frees the buffer. */
const char *registry_adopt(struct registry_txn *t, struct buffer *text);
/* NAME in lower case, as most records are named. It lasts as long as T, and a NUL follows it. */
struct bytes registry_lower(struct registry_txn *t, struct bytes name);

/* True with WHY, which may be NULL, if a read has failed. A missing record then proves nothing. */
bool registry_has_failed(const struct registry_txn *t, struct fault *why);

/* What the caller will do with an answer. This decides how old a copy may be. */
enum registry_use {
	REGISTRY_TO_READ,    /* show or follow records: the copy has been complete at some time */
	REGISTRY_TO_ADMIT,   /* accept credentials: it is not behind, although it may be incomplete */
	REGISTRY_TO_REFUSE,  /* give a final answer because a record is missing: both */
	REGISTRY_TO_DESTROY, /* bounce mail, refuse a sender, or discard data: both, and the directory is connected */
};
/* The one way to turn reads into an answer. IS_FOUND is what the reads of T so far have shown. NOT_KNOWN_YET: one of
 * them has failed, or the copy was too old for USE when T began. */
enum certainty registry_certainty(const struct registry_txn *t, enum registry_use use, bool is_found);
/* Whether that is not NOT_KNOWN_YET. */
bool registry_is_certain(const struct registry_txn *t, enum registry_use use);

/* Decides one update. It may be called several times, so it must have no other effect than on T and on its results in
 * ARG. Return false with WHY to change nothing. */
typedef bool registry_update_fn(void *arg, struct registry_txn *t, struct fault *why);

/* These set the fields of a record, which json_get.h reads.
 * "", 0 and false remove the field. Bytes of TEXT that are not UTF-8 make the commit fail. */
void registry_set_text(json_t *record, const char *field, struct bytes text);
void registry_set_number(json_t *record, const char *field, uint64_t number);
void registry_set_flag(json_t *record, const char *field, bool flag);

#endif
