/* dir_moves.c - mailboxes move from one server to another, as a job (dir_jobs.c).
 *
 *  1. XUSER with one name twice and `move=SERVER` begins it: all that the source has at and below the name.
 *     With `partition=NAME` the target may be the source itself.
 *  2. The target's master copies, and tells how far it is (XUSERSTATE). Creating mailboxes there goes on.
 *  3. XUSERMOVED commits, XUSERTHAW keeps an earlier attempt from doing so (dir_change_move.c). One that is given up
 *     before the commit is over at once.
 *  4. The rows of the mailboxes follow the job's record, with LMDB in its transaction if they are not too many. Until
 *     none is left behind, also after a restart, XUSERDONE is refused. Several mupdate servers may be at it at the same
 *     time: a row that has followed stays.
 *
 * If the directory is lost between the commit and the target's XUSERDONE both servers may have the mailboxes under
 * their names, the source an old copy. The target reports the commit (`moved=ATTEMPT`) before its mailboxes. */
#include <string.h>

#include "dir_accounts.h"
#include "dir_jobs_private.h"
#include "drained.h"
#include "job_log.h"
#include "location.h"
#include "log.h"
#include "option_words.h"
#include "record_store.h"
#include "registry.h"
#include "words.h"

/* Rows that follow in one chain: with the commit they are one transaction of LMDB. */
#define ROWS_MAX 4000

/* ---- beginning ---- */

/* The server of the first mailbox at or below ROOT, in A, as it is spelled there; empty: there is none. False: the
 * records cannot be read. */
static bool find_source(struct directory *d, struct bytes root, struct arena *a, struct bytes *server_r)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(d->kv, NULL);
	bool ok;

	*server_r = BYTES_NONE;
	if (t == NULL)
		return false;
	record_cursor_open(t, root, false, &c);
	for (; server_r->n == 0 && record_cursor_get_in_tree(&c, root, &name, &record); record_cursor_next(&c))
		*server_r = arena_copy(a, location_of(record.location).server);
	ok = record_cursor_close(&c);
	kv_end(&t);
	return ok;
}

/* Why SERVER cannot take part; NULL: it can. */
static const char *server_refusal(struct dir_session *s, struct bytes name, const struct server **server_r)
{
	const struct server *server = node_table_server(&s->dir->nodes, name, false);

	*server_r = server;
	if (server == NULL || !dir_is_configured(s->dir, server->name))
		return arena_printf(&s->arena, "[CANNOT] there is no server %.*s", BYTES_FMT(name));
	if (server->is_foreign)
		return arena_printf(&s->arena, "[CANNOT] %s is another mail server's: use its own XFER", server->name);
	if (!dir_server_is_up(server))
		return arena_printf(&s->arena, "[UNAVAILABLE] %s is down", server->name);
	if (dir_server_is_old(server, DIR_LEVEL_MOVES))
		return arena_printf(&s->arena, "[XOLD] %s is of a version that moves no users: upgrade it",
		                    server->name);
	return NULL;
}

/* Whether a member of SERVER that is connected lacks the partition NAME. One that names none has only one. */
static bool lacks_partition(struct arena *a, const struct server *server, struct bytes name, bool needs_several)
{
	const char *wanted = arena_printf(a, ",%.*s,", BYTES_FMT(name));

	LIST_EACH(at, &server->members)
	{
		const struct node *n = &LIST_OBJECT(at, struct member, in_server)->node;
		struct bytes all = option_words_find(bytes_of(n->options), "partitions");

		if (n->session != 0 &&
		    (all.n == 0 ? needs_several : strstr(arena_printf(a, ",%.*s,", BYTES_FMT(all)), wanted) == NULL))
			return true;
	}
	return bytes_find(name, ',') < name.n;
}

static bool has_rows_to_move(struct directory *d, const struct job *job)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(d->kv, NULL);
	bool has = false;

	if (t == NULL)
		return true;
	record_cursor_open(t, job->from, false, &c);
	for (; !has && record_cursor_get_in_tree(&c, job->from, &name, &record); record_cursor_next(&c))
		has = job_leaves(job, record.location);
	has = !record_cursor_close(&c) || has;
	kv_end(&t);
	return has;
}

