/* archiving.c - the faults, the checks and the planted bugs of the schedules with an archive. */
#include <string.h>

#include "archive_verify.h"
#include "archiver.h"
#include "member_private.h"
#include "registry_txn.h"
#include "store_archived.h"
#include "store_stubs.h"
#include "whole.h"

static_assert(BUCKETS_MAX == MEMBERS_MAX, "each member may have a bucket");

/* ---- faults ---- */

static struct member_partition *only_partition(const struct whole_member *m)
{
	return m->local_member->writers[0]->partition;
}

/* As `roost compact` does. */
static void ask_for_round(struct whole_member *m)
{
	const char *obstacle;
	struct fault failure;

	if (!m->is_alive || member_is_unseen(m) || only_partition(m)->is_replacing)
		return;
	tell("%s: asks for a thorough round", node_names[m->self]);
	w.current = m;
	archiver_cancel_catch_up(only_partition(m));
	(void)archiver_catch_up(only_partition(m), &failure, &obstacle);
	w.current = NULL;
}

/* An asynchronous master then has changes that nobody else has. */
static void isolate_master(uint64_t ms)
{
	const int master = directory_master();

	tell("fault: nothing that %s sends to the others arrives for %llu ms", node_names[master],
	     (unsigned long long)ms);
	for (int to = 0; to <= ARBITER; to++)
		w.cut_until[master][to] = w.now + ms * MS;
}

void archiving_fault(void)
{
	static const char *const names[BUCKET_FAULTS] = { "is down", "is slow", "is full", "loses answers",
		                                          "times out" };
	struct whole_member *m = &w.members[chance(w.count)];
	const uint64_t kind = chance(3 * BUCKET_FAULTS), ms = chance(chance(4) == 0 ? 2500 : 700);

	if (kind < BUCKET_FAULTS) {
		tell("fault: the bucket of %s %s for %llu ms", node_names[m->self], names[kind],
		     (unsigned long long)ms);
		bucket_of(m)->until[kind] = w.now + ms * MS;
	} else if (kind == BUCKET_FAULTS) {
		tell("mail is recalled for %llu ms", (unsigned long long)ms + 500);
		w.archive.recall_until = w.now + (ms + 500) * MS;
	} else if (kind == BUCKET_FAULTS + 1) {
		isolate_master(ms + 2 * LEASE_MS);
	} else {
		ask_for_round(m);
	}
}

void archiving_note_request(struct whole_member *m, bool is_upload)
{
	if (!w.archive.is_healed && chance(6) == 0)
		bucket_of(m)->until[BUCKET_TIMES_OUT] = w.now + 10 * MS;
	if (w.archive.victim == NULL && m->was_acting && chance(is_upload ? 4 : 8) == 0) {
		w.archive.victim = m;
		w.archive.strike_at = w.now + (chance(2) == 0 ? 0 : chance(30 * MS));
	}
}

void archiving_strike(void)
{
	struct whole_member *m = w.archive.victim;

	if (m == NULL || w.now < w.archive.strike_at)
		return;
	w.archive.victim = NULL;
	tell("fault: %s is interrupted during a request", node_names[m->self]);
	if (chance(3) == 0)
		m->paused_until = w.now + chance(4 * SECOND);
	else if (chance(3) == 0)
		directory_promote((m->self + 1) % (int)w.count);
	else
		member_crash(m, chance(2) == 0);
}

void archiving_heal(void)
{
	w.archive.is_healed = true;
	w.archive.recall_until = 0;
	for (size_t i = 0; i < BUCKETS_MAX; i++)
		memset(w.archive.buckets[i].until, 0, sizeof(w.archive.buckets[i].until));
}

/* ---- checks ---- */

static const struct stored_object *object_of(const struct whole_member *m, const struct archive_record *r)
{
	return bucket_find(bucket_of(m), archive_object_name(r->object.id).text);
}

static const struct stored_object *claim_of(const struct whole_member *m, const struct archive_record *r)
{
	return bucket_find(bucket_of(m), archive_claim_name(r->object.id, r->claim).text);
}

/* A member that is behind may still use an object that was deleted rightly. The master never does. */
static void check_used_object(const struct whole_member *m, const struct archive_record *r)
{
	bool exists = false, was_deleted = false;

	for (const struct whole_member *other = w.members; other < w.members + w.count; other++) {
		exists = exists || object_of(other, r)->exists;
		was_deleted = was_deleted || object_of(other, r)->was_deleted || claim_of(other, r)->was_deleted;
	}
	if (was_deleted ? m->was_acting : !exists)
		problem("%s has messages in %s, which %s", node_names[m->self], object_of(m, r)->name,
		        was_deleted ? "was deleted or has lost its claim" : "no bucket has");
}

void archiving_check(struct whole_member *m)
{
	const bool has_taken_over = m->was_acting && w.archive.master != m;
	const uint64_t version = w.archive.changes << 32 | store_applied_lsn(m->store) << 1 | m->was_acting;
	bool is_uploading = false, is_deleting = false;

	if (version == m->archive_checked)
		return;
	m->archive_checked = version;
	for (struct archive_record r = { 0 }; store_next_archived(m->store, r.number, &r, NULL) == STORE_OK;) {
		if (r.live_bytes > 0)
			check_used_object(m, &r);
		is_uploading = is_uploading || r.state == ARCHIVE_PLANNED;
		is_deleting = is_deleting || r.state == ARCHIVE_EXPIRED;
	}
	if (has_taken_over) {
		w.archive.master = m;
		w.archive.counts[COUNT_UPLOAD_FAILOVERS] += is_uploading;
		w.archive.counts[COUNT_DELETION_FAILOVERS] += is_deleting;
	}
}

