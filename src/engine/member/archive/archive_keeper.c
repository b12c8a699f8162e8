/* archive_keeper.c - follows the records of the archive in the order of their changes, on every member. A run takes one
 * batch, does its duties (archive_duties.h), and releases the copies of what it has verified. Records that fail stay
 * *open*, and are tried again in passes, so they do not hold up the others. */
#include "archive_duties.h"
#include "archive_findings.h"
#include "archive_read.h"
#include "arena_grow.h"
#include "clock.h"
#include "keyring.h"
#include "log.h"
#include "object_store.h"

#define FINDINGS_POLL_MS 500
#define LABEL_CHECK_MS 300000
#define LABEL_RECHECK_MS 1000 /* while requests fail */
#define BUDGET_DAY_MS 86400000
#define KEEPER_BATCH_BYTES (64u << 20) /* of the objects with local copies, or that are read */

struct keeper_batch {
	struct archive_duty duties[ARCHIVE_BATCH];
	size_t count;
	uint64_t bytes;
	struct arena arena;
	struct stub_request stubs;
};

/* ---- on a pool thread ---- */

/* The bodies are read from a later snapshot than the record, so they count only if the record has not changed. */
static void find_copies(struct archiver *a, struct keeper_batch *b, struct archive_duty *d)
{
	struct archive_record now;

	if (!store_archived_bodies(a->store, d->record.number, &b->arena, &d->copies, &d->copy_count, &d->why) ||
	    !store_keep_local_bodies(a->store, d->copies, &d->copy_count, &d->why))
		d->outcome = DUTY_FAILED;
	else if (store_archived(a->store, d->record.number, &now, NULL) != STORE_OK || now.changed != d->record.changed)
		d->outcome = DUTY_DEFERRED;
}

/* An object without messages may be about to replace others, so it is read too, unless the master has read this very
 * copy of it. */
static enum duty_reading choose_reading(struct archive_keeper *k, const struct archive_duty *d)
{
	const struct archive_record *r = &d->record;

	if (number_set_has(&k->damaged, r->number))
		return READ_OBJECT;
	if (number_set_has(&k->verified, r->number))
		return READ_NOTHING;
	if (k->follows_master)
		return d->copy_count > 0 ? READ_COPIES : READ_NOTHING;
	return d->copy_count > 0 || (r->live_bytes == 0 && r->lender.holder == 0) ? READ_OBJECT : READ_NOTHING;
}

static void add_duty(struct archiver *a, struct keeper_batch *b, const struct archive_record *r)
{
	struct archive_keeper *k = &a->keeper;
	struct archive_duty *d = &b->duties[b->count++];

	*d = (struct archive_duty){ .record = *r, .outcome = r->changed > k->safe ? DUTY_DEFERRED : DUTY_DONE };
	if (d->outcome != DUTY_DONE || r->state != ARCHIVE_STORED)
		return;
	/* A move brings only stubs. */
	if (r->lender.holder == 0)
		find_copies(a, b, d);
	d->reading = choose_reading(k, d);
	b->bytes += d->reading != READ_NOTHING || d->copy_count > 0 ? r->object.mail_bytes : 0;
}

static bool has_batch_room(const struct keeper_batch *b)
{
	return b->count < ARCHIVE_BATCH && b->bytes < KEEPER_BATCH_BYTES;
}

static void close_record(struct archive_keeper *k, lsn_t number)
{
	number_set_remove(&k->open, number);
	number_set_remove(&k->damaged, number);
	number_set_remove(&k->spoiled, number);
}

/* New changes come first. A failure of the index leaves the rest for the next run. */
static bool fill_keeper_batch(struct archiver *a, struct keeper_batch *b, struct fault *why)
{
	struct archive_keeper *k = &a->keeper;
	enum store_result result = STORE_OK;
	struct archive_record r;

	while (k->progress.done < k->safe && has_batch_room(b)) {
		if ((result = store_walk_archived(a->store, ARCHIVE_BY_CHANGE, k->progress.done, &r, why)) ==
		    STORE_FAILED)
			return false;
		k->progress.done = result == STORE_OK && r.changed < k->safe ? r.changed : k->safe;
		if (result == STORE_OK && r.changed <= k->safe)
			add_duty(a, b, &r);
	}
	while (k->retry_from != 0 && has_batch_room(b) &&
	       (k->retry_from = number_set_next(&k->open, k->retry_from)) != 0) {
		if ((result = store_archived(a->store, k->retry_from, &r, why)) == STORE_FAILED)
			return false;
		if (result != STORE_OK)
			close_record(k, k->retry_from);
		else if (r.state != ARCHIVE_STORED || !number_set_has(&k->spoiled, r.number))
			add_duty(a, b, &r);
		k->retry_from++;
	}
	return true;
}

