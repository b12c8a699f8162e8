/* dir_change_move.c - mailboxes move from one server to another: each step as far as the records decide it.
 *
 * The commit changes the job's record, and is made once: the attempt and the epoch with which the target asks are those
 * in which the source was frozen. A source that changes the mailboxes again has begun the next attempt before, or is
 * another master, whose term has another epoch. So of a commit and a thaw only one is granted. The mailboxes' rows
 * follow one by one; whoever finds the job moved and a row at the source can go on. */
#include "dir_change_private.h"

#include "job_note.h"
#include "location.h"
#include "mailbox_type.h"

/* The target tells how far it is. Nobody waits for the answer, and old news change nothing that matters. */
static enum kv_result tell_state(const struct dir_view *v, void *at, struct dir_change *c, struct job *now)
{
	c->is_ok = true;
	c->text = "done";
	if (now->id.n == 0 || now->move.is_moved)
		return KV_OK;
	now->move.copied = c->said.copied;
	now->move.total = c->said.total;
	now->move.note = c->said.note;
	return change_put_job(v, at, c, now);
}

/* Cyrus has lost its copy, and the source still has its own: the job becomes a move the other way that is made. */
static enum kv_result take_back(const struct dir_view *v, void *at, struct dir_change *c, struct job *now)
{
	const struct job_move was = now->move;

	if (!was.is_moved || !bytes_has_word(now->missing, was.target)) {
		change_refuse(c, "there is nothing to take back");
		return KV_OK;
	}
	now->move.source = was.target;
	now->move.target = now->missing = was.source;
	now->move.location = c->said.location;
	now->move.note = BYTES_LIT("Cyrus has lost its copy, so the move was taken back");
	now->options = BYTES_LIT("back=1");
	return change_put_job(v, at, c, now);
}

static enum kv_result commit(const struct dir_view *v, void *at, struct dir_change *c, struct job *now)
{
	struct term source;
	enum kv_result result = v->get_term(at, now->move.source, &source);

	if (result != KV_OK)
		return result;
	if (now->id.n == 0) {
		change_refuse(c, "[XOVER] there is no such move any more");
	} else if (job_is_foreign(now) && job_leaves(now, c->said.location)) {
		result = take_back(v, at, c, now);
	} else if (now->move.is_moved) {
		c->is_ok = true; /* asked for again */
	} else if (job_leaves(now, c->said.location)) {
		change_refuse(c, "that is another partition than the one that was asked for");
	} else if (now->move.attempt != c->said.attempt) {
		change_refuse(c, "[XAGAIN] the source has changed the mailboxes since");
	} else if (source.epoch != c->asked_epoch) {
		change_refuse(c, "[XAGAIN] the source has another term since");
	} else {
		now->move.is_moved = true;
		now->move.location = c->said.location;
		if (!bytes_starts(now->move.note, BYTES_LIT(JOB_NOTE_DAMAGED)))
			now->move.note = BYTES_NONE;
		result = change_put_job(v, at, c, now);
	}
	if (c->is_ok)
		c->text = "moved";
	return result;
}

/* Whether the source may change the mailboxes again. If the job is not on record, the directory may have been lost. The
 * account then decides, or else the mailbox's record. */
static enum kv_result thaw(const struct dir_view *v, void *at, struct dir_change *c, struct job *now)
{
	struct record record = { .state = RECORD_NONE };
	enum kv_result result = now->id.n > 0 ? KV_OK : v->get_record(at, c->job.from, &record);
	bool is_elsewhere = !c->is_home && record.state != RECORD_NONE &&
	                    !location_same_server(location_of(record.location).server, c->server);

	if (result != KV_OK)
		return result;
	if (now->move.is_moved || is_elsewhere) {
		change_refuse(c, "[XMOVED] the mailboxes are another server's");
		return KV_OK;
	}
	if (now->id.n > 0 && now->move.attempt <= c->said.attempt) {
		now->move.attempt = c->said.attempt + 1;
		result = change_put_job(v, at, c, now);
	}
	c->is_ok = true;
	c->text = "done";
	return result;
}

static enum kv_result cancel(const struct dir_view *v, void *at, struct dir_change *c, struct job *now)
{
	if (now->move.is_moved) {
		change_refuse(c, "[XMOVED] all is moved already");
		return KV_OK;
	}
	c->is_ok = true;
	c->text = "done";
	if (now->id.n == 0)
		return KV_OK;
	now->missing = BYTES_NONE;
	return change_put_job(v, at, c, now);
}

static enum kv_result move_row(const struct dir_view *v, void *at, struct dir_change *c, const struct job *now)
{
	struct record row;
	enum kv_result result = v->get_record(at, c->name, &row);

	c->is_ok = true;
	c->text = "";
	if (result != KV_OK || !now->move.is_moved || row.state == RECORD_NONE || !job_leaves(now, row.location))
		return result;
	c->is_changed = true;
	c->is_move = row.state == RECORD_ACTIVE;
	c->before = (struct record){ row.state, arena_copy(&c->arena, row.location), BYTES_NONE };
	c->after = (struct record){ row.state, arena_copy(&c->arena, now->move.location),
		                    arena_copy(&c->arena, job_is_foreign(now) ? acl_entries(row.acl) : row.acl) };
	return v->put_record(at, c->name, &c->after, BYTES_NONE);
}

/* Whether C's member is of the move's server that may say this; administrators may where there is no member. */
static bool is_partner(const struct dir_change *c, const struct job *now)
{
	if (c->server.n == 0 || now->id.n == 0)
		return true;
	if (job_is_foreign(now))
		return bytes_equal(c->server, now->move.source);
	return (c->kind != CHANGE_MOVE_THAW && bytes_equal(c->server, now->move.target)) ||
	       ((c->kind == CHANGE_MOVE_THAW || c->kind == CHANGE_MOVE_CANCEL) &&
	        bytes_equal(c->server, now->move.source));
}

/* Administrators and earlier releases name no attempt when they report progress or give up. The thaw of an earlier
 * attempt has been granted already. */
static bool is_of_earlier_attempt(const struct dir_change *c, const struct job *now)
{
	return c->kind != CHANGE_MOVE_THAW && c->said.attempt != 0 && c->said.attempt < now->move.attempt;
}

enum kv_result change_decide_move(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct job now;
	bool may;
	enum kv_result result = change_may_write(v, at, c, &may);

	if (result == KV_OK && !may) {
		change_refuse_member(c);
		return KV_OK;
	}
	if (result == KV_OK)
		result = v->get_job(at, job_scope_of(c->job.from), &now);
	if (result != KV_OK)
		return result;
	if (!job_is_move(&now) || !bytes_equal(now.id, c->job.id))
		now = (struct job){ .id = BYTES_NONE };
	/* What it borrows from the view ends with the next read. */
	now = job_copy(&c->arena, &now);
	if (!is_partner(c, &now)) {
		change_refuse(c, "this is not for that server to say");
		return KV_OK;
	}
	if (is_of_earlier_attempt(c, &now)) {
		change_refuse(c, "[XAGAIN] a later attempt has begun");
		return KV_OK;
	}
	switch (c->kind) {
	case CHANGE_MOVE_STATE:
		return tell_state(v, at, c, &now);
	case CHANGE_MOVE_COMMIT:
		return commit(v, at, c, &now);
	case CHANGE_MOVE_THAW:
		return thaw(v, at, c, &now);
	case CHANGE_MOVE_CANCEL:
		return cancel(v, at, c, &now);
	default:
		return move_row(v, at, c, &now);
	}
}