/* The member's own bucket must have the message, unless that has moved on since. */
static void check_new_stub(const struct whole_member *m, lsn_t body, lsn_t as_of)
{
	struct arena a = { 0 };
	struct body_location l;

	if (store_locate_body(m->store, body, true, &a, &l) && l.copy == 0 && l.record.changed <= as_of &&
	    !object_of(m, &l.record)->exists && !object_of(m, &l.record)->was_deleted)
		problem("%s gives up the body %llu, and its bucket lacks %s", node_names[m->self],
		        (unsigned long long)body, object_of(m, &l.record)->name);
	w.archive.counts[COUNT_STUBS]++;
	arena_fini(&a);
}

static bool report_unsettled(const struct whole_member *m, const char *what, const char *name)
{
	tell("%s: %s %s", node_names[m->self], what, name);
	return false;
}

/* A PUT that arrives after the deletion leaves an orphan, which only `roost verify` finds. */
static bool is_bucket_clean(const struct whole_member *m)
{
	for (const struct stored_object *o = bucket_of(m)->objects; o != NULL; o = o->next) {
		uint8_t id[ARCHIVE_ID_SIZE];
		struct archive_claim claim;
		struct archive_record r;

		if (o->exists && !o->was_deleted && archive_parse_name(o->name, id, &claim) &&
		    store_archived_by_id(m->store, id, &r, NULL) != STORE_OK)
			return report_unsettled(m, "its bucket has the orphan", o->name);
	}
	return true;
}

static bool is_member_settled(const struct whole_member *m)
{
	struct buffer status = { 0 };
	bool ok;

	for (struct archive_record r = { 0 }; store_next_archived(m->store, r.number, &r, NULL) == STORE_OK;) {
		if (r.live_bytes == 0)
			return report_unsettled(m, "has not deleted", object_of(m, &r)->name);
		if (!object_of(m, &r)->exists || !claim_of(m, &r)->exists)
			return report_unsettled(m, "lacks, or has not claimed,", object_of(m, &r)->name);
	}
	archiver_status(only_partition(m), &status);
	buffer_add_u8(&status, 0);
	ok = (strstr((char *)status.p, "problem") == NULL && strstr((char *)status.p, "\"checking\":true") == NULL) ||
	     report_unsettled(m, "reports", (char *)status.p);
	buffer_fini(&status);
	return ok && is_bucket_clean(m);
}

bool archiving_is_settled(void)
{
	for (size_t i = 0; w.archive.is_on && i < w.count; i++) {
		if (!is_member_settled(&w.members[i]))
			return false;
	}
	return w.archive.late == NULL;
}

bool archiving_has_all(const uint64_t counts[ARCHIVE_COUNTS])
{
	for (size_t i = 0; i < ARCHIVE_COUNTS; i++) {
		if (counts[i] == 0)
			return false;
	}
	return true;
}

bool archiving_report(const uint64_t counts[ARCHIVE_COUNTS])
{
	static const char *const names[ARCHIVE_COUNTS] = {
		"objects uploaded",           "deleted",           "stubs", "messages recalled", "late requests",
		"failovers during an upload", "during a deletion",
	};

	for (size_t i = 0; i < ARCHIVE_COUNTS; i++)
		(void)printf("%llu %s%s", (unsigned long long)counts[i], names[i],
		             i + 1 < ARCHIVE_COUNTS ? ", " : "\n");
	return archiving_has_all(counts);
}

/* ---- functions that the linker wraps ---- */

typeof(json_get_flag) __real_json_get_flag, __wrap_json_get_flag;
typeof(store_make_stubs) __real_store_make_stubs, __wrap_store_make_stubs;
typeof(store_walk_archived) __real_store_walk_archived, __wrap_store_walk_archived;
typeof(archive_verify) __real_archive_verify, __wrap_archive_verify;
typeof(archive_judge_header) __real_archive_judge_header, __wrap_archive_judge_header;

bool __wrap_json_get_flag(const json_t *record, const char *field)
{
	return strcmp(field, "recall") == 0 ? w.archive.recall_until > w.now : __real_json_get_flag(record, field);
}

bool __wrap_store_make_stubs(struct store *s, const struct stub_request *r, struct fault *why)
{
	for (size_t i = 0; i < r->count && !member_is_unseen(w.current); i++)
		check_new_stub(w.current, r->bodies[i].body, r->lsn);
	return __real_store_make_stubs(s, r, why);
}

enum store_result __wrap_store_walk_archived(struct store *s, enum archive_order order, lsn_t after,
                                             struct archive_record *r_r, struct fault *why)
{
	const enum store_result result = __real_store_walk_archived(s, order, after, r_r, why);

	if (w.lie == LIE_GARBAGE && order == ARCHIVE_BY_CHANGE && result == STORE_OK && r_r->state == ARCHIVE_PLANNED &&
	    !w.current->was_acting)
		r_r->state = ARCHIVE_EXPIRED;
	return result;
}

enum archive_verdict __wrap_archive_verify(struct archive *a, const struct archive_object *o,
                                           const struct archived_body *bodies, size_t count, struct fault *why)
{
	return w.lie == LIE_VERIFICATION ? ARCHIVE_INTACT : __real_archive_verify(a, o, bodies, count, why);
}

enum archive_verdict __wrap_archive_judge_header(struct archive *a, const struct archive_object *o,
                                                 const struct object_request *get, struct fault *why)
{
	return w.lie == LIE_VERIFICATION ? ARCHIVE_INTACT : __real_archive_judge_header(a, o, get, why);
}
