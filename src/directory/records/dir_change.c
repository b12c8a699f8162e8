/* dir_change.c - changes, and their decision on a view of the records. */
#include "dir_change_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "frontend_list.h"
#include "location.h"
#include "node_table.h"

struct dir_change *change_new(enum dir_change_kind kind)
{
	struct dir_change *c = must_calloc(1, sizeof(*c));

	c->kind = kind;
	return c;
}

void change_free(struct dir_change **cp)
{
	struct dir_change *c = *cp;

	if (c == NULL)
		return;
	*cp = NULL;
	arena_fini(&c->arena);
	free(c);
}

void change_free_chain(struct dir_change *first)
{
	while (first != NULL) {
		struct dir_change *c = first;

		first = c->next;
		change_free(&c);
	}
}

static struct record copy_record(struct arena *a, const struct record *r)
{
	return (struct record){ r->state, arena_copy(a, r->location), arena_copy(a, r->acl) };
}

static struct term copy_term(struct arena *a, const struct term *r)
{
	return (struct term){ r->epoch,      arena_copy(a, r->master),     arena_copy(a, r->in_sync),
		              r->is_awaited, arena_copy(a, r->partitions), r->held_epoch };
}

static bool is_other_server(struct bytes a, struct bytes b)
{
	return !bytes_equal_nocase(bytes_sub(a, 0, bytes_find(a, '!')), bytes_sub(b, 0, bytes_find(b, '!')));
}

struct dir_change *change_of_record(struct bytes name, const struct record *before, const struct record *after)
{
	struct dir_change *c = change_new(CHANGE_RECORD);

	c->name = arena_copy(&c->arena, name);
	c->before = copy_record(&c->arena, before);
	c->after = copy_record(&c->arena, after);
	c->is_ok = c->is_changed = true;
	c->text = "";
	c->is_move = before->state == RECORD_ACTIVE && after->state == RECORD_ACTIVE &&
	             is_other_server(before->location, after->location);
	return c;
}

struct dir_change *change_of_term(struct bytes server, const struct term *term)
{
	struct dir_change *c = change_new(CHANGE_TERM);

	c->server = arena_copy(&c->arena, server);
	c->term = copy_term(&c->arena, term);
	c->is_ok = c->is_changed = true;
	c->text = "";
	return c;
}

struct dir_change *change_of_job(const struct job *job)
{
	struct dir_change *c = change_new(CHANGE_JOB);

	c->job = job_copy(&c->arena, job);
	c->is_ok = c->is_changed = true;
	c->text = "";
	return c;
}

void change_refuse(struct dir_change *c, const char *text)
{
	c->is_ok = c->is_changed = c->is_move = c->is_ignored = c->is_not_master = false;
	c->text = text;
}

void change_refuse_member(struct dir_change *c)
{
	change_refuse(c, MUPDATE_NOT_MASTER);
	c->is_not_master = true;
}

enum kv_result change_may_write(const struct dir_view *v, void *at, const struct dir_change *c, bool *may_r)
{
	struct term term;
	enum kv_result result;

	*may_r = true;
	if (c->member.n == 0)
		return KV_OK;
	result = v->get_term(at, c->server, &term);
	if (result == KV_OK)
		*may_r = bytes_equal(term.master, c->member);
	return result;
}

/* Whether NOW is what C asked for, where the state table has another answer for who asks again. */
static bool is_done(const struct dir_change *c, const struct record *now)
{
	if (c->command == RECORD_DEACTIVATE)
		return now->state == RECORD_RESERVED && bytes_equal(now->location, c->location);
	return c->command == RECORD_DELETE && now->state == RECORD_NONE;
}