static void note_duty(struct archive_keeper *k, const struct archive_duty *d)
{
	const lsn_t number = d->record.number;

	if (d->outcome == DUTY_DONE)
		close_record(k, number);
	else
		number_set_add(&k->open, number);
	if (d->outcome == DUTY_DAMAGED) {
		if (!number_set_has(&k->damaged, number) || k->damage.kind == FAULT_NONE)
			log_event(LOG_WARNING, "archive.object.damaged", LOG_FAULT(&d->why));
		number_set_add(&k->damaged, number);
		k->damage = d->why;
	}
	if (d->outcome == DUTY_DAMAGED && d->was_downloaded) {
		number_set_add(&k->spoiled, number);
		k->spoiled_bytes += d->record.object.size;
	}
	if (d->outcome == DUTY_DONE && d->record.state == ARCHIVE_STORED && d->record.live_bytes == 0) {
		if (d->reading == READ_OBJECT)
			number_set_add(&k->verified, number);
	} else if (d->record.state != ARCHIVE_PLANNED) {
		number_set_remove(&k->verified, number);
	}
}

/* archiver_fn, as the next. */
static bool begin_stubs(struct archiver *a, void *arg)
{
	if (a->partition->is_replacing || a->keeper.generation != a->generation)
		return false;
	partition_reader_begin(a->partition);
	return true;
}

static bool end_stubs(struct archiver *a, void *arg)
{
	if (!a->partition->is_replacing)
		store_note_stubs(a->store, arg);
	return true;
}

/* The open records are not stored, so the stored progress waits for them. */
static void plan_stubs(struct archiver *a, struct keeper_batch *b)
{
	const struct archive_keeper *k = &a->keeper;
	struct archived_body *all = NULL;
	size_t capacity = 0;

	b->stubs = (struct stub_request){ .lsn = k->safe,
		                          .level = (int)config_number(a->archive->config, "compression_level"),
		                          .progress = { k->progress.identity,
		                                        k->open.count == 0 ? k->progress.done : k->saved.done } };
	for (const struct archive_duty *d = b->duties; d < b->duties + b->count; d++) {
		for (size_t i = 0; d->outcome == DUTY_DONE && i < d->copy_count; i++) {
			b->stubs.bodies = all = arena_grow(&b->arena, all, b->stubs.count, &capacity, sizeof(*all));
			all[b->stubs.count++] = d->copies[i];
		}
	}
}

static bool release_copies(struct archiver *a, struct keeper_batch *b, struct fault *why)
{
	struct archive_keeper *k = &a->keeper;
	bool ok;

	plan_stubs(a, b);
	if (b->stubs.count == 0 && b->stubs.progress.done == k->saved.done)
		return true;
	if (!archiver_call(a, begin_stubs, NULL)) {
		k->is_loaded = false;
		return true;
	}
	ok = store_make_stubs(a->store, &b->stubs, why);
	partition_reader_end(a->partition);
	if (ok) {
		k->saved = b->stubs.progress;
		(void)archiver_call(a, end_stubs, &b->stubs);
		return true;
	}
	for (const struct archive_duty *d = b->duties; d < b->duties + b->count; d++) {
		if (d->outcome == DUTY_DONE && d->copy_count > 0) {
			number_set_add(&k->open, d->record.number);
			number_set_add(&k->verified, d->record.number);
		}
	}
	return k->is_held = why->kind == FAULT_TRANSIENT;
}

/* Another identity means another disk or bucket, in which everything must be checked again. */
static bool follow_label(struct archiver *a, struct fault *why)
{
	struct archive_keeper *k = &a->keeper;
	struct archive_label label;

	if (!archive_check_label(a, k->site, k->progress.done == 0, &label, why))
		return false;
	if (label.identity != k->progress.identity) {
		k->progress = k->saved = (struct archive_progress){ label.identity, 0 };
		number_set_fini(&k->verified);
		number_set_fini(&k->spoiled);
	}
	/* This records a new adoption, so that the previous owner stops deleting. */
	if (k->standing.adoption != 0 && storage_owner_check(a->archive->objects, k->standing, why) == STORAGE_UNKNOWN)
		return false;
	/* The master's round does not reach a replica's own directory. */
	if (k->renews_label && !archive_rekey_label(a, &label, why))
		return false;
	/* Only a write shows that writing works again. It uses the newest key, which an original may lack. */
	if (object_store_is_failing(a->archive->objects, why) &&
	    (k->standing.restored == 0 || label.key == keyring_newest(a->archive->keys)))
		(void)archive_write_label(a->archive, &label, why);
	k->checks_label = false;
	return true;
}

