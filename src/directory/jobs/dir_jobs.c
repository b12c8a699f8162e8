/* dir_jobs.c - a user is renamed or deleted by all servers; dir_moves.c has what only moves need.
 *
 *  1. An administrator, or a server's master for one, begins the job (XUSER). It is on record before the answer.
 *  2. All masters are told (XUSER, unasked): at once, or when they join. Each does its part by itself, and says so
 *     (XUSERDONE); one that dies or is away leaves it to its next master.
 *  3. Meanwhile nobody can reserve a name of the old or the new user (dir_change.c), so nothing gets in between.
 *  4. With the last server the job leaves the record, and the names are free.
 *
 * A job begins only where all members that are connected know of jobs; a server of another mail server never does. */
#include "dir_jobs_private.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/random.h>

#include "alloc.h"
#include "dir_accounts.h"
#include "drained.h"
#include "job_log.h"
#include "location.h"
#include "log.h"
#include "option_words.h"
#include "record_store.h"
#include "registry.h"
#include "words.h"

/* So many jobs that are done are remembered, for commands that are sent again. */
#define DONE_MAX 256

static void free_job(struct open_job *o)
{
	if (o == NULL)
		return;
	arena_fini(&o->arena);
	free(o);
}

static void keep(struct directory *d, const struct job *job, bool is_inherited)
{
	const struct open_job *old = map_get(&d->jobs.open, job->from);
	struct open_job *o = must_calloc(1, sizeof(*o));

	o->is_inherited = is_inherited || (old != NULL && old->is_inherited);
	o->job = job_copy(&o->arena, job);
	free_job(map_put(&d->jobs.open, job->from, o));
	atomic_store(&d->user_jobs, d->jobs.open.n);
}

static void load_one(void *d, const struct job *job)
{
	keep(d, job, true);
}

bool dir_jobs_load(struct directory *d, struct fault *why)
{
	struct kv_txn *t = kv_read(d->kv, why);
	bool ok = t != NULL &&
	          (job_each(t, load_one, d) ||
	           fault_set(why, FAULT_OPERATOR, "the directory's jobs cannot be read: see the line before"));

	kv_end(&t);
	return ok;
}

void dir_jobs_fini(struct directory *d)
{
	MAP_EACH (entry, &d->jobs.open)
		free_job(entry.value);
	map_fini(&d->jobs.open);
	buffer_fini(&d->jobs.done);
}

/* ---- who takes part ---- */

bool dir_server_is_old(const struct server *s, unsigned jobs)
{
	LIST_EACH(at, &s->members)
	{
		const struct node *n = &LIST_OBJECT(at, struct member, in_server)->node;
		uint64_t level = 0;

		if (n->session != 0 &&
		    (n->options == NULL ||
		     !bytes_to_u64(option_words_find(bytes_of(n->options), "level"), UINT64_MAX, &level) ||
		     level < jobs))
			return true;
	}
	return false;
}

static bool takes_part(const struct directory *d, const struct server *s)
{
	return (s->epoch > 0 || s->is_foreign || !list_is_empty(&s->members)) && dir_is_configured(d, s->name) &&
	       !dir_server_is_forgotten(s);
}

/* Append the servers that have a part. NULL, or the one that cannot do it. Other mail servers are left out for a user
 * without mailboxes. */
static const char *participants(struct directory *d, bool has_mailboxes, struct buffer *to)
{
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *s = entry.value;

		if (!takes_part(d, s) || (s->is_foreign && !has_mailboxes))
			continue;
		if (s->is_foreign || dir_server_is_old(s, DIR_LEVEL_JOBS))
			return s->name;
		buffer_add_str(to, to->n > 0 ? " " : "");
		buffer_add(to, entry.key);
	}
	return NULL;
}

bool dir_has_mailboxes(struct directory *d, struct bytes root, struct bytes server, struct bytes words,
                       bool *elsewhere_r, bool *is_ok)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(d->kv, NULL);
	bool has = false;

	*is_ok = t != NULL;
	if (t == NULL)
		return false;
	record_cursor_open(t, root, false, &c);
	for (; record_cursor_get_in_tree(&c, root, &name, &record); record_cursor_next(&c)) {
		struct bytes at = location_of(record.location).server;

		if (server.n > 0 && !location_same_server(at, server))
			continue;
		has = true;
		if (elsewhere_r != NULL) {
			struct server *s = node_table_server(&d->nodes, at, false);

			*elsewhere_r = *elsewhere_r || s == NULL || !bytes_has_word(words, bytes_of(s->name));
		}
	}
	*is_ok = record_cursor_close(&c);
	kv_end(&t);
	return has;
}

