/* ops_arrive.c - what comes from another server (transfer/parcel.h): whether a parcel is the next one and fits what is
 * here; and the end of it, when the mailboxes get their names, or go. */
#include "entry_placeholder.h"
#include "index.h"
#include "index_arriving.h"
#include "index_quota.h"
#include "intent_row.h"
#include "log.h"
#include "names.h"
#include "ops_archive.h"
#include "ops_body.h"
#include "ops_mailbox.h"
#include "parcel_form.h"
#include "quota.h"
#include "store_damage.h"
#include "store_level.h"
#include "store_room.h"

/* Half of an intent cannot be taken back. */
static enum store_result whole(enum store_result result)
{
	return result == STORE_OK ? STORE_OK : STORE_FAILED;
}

/* OK with *IS_NEW false: it is the one that came last. */
static enum store_result check_order(struct store_turn *turn, const struct parcel_head *h, bool *is_new_r)
{
	struct arriving_tree tree = { 0 };
	enum kv_result r = index_arriving_tree(turn->txn, h->root, &tree);

	if (r != KV_OK && r != KV_NOT_FOUND)
		return result_of_kv(r);
	*is_new_r = h->serial == tree.serial + 1 && h->previous == tree.last;
	return *is_new_r || (r == KV_OK && h->serial == tree.serial && h->own == tree.last) ? STORE_OK : STORE_CONFLICT;
}

/* Mailbox ID was on its way, and is not wanted any more: it becomes a deleted one, which goes little by little. That it
 * was deleted in 1970 says that nobody has it back. */
static enum store_result put_away(struct store_turn *turn, mailbox_id_t id, struct arena *a)
{
	struct entry e = { .type = ENTRY_RENAME, .count = 1, .rename.mailboxes = &id };
	struct buffer b = { 0 };
	struct mailbox m;
	struct bytes name;
	enum kv_result r = index_mailbox(turn->txn, id, &m);

	if (r != KV_OK || !names_is_moving(m.name))
		return r == KV_NOT_FOUND ? STORE_OK : result_of_kv(r);
	names_add_deleted(bytes_of(arena_printf(a, "MOVING.%llX", (unsigned long long)id)), 0, &b);
	name = arena_adopt(a, &b);
	e.rename.names = &name;
	return turn_entry(turn, &e);
}

/* ---- a tree's list ---- */

/* Mailboxes that the source has no more go. */
static enum store_result put_away_others(struct store_turn *turn, const struct parcel_head *h, struct arena *a)
{
	struct arriving row = { 0 };
	enum kv_result r;
	size_t i = 0;

	while ((r = index_next_arriving(turn->txn, h->root, row.source, &row)) == KV_OK) {
		enum store_result result;

		while (i < h->name_count && h->names[i].id < row.source)
			i++;
		if (i < h->name_count && h->names[i].id == row.source)
			continue;
		result = put_away(turn, row.mailbox, a);
		if (result != STORE_OK)
			return result;
	}
	return r == KV_NOT_FOUND ? STORE_OK : result_of_kv(r);
}

/* Their numbers here: as they have them, or the next. */
static enum store_result number_mailboxes(struct store_turn *turn, const struct parcel_head *h, struct arena *a,
                                          struct entry *e)
{
	uint64_t last;
	enum kv_result r = index_meta(turn->txn, "mailbox", &last);

	e->count = h->name_count;
	e->arrive.mailboxes = arena_array(a, e->count, sizeof(*e->arrive.mailboxes));
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		struct arriving row;
		struct mailbox m;

		r = index_arriving(turn->txn, h->root, h->names[i].id, &row);
		if (r == KV_OK)
			r = index_mailbox(turn->txn, row.mailbox, &m);
		if (r == KV_OK && names_is_deleted(m.name, NULL, NULL))
			r = KV_NOT_FOUND; /* it was put away */
		if (r == KV_OK && !names_is_moving(m.name))
			return STORE_CONFLICT; /* it has settled */
		e->arrive.mailboxes[i] = r == KV_OK ? row.mailbox : ++last;
		r = r == KV_NOT_FOUND ? KV_OK : r;
	}
	return result_of_kv(r);
}

/* ---- a mailbox ---- */