static const char *refusal_if_drained(struct dir_session *s, const struct server *server)
{
	struct registry_txn *t = registry_read();
	struct fault why;
	const bool is_open = server_check_not_drained(t, bytes_of(server->name), &why);

	registry_end(&t);
	return is_open ? NULL : arena_printf(&s->arena, "[CANNOT] %s", why.what);
}

/* An awaited server that may have the tree of a move, or NULL. SOURCE is empty if the request names no server. */
static const struct server *awaited_source(struct directory *d, struct bytes source)
{
	const struct server *named;

	if (source.n == 0)
		return dir_first_awaited(d);
	named = node_table_server(&d->nodes, source, false);
	return named != NULL && dir_is_awaited(d, named) ? named : NULL;
}

/* Fill what JOB needs beside its name and OPTIONS. NULL, or why it cannot begin; words in brackets are for daemons. */
static const char *prepare(struct dir_session *s, struct job *job)
{
	struct bytes source = option_words_find(job->options, "source"), found;
	struct bytes target = option_words_find(job->options, "move");
	struct bytes partition = option_words_find(job->options, "partition");
	const struct server *from, *to;
	const char *no;
	bool is_ok = true;

	if (target.n == 0)
		return "these are not the INBOXes of two users";
	if (!find_source(s->dir, job->from, &s->arena, &found))
		return "the directory cannot be read now";
	if (found.n == 0 && (from = awaited_source(s->dir, source)) != NULL)
		return arena_printf(
			&s->arena,
			"[UNAVAILABLE] it is not known whether %.*s exists, because %s has not reported its mailboxes yet",
			BYTES_FMT(job->from), from->name);
	if (found.n == 0)
		return arena_printf(&s->arena, "[NONEXISTENT] there is no mailbox %.*s", BYTES_FMT(job->from));
	if (option_words_find(job->options, "foreign").n > 0 || option_words_find(job->options, "back").n > 0)
		return "only the directory sets the options foreign and back";
	if ((no = server_refusal(s, target, &to)) != NULL && (to == NULL || !to->is_foreign))
		return no;
	if (source.n == 0)
		source = found;
	if (location_same_server(source, target) && partition.n == 0)
		return arena_printf(&s->arena, "[CANNOT] %.*s is on %s already", BYTES_FMT(job->from), to->name);
	if ((no = server_refusal(s, source, &from)) != NULL)
		return no;
	if (from != to && (no = refusal_if_drained(s, to)) != NULL)
		return no;
	if (!dir_has_mailboxes(s->dir, job->from, source, BYTES_NONE, NULL, &is_ok) && is_ok)
		return arena_printf(&s->arena, "[NONEXISTENT] %s has no mailbox %.*s", from->name,
		                    BYTES_FMT(job->from));
	job->move = (struct job_move){ .source = bytes_of(from->name), .target = bytes_of(to->name), .attempt = 1 };
	if ((no = dir_job_guard_move(s, job)) != NULL)
		return no;
	if (to->is_foreign && (no = dir_move_prepare_foreign(s, job, from)) != NULL)
		return no;
	if (partition.n > 0 && !to->is_foreign && lacks_partition(&s->arena, to, partition, from == to))
		return arena_printf(&s->arena, "[CANNOT] not all members of %s have a partition %.*s", to->name,
		                    BYTES_FMT(partition));
	if (from == to && dir_move_open(s->dir, job->from) == NULL && !has_rows_to_move(s->dir, job))
		return arena_printf(&s->arena, "[CANNOT] %.*s is on %s!%.*s already", BYTES_FMT(job->from), to->name,
		                    BYTES_FMT(partition));
	job->missing = bytes_of(from == to ? to->name : arena_printf(&s->arena, "%s %s", from->name, to->name));
	return is_ok ? NULL : "the directory cannot be read now";
}

