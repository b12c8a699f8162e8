/* job_log.c - a job's record only advances, so updates may be repeated and may arrive in any order. */
#include "job_log.h"

#include <inttypes.h>
#include <string.h>

#include "account_history.h"
#include "change.h"
#include "domain_limits.h"
#include "forgetting.h"
#include "inbox_plan.h"
#include "job_outcome.h"
#include "location.h"
#include "missing.h"
#include "names.h"
#include "option_words.h"
#include "purge_steps.h"
#include "strict_accounts.h"
#include "words.h"

/* The owner of MAILBOX, which belongs to T; empty if it is shared. */
static struct bytes owner_of(struct registry_txn *t, struct bytes mailbox)
{
	struct buffer user = { 0 };

	(void)inbox_owner(mailbox, &user);
	return bytes_of(registry_adopt(t, &user));
}

static struct bytes field(struct registry_txn *t, const json_t *record, const char *name)
{
	return bytes_of(registry_copy(t, bytes_of(json_get_text(record, name))));
}

enum job_log_state job_log_find(struct registry_txn *t, struct bytes id, struct job *job_r)
{
	const json_t *r = registry_get(t, JOB_RECORDS, id);

	if (r == NULL)
		return registry_version(t, JOB_RECORDS, id) != 0 ? JOB_FINISHED : JOB_UNLOGGED;
	*job_r = (struct job){ .id = bytes_of(registry_copy(t, id)),
		               .from = field(t, r, "mailbox"),
		               .to = field(t, r, "new_mailbox"),
		               .options = field(t, r, "options"),
		               .missing = field(t, r, "waits_for"),
		               .move = { .source = field(t, r, "source"),
		                         .target = field(t, r, "target"),
		                         .is_moved = json_get_flag(r, "moved"),
		                         .location = field(t, r, "location"),
		                         .attempt = json_get_number(r, "attempt") } };
	return JOB_OPEN;
}

bool job_log_find_by_user(struct registry_txn *t, struct bytes user, struct job *job_r)
{
	const json_t *busy = user.n > 0 ? registry_get(t, BUSY_RECORDS, user) : NULL;

	return busy != NULL && job_log_find(t, field(t, busy, "job"), job_r) == JOB_OPEN;
}

/* Write JOB's record and claim its users' names, or remove both if it waits for no server. */
static void store(struct registry_txn *t, const struct job *job)
{
	const struct bytes users[] = { owner_of(t, job->from), owner_of(t, job->to) };
	json_t *r;

	for (size_t i = 0; i < 2 && users[i].n > 0; i++) {
		if (job->missing.n > 0)
			registry_set_text(registry_edit(t, BUSY_RECORDS, users[i]), "job", job->id);
		else if (bytes_equal_str(job->id, json_get_text(registry_get(t, BUSY_RECORDS, users[i]), "job")))
			registry_remove(t, BUSY_RECORDS, users[i]);
	}
	if (job->missing.n == 0) {
		registry_remove(t, JOB_RECORDS, job->id);
		return;
	}
	r = registry_edit(t, JOB_RECORDS, job->id);
	registry_set_text(r, "mailbox", job->from);
	registry_set_text(r, "new_mailbox", job->to);
	registry_set_text(r, "options", job->options);
	registry_set_text(r, "waits_for", job->missing);
	registry_set_text(r, "source", job->move.source);
	registry_set_text(r, "target", job->move.target);
	registry_set_flag(r, "moved", job->move.is_moved);
	registry_set_text(r, "location", job->move.location);
	registry_set_number(r, "attempt", job->move.attempt);
}

static struct change change_of_user(struct registry_txn *t, const struct job *job, const struct account *a)
{
	return (struct change){ .account = a != NULL ? a->id : NULL,
		                .mailbox = registry_copy(t, job->from),
		                .job = registry_copy(t, job->id),
		                .options = registry_copy(t, job->options) };
}

/* Beginning. */

/* Returns A, filled with the account, or NULL. An INBOX that has none yet gets one now. */
static struct account *find_or_adopt(struct registry_txn *t, struct bytes user, struct bytes inbox_at,
                                     struct account *a)
{
	if (!account_by_exact_name(t, user, a)) {
		if (inbox_at.n == 0)
			return NULL;
		account_create(t, user, a);
		registry_set_number(account_edit(t, a), "created", 0);
	}
	if (a->state == ACCOUNT_EMPTY && inbox_at.n > 0) {
		account_set_home(t, a, location_of(inbox_at).server, location_of(inbox_at).partition);
		account_set_state(t, a, ACCOUNT_ACTIVE);
	}
	return a;
}

