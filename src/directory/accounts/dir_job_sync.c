/* dir_job_sync.c - a job is in two stores. Its beginning and each server's end are written to the registry first, and
 * the commit of a move to the directory first. Whichever store is behind is brought up to the other. */
#include <stdlib.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "log.h"
#include "open_job.h"
#include "record_store.h"
#include "words.h"

/* With etcd, another mupdate server may be about to record a job that only the registry has. */
#define SHARED_GRACE_MS 5000

/* A job that is open in the registry, or is being written. */
struct tracked_job {
	size_t writes; /* in progress, to either store */
	uint64_t absent_since_ms, retry_ms;
};

/* An update of a job's record. */
struct job_update {
	struct dir_accounts *accounts;
	struct arena arena;
	struct job job, result;
	struct bytes inbox_at;
	struct dir_change *next; /* is submitted after the update; may be NULL */
};

static struct tracked_job *track(struct dir_accounts *a, struct bytes id)
{
	struct tracked_job *j = map_get(&a->jobs, id);

	if (j == NULL) {
		j = must_calloc(1, sizeof(*j));
		(void)map_put(&a->jobs, id, j);
	}
	return j;
}

void jobs_track(struct dir_accounts *a, struct bytes id)
{
	(void)track(a, id);
}

static void end_write(struct dir_accounts *a, struct bytes id, bool is_ok)
{
	struct tracked_job *j = track(a, id);

	j->writes--;
	if (!is_ok)
		j->retry_ms = loop_now_ms(a->dir->loop) + ACCOUNTS_RETRY_MS;
	accounts_wake(a, 0);
}

static void submit(struct dir_accounts *a, struct dir_change *c)
{
	if (a->dir->is_stopping) {
		change_free(&c);
		return;
	}
	c->logged_id = arena_copy(&c->arena, c->job.id);
	track(a, c->logged_id)->writes++;
	dir_writer_submit(a->dir->writer, c);
}

/* Answer the session that waits for C, and free C. */
static void answer(struct directory *d, struct dir_change *c, const char *status, const char *text)
{
	struct dir_session *s = dir_session_find(d, c->session);

	if (s != NULL) {
		dir_answer(s, c->tag, status, text);
		s->writes--;
		dir_session_resume(s);
	}
	change_free(&c);
}

/* Updates. */

static bool decide_update(void *arg, struct registry_txn *t, struct fault *why)
{
	struct job_update *u = arg;
	struct job result;

	if (u->next == NULL || u->next->kind != CHANGE_JOB) {
		job_log_advance(t, &u->job);
		return true;
	}
	if (!job_log_begin(t, u->accounts->dir->config, &u->job, u->inbox_at, &result, why))
		return false;
	u->result = job_copy(&u->arena, &result);
	return true;
}

static bool decide_loss(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)why;
	job_log_drop_lost_move(t, ((struct job_update *)arg)->job.id);
	return true;
}

static void continue_command(struct job_update *u, const struct fault *why)
{
	struct directory *d = u->accounts->dir;
	struct dir_change *c = u->next;
	struct dir_session *s = dir_session_find(d, c->session);

	if (why != NULL && why->kind == FAULT_CLIENT)
		answer(d, c, "NO", why->what);
	else if (why != NULL)
		answer(d, c, "NO",
		       arena_printf(&u->arena, "[UNAVAILABLE] %s; `roost user jobs` shows whether the job is running",
		                    why->what));
	else {
		if (c->kind == CHANGE_JOB)
			c->job = job_copy(&c->arena, &u->result);
		submit(u->accounts, c);
	}
	if (s != NULL) {
		s->is_awaiting_registry = false;
		dir_session_resume(s);
	}
}

static void updated(void *arg, const struct fault *why)
{
	struct job_update *u = arg;

	if (u->next != NULL)
		continue_command(u, why);
	end_write(u->accounts, u->job.id, why == NULL);
	arena_fini(&u->arena);
	free(u);
}

static struct job_update *begin_update(struct dir_accounts *a, const struct job *job)
{
	struct job_update *u = must_calloc(1, sizeof(*u));

	u->accounts = a;
	u->job = job_copy(&u->arena, job);
	track(a, job->id)->writes++;
	return u;
}