static void cancel_for_report(struct directory *d, const struct job *job)
{
	struct dir_change *c = change_new(CHANGE_MOVE_CANCEL);

	c->job = job_copy(&c->arena, job);
	dir_writer_submit(d->writer, c);
}

/* The target reports a move that committed before the directory was lost. Unless the registry decides, the report is
 * needed if the directory has none of these mailboxes at the target. */
static const char *prepare_made(struct dir_session *s, struct job *job)
{
	struct bytes name = option_words_find(job->options, "source");
	const struct server *source = node_table_server(&s->dir->nodes, name, true);
	const struct bytes id = option_words_find(job->options, "job");
	const struct open_job *o = dir_move_open(s->dir, job->from);
	const bool is_open = o != NULL && bytes_equal(o->job.id, id);
	enum move_report verdict;
	const char *no;
	struct registry_txn *t;
	bool is_ok = true;

	if (!s->has_joined || !location_same_server(bytes_of(s->server), option_words_find(job->options, "move")) ||
	    !dir_is_configured(s->dir, source->name) ||
	    !bytes_to_u64(option_words_find(job->options, "moved"), UINT64_MAX - 1, &job->move.attempt))
		return "only the target's master may say that";
	t = registry_read();
	verdict = job_log_judge_report(t, id, job->from, bytes_of(source->name));
	registry_end(&t);
	if (verdict == MOVE_REPORT_OUTDATED)
		return "[XOVER] the mailboxes have changed since";
	if (verdict == MOVE_REPORT_UNDECIDED && !is_open &&
	    (dir_has_mailboxes(s->dir, job->from, bytes_of(s->server), BYTES_NONE, NULL, &is_ok) || !is_ok))
		return "[XOVER] the mailboxes are there";
	job->move.source = bytes_of(source->name);
	job->move.target = bytes_of(s->server);
	job->move.is_moved = true;
	job->move.location = option_words_find(job->options, "location");
	job->missing = bytes_of(arena_printf(&s->arena, "%s %s", source->name, s->server));
	if (!location_same_server(location_of(job->move.location).server, job->move.target))
		return "the location is another server's";
	if ((no = dir_job_guard_report(s, job)) != NULL)
		return no;
	/* Another move would take the old copy. */
	if (o != NULL && !is_open && !o->job.move.is_moved)
		cancel_for_report(s->dir, &o->job);
	return NULL;
}

/* Everybody's mailboxes are below "user". */
static bool is_tree(struct bytes name)
{
	size_t domain = bytes_find(name, '!');

	return name.n > 0 && name.n <= RECORD_NAME_MAX - 1 && bytes_find(name, '\0') == name.n &&
	       job_scope_of(name).n > 0 && !bytes_equal_str(bytes_from(name, domain < name.n ? domain + 1 : 0), "user");
}

void dir_move_begin(struct dir_session *s, const struct mupdate_line *line)
{
	struct job job = { .from = line->args[0], .to = line->args[0], .options = line->args[2] };
	struct bytes request = option_words_find(job.options, "request");
	const char *no;
	struct dir_change *c;

	if (!s->is_admin && !s->has_joined)
		no = "only an administrator or a member may ask for that";
	else if (!is_tree(job.from) || job.options.n > NODE_TABLE_TEXT_MAX)
		no = "that is no mailbox that could move";
	else if (request.n > 0 && bytes_has_word(buffer_bytes(&s->dir->jobs.done), request))
		no = "[XDONE] it was done";
	else
		no = option_words_find(job.options, "moved").n > 0 ? prepare_made(s, &job) : prepare(s, &job);
	if (no != NULL) {
		dir_answer(s, line->tag, "NO", no);
		return;
	}
	c = change_new(CHANGE_JOB);
	job.id = bytes_of(dir_job_id(&c->arena));
	c->job = job_copy(&c->arena, &job);
	dir_job_submit(s, line, c);
}

/* ---- what the two servers say ---- */

/* A change of the move that LINE names by its first two arguments, said by a member (or, if ADMINS may, by one). NULL:
 * it was refused. */
