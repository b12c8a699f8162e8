/* dir_lost_moves.c - a move that the directory has lost may have committed, and only its target knows. The job is
 * dropped, and a record in the registry keeps its source frozen until the target has reported. An old copy of the
 * directory may also have the job without its commit, which a restart cannot be told from. */
#include <stdlib.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "open_job.h"

static bool owes_report(struct dir_accounts *a, struct bytes server)
{
	const struct server_facts facts = scan_server_facts(a, server);

	return server.n > 0 && !facts.is_complete && !facts.is_partial;
}

/* A restored etcd is noticed, and all servers are awaited then. */
static bool may_lack_commit(struct directory *d, const struct open_job *o)
{
	const struct job_move *move = &o->job.move;
	const struct server *target = node_table_server(&d->nodes, move->target, false);

	if (move->is_moved || job_is_foreign(&o->job) || bytes_equal(move->source, move->target))
		return false;
	return d->etcd == NULL ? o->is_inherited : target != NULL && dir_is_awaited(d, target);
}

bool dir_accounts_awaits_target(struct directory *d, struct bytes mailbox, struct bytes id, uint64_t attempt)
{
	const struct open_job *open = dir_move_open(d, mailbox);
	const bool is_open = open != NULL && bytes_equal(open->job.id, id);
	struct registry_txn *t;
	struct bytes target;
	struct job job;
	bool awaits;

	if (d->accounts == NULL)
		return false;
	t = registry_read();
	if (is_open && attempt >= open->job.move.attempt && may_lack_commit(d, open))
		target = open->job.move.target;
	else if (!is_open && job_log_find(t, id, &job) == JOB_OPEN) /* the loss is not on record yet */
		target = job.move.target;
	else
		target = bytes_of(json_get_text(registry_get(t, LOST_MOVE_RECORDS, id), "target"));
	awaits = registry_has_failed(t, NULL) || owes_report(d->accounts, target);
	registry_end(&t);
	return awaits;
}

struct lost_move_search {
	struct dir_accounts *accounts;
	struct bytes mailbox;
	bool is_found;
};

static bool find_unreported(void *arg, struct bytes id, const json_t *record)
{
	struct lost_move_search *s = arg;

	(void)id;
	s->is_found = bytes_equal_str(s->mailbox, json_get_text(record, "mailbox")) &&
	              owes_report(s->accounts, bytes_of(json_get_text(record, "target")));
	return !s->is_found;
}

bool dir_accounts_awaits_lost_move(struct directory *d, struct bytes mailbox)
{
	struct lost_move_search search = { .accounts = d->accounts, .mailbox = mailbox };
	struct registry_txn *t;

	if (d->accounts == NULL)
		return false;
	t = registry_read();
	registry_list(t, LOST_MOVE_RECORDS, BYTES_NONE, BYTES_NONE, find_unreported, &search);
	registry_end(&t);
	return search.is_found;
}

/* The removal of one record. */
struct removal {
	struct dir_accounts *accounts;
	char *id;
};

static bool is_report_complete(struct dir_accounts *a, const json_t *record, const char *field)
{
	return scan_server_facts(a, bytes_of(json_get_text(record, field))).is_complete;
}

/* The source's report counts too, because it reveals an old copy of the directory. A commit that the target has
 * reported stays an open job until the registry has it. */
static bool find_settled(void *arg, struct bytes id, const json_t *record)
{
	struct removal *r = arg;
	struct dir_accounts *a = r->accounts;

	if (is_report_complete(a, record, "target") && is_report_complete(a, record, "source") &&
	    dir_move_open(a->dir, bytes_of(json_get_text(record, "mailbox"))) == NULL)
		r->id = bytes_to_str(id);
	return r->id == NULL;
}

static bool decide_removal(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct bytes id = bytes_of(((struct removal *)arg)->id);

	(void)why;
	if (registry_get(t, LOST_MOVE_RECORDS, id) != NULL)
		registry_remove(t, LOST_MOVE_RECORDS, id);
	return true;
}

static void end_removal(void *arg, const struct fault *why)
{
	struct removal *r = arg;

	r->accounts->lost_moves_retry_ms = loop_now_ms(r->accounts->dir->loop) + (why != NULL ? ACCOUNTS_RETRY_MS : 0);
	free(r->id);
	free(r);
}

void lost_moves_work(struct dir_accounts *a)
{
	struct removal found = { .accounts = a }, *r;
	struct registry_txn *t;

	if (loop_now_ms(a->dir->loop) < a->lost_moves_retry_ms) {
		accounts_wake(a, ACCOUNTS_RETRY_MS);
		return;
	}
	t = registry_read();
	registry_list(t, LOST_MOVE_RECORDS, BYTES_NONE, BYTES_NONE, find_settled, &found);
	registry_end(&t);
	if (found.id == NULL)
		return;
	r = must_alloc(sizeof(*r));
	*r = found;
	a->lost_moves_retry_ms = UINT64_MAX;
	accounts_update(a, decide_removal, end_removal, r);
}