static enum kv_result decide_record(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct record now;
	struct record_change decided;
	struct bytes deleted_by = BYTES_NONE;
	bool may;
	enum kv_result result = change_may_write(v, at, c, &may);

	if (result != KV_OK)
		return result;
	if (!may && c->has_joined) {
		change_refuse_member(c);
		return KV_OK;
	}
	if (!may) {
		/* It only repeats, perhaps late, what its master has done, and would try again for ever. */
		c->is_ok = c->is_ignored = true;
		c->text = "done";
		return KV_OK;
	}
	result = v->get_record(at, c->name, &now);
	if (result == KV_OK && c->command == RECORD_DELETE && now.state == RECORD_NONE)
		result = v->get_deleted_by(at, c->name, &deleted_by);
	if (result == KV_OK && ((c->command == RECORD_RESERVE && now.state == RECORD_NONE) ||
	                        (c->command == RECORD_ACTIVATE && now.state != RECORD_ACTIVE))) {
		result = change_check_jobs(v, at, c, &may);
		if (result == KV_OK && !may)
			return KV_OK;
	}
	if (result != KV_OK)
		return result;
	decided = record_decide(c->command, &now, c->location, c->acl, deleted_by, c->server);
	c->is_ok = decided.is_ok || (c->may_be_done && is_done(c, &now));
	c->text = decided.is_ok || !c->is_ok ? decided.text : "done";
	/* What the decision borrows from the view ends with the put. */
	if (decided.is_changed || !c->is_ok)
		c->before = (struct record){ now.state, arena_copy(&c->arena, now.location), BYTES_NONE };
	if (!decided.is_changed)
		return KV_OK;
	c->is_changed = true;
	c->is_move = decided.is_move;
	c->after = copy_record(&c->arena, &decided.next);
	return v->put_record(at, c->name, &c->after,
	                     bytes_sub(c->before.location, 0, bytes_find(c->before.location, '!')));
}

static bool is_same(const struct term *a, const struct term *b)
{
	return bytes_equal(a->master, b->master) && bytes_equal(a->in_sync, b->in_sync);
}

static enum kv_result decide_term(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct term now, next = c->wanted;
	const char *refusal = NULL;
	enum kv_result result = v->get_term(at, c->server, &now);

	if (result != KV_OK)
		return result;
	c->term = copy_term(&c->arena, &now);
	if (c->kind == CHANGE_TERM && c->may_be_done && now.epoch == c->asked_epoch + 1 && is_same(&now, &c->wanted)) {
		c->is_ok = true;
		c->text = "done";
		return KV_OK;
	}
	if (c->kind == CHANGE_TERM)
		refusal = term_refusal(&now, c->member, c->asked_epoch, c->wanted.master, c->wanted.in_sync);
	else if (c->kind == CHANGE_FIRST_TERM && (now.epoch >= next.epoch || now.held_epoch != next.held_epoch))
		refusal = "the server has a configuration";
	if (refusal != NULL) {
		change_refuse(c, arena_printf(&c->arena, "%s: epoch is %llu", refusal, (unsigned long long)now.epoch));
		return KV_OK;
	}
	if (c->kind != CHANGE_FIRST_TERM) {
		next.epoch = now.epoch + 1;
		next.partitions = c->term.partitions;
	}
	next.is_awaited = now.is_awaited;
	next.held_epoch = 0;
	c->is_ok = true;
	c->is_changed = true;
	c->text = "done";
	c->term = next;
	return v->put_term(at, c->server, &next);
}

/* Whether the server's list is complete, which only its master can say, or who is nobody's member. */
static enum kv_result decide_awaited(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct term now;
	enum kv_result result = v->get_term(at, c->server, &now);

	if (result != KV_OK)
		return result;
	c->term = copy_term(&c->arena, &now);
	if (c->kind == CHANGE_TOLD && c->member.n > 0 && !bytes_equal(now.master, c->member)) {
		change_refuse_member(c);
		return KV_OK;
	}
	c->is_ok = true;
	c->text = "done";
	if (c->is_for_new && now.epoch > 0)
		return KV_OK;
	c->term.is_awaited = c->kind == CHANGE_AWAIT;
	if (c->term.is_awaited == now.is_awaited)
		return KV_OK;
	c->is_changed = true;
	return v->put_term(at, c->server, &c->term);
}

