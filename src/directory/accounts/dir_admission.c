/* dir_admission.c - the commands that accounts can delay or refuse: joining, and claiming a name. */
#include "account_history.h"
#include "dir_accounts_private.h"
#include "job_log.h"
#include "location.h"
#include "missing.h"
#include "node_line.h"
#include "open_job.h"
#include "option_words.h"
#include "record_store.h"

/* A registry that is slow or cannot be synchronized must not keep a server without a master. */
#define JOIN_PATIENCE_MS 1000
/* The same if a wrong list of jobs could destroy mail. */
#define DOUBT_PATIENCE_MS 30000
/* After a restart, the first daemon connects within this time. */
#define COMMAND_PATIENCE_MS 5000

/* Whether S first waited for the registry more than MS ago. */
static bool has_waited(struct dir_session *s, uint64_t ms)
{
	const uint64_t now = loop_now_ms(s->dir->loop);

	if (s->waiting_since_ms == 0)
		s->waiting_since_ms = now;
	return now > s->waiting_since_ms + ms;
}

/* SERVER may be NULL. */
static bool has_logged_job(const struct dir_accounts *a, const struct server *server)
{
	struct bytes key;
	void *value;

	for (struct map_iter it = { 0 }; server != NULL && map_next(&a->dir->jobs.open, &it, &key, &value);) {
		const struct job *job = &((const struct open_job *)value)->job;

		if ((a->are_kept || option_words_find(job->options, "change").n > 0) &&
		    (bytes_has_word(job->missing, bytes_of(server->name)) ||
		     bytes_equal_str(job->move.target, server->name)))
			return true;
	}
	return false;
}

/* How long the member of S may have to wait for the comparison of the registries. */
static uint64_t sync_patience(const struct dir_session *s, const struct server *server, bool has_had_term,
                              bool is_current)
{
	const struct dir_accounts *a = s->dir->accounts;
	const bool has_job = has_logged_job(a, server),
		   is_lost = has_had_term && (server == NULL || server->epoch == 0);

	if (is_current && s->has_synced_registry)
		return 0;
	/* The first copy that was compared may have been empty or old. */
	if (!is_current || loop_now_ms(a->dir->loop) < a->current_since_ms + DOUBT_PATIENCE_MS)
		return has_job || is_lost ? DOUBT_PATIENCE_MS : has_had_term ? JOIN_PATIENCE_MS : 0;
	return has_job ? JOIN_PATIENCE_MS : 0;
}

/* A member acts on the jobs that it receives when it joins, and only the registry shows whether they are out of date.
 */
static enum admission admit_member(struct dir_accounts *a, struct dir_session *s, const struct mupdate_line *line,
                                   const char **refusal_r)
{
	const struct server *server;
	struct node_line claim;
	uint64_t patience_ms;
	bool is_current;

	if (s->server == NULL || !node_line_read(line, &claim) || claim.server.n == 0)
		return ADMISSION_GRANTED;
	accounts_read_news(a);
	is_current = a->has_been_current && registry_can_update();
	server = node_table_server(&a->dir->nodes, claim.server, false);
	patience_ms = sync_patience(s, server, !bytes_equal_str(claim.epoch, "0"), is_current);
	/* The synchronization uses this connection, so the session cannot be held for it. */
	if ((s->follows_registry && patience_ms > 0 && !has_waited(s, patience_ms)) ||
	    (s->is_ahead && has_logged_job(a, server))) {
		*refusal_r = MUPDATE_SYNCING "the registry is not synchronized yet";
		return ADMISSION_REFUSED;
	}
	if ((is_current ? !a->are_kept || jobs_sync(a, true) : !has_logged_job(a, server)) ||
	    has_waited(s, DOUBT_PATIENCE_MS))
		return ADMISSION_GRANTED;
	accounts_hold(a, s);
	return ADMISSION_HELD;
}

/* A record that names the server of EXCEPT does not count. */
static bool has_record(struct directory *d, struct bytes name, struct bytes except)
{
	struct record record;
	struct kv_txn *t = kv_read(d->kv, NULL);
	const bool has = t == NULL || record_get(t, name, &record) != KV_OK ||
	                 (record.state != RECORD_NONE &&
	                  (except.n == 0 ||
	                   !location_same_server(location_of(record.location).server, location_of(except).server)));

	kv_end(&t);
	return has;
}