/* Whether the messages whose bytes do not come are here. */
static enum store_result check_messages(struct store_turn *turn, const struct parcel_head *h, mailbox_id_t mailbox)
{
	for (size_t i = 0; i < h->message_count; i++) {
		const struct parcel_message *p = &h->messages[i];
		struct message here;
		int64_t time;
		enum kv_result r = KV_OK;

		if (p->body == 0 && !p->is_kept)
			r = index_message(turn->txn, mailbox, p->of.uid, &here);
		if (r == KV_NOT_FOUND)
			r = index_kept(turn->txn, mailbox, p->of.uid, &here, &time);
		if (r != KV_OK)
			return r == KV_NOT_FOUND ? STORE_CONFLICT : result_of_kv(r);
	}
	return STORE_OK;
}

static enum store_result find_arriving(struct store_turn *turn, const struct parcel_head *h, struct entry *e)
{
	struct arriving row;
	struct mailbox m;
	enum kv_result r = index_arriving(turn->txn, h->root, h->source, &row);

	if (r == KV_OK)
		r = index_mailbox(turn->txn, row.mailbox, &m);
	if (r == KV_NOT_FOUND || (r == KV_OK && !names_is_moving(m.name)))
		return STORE_CONFLICT;
	e->mailbox = row.mailbox;
	return r == KV_OK ? check_messages(turn, h, row.mailbox) : result_of_kv(r);
}

/* Before the bodies, because no other entry may come between these and the parcel. */
static enum store_result add_objects(struct store_turn *turn, const struct parcel_head *h, uint64_t holder,
                                     lsn_t *objects_r)
{
	enum store_result result = STORE_OK;

	for (size_t i = 0; result == STORE_OK && i < h->body_count; i++) {
		const struct parcel_body *b = &h->bodies[i];

		if (i > 0 && b->claim.serial == b[-1].claim.serial && b->object.hash == b[-1].object.hash &&
		    objects_r[i - 1] != 0)
			objects_r[i] = objects_r[i - 1];
		else if (b->place.n > 0)
			result = turn_borrow_object(turn, &b->object, b->claim, holder, &objects_r[i]);
	}
	return result;
}

static bool may_store_bodies(struct store_turn *turn, const struct parcel_head *h)
{
	for (size_t i = 0; i < h->body_count; i++) {
		if (h->bodies[i].is_damaged && store_level_in_turn(turn->store) < STORE_LEVEL_COMPRESSED)
			return false;
	}
	return true;
}

static enum store_result add_placeholder(struct store_turn *turn, struct entry *e, uint32_t size, struct arena *a)
{
	const enum store_result result = entry_make_placeholder(e, size, e->body, a) ? turn_entry(turn, e) : STORE_BAD;

	if (result == STORE_OK)
		store_note_suspect(turn->store, e->lsn);
	return result;
}

static enum store_result add_bodies(struct store_turn *turn, const struct parcel_head *h, const lsn_t *objects,
                                    struct arena *a)
{
	enum store_result result = STORE_OK;

	for (size_t i = 0; result == STORE_OK && i < h->body_count; i++) {
		const struct parcel_body *b = &h->bodies[i];
		struct entry e = { .type = ENTRY_APPEND,
			           .body = b->bytes,
			           .append = { .body_hash = b->hash, .structure = b->structure } };

		if (b->place.n > 0)
			e.append.stub = (struct entry_stub){ b->size, objects[i], b->place };
		if (b->is_damaged)
			result = add_placeholder(turn, &e, b->size, a);
		else
			result = b->place.n > 0 ? turn_entry(turn, &e) : turn_message(turn, &e);
	}
	return result;
}

/* What was complete at the source must come to the same here. If it does not, the mailbox is sent again. */
static enum store_result check_complete(struct store_turn *turn, const struct parcel_head *h, mailbox_id_t id,
                                        struct arena *a)
{
	struct mailbox here, there;

	if (!index_read_mailbox(h->record, &there) || index_mailbox(turn->txn, id, &here) != KV_OK)
		return STORE_FAILED;
	if (here.exists == there.exists && here.bytes == there.bytes && here.unseen == there.unseen &&
	    here.deleted == there.deleted)
		return STORE_OK;
	log_event(LOG_WARNING, "store.arrival.differs", LOG_BYTES("mailbox", here.name),
	          LOG_U64("messages", here.exists), LOG_U64("expected", there.exists));
	return put_away(turn, id, a) == STORE_OK ? STORE_CONFLICT : STORE_FAILED;
}

