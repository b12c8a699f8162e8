/* text_cache.h - the results of conversions, in PARTITION/search/attachments (docs/internals/formats.md).
 *
 * An entry has an *owner*: the message for which it was made. It is erased when that message is gone, so it never
 * outlives all messages that have the attachment. For the others, the attachment is then converted again.
 *
 * Any thread that may wait for a disk. */
#ifndef ROOST_CONVERTER_TEXT_CACHE_H
#define ROOST_CONVERTER_TEXT_CACHE_H

#include <pthread.h>
#include <stdatomic.h>

#include "body.h"
#include "buffer.h"
#include "fault.h"

struct text_key {
	char hex[65]; /* SHA-256 */
};

struct text_entry {
	uint64_t timeout_s, memory; /* the limits under which the conversion failed; 0: it succeeded */
	uint64_t interruptions;     /* attempts in a row that were interrupted; 0: the last one was not */
	int64_t written_s;          /* the time of its file; set by text_cache_get() */
	struct buffer text;
};

struct text_cache {
	struct store *store;
	char *dir;
	uint64_t signature;   /* of the converter. Entries that were made with another have no owner */
	pthread_mutex_t lock; /* held while an entry is added or removed */
};

void text_cache_init(struct text_cache *c, struct store *store, const char *partition_dir, uint64_t signature);
void text_cache_fini(struct text_cache *c);

void text_entry_encode(const struct text_entry *e, struct buffer *to);
/* False: FILE is damaged, or its text has more than MAX bytes. */
bool text_entry_decode(struct bytes file, size_t max, struct text_entry *e);

/* False: the entry is missing or damaged. */
bool text_cache_get(struct text_cache *c, const struct text_key *key, size_t max, struct text_entry *e);
/* Add or replace an entry, unless OWNER is gone already. False with WHY: it cannot be written. */
bool text_cache_put(struct text_cache *c, const struct text_key *key, const struct body_handle *owner,
                    const struct text_entry *e, struct fault *why);
/* Durably remove the entries whose owner is gone, or ALL. False with WHY: it has failed or was cancelled. */
bool text_cache_sweep(struct text_cache *c, bool all, const atomic_bool *is_cancelled, struct fault *why);

#endif