static void update(struct dir_accounts *a, const struct job *job, struct bytes inbox_at, struct dir_change *next)
{
	struct job_update *u = begin_update(a, job);

	u->inbox_at = arena_copy(&u->arena, inbox_at);
	u->next = next;
	if (next != NULL)
		dir_session_find(a->dir, next->session)->is_awaiting_registry = true;
	accounts_update(a, decide_update, updated, u);
}

/* Commands. */

/* A job that is open in the directory may end at any moment, so a command that meets it is answered here. */
static void begin_job(struct dir_accounts *a, struct dir_change *c)
{
	struct buffer text = { 0 };
	struct job open = { .id = BYTES_NONE };
	struct record inbox;
	struct kv_txn *t = kv_read(a->dir->kv, NULL);

	if (t == NULL || job_get(t, job_scope_of(c->job.from), &open) != KV_OK ||
	    (open.id.n == 0 && c->job.to.n > 0 && job_get(t, c->job.to, &open) != KV_OK) ||
	    record_get(t, c->job.from, &inbox) != KV_OK) {
		answer(a->dir, c, "NO", "the directory cannot be read now");
	} else if (open.id.n == 0) {
		update(a, &c->job, inbox.state == RECORD_ACTIVE ? inbox.location : BYTES_NONE, c);
	} else if (job_is_same(&open, &c->job)) {
		answer(a->dir, c, "OK", arena_str(&c->arena, open.id));
	} else {
		buffer_add_str(&text, "[INUSE] ");
		job_write_refusal(&text, &open);
		answer(a->dir, c, "NO", arena_str(&c->arena, buffer_bytes(&text)));
	}
	buffer_fini(&text);
	kv_end(&t);
}

/* Whether the writer is going to remove the server of C from JOB. */
static bool ends_part(struct directory *d, const struct dir_change *c, const struct job *job)
{
	const struct server *server = node_table_server(&d->nodes, c->server, true);

	return bytes_equal(job->id, c->job.id) && (!job_is_move(job) || job->move.is_moved) &&
	       (c->member.n == 0 || (bytes_equal_str(c->member, server->master) && !job_awaits_target(job, c->server)));
}

static void end_part(struct dir_accounts *a, struct dir_change *c)
{
	const struct open_job *open = map_get(&a->dir->jobs.open, c->job.from);
	struct buffer missing = { 0 };
	struct job job;

	if (open == NULL || !ends_part(a->dir, c, &open->job)) {
		dir_writer_submit(a->dir->writer, c);
		return;
	}
	job = open->job;
	job_words_without(&missing, job.missing, c->server);
	job.missing = buffer_bytes(&missing);
	update(a, &job, BYTES_NONE, c);
	buffer_fini(&missing);
}

void dir_accounts_submit_job(struct dir_session *s, struct dir_change *c)
{
	struct dir_accounts *a = s->dir->accounts;

	accounts_read_news(a);
	/* A move that its target reports again has committed, and is logged afterwards like any commit. */
	if (!a->are_kept || c->job.move.is_moved)
		dir_writer_submit(s->dir->writer, c);
	else if (!accounts_are_ready(a))
		answer(s->dir, c, "NO",
		       "[UNAVAILABLE] the mupdate server is waiting for a daemon's registry; try again later");
	else if (c->kind == CHANGE_JOB)
		begin_job(a, c);
	else
		end_part(a, c);
}

void jobs_noted(struct dir_accounts *a, struct dir_change *c)
{
	const struct job *job = &c->job;
	struct registry_txn *t;
	struct job logged;

	if (c->logged_id.n > 0)
		end_write(a, c->logged_id, c->is_ok);
	if (c->logged_id.n > 0 && !c->is_ok && c->kind == CHANGE_JOB && !job_is_move(job))
		c->text = arena_printf(&c->arena, "[UNAVAILABLE] the job is recorded, but begins later: %s", c->text);
	if (!c->is_changed || !a->are_kept)
		return;
	t = registry_read();
	if (job_log_is_behind(t, job))
		update(a, job, BYTES_NONE, NULL);
	if (job->missing.n == 0) {
		/* It began before the cluster kept accounts. */
		if (!job_is_move(job) && job_log_find(t, job->id, &logged) == JOB_UNLOGGED)
			inboxes_follow(a, job->from, job->to);
		inboxes_check_owner(a, job->from);
		inboxes_check_owner(a, job->to);
	}
	registry_end(&t);
}

