/* archiver.c - the archiver's life, its part in `roost compact`, and its status. */
#include "archiver.h"

#include <stdlib.h>

#include "alloc.h"
#include "archive_read.h"
#include "archive_site.h"
#include "archiver_private.h"
#include "clock.h"
#include "json.h"
#include "metric.h"
#include "object_store.h"
#include "registry.h"
#include "storage_adoption.h"
#include "store_copy.h"
#include "ticker.h"

#define SITE_CHECK_MS 200
#define JOB_RETRY_FIRST_MS 250
#define KEEPER_RETRY_LAST_MS 10000
#define CHECK_RETRY_LAST_MS 60000
#define ROUND_RETRY_LAST_MS 600000
#define MASTER_SILENCE_MS 15000

static void init_archive_job(struct archive_job *j, struct archive_job from, uint32_t last_retry_ms)
{
	*j = from;
	backoff_init(&j->backoff, JOB_RETRY_FIRST_MS, last_retry_ms);
}

void archiver_open(struct member_partition *p)
{
	struct archiver *a = p->archiver = must_calloc(1, sizeof(*a));

	a->partition = p;
	a->writer = p->writer;
	a->store = p->store;
	a->archive = store_archive(p->store);
	a->totals = store_archive_totals(p->store);
	a->scan_ms = a->retire_ms = a->checked_ms = a->opened_ms = clock_mono_ms();
	init_archive_job(&a->keeper_job,
	                 (struct archive_job){ a, "keeper", archive_keeper_run, .end = archive_keeper_end },
	                 KEEPER_RETRY_LAST_MS);
	init_archive_job(&a->round_job, (struct archive_job){ a, "round", archive_round_run, .end = archive_round_end },
	                 ROUND_RETRY_LAST_MS);
	init_archive_job(&a->claims_job, (struct archive_job){ a, "claims", .run = archive_claims_run },
	                 KEEPER_RETRY_LAST_MS);
	init_archive_job(&a->check_job, (struct archive_job){ a, "check", archive_scrub_run, .end = archive_scrub_end },
	                 CHECK_RETRY_LAST_MS);
	init_archive_job(&a->borrow_job, (struct archive_job){ a, "borrow", .run = archive_borrow_run },
	                 KEEPER_RETRY_LAST_MS);
	backoff_init(&a->retries, JOB_RETRY_FIRST_MS, ROUND_RETRY_LAST_MS);
}

void archiver_close(struct member_partition *p)
{
	struct archiver *a = p->archiver;

	a->fetch[FETCH_FOR_KEEPER] = a->fetch[FETCH_FOR_READER] = NULL;
	if (a->backup_store != NULL)
		object_store_cancel(a->backup_store);
	a->backup_store = NULL;
	archive_cancel(a->archive);
}

void archiver_free(struct member_partition *p)
{
	struct archiver *a = p->archiver;

	archive_keeper_fini(&a->keeper);
	number_set_fini(&a->uploaded);
	number_set_fini(&a->suspects);
	number_set_fini(&a->damaged);
	number_set_fini(&a->check.found);
	free(a);
	p->archiver = NULL;
}

void archiver_restart(struct member_partition *p)
{
	struct archiver *a = p->archiver;

	a->generation++;
	number_set_fini(&a->uploaded);
	for (size_t i = 0; i < a->writer->count; i++)
		a->peers[i].heard.done = 0;
}

static void read_site(struct archiver *a)
{
	struct registry_txn *t = registry_read();
	const struct bytes id = bytes_of(archive_site_id(t));
	const json_t *adoption = adoption_record(t);

	a->site = id.n > 0 ? entry_hash(id) : 0;
	a->standing = (struct storage_standing){ adoption_pending_since(adoption), adoption_id(adoption) };
	atomic_store(&a->awaits_adoption, a->standing.restored != 0);
	a->is_recalling = archive_site_is_recalling(t);
	if (a->site_requests != archive_site_requests(t)) {
		a->site_requests = archive_site_requests(t);
		a->label_ms = a->retry_ms = a->round_job.not_before_ms = a->keeper_job.not_before_ms = 0;
		a->expects_repairs = true;
		backoff_reset(&a->round_job.backoff);
	}
	a->site_ms = clock_mono_ms();
	registry_end(&t);
}