/* ---- commands ---- */

static bool is_root(struct bytes name)
{
	return name.n > 0 && name.n <= RECORD_NAME_MAX - 1 && job_root_of(name).n == name.n &&
	       bytes_find(name, '\0') == name.n;
}

/* The server of JOB's INBOX, if that is not the server of the member S; else NULL. An old copy of the directory may
 * list the INBOX at a former server, so a deletion also needs the account's home. */
static const char *other_server_of(struct dir_session *s, const struct job *job)
{
	const struct bytes root = job->from;
	const struct server *home = s->has_joined && job->to.n == 0
	                                    ? dir_accounts_other_home(s->dir, root, bytes_of(s->server))
	                                    : NULL;
	struct record record;
	struct kv_txn *t = s->has_joined ? kv_read(s->dir->kv, NULL) : NULL;
	const char *server = home != NULL ? home->name : NULL;

	if (t != NULL && record_get(t, root, &record) == KV_OK && record.state == RECORD_ACTIVE &&
	    !location_same_server(location_of(record.location).server, bytes_of(s->server)))
		server = arena_str(&s->arena, location_of(record.location).server);
	kv_end(&t);
	return server;
}

/* Why the job cannot begin, as far as only the loop can tell; words in brackets are for daemons. NULL: it can. */
static const char *refusal(struct dir_session *s, const struct job *job)
{
	struct directory *d = s->dir;
	const struct server *home = dir_accounts_awaited_home(d, job->from);
	const char *other = other_server_of(s, job);
	bool is_ok = true, is_elsewhere = false;

	if (map_get(&d->jobs.open, job->from) != NULL)
		return NULL; /* the record decides */
	/* An administrator means the old copy at that member, but the job would rename or delete the current user. */
	if (other != NULL)
		return arena_printf(&s->arena, "[INUSE] this is an old copy; the user's INBOX is on %s", other);
	/* The job would end without that server, which would then report the old INBOX as a new user's. */
	if (home != NULL && !bytes_has_word(job->missing, bytes_of(home->name)))
		return arena_printf(&s->arena, "[UNAVAILABLE] the user's server %s has not reported its mailboxes yet",
		                    home->name);
	if (job->to.n > 0 && dir_accounts_awaits_lost_move(d, job->from))
		return "[UNAVAILABLE] the directory has lost a move of the user, and its target has not reported yet";
	if (!dir_has_mailboxes(d, job->from, BYTES_NONE, job->missing, &is_elsewhere, &is_ok) && is_ok &&
	    !dir_accounts_has_owner(d, job))
		return "[NONEXISTENT] there is no such user";
	if (is_elsewhere)
		return "[XOLD] a mailbox of the user is on a server that does not know such jobs";
	if (is_ok && job->to.n > 0 && dir_has_mailboxes(d, job->to, BYTES_NONE, BYTES_NONE, NULL, &is_ok))
		return "[ALREADYEXISTS] there is a user of the new name";
	return is_ok ? NULL : "the directory cannot be read now";
}

void dir_job_submit(struct dir_session *s, const struct mupdate_line *line, struct dir_change *c)
{
	c->session = s->id;
	c->tag = arena_copy(&c->arena, line->tag);
	s->writes++;
	if (c->kind == CHANGE_JOB || c->kind == CHANGE_JOB_DONE)
		dir_accounts_submit_job(s, c);
	else
		dir_writer_submit(s->dir->writer, c);
}

const char *dir_job_id(struct arena *a)
{
	uint64_t id;
	ssize_t n = getrandom(&id, sizeof(id), 0);

	/* As many bytes as these come complete, once the system has any (getrandom(2)). */
	assert(n == (ssize_t)sizeof(id));
	return arena_printf(a, "%016llx", (unsigned long long)id);
}

static bool is_account_only(struct directory *d, const struct job *job)
{
	bool is_ok;

	return dir_accounts_has_owner(d, job) &&
	       !dir_has_mailboxes(d, job->from, BYTES_NONE, BYTES_NONE, NULL, &is_ok) && is_ok;
}

