/* archive_round.c - decides when the master makes a round, and what it does. Nothing about a round is stored: the next
 * one, on any master, finds in the index what is left to do. */
#include "archive_round.h"

#include "clock.h"
#include "store_erase.h"

#define ROUND_MIN_MS 1000
#define FIRST_SCAN_MS 600000
#define RETIRE_MAX_MS 3600000
#define SCAN_MAX_MS 86400000
#define ROUND_LABEL_MS 1000

/* ---- on the writer loop ---- */

static bool has_new_request(const struct archiver *a)
{
	for (const struct archive_peer *p = a->peers; p < a->peers + a->writer->count; p++) {
		if (p->heard.asked != 0 && p->heard.asked != p->served)
			return true;
	}
	return false;
}

/* archiver_fn. */
static bool is_plan_outdated(struct archiver *a, void *arg)
{
	const struct writer *w = a->writer;

	return w->is_stopping || replica_role(w->core) != REPLICA_MASTER || a->plan.recalls != a->is_recalling ||
	       a->plan.is_thorough != has_new_request(a);
}

/* The period KEY divided by PARTS, within bounds. */
static uint64_t round_interval_ms(const struct archiver *a, const char *key, uint64_t parts, uint64_t max_ms)
{
	const uint64_t ms = config_number(a->archive->config, key) * 1000 / parts;

	return ms < ROUND_MIN_MS ? ROUND_MIN_MS : ms < max_ms ? ms : max_ms;
}

static bool is_scan_due(const struct archiver *a, uint64_t now)
{
	return now >=
	       a->scan_ms + round_interval_ms(a, "archive_after_s", 16, a->has_scanned ? SCAN_MAX_MS : FIRST_SCAN_MS);
}

/* A new master does not know when the last erasure was. */
static bool is_erasure_due(const struct archiver *a, uint64_t now)
{
	return config_number(a->archive->config, "erase_within") != 0 &&
	       (a->erase_ms == 0 ? is_scan_due(a, now)
	                         : now >= a->erase_ms + round_interval_ms(a, "erase_within", 2, INT64_MAX));
}

void archive_round_advance(struct archiver *a)
{
	const uint64_t now = clock_mono_ms();
	const bool is_asked = has_new_request(a);

	if (a->round_job.is_running || (!is_asked && (!archive_job_may_start(&a->round_job) || !a->has_label)))
		return;
	a->round_job.not_before_ms = now + ROUND_MIN_MS;
	a->plan = (struct archive_plan){ .archives = !a->is_recalling && (is_asked || is_scan_due(a, now)),
		                         .is_thorough = is_asked,
		                         .recalls = a->is_recalling,
		                         .site = a->site,
		                         .purge = store_erasure_request(a->store) };
	a->plan.erases = is_asked || a->plan.purge != a->erased_purge || is_erasure_due(a, now);
	for (size_t i = 0; i < a->writer->count; i++)
		a->peers[i].serving = a->peers[i].heard.asked;
	if (a->plan.archives || a->plan.erases || (a->plan.recalls && a->totals.mail_bytes > 0) ||
	    a->round_job.failure.kind != FAULT_NONE ||
	    now >= a->retire_ms + round_interval_ms(a, "archive_grace_s", 4, RETIRE_MAX_MS))
		archive_job_start(&a->round_job);
}

void archive_round_end(struct archiver *a)
{
	struct fault *failure = &a->round_job.failure;
	const uint64_t now = clock_mono_ms();

	if (is_plan_outdated(a, NULL)) {
		*failure = (struct fault){ 0 };
		return;
	}
	if (a->plan.is_thorough) {
		for (size_t i = 0; i < a->writer->count; i++)
			a->peers[i].served = a->peers[i].serving;
		a->served_why = failure->kind != FAULT_NONE ? *failure : a->skipped;
		a->served_lsn = store_archive_totals(a->store).changed;
	}
	if (failure->kind != FAULT_NONE)
		return;
	a->retire_ms = now;
	if (a->plan.archives) {
		a->scan_ms = now;
		a->has_scanned = true;
	}
	if (a->plan.erases) {
		a->erase_ms = now;
		a->erased_purge = a->plan.purge;
	}
}

/* archiver_fn, as the next two. */
static bool is_plan_current(struct archiver *a, void *arg)
{
	return !is_plan_outdated(a, arg);
}

static bool is_known_damaged(struct archiver *a, void *arg)
{
	return number_set_has(&a->damaged, *(const lsn_t *)arg);
}

static bool note_skipped(struct archiver *a, void *arg)
{
	const struct fault *skipped = arg;

	if (skipped->kind != FAULT_NONE || a->plan.archives || a->plan.recalls)
		a->skipped = *skipped;
	return true;
}

/* ---- on a pool thread ---- */

bool round_pause(struct archive_round *r, uint64_t bytes)
{
	struct archiver *a = r->archiver;

	if (bytes > 0 && !r->plan->is_thorough)
		(void)archiver_await(a, is_plan_outdated, NULL,
		                     bytes * 1000 / config_number(a->archive->config, "compact_rate"));
	return archiver_call(a, is_plan_current, NULL) ||
	       fault_set(r->why, FAULT_TRANSIENT, "the round was interrupted");
}

bool round_is_damaged(struct archive_round *r, lsn_t number)
{
	return archiver_call(r->archiver, is_known_damaged, &number);
}

bool round_is_young(const struct archive_round *r, const struct archive_record *record)
{
	const int64_t age = (int64_t)config_number(r->archiver->archive->config, "archive_rewrite_after_s");

	return age > 0 && clock_wall_s() - record->since < age;
}

/* A thorough round also gives the label the newest key. */
static bool check_round_label(struct archive_round *r)
{
	struct archiver *a = r->archiver;
	struct archive_label label;

	if (r->label_ms != 0 && clock_mono_ms() < r->label_ms + ROUND_LABEL_MS)
		return true;
	r->label_ms = clock_mono_ms();
	return archive_check_label(a, r->plan->site, store_archive_totals(a->store).changed == 0, &label, r->why) &&
	       (!r->plan->is_thorough || archive_rekey_label(a, &label, r->why));
}

bool round_submit(struct archive_round *r, const struct intent_archive *in)
{
	return check_round_label(r) && archiver_submit(r->archiver, in, r->why);
}

/* Deleting comes first, because it may be what a full archive needs. */
bool archive_round_run(struct archiver *a, struct fault *why)
{
	struct archive_round r = { .archiver = a, .plan = &a->plan, .why = why };
	const bool ok = (!a->plan.is_thorough || check_round_label(&r)) && round_retire(&r) && round_revise(&r) &&
	                (!a->plan.archives || round_archive_mailboxes(&r)) && round_retire(&r);

	(void)archiver_call(a, note_skipped, &r.skipped);
	/* Otherwise a recall would read the same damaged objects again every second. */
	if (ok && a->plan.recalls && r.skipped.kind != FAULT_NONE)
		return fault_set(why, FAULT_OPERATOR, "%s", r.skipped.what);
	return ok;
}