/* A suspect counts as damaged until it has been read. */
static void add_suspect(struct archive_keeper *k, lsn_t number)
{
	if (number_set_has(&k->damaged, number))
		return;
	number_set_add(&k->open, number);
	number_set_add(&k->damaged, number);
	k->retry_from = k->retry_from != 0 && k->retry_from < number ? k->retry_from : number;
}

/* An object that the keeper has not come to yet is no suspect: it may still have to be copied. */
static void take_suspects(struct archiver *a)
{
	struct archive_keeper *k = &a->keeper;
	uint8_t id[ARCHIVE_ID_SIZE];
	struct archive_record r;

	while (archive_next_suspect(a->archive, &k->suspects, id)) {
		if (store_archived_by_id(a->store, id, &r, NULL) == STORE_OK && r.changed <= k->progress.done)
			add_suspect(k, r.number);
	}
	for (size_t i = 0; i < k->reported.count; i++)
		add_suspect(k, k->reported.at[i]);
	number_set_fini(&k->reported);
}

static void add_all_numbers(struct number_set *to, const struct number_set *from)
{
	for (size_t i = 0; i < from->count; i++)
		number_set_add(to, from->at[i]);
}

/* The file stays until the damage is gone, so that a restart does not hide it. */
static bool take_findings(struct archiver *a, struct fault *why)
{
	const uint64_t version = archive_findings_version(store_dir(a->store));
	struct archive_keeper *k = &a->keeper;
	struct archive_findings f = { 0 };

	if (version != 0 && version != k->findings) {
		if (!archive_findings_read(store_dir(a->store), &f, why))
			return false;
		add_all_numbers(&k->open, &f.claims);
		add_all_numbers(&k->open, &f.objects);
		add_all_numbers(&k->damaged, &f.objects);
		number_set_fini(&k->spoiled);
		number_set_fini(&k->recorded);
		add_all_numbers(&k->recorded, &f.objects);
		k->retry_from = 1;
		archive_findings_fini(&f);
	}
	if (version == 0)
		number_set_fini(&k->recorded);
	k->findings = version;
	return true;
}

static struct bytes sorted_numbers(struct number_set *s)
{
	number_set_sort(s);
	return bytes_make(s->at, s->count * sizeof(*s->at));
}

/* The member's own findings go to the same file, where its backups see them too. If that fails, the next run repeats
 * it.
 */
static void record_findings(struct archiver *a)
{
	const char *dir = store_dir(a->store);
	struct archive_keeper *k = &a->keeper;
	struct fault ignored;

	if (bytes_equal(sorted_numbers(&k->damaged), sorted_numbers(&k->recorded)) ||
	    (k->retry_from != 0 && k->recorded.count > 0) || archive_findings_version(dir) != k->findings ||
	    !archive_findings_write(dir, &(struct archive_findings){ k->damaged, k->open }, &ignored))
		return;
	k->findings = archive_findings_version(dir);
	number_set_fini(&k->recorded);
	add_all_numbers(&k->recorded, &k->damaged);
}

bool archive_keeper_run(struct archiver *a, struct fault *why)
{
	struct archive_keeper *k = &a->keeper;
	struct keeper_batch b = { .count = 0 };
	struct fault not_released;
	bool ok;

	if (!k->is_loaded)
		k->progress = k->saved = store_archive_progress(a->store);
	k->is_loaded = true;
	if (k->checks_label && !follow_label(a, why))
		return false;
	take_suspects(a);
	ok = take_findings(a, why);
	ok = fill_keeper_batch(a, &b, why) && ok;
	archive_do_duties(a, b.duties, b.count);
	for (const struct archive_duty *d = b.duties; d < b.duties + b.count; d++) {
		note_duty(k, d);
		if (d->outcome == DUTY_FAILED)
			ok = fault_set(why, FAULT_OPERATOR, "%s", d->why.what);
	}
	if (!release_copies(a, &b, &not_released))
		ok = fault_set(why, FAULT_OPERATOR, "archived mail cannot be removed from the packs: %s",
		               not_released.what);
	if (ok && k->findings != 0 && k->retry_from == 0 && k->open.count == 0)
		archive_findings_remove(store_dir(a->store), k->findings);
	else if (ok)
		record_findings(a);
	arena_fini(&b.arena);
	return ok;
}

/* ---- on the writer loop ---- */

void archive_keeper_fini(struct archive_keeper *k)
{
	number_set_fini(&k->open);
	number_set_fini(&k->damaged);
	number_set_fini(&k->recorded);
	number_set_fini(&k->reported);
	number_set_fini(&k->spoiled);
	number_set_fini(&k->verified);
	*k = (struct archive_keeper){ 0 };
}

