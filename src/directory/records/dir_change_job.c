/* dir_change_job.c - jobs (job_record.h) begin and end, as far as the records decide it. */
#include "dir_change_private.h"

#include "location.h"
#include "option_words.h"

static void refuse_for_job(struct dir_change *c, const struct job *job)
{
	struct buffer text = { 0 };

	buffer_add_str(&text, "[INUSE] "); /* a response code of IMAP: who asks passes it on */
	job_write_refusal(&text, job);
	change_refuse(c, arena_adopt_str(&c->arena, &text));
}

enum kv_result change_check_jobs(const struct dir_view *v, void *at, struct dir_change *c, bool *may_r)
{
	struct job job = { .id = BYTES_NONE };
	enum kv_result result = v->get_job(at, job_scope_of(c->name), &job);

	if (job_is_move(&job))
		*may_r = !job.move.is_moved || bytes_equal(job.move.source, job.move.target) ||
		         !location_same_server(job.move.source, c->server) || !job_concerns(&job, c->name);
	else
		*may_r = job.id.n == 0 || c->command != RECORD_RESERVE ||
		         (c->is_report && c->has_joined && !bytes_has_word(job.missing, c->server) &&
		          bytes_equal(job_scope_of(c->name), job.to));
	if (result == KV_OK && !*may_r)
		refuse_for_job(c, &job);
	return result;
}

enum kv_result change_put_job(const struct dir_view *v, void *at, struct dir_change *c, const struct job *job)
{
	static const struct job none = { .id = BYTES_NONE };
	struct bytes scopes[2];
	enum kv_result result = KV_OK;
	size_t n;

	c->job = job_copy(&c->arena, job);
	n = job_scopes(&c->job, scopes);
	for (size_t i = 0; i < n && result == KV_OK; i++)
		result = v->put_job(at, scopes[i], c->job.missing.n > 0 ? &c->job : &none);
	c->is_ok = c->is_changed = true;
	return result;
}

/* Whether there is, or was since it was asked for, a user of the new name. */
static enum kv_result check_new_name(const struct dir_view *v, void *at, struct dir_change *c, bool *may_r)
{
	struct job other = { .id = BYTES_NONE };
	struct record taken = { .state = RECORD_NONE };
	enum kv_result result = v->get_job(at, c->job.to, &other);

	if (result == KV_OK && other.id.n == 0 && c->logged_id.n == 0)
		result = v->get_record(at, c->job.to, &taken);
	*may_r = other.id.n == 0 && taken.state == RECORD_NONE;
	if (result == KV_OK && other.id.n > 0)
		refuse_for_job(c, &other);
	else if (result == KV_OK && !*may_r)
		change_refuse(c, "[ALREADYEXISTS] there is a user of the new name");
	return result;
}

/* C is a target's report of a commit, and NOW is a move of the same tree that lacks one. If that is the same job, the
 * directory is an old copy. Otherwise it is being cancelled. */
static enum kv_result take_reported_commit(const struct dir_view *v, void *at, struct dir_change *c, struct job now)
{
	if (!bytes_equal(now.id, option_words_find(c->job.options, "job"))) {
		change_refuse(c, "[XAGAIN] another move of these mailboxes has to end first");
		return KV_OK;
	}
	now.move.is_moved = true;
	now.move.attempt = c->job.move.attempt;
	now.move.location = c->job.move.location;
	c->text = arena_str(&c->arena, now.id);
	return change_put_job(v, at, c, &now);
}

enum kv_result change_decide_job(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct job now;
	bool may = true;
	enum kv_result result = v->get_job(at, job_scope_of(c->job.from), &now);

	if (result == KV_OK && c->job.move.is_moved && c->logged_id.n == 0 && now.id.n > 0 && job_is_move(&now) &&
	    !now.move.is_moved && bytes_equal(now.from, c->job.from))
		return take_reported_commit(v, at, c, now);
	if (result == KV_OK && now.id.n > 0) {
		c->is_ok = job_is_same(&now, &c->job);
		if (c->is_ok)
			c->text = arena_str(&c->arena, now.id);
		else
			refuse_for_job(c, &now);
		return KV_OK;
	}
	if (result == KV_OK && c->job.to.n > 0 && !job_is_move(&c->job))
		result = check_new_name(v, at, c, &may);
	if (result != KV_OK || !may)
		return result;
	c->text = arena_str(&c->arena, c->job.id);
	return change_put_job(v, at, c, &c->job);
}

enum kv_result change_decide_job_done(const struct dir_view *v, void *at, struct dir_change *c)
{
	struct buffer missing = { 0 };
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
	c->is_ok = true;
	c->text = "done";
	if (!bytes_equal(now.id, c->job.id))
		return KV_OK;
	/* A member has a part only after the commit, so this is an old copy of the directory. */
	if (job_is_move(&now) && !now.move.is_moved && c->member.n > 0) {
		change_refuse(c, "the move has not committed");
		return KV_OK;
	}
	if (job_is_move(&now) && !now.move.is_moved) {
		now.missing = BYTES_NONE;
		return change_put_job(v, at, c, &now);
	}
	if (!bytes_has_word(now.missing, c->server))
		return KV_OK;
	if (c->member.n > 0 && job_awaits_target(&now, c->server)) {
		change_refuse(c, "the target has yet to serve the mailboxes");
		return KV_OK;
	}
	job_words_without(&missing, now.missing, c->server);
	now.missing = arena_adopt(&c->arena, &missing);
	return change_put_job(v, at, c, &now);
}