static enum store_result take_parcel(struct store_turn *turn, const struct intent *intent, struct arena *a)
{
	const struct intent_arrive *in = &intent->arrive;
	struct entry e = { .type = ENTRY_ARRIVE, .arrive.root = in->root, .arrive.partition = in->partition };
	struct parcel_head h;
	struct fault why;
	lsn_t *objects;
	bool is_new = false;
	enum store_result result;

	if (in->partition.n > 255)
		return STORE_BAD;
	if (!parcel_read(in->parcel, a, &e.arrive.parcel, &h, &why) ||
	    (!bytes_equal(h.root, in->root) && !fault_set(&why, FAULT_CLIENT, "it is of another tree"))) {
		log_event(LOG_WARNING, "store.parcel.refused", LOG_BYTES("root", in->root), LOG_FAULT(&why));
		return STORE_BAD;
	}
	result = may_store_bodies(turn, &h) ? check_order(turn, &h, &is_new) : STORE_BAD;
	if (result != STORE_OK || !is_new)
		return result;
	result = index_check_room(turn->store, h.records);
	if (result == STORE_OK && e.arrive.parcel.n > ENTRY_HEAD_MAX - 4096 - 8 * h.name_count)
		result = STORE_LIMIT;
	if (result == STORE_OK && h.kind == PARCEL_TREE)
		result = put_away_others(turn, &h, a);
	if (result == STORE_OK && h.kind == PARCEL_TREE)
		result = number_mailboxes(turn, &h, a, &e);
	else if (result == STORE_OK && h.kind == PARCEL_MAILBOX)
		result = find_arriving(turn, &h, &e);
	if (result == STORE_OK && h.starts_again) {
		result = put_away(turn, e.mailbox, a);
		return result == STORE_OK ? STORE_CONFLICT : result;
	}
	objects = arena_array(a, h.body_count, sizeof(*objects));
	if (result == STORE_OK)
		result = add_objects(turn, &h, in->holder, objects);
	if (result != STORE_OK)
		return result;
	result = add_bodies(turn, &h, objects, a);
	if (result == STORE_OK)
		result = turn_entry(turn, &e);
	if (result == STORE_OK && h.is_complete)
		return check_complete(turn, &h, e.mailbox, a);
	return whole(result);
}

/* ---- the end ---- */

static enum store_result forget(struct store_turn *turn, struct bytes root)
{
	struct entry e = { .type = ENTRY_ARRIVE, .arrive.root = root };

	return turn_entry(turn, &e);
}

/* Those that have their names already are left out: a turn that was cut short is done again. */
static enum store_result list_names(struct store_turn *turn, struct bytes root, struct arena *a, struct entry *e,
                                    struct intent_answer *out)
{
	struct arriving row = { 0 };
	size_t cap = 0;
	enum kv_result r;

	while ((r = index_next_arriving(turn->txn, root, row.source, &row)) == KV_OK)
		cap++;
	if (r != KV_NOT_FOUND)
		return result_of_kv(r);
	e->rename.mailboxes = arena_array(a, cap, sizeof(*e->rename.mailboxes));
	e->rename.names = arena_array(a, cap, sizeof(*e->rename.names));
	row.source = 0;
	while (index_next_arriving(turn->txn, root, row.source, &row) == KV_OK) {
		struct mailbox m;
		enum store_result result = result_of_kv(index_mailbox(turn->txn, row.mailbox, &m));

		if (result == STORE_NO_MAILBOX || (result == STORE_OK && !names_is_moving(m.name)))
			continue;
		if (result == STORE_OK)
			result = find_mailbox(turn, row.name, &m);
		if (result == STORE_OK)
			out->taken_by = arena_copy(a, row.name);
		if (result != STORE_NO_MAILBOX)
			return result == STORE_OK ? STORE_EXISTS : result;
		e->rename.mailboxes[e->count] = row.mailbox;
		e->rename.names[e->count++] = arena_copy(a, row.name);
	}
	return STORE_OK;
}

static enum store_result set_limits(struct store_turn *turn, struct bytes limits)
{
	struct cursor c = cursor_of(limits);
	enum store_result result = STORE_OK;

	while (result == STORE_OK && !cursor_at_end(&c)) {
		struct entry e = { .type = ENTRY_QUOTA };

		if (!cursor_bytes32(&c, MAILBOX_NAME_MAX, &e.quota.root) || !quota_limits_read(&c, &e.quota.limits))
			return STORE_FAILED;
		if (index_has_below(turn->txn, e.quota.root))
			result = turn_entry(turn, &e);
	}
	return result;
}

