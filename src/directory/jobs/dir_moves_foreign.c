/* dir_moves_foreign.c - what only moves to Cyrus need (docs/internals/directory.md, "Moves to Cyrus"). */
#include "dir_jobs_private.h"
#include "location.h"
#include "option_words.h"
#include "record_store.h"

/* Cyrus makes this mailbox, and tells of it, as soon as it is sent a script. */
bool dir_is_cyrus_scripts(struct bytes name)
{
	return bytes_ends(name, BYTES_LIT(".#sieve"));
}

/* The first of JOB's mailboxes that its target has, but for Cyrus's own for scripts; in A. NULL: there is none. */
static const char *first_at_target(struct directory *d, const struct job *job, struct arena *a, bool *is_ok)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(d->kv, NULL);
	const char *found = NULL;

	*is_ok = t != NULL;
	if (t == NULL)
		return NULL;
	record_cursor_open(t, job->from, false, &c);
	for (; found == NULL && record_cursor_get_in_tree(&c, job->from, &name, &record); record_cursor_next(&c)) {
		if (!dir_is_cyrus_scripts(name) &&
		    location_same_server(location_of(record.location).server, job->move.target))
			found = arena_str(a, name);
	}
	*is_ok = record_cursor_close(&c);
	kv_end(&t);
	return found;
}

/* The source takes what Cyrus has under these names for old copies, so none may be Cyrus's own. */
const char *dir_move_prepare_foreign(struct dir_session *s, struct job *job, const struct server *source)
{
	bool is_ok;
	const char *there = first_at_target(s->dir, job, &s->arena, &is_ok);

	LIST_EACH(at, &source->members)
	{
		const struct node *n = &LIST_OBJECT(at, struct member, in_server)->node;

		if (n->session != 0 && option_words_find(bytes_of(n->options), "gives").n == 0)
			return arena_printf(&s->arena,
			                    "[CANNOT] %s is of a version that moves no users to Cyrus: upgrade it",
			                    n->name);
	}
	if (job_root_of(job->from).n > 0 && job_root_of(job->from).n < job->from.n)
		return "[CANNOT] Cyrus keeps a user's folders with his INBOX: move the user";
	if (there != NULL)
		return arena_printf(&s->arena, "[CANNOT] %s is on %.*s already: bring the tree together first", there,
		                    BYTES_FMT(job->move.target));
	job->options = bytes_of(arena_printf(&s->arena, "%.*s foreign=1", BYTES_FMT(job->options)));
	return is_ok ? NULL : "the directory cannot be read now";
}

void dir_moves_target_lists(struct directory *d, struct bytes server)
{
	MAP_EACH (entry, &d->jobs.open) {
		const struct job *job = &((const struct open_job *)entry.value)->job;
		struct dir_change *c;

		if (!job_is_foreign(job) || job->move.is_moved || !location_same_server(job->move.target, server))
			continue;
		c = change_new(CHANGE_MOVE_THAW);
		c->job = job_copy(&c->arena, &(struct job){ .from = job->from, .id = job->id });
		c->said.attempt = job->move.attempt;
		dir_writer_submit(d->writer, c);
	}
}