void dir_job_begin(struct dir_session *s, const struct mupdate_line *line)
{
	struct job job = { .from = line->args[0], .to = line->args[1], .options = line->args[2] };
	struct bytes request = option_words_find(job.options, "request");
	struct buffer missing = { 0 };
	const char *old, *no;
	struct dir_change *c;

	if (job.from.n > 0 && bytes_equal(job.from, job.to)) {
		dir_move_begin(s, line);
		return;
	}
	if (!s->is_admin && !s->has_joined)
		no = "only an administrator or a member may ask for that";
	else if (!is_root(job.from) || (job.to.n > 0 && !is_root(job.to)) || job.options.n > NODE_TABLE_TEXT_MAX)
		no = "these are not the INBOXes of two users";
	else if (request.n > 0 && bytes_has_word(buffer_bytes(&s->dir->jobs.done), request))
		no = "[XDONE] it was done";
	else if ((old = participants(s->dir, !is_account_only(s->dir, &job), &missing)) != NULL)
		no = arena_printf(&s->arena, "[XOLD] %s does not know such jobs", old);
	else {
		job.missing = buffer_bytes(&missing);
		no = refusal(s, &job);
		no = no != NULL ? no : dir_job_guard_user(s, &job);
	}
	if (no != NULL) {
		if (s->has_joined && bytes_starts(bytes_of(no), BYTES_LIT("[XOLD]")) &&
		    dir_job_guard_user(s, &job) == NULL)
			dir_accounts_expect(s->dir, job.from, job.to);
		dir_answer(s, line->tag, "NO", no);
	} else {
		c = change_new(CHANGE_JOB);
		job.id = bytes_of(dir_job_id(&c->arena));
		c->job = job_copy(&c->arena, &job);
		dir_job_submit(s, line, c);
	}
	buffer_fini(&missing);
}

/* Whether S is the source of MOVE, which is made, and SERVER the other mail server that it went to. */
static bool speaks_for_target(const struct dir_session *s, const struct open_job *move, struct bytes server)
{
	return s->has_joined && move != NULL && job_is_foreign(&move->job) && move->job.move.is_moved &&
	       bytes_equal(server, move->job.move.target) &&
	       location_same_server(bytes_of(s->server), move->job.move.source);
}

void dir_job_done(struct dir_session *s, const struct mupdate_line *line)
{
	struct server *server = node_table_server(&s->dir->nodes, line->args[2], false);
	const struct open_job *move = dir_move_open(s->dir, line->args[0]);
	const bool is_deputy = s->is_admin || speaks_for_target(s, move, line->args[2]);
	struct dir_change *c;
	bool is_ok = true;

	if (line->args[2].n == 0) {
		dir_move_cancel(s, line);
		return;
	}
	if (server == NULL ||
	    (!is_deputy && (!s->has_joined || !location_same_server(bytes_of(s->server), line->args[2])))) {
		dir_answer(s, line->tag, "NO", "only the server's master or an administrator may say that");
		return;
	}
	if (move != NULL && dir_move_follow(s->dir, &move->job)) {
		dir_answer(s, line->tag, "NO", "the directory has yet to note where the mailboxes are");
		return;
	}
	/* A mailbox that was being made when the job began, or one that the directory was not told of. */
	if (!s->is_admin && move == NULL &&
	    (dir_has_mailboxes(s->dir, line->args[0], bytes_of(server->name), BYTES_NONE, NULL, &is_ok) || !is_ok)) {
		dir_answer(s, line->tag, "NO", "there still are mailboxes of the old name");
		return;
	}
	c = change_new(CHANGE_JOB_DONE);
	c->job = job_copy(&c->arena, &(struct job){ .from = line->args[0], .id = line->args[1] });
	c->server = arena_copy(&c->arena, bytes_of(server->name));
	if (!is_deputy)
		c->member = arena_copy(&c->arena, bytes_of(s->member));
	dir_job_submit(s, line, c);
}

void dir_jobs_give_up(struct directory *d, const char *server)
{
	MAP_EACH (entry, &d->jobs.open) {
		const struct job *job = &((struct open_job *)entry.value)->job;
		struct dir_change *c;

		if (!bytes_has_word(job->missing, bytes_of(server)))
			continue;
		c = change_new(CHANGE_JOB_DONE);
		c->job = job_copy(&c->arena, job);
		c->server = arena_copy(&c->arena, bytes_of(server));
		dir_writer_submit(d->writer, c);
	}
}