/* `roost compact` may directly follow `roost archive resume`. */
static void advance_master_jobs(struct archiver *a)
{
	if (a->is_recalling && !a->round_job.is_running && registry_suits(REGISTRY_TO_READ))
		read_site(a);
	archive_round_advance(a);
	if (a->totals.borrowed == 0) {
		a->claims_job.failure = (struct fault){ 0 };
	} else if (a->has_claims_to_check && archive_job_may_start(&a->claims_job)) {
		a->has_claims_to_check = false;
		archive_job_start(&a->claims_job);
	}
}

bool archiver_shares_with_master(const struct archiver *a)
{
	const int master = replica_master(a->writer->core);
	const uint64_t identity = a->peers[a->writer->self].heard.identity;

	return master >= 0 && (size_t)master != a->writer->self && identity != 0 &&
	       a->peers[master].heard.identity == identity;
}

/* Until a snapshot is complete, its packs are ahead of its index. */
void archiver_advance(struct archiver *a)
{
	const struct writer *w = a->writer;
	struct archive_object wanted;

	if (!w->is_closed && a->archive != NULL && !a->borrow_job.is_running &&
	    archive_next_wanted(a->archive, a->store, &wanted))
		archive_job_start(&a->borrow_job);
	if (w->is_closed || w->is_stopping || a->partition->is_replacing)
		return;
	a->totals = store_archive_totals(a->store);
	if (a->archive == NULL || a->site_ms == 0 || store_first_complete_lsn(a->store) != 0)
		return;
	archive_keeper_advance(a);
	archive_scrub_advance(a);
	archive_peers_report(a);
	if (writer_may_serve(w) && store_format_level(a->store) >= STORE_LEVEL_ARCHIVE)
		advance_master_jobs(a);
}

void archiver_note_commit(struct member_partition *p)
{
	if (store_archive_totals(p->store).changed != p->archiver->totals.changed)
		archiver_advance(p->archiver);
}

static bool is_keeper_checking(const struct archiver *a)
{
	return !a->has_label || a->peers[a->writer->self].heard.done < a->totals.changed;
}

void archiver_tick(struct member_partition *p)
{
	struct archiver *a = p->archiver;

	if (a->archive != NULL && (a->site == 0 || clock_mono_ms() >= a->site_ms + SITE_CHECK_MS) &&
	    registry_suits(REGISTRY_TO_READ))
		read_site(a);
	if (a->archive != NULL)
		ticker_soon(a->writer);
	if (!is_keeper_checking(a))
		a->checked_ms = clock_mono_ms();
	if (replica_role(a->writer->core) != REPLICA_MASTER)
		a->round_job.failure = a->claims_job.failure = a->skipped = (struct fault){ 0 };
	archiver_advance(a);
}

/* ---- roost compact ---- */

static void hurry_keeper(struct archiver *a)
{
	a->retry_ms = a->label_ms = a->keeper_job.not_before_ms = 0;
	a->expects_repairs = true;
}

/* Whether the master has answered the request, or is not going to. */
static bool has_master_answered(struct archiver *a, struct catch_up_request *c)
{
	const int master = replica_master(a->writer->core);
	const struct archive_peer *from = master >= 0 ? &a->peers[master] : NULL;
	const bool has_level = store_format_level(a->store) >= STORE_LEVEL_ARCHIVE;

	if (from != NULL && from->heard.served == a->peers[a->writer->self].heard.asked) {
		c->lsn = from->heard.served_lsn;
		c->failure = from->heard_failure;
		return true;
	}
	if (from != NULL && has_level && from->heard_ms > c->heard_ms)
		c->heard_ms = from->heard_ms;
	if (clock_mono_ms() < c->heard_ms + MASTER_SILENCE_MS)
		return false;
	(void)fault_set(
		&c->failure, FAULT_OPERATOR, "%s",
		has_level
			? "no master with archive_url is connected"
			: "the archive is not in use until the master has archive_url, and all members have connected with this version");
	return true;
}

