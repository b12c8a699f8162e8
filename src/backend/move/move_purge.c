/* move_purge.c - purges one partition after the other, a few hundred messages in each turn of the writer. */
#include "move_purge.h"

#define MAX_PURGED_MAILBOXES 1000
#define MAX_PURGED_MESSAGES 200

static bool purge_stale_copies_of(struct task *t, size_t partition)
{
	for (;;) {
		struct store_view *v = store_view_open(t->backend->stores->stores[partition], &t->why);
		mailbox_id_t ids[MAX_PURGED_MAILBOXES];
		size_t count;

		if (v == NULL)
			return false;
		count = store_view_stale_copies(v, ids, MAX_PURGED_MAILBOXES);
		store_view_close(&v);
		if (count == 0)
			return true;
		for (size_t at = 0; at < count;) {
			const struct intent in = { .op = INTENT_PURGE,
				                   .purge = { ids + at, count - at, MAX_PURGED_MESSAGES } };
			const struct intent_answer answer = task_commit(t, partition, in);

			if (answer.result != STORE_OK)
				return false;
			at += answer.at;
		}
	}
}

static bool purge_stale_copies(struct task *t)
{
	bool ok = true;

	t->is_of_move = true;
	for (size_t i = 0; i < t->backend->stores->count; i++)
		ok = purge_stale_copies_of(t, i) && ok;
	return ok;
}

struct background_job move_purge = { .name = "move-purge", .run = purge_stale_copies, .on_new_term = true };