/* ---- telling ---- */

/* Who is missing and not connected. */
static void add_down(struct directory *d, struct buffer *to, struct bytes missing)
{
	struct bytes word;

	while (words_next(&missing, &word)) {
		const struct server *s = node_table_server(&d->nodes, word, false);

		if (s != NULL && dir_server_is_up(s))
			continue;
		buffer_add_str(to, to->n > 0 ? " " : "");
		buffer_add(to, word);
	}
}

/* * XUSER id from to options missing down; or what a move has */
static void write_job(struct directory *d, struct buffer *to, const struct job *job)
{
	struct buffer down = { 0 };

	add_down(d, &down, job_is_foreign(job) && job->missing.n > 0 ? job->move.source : job->missing);
	if (job_is_move(job)) {
		dir_move_write(to, job, buffer_bytes(&down));
		buffer_fini(&down);
		return;
	}
	buffer_add_str(to, "* XUSER");
	mupdate_add_string(to, job->id);
	mupdate_add_string(to, job->from);
	mupdate_add_string(to, job->to);
	mupdate_add_string(to, job->options);
	mupdate_add_string(to, job->missing);
	mupdate_add_string(to, buffer_bytes(&down));
	buffer_add_str(to, "\r\n");
	buffer_fini(&down);
}

static void write_some(struct directory *d, struct buffer *to, bool are_moves)
{
	MAP_EACH (entry, &d->jobs.open) {
		if (job_is_move(&((struct open_job *)entry.value)->job) == are_moves)
			write_job(d, to, &((struct open_job *)entry.value)->job);
	}
}

void dir_jobs_write(struct directory *d, struct buffer *to, unsigned level)
{
	if (level >= DIR_LEVEL_MOVES)
		write_some(d, to, true);
	write_some(d, to, false);
	buffer_add_str(to, "* XUSERS\r\n");
}

void dir_jobs_changed(struct directory *d)
{
	struct buffer out = { 0 };

	if (d->jobs.open.n == 0)
		return;
	write_some(d, &out, true);
	dir_tell_watchers_from(d, DIR_LEVEL_MOVES, buffer_bytes(&out));
	buffer_clear(&out);
	dir_jobs_write(d, &out, DIR_LEVEL_JOBS);
	dir_tell_watchers_from(d, DIR_LEVEL_JOBS, buffer_bytes(&out));
	buffer_fini(&out);
}

/* A command that is sent again after a failover is told so. */
static void remember_done(struct directory *d, const struct job *job)
{
	struct bytes request = option_words_find(job->options, "request");
	struct buffer *done = &d->jobs.done;

	if (request.n == 0)
		return;
	if (done->n > (size_t)DONE_MAX * 48)
		buffer_clear(done);
	buffer_add(done, request);
	buffer_add_u8(done, ' ');
}

void dir_jobs_noted(struct directory *d, const struct dir_change *c)
{
	const struct job *job = &c->job;
	struct buffer out = { 0 };

	if (!c->is_changed)
		return;
	if (job_is_move(job))
		dir_move_log(map_get(&d->jobs.open, job->from), job);
	if (job->missing.n > 0) {
		if (map_get(&d->jobs.open, job->from) == NULL && !job_is_move(job))
			log_event(LOG_INFO, "directory.user.begun", LOG_BYTES("from", job->from),
			          LOG_BYTES("to", job->to), LOG_BYTES("servers", job->missing));
		keep(d, job, false);
	} else {
		free_job(map_take(&d->jobs.open, job->from));
		atomic_store(&d->user_jobs, d->jobs.open.n);
		if (!job_is_move(job) || job_stage(job) == 1)
			remember_done(d, job);
		if (!job_is_move(job))
			log_event(LOG_INFO, "directory.user.done", LOG_BYTES("from", job->from),
			          LOG_BYTES("to", job->to));
	}
	write_job(d, &out, job);
	dir_tell_watchers_from(d, job_is_move(job) ? DIR_LEVEL_MOVES : DIR_LEVEL_JOBS, buffer_bytes(&out));
	buffer_fini(&out);
	if (job->missing.n > 0 && job->move.is_moved)
		(void)dir_move_follow(d, job);
}