/* Why SERVER must not have the INBOX of USER. NULL: it may. */
static const char *claim_refusal(struct dir_session *s, struct registry_txn *t, struct bytes user, struct bytes server,
                                 bool is_creation)
{
	struct buffer text = { 0 };
	struct account account;
	struct job job;
	struct fault why;
	const char *refusal;

	/* A move that has committed has changed the home, even if the directory has yet to restore its job. */
	if (job_log_find_by_user(t, user, &job) && !(is_creation && job.move.is_moved)) {
		if (!is_creation || job_is_move(&job))
			return NULL;
		job_write_refusal(&text, &job);
	} else if (!account_by_exact_name(t, user, &account)) {
		/* The name may also be another spelling of an account's. */
		if (!is_creation || account_by_name(t, s->dir->config, user, &account) ||
		    account_check_name_free(t, s->dir->config, user, &why))
			return NULL;
		buffer_add_str(&text, why.what);
	} else if (account.state == ACCOUNT_EMPTY || location_same_server(bytes_of(account.server), server) ||
	           account_is_missing(t, &account) ||
	           (account.state == ACCOUNT_ACTIVE && is_creation &&
	            scan_server_facts(s->dir->accounts, bytes_of(account.server)).is_complete)) {
		return NULL;
	} else {
		buffer_addf(&text, "the home of %s is %s", account.name, account.server);
	}
	refusal = arena_printf(&s->arena, "[INUSE] %.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return refusal;
}

static enum admission admit_inbox(struct dir_accounts *a, struct dir_session *s, const struct mupdate_line *line,
                                  const char **refusal_r)
{
	const bool is_creation = bytes_equal_str(line->word, "RESERVE") && !s->is_telling;
	struct buffer user = { 0 };
	enum admission result;
	struct registry_txn *t;

	/* An administrator may activate any record, and the state table decides about existing ones. It would let a
	 * server create an INBOX that an old copy of the directory still lists there. */
	if ((s->server == NULL && !is_creation) ||
	    has_record(a->dir, line->args[0], is_creation ? line->args[1] : BYTES_NONE) ||
	    dir_move_has(a->dir, line->args[0]))
		return ADMISSION_GRANTED;
	(void)inbox_owner(line->args[0], &user);
	result = inboxes_admit_name(a, buffer_bytes(&user));
	if (result == ADMISSION_HELD) {
		accounts_hold(a, s);
	} else if (result == ADMISSION_REFUSED) {
		*refusal_r = "[INUSE] the previous account of this name has not been removed yet";
	} else {
		t = registry_read();
		*refusal_r = claim_refusal(s, t, buffer_bytes(&user), location_of(line->args[1]).server, is_creation);
		result = *refusal_r != NULL ? ADMISSION_REFUSED : ADMISSION_GRANTED;
		if (result == ADMISSION_GRANTED && is_creation && !inboxes_is_rename(a, s->id, line->args[0]))
			result = seats_admit(s, t, buffer_bytes(&user), refusal_r);
		registry_end(&t);
	}
	buffer_fini(&user);
	return result;
}

enum admission dir_accounts_admit(struct dir_session *s, const struct mupdate_line *line, const char **refusal_r)
{
	struct dir_accounts *a = s->dir->accounts;

	if (a == NULL)
		return ADMISSION_GRANTED;
	if (bytes_equal_str(line->word, "XSERVE") || bytes_equal_str(line->word, "XJOIN"))
		return admit_member(a, s, line, refusal_r);
	if (a->are_kept && (bytes_equal_str(line->word, "RESERVE") || bytes_equal_str(line->word, "ACTIVATE")) &&
	    job_is_inbox(line->args[0]))
		return admit_inbox(a, s, line, refusal_r);
	if (bytes_equal_str(line->word, "RESERVE"))
		return renames_admit(s, line->args[0], refusal_r);
	if (a->are_kept && !accounts_are_ready(a) && !s->follows_registry && bytes_equal_str(line->word, "XUSER") &&
	    !has_waited(s, COMMAND_PATIENCE_MS)) {
		accounts_hold(a, s);
		return ADMISSION_HELD;
	}
	return ADMISSION_GRANTED;
}

bool dir_accounts_has_owner(struct directory *d, const struct job *job)
{
	struct registry_txn *t = registry_read();
	struct buffer user = { 0 };
	struct account account;
	const bool has = d->accounts != NULL && inbox_owner(job->from, &user) &&
	                 (account_by_exact_name(t, buffer_bytes(&user), &account) ||
	                  (job_is_purge(job) && history_still_deleted(t, job->from, &account)));

	buffer_fini(&user);
	registry_end(&t);
	return has;
}

/* NULL unless INBOX is that of an active account. */
static const struct server *find_home_server(struct directory *d, struct bytes inbox)
{
	struct registry_txn *t = registry_read();
	const struct server *home = NULL;
	struct buffer user = { 0 };
	struct account account;

	if (inbox_owner(inbox, &user) && account_by_exact_name(t, buffer_bytes(&user), &account) &&
	    account.state == ACCOUNT_ACTIVE)
		home = node_table_server(&d->nodes, bytes_of(account.server), false);
	buffer_fini(&user);
	registry_end(&t);
	return home;
}

bool dir_accounts_is_home(struct directory *d, struct bytes inbox, struct bytes server)
{
	const struct server *home = job_is_inbox(inbox) ? find_home_server(d, inbox) : NULL;

	return home != NULL && location_same_server(bytes_of(home->name), server);
}

const struct server *dir_accounts_other_home(struct directory *d, struct bytes inbox, struct bytes server)
{
	struct registry_txn *t = registry_read();
	struct buffer user = { 0 };
	struct job job;
	const bool is_busy = inbox_owner(inbox, &user) && job_log_find_by_user(t, buffer_bytes(&user), &job);
	const struct server *home;

	buffer_fini(&user);
	registry_end(&t);
	home = is_busy ? NULL : find_home_server(d, inbox);
	return home != NULL && !location_same_server(bytes_of(home->name), server) ? home : NULL;
}

const struct server *dir_accounts_awaited_home(struct directory *d, struct bytes inbox)
{
	const struct server *home = find_home_server(d, inbox);

	return home != NULL && dir_is_awaited(d, home) ? home : NULL;
}
