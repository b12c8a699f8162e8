/* move_removal.c - the mailboxes lose their names, many at a time. Then the user's subscriptions are removed, if the
 * INBOX has moved. If this member dies in between, the next one begins again.
 *
 * The move does not wait for more than the first messages to be removed, and leaves the others to move_purge.h. After a
 * move between partitions, clients are waiting too, so it leaves all of them. */
#include "move_removal.h"

#include <stdlib.h>

#include "alloc.h"
#include "inbox_audit.h"
#include "intent_batch.h"
#include "log.h"
#include "move_marker.h"
#include "move_source.h"
#include "names.h"
#include "option_words.h"
#include "registry.h"
#include "store.h"

#define MAILBOXES_AT_ONCE 1000
#define MAX_REMOVED_MESSAGES 1000

struct move_removal {
	struct backend *backend;
	char *job, *root, *user; /* USER: whose INBOX ROOT is; "": it is shared */
	user_part_fn *done;
	void *arg;
	size_t kept; /* the partition that they have moved to; PARTITION_NONE: they have left the server */
	uint64_t tenure;
	struct loop *loop;
	size_t shards_passed;
	bool is_unproven; /* the copy may have changes that the target lacks */
	size_t omissions;

	/* The step at hand. */
	size_t partition;
	struct arena arena;
	struct intent intent;
	struct member_request request;
	struct intent_batch batch;
	mailbox_id_t *ids; /* in the arena */
	size_t count, at;
	struct fault why;
	uint64_t mailboxes;
	size_t messages_left; /* that may still be removed here */
};

static void step(void *removal);

static void finish(struct move_removal *r, enum user_part_result result)
{
	user_part_fn *done = r->done;
	void *arg = r->arg;

	if (result == USER_PART_DONE)
		log_event(LOG_INFO, "backend.move.removed", LOG_STR("mbox", r->root),
		          LOG_U64("mailboxes", r->mailboxes));
	arena_fini(&r->arena);
	free(r->job);
	free(r->root);
	free(r->user);
	free(r);
	done(arg, result);
}

static void submit(struct move_removal *r, loop_fn *done)
{
	r->request = (struct member_request){
		.tenure = r->tenure, .intent = &r->intent, .arena = &r->arena, .done = done, .arg = r
	};
	backend_submit_moved(r->backend, r->partition, &r->request);
}

/* False: the part is over. */
static bool went_well(struct move_removal *r)
{
	enum store_result result = r->request.answer.result;

	if (result == STORE_OK || result == STORE_NO_MAILBOX)
		return true;
	if (result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", r->root),
		          LOG_STR("why", store_result_name(result)));
	finish(r, result == STORE_NOT_MASTER ? USER_PART_NOT_MASTER : USER_PART_LEFT);
	return false;
}

static void purge(struct move_removal *r);

static void purged(void *arg)
{
	struct move_removal *r = arg;

	if (!went_well(r))
		return;
	r->at += r->request.answer.at;
	r->messages_left -= r->request.answer.message_count;
	purge(r);
}

static void purge(struct move_removal *r)
{
	if (r->at == r->count || r->messages_left == 0) {
		step(r);
		return;
	}
	r->intent = (struct intent){ .op = INTENT_PURGE,
		                     .purge = { r->ids + r->at, r->count - r->at, r->messages_left } };
	submit(r, purged);
}

static void set_aside(void *arg)
{
	if (went_well(arg))
		purge(arg);
}

static void removed(void *arg)
{
	if (went_well(arg))
		step(arg);
}

/* Whether a copy of NAME may go, as the partition that it has moved to has it. */
static bool has_arrived(const struct move_removal *r, struct bytes name)
{
	struct store_view *v;
	struct mailbox m;
	struct fault why;
	bool has;

	if (r->kept == PARTITION_NONE)
		return true;
	v = store_view_open(r->backend->stores->stores[r->kept], &why);
	has = v != NULL && store_view_mailbox(v, name, &m, &why) == STORE_OK;
	store_view_close(&v);
	return has;
}

/* The next mailboxes below the root. False: there are none. */
static bool plan_mailboxes(struct move_removal *r, struct store_view *v)
{
	struct bytes root = bytes_of(r->root), name;
	struct bytes *names = arena_array(&r->arena, MAILBOXES_AT_ONCE, sizeof(*names));
	struct view_names it;
	mailbox_id_t id;

	r->ids = arena_array(&r->arena, MAILBOXES_AT_ONCE, sizeof(*r->ids));
	r->count = r->at = 0;
	store_view_names(v, root, &it);
	while (r->count < MAILBOXES_AT_ONCE && view_names_next(&it, &name, &id)) {
		if (!names_is_in_tree(name, root) || !has_arrived(r, name))
			continue;
		names[r->count] = arena_copy(&r->arena, name);
		r->ids[r->count++] = id;
	}
	view_names_end(&it);
	r->intent = (struct intent){ .op = INTENT_SET_ASIDE, .set_aside = { names, r->count, true } };
	return r->count > 0;
}

static void unsubscribed(void *arg)
{
	struct move_removal *r = arg;

	r->request.answer.result = r->batch.result;
	intent_batch_fini(&r->batch);
	removed(r);
}