static bool has_separate_archive(const struct archiver *a)
{
	const int master = replica_master(a->writer->core);
	const uint64_t identity = master >= 0 ? a->peers[master].heard.identity : 0;

	return identity != 0 && identity != a->keeper.progress.identity;
}

static bool has_new_findings(struct archiver *a, uint64_t now)
{
	if (now < a->findings_ms + FINDINGS_POLL_MS)
		return false;
	a->findings_ms = now;
	return archive_findings_version(store_dir(a->store)) != a->keeper.findings;
}

static bool has_new_suspect(const struct archiver *a)
{
	uint64_t position = a->keeper.suspects;
	uint8_t id[ARCHIVE_ID_SIZE];

	return archive_next_suspect(a->archive, &position, id);
}

/* Downloads of damaged objects may be ahead of archive_verify_budget by one day. */
static void charge_spoiled_objects(struct archiver *a)
{
	const uint64_t budget = config_number(a->archive->config, "archive_verify_budget"), now = clock_mono_ms();
	const uint64_t cost_ms = a->keeper.spoiled_bytes * BUDGET_DAY_MS / (budget > 0 ? budget : 1);

	a->spoiled_paid_ms = (a->spoiled_paid_ms > now ? a->spoiled_paid_ms : now) + cost_ms;
	a->keeper.spoiled_bytes = 0;
}

void archive_keeper_advance(struct archiver *a)
{
	const uint64_t now = clock_mono_ms(), replicated = replica_replicated(a->writer->core);
	struct archive_keeper *k = &a->keeper;
	struct fault ignored;

	if (!archive_job_may_start(&a->keeper_job))
		return;
	if (k->generation != a->generation || !k->is_loaded)
		archive_keeper_fini(k);
	add_all_numbers(&k->verified, &a->uploaded);
	number_set_fini(&a->uploaded);
	add_all_numbers(&k->reported, &a->suspects);
	number_set_fini(&a->suspects);
	if (k->open.count == 0) {
		a->retry_ms = 0;
		a->expects_repairs = false;
	}
	if (k->retry_from == 0 && k->open.count > 0 && now >= a->retry_ms) {
		k->retry_from = 1;
		if (a->expects_repairs || a->spoiled_paid_ms < now + BUDGET_DAY_MS)
			number_set_fini(&k->spoiled);
		a->expects_repairs = false;
		k->is_held = false;
		k->checks_label = true;
		a->retry_ms = now + backoff_failed(&a->retries, now);
	}
	if (!k->is_loaded || k->site != a->site || a->label_ms == 0 || now >= a->label_ms + LABEL_CHECK_MS ||
	    has_new_findings(a, now) ||
	    (now >= a->label_ms + LABEL_RECHECK_MS &&
	     (a->keeper_job.failure.kind != FAULT_NONE || object_store_is_failing(a->archive->objects, &ignored))))
		k->checks_label = true;
	k->renews_label = a->peers[a->writer->self].heard.asked != 0 && has_separate_archive(a);
	k->follows_master = archiver_shares_with_master(a);
	k->site = a->site;
	k->standing = a->standing;
	k->generation = a->generation;
	k->safe = a->totals.changed < replicated ? a->totals.changed : replicated;
	a->label_ms = k->checks_label ? now : a->label_ms;
	if (k->checks_label || k->retry_from != 0 || k->progress.done < k->safe || k->reported.count > 0 ||
	    has_new_suspect(a))
		archive_job_start(&a->keeper_job);
}

void archive_keeper_end(struct archiver *a)
{
	struct archive_report *own = &a->peers[a->writer->self].heard;
	struct archive_keeper *k = &a->keeper;

	if (k->generation != a->generation || !k->is_loaded)
		return;
	number_set_sort(&k->open);
	number_set_sort(&k->damaged);
	own->identity = k->progress.identity;
	own->done = k->progress.done;
	own->first_open = k->open.count > 0 ? k->open.at[0] : 0;
	own->last_open = k->open.count > 0 ? k->open.at[k->open.count - 1] : 0;
	if (k->damaged.count == 0)
		k->damage = (struct fault){ 0 };
	if (k->open.count == 0)
		backoff_reset(&a->retries);
	charge_spoiled_objects(a);
	if (k->damaged.count == 0)
		a->spoiled_paid_ms = 0;
	if (a->keeper_job.failure.kind != FAULT_NONE)
		a->retry_ms = 0;
	number_set_fini(&a->damaged);
	add_all_numbers(&a->damaged, &k->damaged);
	own->damage_hash = k->damaged.count > 0 ? entry_hash(sorted_numbers(&k->damaged)) : 0;
	a->damage = k->damage;
	a->has_label = !k->checks_label;
}