static enum store_result settle(struct store_turn *turn, const struct intent_arrive *in, struct arena *a,
                                struct intent_answer *out)
{
	struct entry e = { .type = ENTRY_RENAME };
	struct arriving_tree tree;
	enum store_result result = result_of_kv(index_arriving_tree(turn->txn, in->root, &tree));

	if (result != STORE_OK)
		return result;
	tree.limits = arena_copy(a, tree.limits);
	result = list_names(turn, in->root, a, &e, out);
	if (result == STORE_OK && e.count > 0)
		result = turn_entry(turn, &e);
	if (result != STORE_OK)
		return result;
	result = set_limits(turn, tree.limits);
	return whole(result == STORE_OK ? forget(turn, in->root) : result);
}

/* Mailboxes in one turn: their entries have to fit into the smallest spare segment of a full disk. */
#define DROPPED_MOST 64
#define DROPPED_MAILBOX_BYTES 512
#define DROPPED_MESSAGE_BYTES 12

static enum store_result drop(struct store_turn *turn, const struct intent_arrive *in, struct arena *a,
                              struct intent_answer *out)
{
	mailbox_id_t *gone = arena_array(a, DROPPED_MOST, sizeof(*gone));
	struct intent purge = { .op = INTENT_PURGE, .purge = { .mailboxes = gone, .most = in->most } };
	struct intent_answer answer = { 0 };
	struct arriving_tree tree;
	struct arriving row = { 0 };
	struct mailbox m;
	enum store_result result = result_of_kv(index_arriving_tree(turn->txn, in->root, &tree));
	enum kv_result r = KV_NOT_FOUND;

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? STORE_OK : result;
	while (purge.purge.count < DROPPED_MOST &&
	       (r = index_next_arriving(turn->txn, in->root, row.source, &row)) == KV_OK) {
		if (index_mailbox(turn->txn, row.mailbox, &m) == KV_OK &&
		    (names_is_moving(m.name) || names_is_deleted(m.name, NULL, NULL)))
			gone[purge.purge.count++] = row.mailbox;
	}
	if (r == KV_FAILED)
		return STORE_FAILED;
	if (purge.purge.count == 0)
		return forget(turn, in->root);
	/* Another job may begin before all is gone: it must not count on what is left. */
	for (size_t i = 0; i < purge.purge.count && result == STORE_OK; i++)
		result = put_away(turn, gone[i], a);
	if (result == STORE_OK)
		result = intent_run(turn, &purge, a, &answer);
	out->message_count = answer.message_count;
	out->is_partial = true;
	return result;
}

static enum store_result run_arrive(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	const struct intent_arrive *in = &intent->arrive;

	if (store_level_in_turn(turn->store) < STORE_LEVEL_ARRIVE || in->root.n == 0 || in->root.n > MAILBOX_NAME_MAX)
		return STORE_BAD;
	switch (in->how) {
	case ARRIVE_PARCEL:
		return take_parcel(turn, intent, a);
	case ARRIVE_SETTLE:
		return settle(turn, in, a, out);
	case ARRIVE_DROP:
		return drop(turn, in, a, out);
	}
	return STORE_BAD;
}

/* An archived message takes at least this much of a parcel, and may need two entries of its own. */
#define STUB_PARCEL_BYTES 128
#define STUB_ENTRY_BYTES 320

static uint64_t cost_of_arrive(const struct intent *in)
{
	const struct intent_arrive *arrive = &in->arrive;
	const uint64_t records = parcel_records(arrive->parcel), most_stubs = arrive->parcel.n / STUB_PARCEL_BYTES;

	if (arrive->how == ARRIVE_DROP)
		return DROPPED_MOST * DROPPED_MAILBOX_BYTES + arrive->most * DROPPED_MESSAGE_BYTES;
	/* A settling tree's names are not known yet. */
	return arrive->parcel.n + arrive->parcel.n / 8 + (arrive->how == ARRIVE_PARCEL ? 4096 : 4u << 20) +
	       (records < most_stubs ? records : most_stubs) * STUB_ENTRY_BYTES;
}

const struct intent_row intent_arrive = { INTENT_GROWS, cost_of_arrive, run_arrive,         ROUTE_NAMED,
	                                  NULL,         NULL,           intent_always_moves };