static struct dir_change *change_of(struct dir_session *s, const struct mupdate_line *line, enum dir_change_kind kind,
                                    bool admins)
{
	struct dir_change *c;

	if (!s->has_joined && !(admins && s->is_admin)) {
		dir_answer(s, line->tag, "NO", "only a master of one of the two servers may say that");
		return NULL;
	}
	c = change_new(kind);
	c->job = job_copy(&c->arena, &(struct job){ .from = line->args[0], .id = line->args[1] });
	if (s->has_joined) {
		c->server = arena_copy(&c->arena, bytes_of(s->server));
		c->member = arena_copy(&c->arena, bytes_of(s->member));
	}
	return c;
}

/* The number of an argument. False: it is none, and C, which is freed, was refused. */
static bool number(struct dir_session *s, const struct mupdate_line *line, size_t arg, struct dir_change **c,
                   uint64_t *number_r)
{
	if (bytes_to_u64(line->args[arg], UINT64_MAX - 1, number_r))
		return true;
	dir_answer(s, line->tag, "BAD", "a number is wanted");
	change_free(c);
	return false;
}

void dir_move_cancel(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c = change_of(s, line, CHANGE_MOVE_CANCEL, true);

	if (c != NULL && (line->count < 4 || number(s, line, 3, &c, &c->said.attempt)))
		dir_job_submit(s, line, c);
}

void dir_move_state(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c = change_of(s, line, CHANGE_MOVE_STATE, false);

	if (c == NULL || !number(s, line, 2, &c, &c->said.copied) || !number(s, line, 3, &c, &c->said.total) ||
	    (line->count > 5 && !number(s, line, 5, &c, &c->said.attempt)))
		return;
	c->said.note = arena_copy(&c->arena, bytes_sub(line->args[4], 0, NODE_TABLE_TEXT_MAX));
	dir_job_submit(s, line, c);
}

void dir_move_thaw(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c = change_of(s, line, CHANGE_MOVE_THAW, false);
	const struct open_job *o = dir_move_open(s->dir, line->args[0]);
	const char *no = NULL;

	if (c == NULL || !number(s, line, 2, &c, &c->said.attempt))
		return;
	if (o != NULL && o->job.move.is_moved && !bytes_equal(o->job.id, c->job.id))
		no = "[XMOVED] the mailboxes are another server's";
	else if (dir_accounts_awaits_target(s->dir, c->job.from, c->job.id, c->said.attempt))
		no = "[UNAVAILABLE] the target has yet to report whether the move has committed";
	if (no != NULL) {
		dir_answer(s, line->tag, "NO", no);
		change_free(&c);
		return;
	}
	c->is_home = dir_accounts_is_home(s->dir, line->args[0], bytes_of(s->server));
	dir_job_submit(s, line, c);
}

/* Append to the chain *LAST what has the rows follow that JOB leaves at its source. Returns how many. */
static size_t add_rows(struct directory *d, const struct job *job, struct dir_change **last)
{
	struct record_cursor at;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(d->kv, NULL);
	struct dir_change *c = NULL;
	size_t n = 0;

	if (t == NULL)
		return 0;
	record_cursor_open(t, job->from, false, &at);
	for (; n < ROWS_MAX && record_cursor_get_in_tree(&at, job->from, &name, &record); record_cursor_next(&at)) {
		if (!job_leaves(job, record.location))
			continue;
		if (dir_is_cyrus_scripts(name) && option_words_find(job->options, "back").n > 0)
			continue;
		c = change_new(CHANGE_MOVE_ROW);
		c->name = arena_copy(&c->arena, name);
		c->job = job_copy(&c->arena, &(struct job){ .from = job->from, .id = job->id });
		*last = c;
		last = &c->next;
		n++;
	}
	if (c != NULL)
		c->is_last = true;
	(void)record_cursor_close(&at);
	kv_end(&t);
	return n;
}

