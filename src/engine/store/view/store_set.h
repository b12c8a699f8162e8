/* store_set.h - the partitions of a server, read as one.
 *
 * A view of the set (store_view.h) has the mailboxes of all. Its ids of mailboxes and bodies are *tagged*: their high
 * bits are the partition's number, which is 0 for the first. Tags mean something in this process only. A single store,
 * its views and its intents know nothing of them.
 *
 * A user's subscriptions are on the partition of his INBOX; without an INBOX they are on the first one. All attributes
 * of the server are on the first one: a move does not carry them. */
#ifndef ROOST_STORE_STORE_SET_H
#define ROOST_STORE_STORE_SET_H

#include <stdatomic.h>

#include "config.h"
#include "store_types.h"

#define PARTITIONS_MAX 32
#define PARTITION_NONE SIZE_MAX
#define TAG_SHIFT 56

struct store_view;

/* All is lent. */
struct store_set {
	size_t count;
	struct store *stores[PARTITIONS_MAX];
	const char *names[PARTITIONS_MAX];
	const struct config *config; /* says how INBOXes are named */
	/* Raised when mailboxes have their names on another partition, before they lose them on the old one: no view is
	 * of the new one before and of the old one after. */
	atomic_uint moves;
};

static inline uint64_t tagged(size_t partition, uint64_t id)
{
	return id == 0 ? 0 : (uint64_t)partition << TAG_SHIFT | id;
}

static inline uint64_t untagged(uint64_t id)
{
	return id & ((1ull << TAG_SHIFT) - 1);
}

static inline size_t partition_of(uint64_t id)
{
	return (size_t)(id >> TAG_SHIFT);
}

/* As store_view_open(). Its LSN and epoch, and what reads whole tables, are the first partition's. Any thread, as all.
 */
struct store_view *store_set_view(struct store_set *set, struct fault *why);
/* The number of the partition NAME, or PARTITION_NONE. */
size_t store_set_find(const struct store_set *set, struct bytes name);
/* The lowest format level of all. */
uint64_t store_set_level(const struct store_set *set);

/* The partition of the mailbox NAME, or PARTITION_NONE. */
size_t store_view_partition(struct store_view *v, struct bytes name);
/* The same among the partitions whose number is above AFTER. */
size_t store_view_partition_after(struct store_view *v, size_t after, struct bytes name);
/* That of NAME, else of the nearest mailbox above it, else of the first one below it; or PARTITION_NONE. */
size_t store_view_partition_near(struct store_view *v, struct bytes name);
/* A bit for each partition that has ROOT, or a mailbox below it. */
uint32_t store_view_partitions_below(struct store_view *v, struct bytes root);
/* Where USER's subscriptions are. */
size_t store_view_home(struct store_view *v, struct bytes user);
/* The partition that has the answer to ID; the first if none has. */
size_t store_view_partition_of_operation(struct store_view *v, const struct operation_id *id);
/* The set's MOVES when V was opened. */
unsigned store_view_moves(const struct store_view *v);
/* Whether MAILBOX is the copy that a move has left behind. */
bool store_view_is_stale(struct store_view *v, mailbox_id_t mailbox);
/* List the first MAX such mailboxes, and return their number. */
size_t store_view_stale_copies(struct store_view *v, mailbox_id_t *ids_r, size_t max);
/* The highest UIDVALIDITY that any partition has given. */
uint32_t store_view_last_uidvalidity(struct store_view *v);

/* The part of V for that partition, whose LSN and epoch it has; for PARTITION_NONE the first. V owns it. */
struct store_view *view_numbered(struct store_view *v, size_t partition);
/* The set that V is a view of; NULL: it is a view of one store. */
const struct store_set *store_view_set(const struct store_view *v);

#endif