/* Repairs. */

static bool may_write(struct dir_accounts *a, struct bytes id)
{
	const struct tracked_job *j = map_get(&a->jobs, id);
	const uint64_t now = loop_now_ms(a->dir->loop);

	if (j != NULL && j->retry_ms > now)
		accounts_wake(a, j->retry_ms - now);
	return j == NULL || (j->writes == 0 && j->retry_ms <= now);
}

/* End the parts of JOB, except those of the servers in KEPT. */
static void end_parts(struct dir_accounts *a, const struct job *job, struct bytes kept)
{
	struct bytes servers = job->missing, server;

	while (words_next(&servers, &server)) {
		struct dir_change *c;

		if (bytes_has_word(kept, server))
			continue;
		c = change_new(CHANGE_JOB_DONE);
		c->job = job_copy(&c->arena, job);
		c->server = arena_copy(&c->arena, server);
		submit(a, c);
	}
}

/* Returns whether JOB, which the directory has, is up to date. */
static bool sync_open_job(struct dir_accounts *a, struct registry_txn *t, const struct job *job)
{
	struct job logged;
	const enum job_log_state state = job_log_find(t, job->id, &logged);
	const bool is_superseded = state == JOB_FINISHED || (state == JOB_OPEN && job_stage(job) < job_stage(&logged));
	const bool is_behind = is_superseded || (state == JOB_OPEN && !job_waits_within(job, &logged));

	if (!may_write(a, job->id))
		return !is_behind;
	if (is_superseded)
		log_event(LOG_INFO, "directory.job.dropped", LOG_BYTES("mbox", job->from), LOG_BYTES("job", job->id));
	if (is_behind)
		end_parts(a, job, is_superseded ? BYTES_NONE : logged.missing);
	else if (job_log_is_behind(t, job))
		update(a, job, BYTES_NONE, NULL);
	return !is_behind;
}

/* The directory lacks JOB. It is restored, unless it is a move that has not committed. Returns whether members may do
 * without it. */
static bool sync_absent_job(struct dir_accounts *a, struct tracked_job *j, struct job *job, bool is_urgent)
{
	const bool is_needed = !job_is_move(job) || job->move.is_moved;
	const uint64_t now = loop_now_ms(a->dir->loop);
	struct dir_change *c;

	if (j->absent_since_ms == 0)
		j->absent_since_ms = now;
	if (a->dir->etcd != NULL && !(is_urgent && is_needed) && now < j->absent_since_ms + SHARED_GRACE_MS) {
		accounts_wake(a, ACCOUNTS_RETRY_MS);
		return !is_needed;
	}
	if (!may_write(a, job->id))
		return !is_needed;
	if (!is_needed) {
		accounts_update(a, decide_loss, updated, begin_update(a, job));
		return true;
	}
	log_event(LOG_INFO, "directory.job.restored", LOG_BYTES("mbox", job->from), LOG_BYTES("job", job->id));
	c = change_new(CHANGE_JOB);
	c->job = job_copy(&c->arena, job);
	submit(a, c);
	return false;
}

static bool sync_tracked_job(struct dir_accounts *a, struct registry_txn *t, struct bytes id, struct tracked_job *j,
                             bool is_urgent)
{
	const struct open_job *open;
	struct job job;

	if (job_log_find(t, id, &job) != JOB_OPEN) {
		if (may_write(a, id) && !registry_has_failed(t, NULL))
			free(map_take(&a->jobs, id));
		return true;
	}
	open = map_get(&a->dir->jobs.open, job.from);
	if (open == NULL || !bytes_equal(open->job.id, id))
		return sync_absent_job(a, j, &job, is_urgent);
	j->absent_since_ms = 0;
	return true;
}

bool jobs_sync(struct dir_accounts *a, bool is_urgent)
{
	struct registry_txn *t = registry_read();
	bool is_synced = true;

	MAP_EACH (entry, &a->dir->jobs.open)
		is_synced = sync_open_job(a, t, &((const struct open_job *)entry.value)->job) && is_synced;
	MAP_EACH (entry, &a->jobs)
		is_synced = sync_tracked_job(a, t, entry.key, entry.value, is_urgent) && is_synced;
	registry_end(&t);
	return is_synced;
}

void jobs_fini(struct dir_accounts *a)
{
	map_fini_with(&a->jobs, free);
}
