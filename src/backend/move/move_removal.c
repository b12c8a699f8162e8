/* move_removal.c - the mailboxes lose their names, many at a time. Then the user's subscriptions are removed, if the
 * INBOX has moved. If this member dies in between, the next one begins again.
 *
 * The move does not wait for more than the first messages to be removed, and leaves the others to move_purge.h. After a
 * move between partitions, clients are waiting too, so it leaves all of them. */
#include "move_removal.h"

#include <stdlib.h>
#include <string.h>

#include "account_history.h"
#include "alloc.h"
#include "log.h"
#include "mailbox_tree.h"
#include "move_marker.h"
#include "move_source.h"
#include "names.h"
#include "option_words.h"
#include "registry.h"
#include "store.h"
#include "view_find.h"

#define MAILBOXES_AT_ONCE 1000
#define MAX_REMOVED_MESSAGES 1000

struct move_removal {
	struct backend *backend;
	char *job, *root, *user; /* USER: whose INBOX ROOT is; "": it is shared */
	user_part_fn *done;
	void *arg;
	size_t kept;      /* the partition that they have moved to; PARTITION_NONE: they have left the server */
	bool is_unproven; /* the copy may have changes that the target lacks */
	uint64_t mailboxes;
	size_t messages_left; /* that may still be removed here */
	enum user_part_result result;
};

/* Without the job, the names may have been given to other mailboxes. */
static bool may_remove_copy(void *arg)
{
	const struct move_removal *r = arg;

	if (r->kept != PARTITION_NONE || move_source_has_left(r->backend->move_source, bytes_of(r->job)))
		return true;
	log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", r->root),
	          LOG_STR("why", "the names no longer belong to this move, so nothing more is removed"));
	return false;
}

static bool check_removal_result(struct move_removal *r, enum store_result result)
{
	if (result == STORE_OK || result == STORE_NO_MAILBOX)
		return true;
	if (result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", r->root),
		          LOG_STR("why", store_result_name(result)));
	r->result = result == STORE_NOT_MASTER ? USER_PART_NOT_MASTER : USER_PART_LEFT;
	return false;
}

/* Whether a copy of NAME may go, as the partition that it has moved to has it. */
static bool has_arrived(const struct move_removal *r, struct bytes name)
{
	struct store_view *v;
	struct mailbox m;
	bool has;

	if (r->kept == PARTITION_NONE)
		return true;
	v = store_view_open(r->backend->stores->stores[r->kept], NULL);
	has = v != NULL && store_view_mailbox(v, name, &m, NULL) == STORE_OK;
	store_view_close(&v);
	return has;
}

/* Add the intent that takes the names from the next mailboxes of the tree. Returns their number. */
static size_t plan_set_aside(const struct move_removal *r, struct store_view *v, size_t partition,
                             struct intent_batch *batch, mailbox_id_t ids_r[MAILBOXES_AT_ONCE])
{
	struct bytes root = bytes_of(r->root), name;
	struct bytes *names = arena_array(&batch->arena, MAILBOXES_AT_ONCE, sizeof(*names));
	struct view_names it;
	size_t count = 0;

	store_view_tree(v, root, &it);
	while (count < MAILBOXES_AT_ONCE && view_names_next(&it, &name, &ids_r[count])) {
		if (has_arrived(r, name))
			names[count++] = arena_copy(&batch->arena, name);
	}
	view_names_end(&it);
	if (count > 0)
		intent_batch_add(batch, partition, INTENT_SET_ASIDE)->set_aside =
			(struct intent_set_aside){ names, count, true };
	return count;
}

static void plan_unsubscriptions(const struct move_removal *r, struct store_view *v, size_t partition,
                                 struct intent_batch *batch)
{
	struct view_subscriptions it;
	struct bytes name;

	store_view_subscriptions(v, bytes_of(r->user), &it);
	while (batch->count < MAILBOXES_AT_ONCE && view_subscriptions_next(&it, &name))
		intent_batch_add(batch, partition, INTENT_UNSUBSCRIBE)->subscribe =
			(struct intent_subscribe){ bytes_of(r->user), arena_copy(&batch->arena, name) };
	view_subscriptions_end(&it);
}

static bool purge_first_messages(struct task *t, struct move_removal *r, size_t partition, const mailbox_id_t *ids,
                                 size_t count)
{
	for (size_t at = 0; at < count && r->messages_left > 0;) {
		const struct intent in = { .op = INTENT_PURGE, .purge = { ids + at, count - at, r->messages_left } };
		const struct intent_answer answer = task_commit(t, partition, in);

		if (!check_removal_result(r, answer.result))
			return false;
		at += answer.at;
		r->messages_left -= answer.message_count;
	}
	return true;
}