void dir_move_commit(struct dir_session *s, const struct mupdate_line *line)
{
	struct dir_change *c = change_of(s, line, CHANGE_MOVE_COMMIT, false);
	const struct open_job *o = dir_move_open(s->dir, line->args[0]);
	struct bytes location = line->args[4];

	if (c == NULL || !number(s, line, 2, &c, &c->said.attempt) || !number(s, line, 3, &c, &c->asked_epoch))
		return;
	if (location.n > NODE_TABLE_TEXT_MAX || !(location_same_server(location_of(location).server, c->server) ||
	                                          (o != NULL && job_is_foreign(&o->job) &&
	                                           bytes_equal(location_of(location).server, o->job.move.target)))) {
		change_free(&c);
		dir_answer(s, line->tag, "NO", "the location is another server's");
		return;
	}
	if (o != NULL && !o->job.move.is_moved && dir_accounts_awaits_lost_move(s->dir, o->job.from)) {
		change_free(&c);
		dir_answer(s, line->tag, "NO", "[XAGAIN] the target of an earlier move has not reported yet");
		return;
	}
	c->said.location = arena_copy(&c->arena, location);
	if (o != NULL)
		(void)add_rows(s->dir, &o->job, &c->next);
	dir_job_submit(s, line, c);
}

/* ---- rows ---- */

bool dir_move_follow(struct directory *d, const struct job *job)
{
	struct dir_change *first = NULL;

	if (!job->move.is_moved || add_rows(d, job, &first) == 0)
		return false;
	dir_writer_submit(d->writer, first);
	return true;
}

void dir_move_row_noted(struct directory *d, const struct dir_change *c)
{
	const struct open_job *o = c->is_last && c->is_ok ? dir_move_open(d, c->job.from) : NULL;

	if (o != NULL)
		(void)dir_move_follow(d, &o->job);
}

void dir_moves_resume(struct directory *d)
{
	MAP_EACH (entry, &d->jobs.open)
		(void)dir_move_follow(d, &((const struct open_job *)entry.value)->job);
}

/* ---- telling ---- */

void dir_move_write(struct buffer *to, const struct job *job, struct bytes down)
{
	struct buffer options = { 0 };

	/* The target's next master has to know where the mailboxes have arrived. */
	buffer_add(&options, job->options);
	if (job->move.is_moved && option_words_find(job->options, "partition").n == 0)
		option_words_add(&options, "partition", location_of(job->move.location).partition);
	buffer_add_str(to, "* XUSERMOVE");
	mupdate_add_string(to, job->id);
	mupdate_add_string(to, job->from);
	mupdate_add_string(to, job->move.source);
	mupdate_add_string(to, job->move.target);
	mupdate_add_string(to, buffer_bytes(&options));
	buffer_fini(&options);
	mupdate_add_string(to, job->missing);
	mupdate_add_string(to, down);
	mupdate_add_number(to, job->move.attempt);
	mupdate_add_number(to, job->move.is_moved ? 1 : 0);
	mupdate_add_number(to, job->move.copied);
	mupdate_add_number(to, job->move.total);
	mupdate_add_string(to, job->move.note);
	buffer_add_str(to, "\r\n");
}

void dir_move_log(const struct open_job *before, const struct job *job)
{
	const struct job_move *m = &job->move;

	if (before == NULL && job->missing.n > 0)
		log_event(LOG_INFO, "directory.move.begun", LOG_BYTES("mbox", job->from), LOG_BYTES("from", m->source),
		          LOG_BYTES("to", m->target));
	if (m->is_moved && (before == NULL || !before->job.move.is_moved))
		log_event(LOG_INFO, "directory.move.made", LOG_BYTES("mbox", job->from), LOG_BYTES("from", m->source),
		          LOG_BYTES("to", m->target));
	if (before != NULL && job->missing.n == 0 && m->is_moved)
		log_event(LOG_INFO, "directory.move.done", LOG_BYTES("mbox", job->from));
	if (before != NULL && job->missing.n == 0 && !m->is_moved)
		log_event(LOG_INFO, "directory.move.given_up", LOG_BYTES("mbox", job->from));
}