static enum kv_result decide_hold(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct term now;
	enum kv_result result = v->get_term(at, c->server, &now);
	uint64_t epoch;

	c->is_old = false;
	if (result != KV_OK)
		return result;
	c->is_ok = true;
	c->text = "";
	epoch = c->wanted.epoch != 0 ? c->wanted.epoch : now.epoch;
	if (now.epoch == 0 || epoch <= now.held_epoch || (c->wanted.epoch != 0 && !term_is_behind(&now, &c->wanted)))
		return KV_OK;
	c->term = copy_term(&c->arena, &now);
	c->term.held_epoch = epoch;
	c->is_old = c->wanted.epoch != 0;
	c->is_changed = true;
	return v->put_term(at, c->server, &c->term);
}

static enum kv_result decide_partition(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct term now;
	struct buffer words = { 0 };
	enum kv_result result = v->get_term(at, c->server, &now);

	if (result != KV_OK)
		return result;
	c->is_ok = true;
	c->text = "";
	c->verdict = partition_claim_decide(&now, &c->claim, &c->is_old);
	c->term = copy_term(&c->arena, &now);
	/* Until a server has a configuration there is nothing to note it in. */
	if (c->verdict != CLAIM_GRANTED || now.epoch == 0 ||
	    bytes_equal(partition_words_find(now.partitions, c->claim.member), partition_noted(c->claim.partition)))
		return KV_OK;
	/* A record that is behind must not catch up in this way. The end of a hold raises the epoch anyway. */
	if (now.held_epoch == 0 && c->claim.epoch <= now.epoch &&
	    partition_is_other(partition_words_find(now.partitions, c->claim.member), c->claim.partition))
		c->term.epoch++;
	partition_words_set(&words, c->term.partitions, c->claim.member, partition_noted(c->claim.partition));
	c->term.partitions = arena_adopt(&c->arena, &words);
	c->is_changed = true;
	return v->put_term(at, c->server, &c->term);
}

static enum kv_result decide_frontend(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct buffer next = { 0 };
	struct bytes now;
	enum kv_result result = v->get_frontends(at, &now);

	if (result != KV_OK)
		return result;
	frontend_list_edit(&next, now, c->name, c->command == RECORD_DELETE ? NULL : &c->location,
	                   NODE_TABLE_FRONTS_MAX);
	c->is_ok = true;
	c->text = "done";
	c->is_changed = !bytes_equal(now, buffer_bytes(&next));
	if (c->is_changed)
		result = v->put_frontends(at, buffer_bytes(&next));
	buffer_fini(&next);
	return result;
}

static enum kv_result decide_nothing(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct record now;
	enum kv_result result = v->get_record(at, c->name, &now);

	if (result == KV_OK)
		c->after = copy_record(&c->arena, &now);
	c->is_ok = true;
	c->text = "Search completed";
	return result;
}

enum kv_result change_decide(const struct dir_view *v, void *at, struct dir_change *c)
{
	c->is_ok = c->is_changed = c->is_move = c->is_ignored = c->is_not_master = false;
	if (c->kind == CHANGE_NONE)
		return decide_nothing(v, at, c);
	if (c->kind == CHANGE_AWAIT || c->kind == CHANGE_TOLD)
		return decide_awaited(v, at, c);
	if (c->kind == CHANGE_HOLD)
		return decide_hold(v, at, c);
	if (c->kind == CHANGE_PARTITION)
		return decide_partition(v, at, c);
	if (c->kind == CHANGE_FRONTEND)
		return decide_frontend(v, at, c);
	if (c->kind == CHANGE_JOB)
		return change_decide_job(v, at, c);
	if (c->kind == CHANGE_JOB_DONE)
		return change_decide_job_done(v, at, c);
	if (c->kind >= CHANGE_MOVE_STATE)
		return change_decide_move(v, at, c);
	return c->kind == CHANGE_RECORD ? decide_record(v, at, c) : decide_term(v, at, c);
}
