/* dir_job_guard.c - under `restrict_backends`, a member begins jobs only for the users and folders of its own server.
 * Frontends send an administrator's RENAME, DELETE and XFER to that server. */
#include "dir_accounts.h"
#include "dir_guard.h"
#include "dir_jobs_private.h"
#include "inbox_plan.h"
#include "job_log.h"
#include "location.h"
#include "option_words.h"
#include "record_store.h"
#include "registry.h"

static bool has_only_options(const struct job *job, const char *names)
{
	for (struct bytes rest = job->options; rest.n > 0;) {
		const struct bytes word = bytes_cut(&rest, ' ');

		if (!bytes_has_word(bytes_of(names), bytes_sub(word, 0, bytes_find(word, '='))))
			return false;
	}
	return true;
}

static bool is_listed_at_sender(const struct dir_session *s, struct bytes mailbox)
{
	struct kv_txn *t = kv_read(s->dir->kv, NULL);
	struct record record;
	const bool is = t != NULL && record_get(t, mailbox, &record) == KV_OK && record.state == RECORD_ACTIVE &&
	                location_same_server(location_of(record.location).server, bytes_of(s->server));

	kv_end(&t);
	return is;
}

/* A new INBOX becomes its account's home a moment later. */
static bool is_senders_user(const struct dir_session *s, struct bytes inbox)
{
	struct registry_txn *t = registry_read();
	struct buffer user = { 0 };
	struct account a;
	bool is;

	if (inbox_owner(inbox, &user) && account_by_exact_name(t, buffer_bytes(&user), &a) && a.server[0] != '\0')
		is = bytes_equal_str(bytes_of(s->server), a.server);
	else
		is = !registry_has_failed(t, NULL) && is_listed_at_sender(s, inbox);
	buffer_fini(&user);
	registry_end(&t);
	return is;
}

const char *dir_job_guard_user(struct dir_session *s, const struct job *job)
{
	const struct open_job *o = map_get(&s->dir->jobs.open, job->from);

	/* A new master repeats the request, when the old name may already be gone. */
	if (!dir_guard_applies(s) || (o != NULL && job_is_same(&o->job, job)))
		return NULL;
	if (!has_only_options(job, "request"))
		return dir_guard_refuse(s, "use these options");
	if (dir_guard_is_privileged(s->dir, job->to))
		return dir_guard_refuse(s, "give a user a privileged name");
	if (is_senders_user(s, job->from))
		return NULL;
	return o != NULL ? "[INUSE] the user is being renamed, deleted or moved"
	                 : dir_guard_refuse(s, "rename or delete a user whose INBOX it does not have");
}

const char *dir_job_guard_move(struct dir_session *s, const struct job *job)
{
	if (!dir_guard_applies(s))
		return NULL;
	if (!has_only_options(job, "request move partition"))
		return dir_guard_refuse(s, "use these options");
	return bytes_equal_str(job->move.source, s->server) ? NULL
	                                                    : dir_guard_refuse(s, "move another server's mailboxes");
}

/* RECORD, which may be NULL, is that of a job or of a lost move. */
static bool records_move(const json_t *record, const struct job *job)
{
	return bytes_equal(json_get_bytes(record, "mailbox"), job->from) &&
	       bytes_equal(json_get_bytes(record, "source"), job->move.source) &&
	       bytes_equal(json_get_bytes(record, "target"), job->move.target);
}

const char *dir_job_guard_report(struct dir_session *s, const struct job *job)
{
	const struct bytes id = option_words_find(job->options, "job");
	struct registry_txn *t;
	bool was_ordered;

	if (!dir_guard_doubts(s))
		return NULL;
	t = registry_read();
	was_ordered = records_move(registry_peek(t, JOB_RECORDS, id), job) ||
	              records_move(registry_peek(t, LOST_MOVE_RECORDS, id), job);
	registry_end(&t);
	if (was_ordered && has_only_options(job, "move moved source job location"))
		return NULL;
	/* The target gives up after a few other refusals. */
	if (s->is_ahead || !s->has_synced_registry)
		return "[XAGAIN] the registry does not have that move yet";
	return dir_guard_refuse(s, "report a move that nobody has ordered");
}