/* A user may change the case of their own name. */
static bool check_new_name(struct registry_txn *t, const struct config *config, struct bytes name,
                           const struct account *a, struct fault *why)
{
	struct account owner;
	struct fault taken;

	if (account_by_exact_name(t, name, &owner))
		return fault_set(why, FAULT_CLIENT, "[ALREADYEXISTS] the user %s exists already", owner.name);
	if (a != NULL && account_by_name(t, config, name, &owner) && strcmp(owner.id, a->id) == 0)
		return true;
	if (!strict_check_name(t, config, name, &taken) ||
	    !domain_check_rename(t, a != NULL ? bytes_of(a->name) : BYTES_NONE, name, &taken))
		return fault_set(why, FAULT_CLIENT, "[CANNOT] %s", taken.what);
	return account_check_name_free(t, config, name, &taken) ||
	       fault_set(why, FAULT_CLIENT, "[ALREADYEXISTS] %s", taken.what);
}

bool job_is_purge(const struct job *job)
{
	return job->to.n == 0 && bytes_equal_str(option_words_find(job->options, "purge"), "1");
}

/* A purge of a name that nobody has is for the last account that was deleted with it. */
static struct account *account_of_job(struct registry_txn *t, const struct job *job, struct bytes inbox_at,
                                      struct account *a)
{
	if (find_or_adopt(t, owner_of(t, job->from), inbox_at, a) != NULL)
		return a;
	return job_is_purge(job) && history_still_deleted(t, job->from, a) ? a : NULL;
}

static void delete_account(struct registry_txn *t, struct account *a, bool purges)
{
	if (a->state != ACCOUNT_DELETED)
		account_set_state(t, a, ACCOUNT_DELETED);
	account_unmark_missing(t, a);
	if (purges)
		purge_begin(t, a);
}

/* Adds the change's number to the options of *JOB. */
static bool change_account(struct registry_txn *t, const struct config *config, struct job *job, struct bytes inbox_at,
                           struct fault *why)
{
	struct account account, *a = account_of_job(t, job, inbox_at, &account);
	struct change change = change_of_user(t, job, a);
	struct buffer options = { 0 };

	if (job->to.n > 0 && !check_new_name(t, config, owner_of(t, job->to), a, why))
		return false;
	if (a != NULL && job->to.n > 0)
		account_set_name(t, a, owner_of(t, job->to));
	else if (a != NULL)
		delete_account(t, a, job_is_purge(job));
	change.kind = job->to.n > 0 ? CHANGE_RENAME : CHANGE_DELETE;
	change.new_mailbox = registry_copy(t, job->to);
	change_add(t, &change);
	buffer_addf(&options, "change=%" PRIu64 "%s%s", change.number, job->options.n > 0 ? " " : "", change.options);
	job->options = bytes_of(registry_adopt(t, &options));
	return true;
}

