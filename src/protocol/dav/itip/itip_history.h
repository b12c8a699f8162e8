/* itip_history.h - what a user has received about one event from one party, so that repeated and late messages are
 * recognized even after the event has been deleted. Pure. */
#ifndef ROOST_PROTOCOL_DAV_ITIP_HISTORY_H
#define ROOST_PROTOCOL_DAV_ITIP_HISTORY_H

#include "arena.h"
#include "buffer.h"

/* In place of a recurrence id: the master, or the complete event. */
#define ITIP_MASTER INT64_MIN

/* Histories are stored together in pages, which forget their oldest entries. */
#define ITIP_PAGE_ENTRIES 64

/* The numbers are stored. */
enum itip_entry_kind {
	ITIP_UPDATED = 1, /* by a REQUEST or a REPLY */
	ITIP_CANCELLED,
	ITIP_DELETED, /* by the user */
	ITIP_SEEN,    /* INSTANCE is the hash of a delivery's id */
};

struct itip_entry {
	enum itip_entry_kind kind;
	int64_t instance;
	uint32_t sequence;
	int64_t stamp;
};

/* Starts as { 0 }. The oldest entry is first. */
struct itip_history {
	struct itip_entry *at;
	size_t count, cap;
	bool has_changed;
};

/* NULL: there is none. It is valid until H changes. */
const struct itip_entry *itip_history_find(const struct itip_history *h, enum itip_entry_kind kind, int64_t instance);
void itip_history_remove(struct itip_history *h, enum itip_entry_kind kind, int64_t instance);
/* E replaces the entry of its kind and instance. Beyond ITIP_PAGE_ENTRIES the oldest of an instance is dropped. */
void itip_history_add(struct itip_history *h, struct itip_entry e, struct arena *a);

/* The history with KEY in PAGE. */
struct itip_history itip_history_read(struct bytes page, uint64_t key, struct arena *a);
/* Append PAGE with H as the history of KEY. */
void itip_history_write(struct buffer *to, struct bytes page, uint64_t key, const struct itip_history *h);

#endif