/* False: there are none. */
static bool remove_subscriptions(struct move_removal *r, struct store_view *v)
{
	struct view_subscriptions it;
	struct bytes name;

	store_view_subscriptions(v, bytes_of(r->user), &it);
	while (r->batch.count < MAILBOXES_AT_ONCE && view_subscriptions_next(&it, &name))
		intent_batch_add(&r->batch, r->partition, INTENT_UNSUBSCRIBE)->subscribe =
			(struct intent_subscribe){ bytes_of(r->user), arena_copy(&r->batch.arena, name) };
	view_subscriptions_end(&it);
	if (r->batch.count == 0)
		return false;
	r->batch.tenure = r->tenure;
	r->batch.is_of_move = true;
	intent_batch_submit(&r->batch, r->backend, unsubscribed, r);
	return true;
}

static void copy_quarantined(void *arg, enum user_part_result result)
{
	struct move_removal *r = arg;

	r->is_unproven = false;
	if (result == USER_PART_DONE)
		step(r);
	else
		finish(r, result);
}

static void quarantine_copy(struct move_removal *r)
{
	struct registry_txn *t = registry_read();
	struct account owner;
	const bool has_owner = r->user[0] != '\0' && account_of_inbox(t, r->backend, bytes_of(r->root), &owner);
	const struct user_order order = { .from_root = bytes_of(r->root),
		                          .tenure = r->tenure,
		                          .is_only_copy = true,
		                          .quarantine = { "moved", has_owner ? owner.id : "",
		                                          entry_hash(bytes_of(r->job)) } };

	user_part_start(r->backend, &order, &r->omissions, copy_quarantined, r);
	registry_end(&t);
}

static void step(void *removal)
{
	struct move_removal *r = removal;
	struct store_view *v;

	arena_fini(&r->arena);
	if (r->partition == r->kept)
		r->partition++;
	if (r->partition == r->backend->stores->count) {
		finish(r, USER_PART_DONE);
		return;
	}
	if (r->kept == PARTITION_NONE && !move_source_has_left(r->backend->move_source, bytes_of(r->job))) {
		log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", r->root),
		          LOG_STR("why", "the names no longer belong to this move, so nothing more is removed"));
		finish(r, USER_PART_LEFT);
		return;
	}
	if (r->is_unproven) {
		quarantine_copy(r);
		return;
	}
	v = store_view_open(r->backend->stores->stores[r->partition], &r->why);
	if (v == NULL) {
		log_event(LOG_ERROR, "backend.user.unreadable", LOG_STR("user", r->root), LOG_FAULT(&r->why));
		finish(r, USER_PART_LEFT);
	} else if (plan_mailboxes(r, v)) {
		store_view_close(&v);
		r->mailboxes += r->count;
		submit(r, set_aside);
	} else if (r->user[0] != '\0' && has_arrived(r, bytes_of(r->root)) && remove_subscriptions(r, v)) {
		store_view_close(&v);
	} else {
		store_view_close(&v);
		r->partition++;
		step(r);
	}
}

/* Each shard was told to end the sessions of these mailboxes. One that has not come to that yet would tell its clients
 * that their messages are gone. */
static void pass_shards(void *removal)
{
	struct move_removal *r = removal;

	if (r->shards_passed < r->backend->shard_count)
		loop_post(r->backend->shards[r->shards_passed++].loop, pass_shards, r);
	else
		loop_post(r->loop, step, r);
}

static struct move_removal *new_removal(struct backend *b, struct bytes job, struct bytes root, size_t kept,
                                        user_part_fn *done, void *arg)
{
	const struct names names = names_of(b->cfg, BYTES_NONE, true);
	struct move_removal *r = must_calloc(1, sizeof(*r));
	struct buffer user = { 0 };

	if (names_is_user_root(root))
		(void)names_owner(&names, root, &user);
	r->backend = b;
	r->tenure = backend_tenure(b);
	r->kept = kept;
	r->messages_left = kept == PARTITION_NONE ? MAX_REMOVED_MESSAGES : 0;
	r->job = bytes_to_str(job);
	r->root = bytes_to_str(root);
	r->user = bytes_to_str(buffer_bytes(&user));
	r->done = done;
	r->arg = arg;
	r->loop = loop_current();
	buffer_fini(&user);
	return r;
}

void move_removal_start(struct backend *b, struct bytes job, struct bytes root, size_t kept, user_part_fn *done,
                        void *arg)
{
	pass_shards(new_removal(b, job, root, kept, done, arg));
}

/* Cyrus's copy has been compared with this one since the commit. */
void move_removal_start_checked(struct backend *b, const struct user_job_line *line, uint64_t tenure,
                                user_part_fn *done, void *arg)
{
	struct move_removal *r = new_removal(b, line->id, line->from, PARTITION_NONE, done, arg);

	r->tenure = tenure;
	r->is_unproven = option_words_find(line->options, "foreign").n == 0 && !move_tree_is_absent(b, line->from) &&
	                 !move_source_is_unchanged(b->move_source, move_marker_job(line->id, line->options),
	                                           line->attempt);
	pass_shards(r);
}
