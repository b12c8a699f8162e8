/* ops_archive.c - changes to the records of the archive. The archiver works from old snapshots, and may have been
 * overtaken by another master, so each step is checked against the present record. */
#include "ops_archive.h"

#include <sys/random.h>

#include "clock.h"
#include "index_archive.h"
#include "intent_row.h"
#include "ops_body.h"
#include "store_level.h"

#define ARCHIVE_ROW_COST 256 /* bytes for each record or body, beside places and messages */

static enum store_result journal_archived(struct store_turn *turn, const struct archive_record *r,
                                          const struct archived_body *bodies, size_t count)
{
	struct entry e = { .type = ENTRY_ARCHIVE, .count = count, .archive = { r, bodies } };

	return store_level_in_turn(turn->store) < STORE_LEVEL_ARCHIVE ? STORE_BAD : turn_entry(turn, &e);
}

static enum store_result add_archived(struct store_turn *turn, struct archive_record *r)
{
	enum store_result result;

	if (r->claim.holder == 0 || getrandom(&r->claim.serial, sizeof(uint64_t), 0) != (ssize_t)sizeof(uint64_t))
		return STORE_BAD;
	r->number = 0;
	r->since = clock_wall_s();
	result = journal_archived(turn, r, NULL, 0);
	r->number = store_last_lsn(turn->store);
	return result;
}

enum store_result turn_borrow_object(struct store_turn *turn, const struct archive_object *o,
                                     struct archive_claim lender, uint64_t holder, lsn_t *number_r)
{
	struct archive_record r;
	enum store_result result = STORE_OK;

	if (index_archived_by_id(turn->txn, o->id, &r) != KV_OK || r.state != ARCHIVE_STORED ||
	    (r.lender.holder != 0 && r.lender.serial != lender.serial)) {
		r = (struct archive_record){
			.object = *o, .claim.holder = holder, .lender = lender, .state = ARCHIVE_STORED
		};
		result = add_archived(turn, &r);
	}
	*number_r = r.number;
	return result;
}

static bool find_present_record(struct store_turn *turn, const struct archive_record *known, struct archive_record *r_r)
{
	return index_archived(turn->txn, known->number, r_r) == KV_OK && r_r->claim.serial == known->claim.serial;
}

/* The time of the release stays, because the members compare it with the holds of their own backups. */
static enum store_result advance_archived(struct store_turn *turn, const struct archive_record *known)
{
	struct archive_record r;

	if (!find_present_record(turn, known, &r) || r.changed != known->changed || r.live_bytes > 0)
		return STORE_OK;
	r.since = r.state < ARCHIVE_RELEASED ? clock_wall_s() : r.since;
	r.state = r.state < ARCHIVE_RELEASED ? ARCHIVE_RELEASED : r.state + 1;
	r.lender = (struct archive_claim){ 0 };
	return journal_archived(turn, &r, NULL, 0);
}

static enum store_result confirm_archived(struct store_turn *turn, const struct archive_record *known)
{
	struct archive_record r;

	if (!find_present_record(turn, known, &r) || r.lender.holder == 0)
		return STORE_OK;
	r.lender = (struct archive_claim){ 0 };
	return journal_archived(turn, &r, NULL, 0);
}

static enum store_result fill_archived(struct store_turn *turn, const struct intent_archive *in, struct arena *a)
{
	struct archived_body *live = arena_array(a, in->body_count, sizeof(*live));
	struct archive_record r;
	size_t count = 0;

	if (!find_present_record(turn, in->records, &r) || r.state > ARCHIVE_STORED)
		return STORE_CONFLICT;
	for (size_t i = 0; i < in->body_count; i++) {
		const struct archived_body *b = &in->bodies[i];
		struct index_body now;

		if (!archive_place_read(b->place, b->size, &(struct archive_place){ 0 }))
			return STORE_BAD;
		if (index_body(turn->txn, b->body, &now) == KV_OK && now.hash == b->hash && now.size == b->size)
			live[count++] = *b;
	}
	r.state = ARCHIVE_STORED;
	r.since = clock_wall_s();
	return journal_archived(turn, &r, live, count);
}

/* If the journal ends before the last entry, the copies are dropped like any bodies that wait. */
static enum store_result recall_archived(struct store_turn *turn, const struct intent_archive *in, struct arena *a)
{
	struct archived_body *copied = arena_array(a, in->body_count, sizeof(*copied));
	enum store_result result = STORE_OK;
	struct archive_record r;
	size_t count = 0;

	if (!find_present_record(turn, in->records, &r) || r.state != ARCHIVE_STORED)
		return STORE_CONFLICT;
	for (size_t i = 0; result == STORE_OK && i < in->body_count; i++) {
		const struct recalled_message *m = &in->messages[i];
		const struct entry copy = { .type = ENTRY_APPEND, .body = m->bytes, .append.structure = m->structure };
		struct index_body now;

		if (index_body(turn->txn, in->bodies[i].body, &now) != KV_OK || now.object != r.number ||
		    now.hash != in->bodies[i].hash)
			continue;
		copied[count++].body = in->bodies[i].body;
		result = turn_message(turn, &copy);
	}
	return result == STORE_OK ? journal_archived(turn, &r, copied, count) : result;
}

static enum store_result run_archive(struct store_turn *turn, struct intent *intent, struct arena *a,
                                     struct intent_answer *out)
{
	const struct intent_archive *in = &intent->archive;
	enum store_result result = STORE_OK;

	switch (in->action) {
	case ARCHIVE_PLAN:
		in->records->state = ARCHIVE_PLANNED;
		return add_archived(turn, in->records);
	case ARCHIVE_FILL:
		return fill_archived(turn, in, a);
	case ARCHIVE_RECALL:
		return recall_archived(turn, in, a);
	case ARCHIVE_CONFIRM:
	case ARCHIVE_RETIRE:
		break;
	}
	for (size_t i = 0; result == STORE_OK && i < in->count; i++)
		result = (in->action == ARCHIVE_CONFIRM ? confirm_archived : advance_archived)(turn, &in->records[i]);
	return result;
}

static uint64_t cost_of_archive(const struct intent *intent)
{
	const struct intent_archive *in = &intent->archive;
	uint64_t cost = in->count * ARCHIVE_ROW_COST;

	for (size_t i = 0; i < in->body_count; i++) {
		cost += 8 + 4 + in->bodies[i].place.n;
		if (in->action == ARCHIVE_RECALL)
			cost += ARCHIVE_ROW_COST + in->messages[i].structure.n + in->messages[i].bytes.n +
			        in->messages[i].bytes.n / ENTRY_BLOCK * sizeof(uint64_t);
	}
	return cost;
}

/* Archiving makes room, so it continues on a disk that is nearly full. intent_need() excepts a recall. */
const struct intent_row intent_archive = {
	INTENT_CHANGES, cost_of_archive, run_archive, ROUTE_NAMED, NULL, NULL, NULL
};