static bool refuse_for(const struct job *open, struct fault *why)
{
	struct buffer text = { 0 };

	job_write_refusal(&text, open);
	(void)fault_set(why, FAULT_CLIENT, "[INUSE] %.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return false;
}

bool job_log_begin(struct registry_txn *t, const struct config *config, const struct job *job, struct bytes inbox_at,
                   struct job *job_r, struct fault *why)
{
	if (job_log_find_by_user(t, owner_of(t, job->from), job_r))
		return job_is_same(job, job_r) || refuse_for(job_r, why);
	if (job_log_find_by_user(t, owner_of(t, job->to), job_r))
		return refuse_for(job_r, why);
	*job_r = *job;
	if (!job_is_move(job) && !change_account(t, config, job_r, inbox_at, why))
		return false;
	store(t, job_r);
	return true;
}

/* Progress. */

unsigned job_stage(const struct job *job)
{
	return !job->move.is_moved ? 0 : option_words_find(job->options, "back").n == 0 ? 1 : 2;
}

bool job_waits_within(const struct job *a, const struct job *b)
{
	struct bytes servers = a->missing, server;

	while (words_next(&servers, &server)) {
		if (!bytes_has_word(b->missing, server))
			return false;
	}
	return true;
}

bool job_log_is_behind(struct registry_txn *t, const struct job *job)
{
	struct job logged;
	const enum job_log_state state = job_log_find(t, job->id, &logged);

	if (state != JOB_OPEN)
		return state == JOB_UNLOGGED && job->move.is_moved && job->missing.n > 0;
	return job_stage(job) > job_stage(&logged) ||
	       (job_stage(job) == job_stage(&logged) && !job_waits_within(&logged, job));
}

/* The home changes only if the INBOX has moved, and not just the folders that another server had. */
static void commit_move(struct registry_txn *t, const struct job *job)
{
	const struct location at = location_of(job->move.location);
	const struct bytes user = owner_of(t, job->from);
	struct account account, *a = user.n > 0 && account_by_exact_name(t, user, &account) ? &account : NULL;
	struct change change = change_of_user(t, job, a);

	if (a != NULL && job_is_inbox(job->from) && bytes_equal_str(job->move.source, a->server))
		account_set_home(t, a, job->move.target, at.partition);
	change.kind = CHANGE_MOVE;
	change.source = registry_copy(t, job->move.source);
	change.server = registry_copy(t, job->move.target);
	change.partition = registry_copy(t, at.partition);
	change_add(t, &change);
}

void job_log_advance(struct registry_txn *t, const struct job *job)
{
	struct job logged = { .missing = job->missing }, next;
	struct buffer missing = { 0 };
	struct bytes servers = job->missing, server;

	if (!job_log_is_behind(t, job))
		return;
	(void)job_log_find(t, job->id, &logged);
	next = job_stage(job) > job_stage(&logged) ? *job : logged;
	if (job_stage(job) > job_stage(&logged))
		commit_move(t, job);
	while (words_next(&servers, &server)) {
		if (bytes_has_word(logged.missing, server))
			buffer_addf(&missing, "%s%.*s", missing.n > 0 ? " " : "", BYTES_FMT(server));
	}
	next.missing = buffer_bytes(&missing);
	store(t, &next);
	if (next.missing.n == 0)
		job_outcome_store(t, job->id,
		                  !job_is_move(&next) || job_stage(&next) == 1 ? JOB_OUTCOME_DONE
		                                                               : JOB_OUTCOME_GIVEN_UP);
	buffer_fini(&missing);
}

void job_log_drop_lost_move(struct registry_txn *t, struct bytes id)
{
	struct job job;
	json_t *r;

	if (job_log_find(t, id, &job) != JOB_OPEN || job.move.is_moved)
		return;
	r = registry_edit(t, LOST_MOVE_RECORDS, id);
	registry_set_text(r, "mailbox", job.from);
	registry_set_text(r, "source", job.move.source);
	registry_set_text(r, "target", job.move.target);
	job.missing = BYTES_NONE;
	store(t, &job);
}

/* Moves that their target reports again. */

struct later_change {
	struct bytes root;
	bool is_found;
};

static bool find_later_change(void *arg, const struct change *c)
{
	struct later_change *l = arg;

	l->is_found = names_is_in_tree(l->root, bytes_of(c->mailbox)) || names_is_below(bytes_of(c->mailbox), l->root);
	return !l->is_found;
}

/* The source of a move that was cancelled, or whose target was given up, may have served the mailboxes for weeks. */
static bool is_move_settled(struct registry_txn *t, struct bytes id)
{
	return job_outcome_read(t, id) != JOB_OUTCOME_UNKNOWN ||
	       (registry_get(t, LOST_MOVE_RECORDS, id) == NULL && registry_version(t, LOST_MOVE_RECORDS, id) != 0);
}

struct commit_search {
	struct bytes job;
	bool is_found;
};

static bool find_logged_commit(void *arg, const struct change *c)
{
	struct commit_search *s = arg;

	s->is_found = bytes_equal_str(s->job, c->job);
	return !s->is_found;
}

/* The tombstone of an old job is gone, or is a refutation, whose version does not show when the job ended. Its commit
 * is then still in the log, unless its user is forgotten too. */
static bool is_move_forgotten(struct registry_txn *t, struct bytes id, struct bytes root)
{
	const uint64_t proposal = forgetting_proposal(t);
	struct commit_search search = { .job = id };

	if (registry_version(t, JOB_RECORDS, id) > proposal + 1)
		return false;
	change_each_of_mailbox(t, root, 0, find_logged_commit, &search);
	return search.is_found || change_last_forgotten_of(t, names_top(root)) != 0;
}

enum move_report job_log_judge_report(struct registry_txn *t, struct bytes id, struct bytes root, struct bytes source)
{
	struct later_change later = { .root = root };
	struct account account;
	struct job job;
	const enum job_log_state state = id.n > 0 ? job_log_find(t, id, &job) : JOB_UNLOGGED;

	if (id.n == 0 || (state == JOB_OPEN && job.move.is_moved))
		return MOVE_REPORT_UNDECIDED;
	/* The only copy of the registry that has the job may not have been offered yet. */
	if (state != JOB_UNLOGGED)
		change_each(t, registry_version(t, JOB_RECORDS, id), find_later_change, &later);
	if (later.is_found || is_move_settled(t, id) || (state != JOB_OPEN && is_move_forgotten(t, id, root)))
		return MOVE_REPORT_OUTDATED;
	return job_is_inbox(root) && account_by_exact_name(t, owner_of(t, root), &account) &&
	                       bytes_equal_str(source, account.server)
	               ? MOVE_REPORT_NEEDED
	               : MOVE_REPORT_UNDECIDED;
}