static bool has_keeper_caught_up(struct archiver *a, struct catch_up_request *c, const char **obstacle_r)
{
	const struct archive_keeper *k = &a->keeper;

	if (a->keeper_job.is_running || a->label_ms == 0)
		return false;
	c->failure = a->keeper_job.failure;
	if (c->failure.kind != FAULT_NONE)
		return true;
	if (k->is_held && k->open.count > 0) {
		*obstacle_r = "a backup, a snapshot or a verification is reading the packs";
		backoff_reset(&a->retries);
		return false;
	}
	if (k->progress.done < c->lsn || k->retry_from != 0)
		return false;
	c->failure = a->damage;
	return true;
}

bool archiver_catch_up(struct member_partition *p, struct fault *failure_r, const char **obstacle_r)
{
	struct archiver *a = p->archiver;
	struct catch_up_request *c = &a->catch_up;
	uint64_t *asked = &a->peers[a->writer->self].heard.asked;

	if (*asked == 0) {
		*c = (struct catch_up_request){ .heard_ms = clock_mono_ms() };
		*asked = clock_mono_ns();
		hurry_keeper(a);
	}
	if (!c->is_answered) {
		if (!(c->is_answered = has_master_answered(a, c)))
			return false;
		hurry_keeper(a);
	}
	if (c->failure.kind == FAULT_NONE && !has_keeper_caught_up(a, c, obstacle_r))
		return false;
	*failure_r = c->failure;
	*asked = 0;
	return true;
}

void archiver_cancel_catch_up(struct member_partition *p)
{
	p->archiver->peers[p->writer->self].heard.asked = 0;
}

/* ---- status ---- */

/* True with WHY: the most serious one. */
static bool find_archive_problem(const struct archiver *a, struct fault *why)
{
	const struct fault *faults[] = { &a->keeper_job.failure, &a->damage,
		                         &a->round_job.failure,  &a->claims_job.failure,
		                         &a->check_job.failure,  &a->skipped };

	if (a->archive == NULL)
		return !fault_set(why, FAULT_OPERATOR, "mail is archived, but archive_url is not set");
	if (object_store_is_failing(a->archive->objects, why))
		return true;
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
		if (faults[i]->kind != FAULT_NONE) {
			*why = *faults[i];
			return true;
		}
	}
	return false;
}

static bool uses_archive(const struct archiver *a)
{
	return a->archive != NULL || a->totals.mail_bytes > 0;
}

void archiver_status(const struct member_partition *p, struct buffer *to)
{
	const struct archiver *a = p->archiver;
	struct fault why;

	if (!uses_archive(a))
		return;
	json_key(to, "archive");
	buffer_add_u8(to, '{');
	json_key_string(to, "url", bytes_of(a->archive != NULL ? object_store_url(a->archive->objects) : ""));
	json_key_u64(to, "objects", a->totals.objects);
	json_key_u64(to, "bytes", a->totals.bytes);
	json_key_u64(to, "unused_bytes", a->totals.unused_bytes);
	json_key_u64(to, "mail_bytes", a->totals.mail_bytes);
	json_key_u64(to, "damaged", a->damaged.count);
	json_key_bool(to, "checking", is_keeper_checking(a));
	json_key_u64(to, "checking_s", (clock_mono_ms() - a->checked_ms) / 1000);
	archive_scrub_status(a, to);
	json_key_bool(to, "available", a->has_label);
	json_key_bool(to, "keeps_versions", a->archive != NULL && object_store_keeps_versions(a->archive->objects));
	json_key_u64(to, "changed", a->totals.changed);
	json_key_bool(to, "recalling", a->is_recalling && (!a->round_job.is_running || a->plan.recalls));
	if (find_archive_problem(a, &why))
		json_key_string(to, "problem", bytes_of(why.what));
	buffer_add_u8(to, '}');
}

void archiver_metrics(const struct member_partition *p, struct buffer *to)
{
	const struct archiver *a = p->archiver;
	struct fault why;

	if (!uses_archive(a))
		return;
	metric_add(to, "roost_archive_objects", a->totals.objects);
	metric_add(to, "roost_archive_stored_bytes", a->totals.bytes);
	metric_add(to, "roost_archive_unused_bytes", a->totals.unused_bytes);
	metric_add(to, "roost_archive_mail_bytes", a->totals.mail_bytes);
	metric_add(to, "roost_archive_damaged_objects", a->damaged.count);
	metric_add(to, "roost_archive_problem", find_archive_problem(a, &why));
}