/* Returns whether to continue with this partition. */
static bool remove_some_of_copy(struct task *t, struct move_removal *r, size_t partition)
{
	struct store_view *v = store_view_open(r->backend->stores->stores[partition], &t->why);
	struct intent_batch batch = { 0 };
	mailbox_id_t ids[MAILBOXES_AT_ONCE];
	size_t count;
	bool has_more;

	if (v == NULL) {
		log_event(LOG_ERROR, "backend.user.unreadable", LOG_STR("user", r->root), LOG_FAULT(&t->why));
		r->result = USER_PART_LEFT;
		return false;
	}
	count = plan_set_aside(r, v, partition, &batch, ids);
	if (count == 0 && r->user[0] != '\0' && has_arrived(r, bytes_of(r->root)))
		plan_unsubscriptions(r, v, partition, &batch);
	store_view_close(&v);
	r->mailboxes += count;
	has_more = batch.count > 0 && check_removal_result(r, task_submit(t, &batch)) &&
	           purge_first_messages(t, r, partition, ids, count);
	intent_batch_fini(&batch);
	return has_more;
}

static enum user_part_result quarantine_copy(struct task *t, const struct move_removal *r)
{
	char id[ACCOUNT_ID_LENGTH + 1] = "";
	const struct user_order order = { .from_root = bytes_of(r->root),
		                          .is_only_copy = true,
		                          .quarantine = { "moved", id, entry_hash(bytes_of(r->job)) } };
	struct registry_txn *txn = registry_read();
	struct account owner;
	size_t omissions = 0;

	if (r->user[0] != '\0' && history_holder(txn, r->backend->cfg, order.from_root, &owner))
		memcpy(id, owner.id, ACCOUNT_ID_LENGTH);
	registry_end(&txn);
	return user_part_run(t, &order, &omissions);
}

static void remove_copy(struct task *t, void *arg)
{
	struct move_removal *r = arg;
	struct completion passed;

	/* Each shard has been asked to end the sessions of these mailboxes. One that has not done that yet would report
	 * to its clients that their messages are gone. */
	for (size_t i = 0; i < r->backend->shard_count; i++)
		loop_wait(r->backend->shards[i].loop, completion_signal, &passed, &passed);
	t->is_of_move = true;
	t->precondition = may_remove_copy;
	r->result = !may_remove_copy(r) ? USER_PART_LEFT : r->is_unproven ? quarantine_copy(t, r) : USER_PART_DONE;
	for (size_t i = 0; r->result == USER_PART_DONE && i < r->backend->stores->count; i++) {
		while (i != r->kept && remove_some_of_copy(t, r, i))
			continue;
	}
}

static void end_removal(void *arg)
{
	struct move_removal *r = arg;

	if (r->result == USER_PART_DONE && !may_remove_copy(r))
		r->result = USER_PART_LEFT;
	if (r->result == USER_PART_DONE)
		log_event(LOG_INFO, "backend.move.removed", LOG_STR("mbox", r->root),
		          LOG_U64("mailboxes", r->mailboxes));
	r->done(r->arg, r->result);
	free(r->job);
	free(r->root);
	free(r->user);
	free(r);
}

static struct move_removal *new_removal(struct backend *b, struct bytes job, struct bytes root, size_t kept,
                                        user_part_fn *done, void *arg)
{
	struct move_removal *r = must_calloc(1, sizeof(*r));

	r->backend = b;
	r->kept = kept;
	r->messages_left = kept == PARTITION_NONE ? MAX_REMOVED_MESSAGES : 0;
	r->job = bytes_to_str(job);
	r->root = bytes_to_str(root);
	r->user = mailbox_tree_user(root);
	r->done = done;
	r->arg = arg;
	return r;
}

void move_removal_start(struct backend *b, struct bytes job, struct bytes root, size_t kept, user_part_fn *done,
                        void *arg)
{
	task_start(b, "move-removal", backend_tenure(b), remove_copy, end_removal,
	           new_removal(b, job, root, kept, done, arg));
}

/* Cyrus's copy has been compared with this one since the commit. */
void move_removal_start_checked(struct backend *b, const struct user_job_line *line, uint64_t tenure,
                                user_part_fn *done, void *arg)
{
	struct move_removal *r = new_removal(b, line->id, line->from, PARTITION_NONE, done, arg);

	r->is_unproven = option_words_find(line->options, "foreign").n == 0 && !move_tree_is_absent(b, line->from) &&
	                 !move_source_is_unchanged(b->move_source, move_marker_job(line->id, line->options),
	                                           line->attempt);
	task_start(b, "move-removal", tenure, remove_copy, end_removal, r);
}
