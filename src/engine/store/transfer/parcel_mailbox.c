/* parcel_mailbox.c - reads what a target lacks of one mailbox. In this order come:
 *	1. messages whose UIDs the target has not seen, with their bytes;
 *	2. what has changed, in the order of modseqs: flags of the others, and UIDs that are gone;
 *	3. what has no modseq: its record, its own attributes, what readers have seen, which expunged messages are kept.
 * The next step begins when the one before is done in the same view, so that nothing falls between them. What the
 *target has is a few numbers (struct parcel_place), which it keeps with each parcel. */
#include "parcel_source_private.h"

#include <stdlib.h>
#include <string.h>

#include "account_records.h"
#include "alloc.h"
#include "archive.h"
#include "body.h"
#include "index.h"
#include "index_archive.h"
#include "index_attribute.h"
#include "index_delivery.h"
#include "index_modseq.h"
#include "index_seen.h"
#include "index_usage.h"
#include "parcel_damage.h"
#include "parcel_keywords.h"
#include "map.h"
#include "store_archived.h"
#include "store_view.h"

#define MAX_MOVED_LEDGER_BYTES (ENTRY_HEAD_MAX / 4 * 3)

/* A parcel of one, while it is filled. */
struct filling {
	struct parcel_source *source;
	struct store_view *view;
	struct kv_txn *t;
	struct mailbox m;
	uint64_t target_archive;
	struct index_body_finder finder;
	struct archive_record object; /* of the latest message, if that is archived */
	struct old_keywords old_keywords;
	struct parcel_place at; /* behind what is in it */
	uint32_t first_uid;     /* messages from this one on are new in it */
	struct parcel_list messages, gone, delivered, attributes, readers, kept;
	bool has_rest, has_kept;
	struct parcel_body *bodies;  /* owned; their structures are in the arena */
	struct body_handle *handles; /* owned: of the bodies */
	struct map numbers;          /* number_body() by LSN */
	size_t body_count, body_cap;
	uint64_t body_bytes;
	struct arena arena;
	struct fault unreadable; /* why a message was not found */
};

static void end_filling(struct filling *f)
{
	buffer_fini(&f->messages.b);
	buffer_fini(&f->gone.b);
	buffer_fini(&f->delivered.b);
	buffer_fini(&f->attributes.b);
	buffer_fini(&f->readers.b);
	buffer_fini(&f->kept.b);
	arena_fini(&f->arena);
	free(f->bodies);
	free(f->handles);
	map_fini(&f->numbers);
	index_body_finder_end(&f->finder);
}

static bool is_full(const struct filling *f, uint64_t more)
{
	const uint64_t bytes = f->messages.b.n + f->gone.b.n + f->body_bytes;

	return bytes > 0 && bytes + more > PARCEL_SIZE;
}

static uint64_t hash_of_uid(uint32_t uid)
{
	return entry_hash(bytes_make((const uint8_t *)&uid, sizeof(uid)));
}

/* Whether the target may borrow the object NUMBER, which is then in F. Its claim must be known to be valid. */
static bool may_lend_object(struct filling *f, lsn_t number)
{
	if (number != f->object.number && index_archived(f->t, number, &f->object) != KV_OK)
		f->object.number = 0;
	return f->object.number != 0 && f->object.lender.holder == 0;
}

static struct parcel_body describe_body(struct filling *f, const struct body_handle *body, struct bytes structure)
{
	struct parcel_body b = { body->size, body->hash, entry_hash(structure),
		                 .structure = arena_copy(&f->arena, structure) };
	struct archive *archive = store_archive(body->store);
	struct index_body indexed;

	if (f->target_archive != 0 && archive != NULL && f->target_archive == atomic_load(&archive->identity) &&
	    index_find_body(f->t, &f->finder, body->id, &indexed) == KV_OK && indexed.hash == body->hash &&
	    may_lend_object(f, indexed.object)) {
		b.place = arena_copy(&f->arena, indexed.place);
		b.object = f->object.object;
		b.claim = f->object.claim;
	}
	return b;
}

static uint64_t bytes_in_parcel(const struct parcel_body *b)
{
	return b->structure.n + (b->place.n > 0 ? b->place.n + sizeof(b->object) + sizeof(b->claim) : b->size);
}

/* The batch's number for BODY, from 1. Copies of one message that come together share it. */
static uint32_t number_body(struct filling *f, const struct body_handle *body, const struct parcel_body *sent)
{
	uint32_t *number = map_get_u64(&f->numbers, body->id);

	if (number != NULL)
		return *number;
	if (f->body_count == f->body_cap) {
		f->body_cap = f->body_cap == 0 ? 64 : 2 * f->body_cap;
		f->bodies = must_realloc(f->bodies, f->body_cap, sizeof(*f->bodies));
		f->handles = must_realloc(f->handles, f->body_cap, sizeof(*f->handles));
	}
	f->handles[f->body_count] = *body;
	f->bodies[f->body_count] = *sent;
	f->body_bytes += bytes_in_parcel(sent);
	number = arena_alloc(&f->arena, sizeof(*number));
	*number = (uint32_t)++f->body_count;
	(void)map_put_u64(&f->numbers, body->id, number);
	return *number;
}

/* With its mailbox, a message is found among its neighbours in the summaries and packs. One whose structure is lost is
 * sent without. */
static bool find_body_of(struct filling *f, struct message m, struct body_handle *body_r, struct bytes *structure_r)
{
	enum store_result result;

	m.mailbox = f->m.id;
	if (body_of(f->view, &m, body_r, &f->unreadable) != BODY_OK)
		return false;
	result = store_view_summary(f->view, &m, structure_r, &f->unreadable);
	if (result != STORE_DAMAGED)
		return result == STORE_OK;
	return parcel_damage_is_accepted(f->source, f->m.name, m.uid, m.body);
}

/* EXPUNGED: as for index_write_message(). BODY: as in struct parcel_message. */
static void add_message(struct filling *f, const struct message *m, const int64_t *expunged, uint32_t body)
{
	struct parcel_list attributes = { 0 };
	struct buffer record = { 0 };
	struct message sent = *m;
	struct index_scan scan;

	if (expunged != NULL) {
		f->at.kept += hash_of_uid(m->uid);
	} else {
		index_scan_attributes(f->t, f->m.id, m->uid, &scan);
		parcel_list_rows(&scan, &attributes);
	}
	sent.keywords = old_keywords_mask(&f->old_keywords, m->keywords);
	index_write_message(&record, &sent, expunged);
	buffer_add_u8(&f->messages.b, expunged != NULL);
	buffer_add_u32le(&f->messages.b, m->uid);
	buffer_add_bytes32(&f->messages.b, buffer_bytes(&record));
	buffer_add_u32le(&f->messages.b, body);
	parcel_list_write(&f->messages.b, &attributes);
	f->messages.count++;
	buffer_fini(&record);
	buffer_fini(&attributes.b);
}

/* Step 1: the messages that are there and those that are kept, merged by UID. False: there are more. */
static bool add_new_messages(struct filling *f, enum kv_result *r)
{
	struct index_scan live_scan, kept_scan;
	struct message live, kept;
	int64_t expunged;
	bool has_live, has_kept, is_done = true;

	if (f->at.next_uid >= f->m.uidnext)
		return true;
	if (f->at.pass_uid == 0) {
		f->at.pass_uid = f->at.next_uid;
		f->at.pass = f->m.highestmodseq;
	}
	index_scan_messages(f->t, f->m.id, f->at.next_uid, &live_scan);
	index_scan_kept(f->t, f->m.id, f->at.next_uid, &kept_scan);
	has_live = index_next_message(&live_scan, &live);
	has_kept = index_next_kept(&kept_scan, &kept, &expunged);
	while (has_live || has_kept) {
		const bool is_kept = !has_live || (has_kept && kept.uid < live.uid);
		const struct message *m = is_kept ? &kept : &live;
		struct body_handle body;
		struct parcel_body sent;
		struct bytes structure;

		if (!find_body_of(f, *m, &body, &structure)) {
			*r = KV_FAILED;
			break;
		}
		sent = describe_body(f, &body, structure);
		if (is_full(f, bytes_in_parcel(&sent))) {
			is_done = false;
			break;
		}
		add_message(f, m, is_kept ? &expunged : NULL, number_body(f, &body, &sent));
		f->at.next_uid = m->uid + 1;
		if (is_kept)
			has_kept = index_next_kept(&kept_scan, &kept, &expunged);
		else
			has_live = index_next_message(&live_scan, &live);
	}
	if (!index_scan_end(&live_scan))
		*r = KV_FAILED;
	if (!index_scan_end(&kept_scan))
		*r = KV_FAILED;
	if (is_done)
		f->at.next_uid = f->m.uidnext;
	return is_done;
}

/* One change; a message that came in this pass as it is now is left out. That holds for all that are new in this
 * parcel: the target refuses a change of a message that it does not have yet. */
static enum kv_result add_change(struct filling *f, modseq_t modseq, uint32_t uid, bool is_gone)
{
	struct message m;
	int64_t expunged;
	const bool has_come = uid >= f->first_uid ||
	                      (f->at.pass_uid != 0 && uid >= f->at.pass_uid && modseq <= f->at.pass);
	enum kv_result r = KV_NOT_FOUND;

	if (is_gone) {
		buffer_add_u32le(&f->gone.b, uid);
		buffer_add_u64le(&f->gone.b, modseq);
		f->gone.count++;
	}
	if (!has_come)
		r = is_gone ? index_kept(f->t, f->m.id, uid, &m, &expunged) : index_message(f->t, f->m.id, uid, &m);
	if (r == KV_OK)
		add_message(f, &m, is_gone ? &expunged : NULL, 0);
	return r == KV_FAILED ? r : KV_OK;
}

/* Step 2. False: there are more. */
static bool add_changes(struct filling *f, enum kv_result *r)
{
	struct modseq_walk w;
	struct view_change c;
	bool is_done = true;

	modseq_walk_begin(f->t, f->m.id, f->at.changed, f->at.changed_uid + 1, &w);
	while (*r == KV_OK && modseq_walk_next(&w, &c)) {
		if (is_full(f, 0)) {
			is_done = false;
			break;
		}
		f->at.changed = c.modseq;
		f->at.changed_uid = c.uid;
		*r = add_change(f, c.modseq, c.uid, c.is_gone);
	}
	if (w.scan.is_damaged)
		*r = KV_FAILED;
	modseq_walk_end(&w);
	return is_done;
}

/* Under which operation ids new messages were delivered, also those that scripts have put elsewhere. */
static void add_delivered(struct filling *f)
{
	struct delivery_scan scan;
	struct index_delivery d;

	index_scan_deliveries(f->t, f->m.id, &scan);
	while (index_next_delivery(&scan, f->at.delivered, &d)) {
		buffer_add_bytes32(&f->delivered.b, d.op_id);
		buffer_add_u32le(&f->delivered.b, d.uid);
		buffer_add_u64le(&f->delivered.b, (uint64_t)d.time);
		f->delivered.count++;
	}
	delivery_scan_close(&scan);
	f->at.delivered = store_view_lsn(f->view);
}

static void add_kept(struct filling *f)
{
	struct index_scan scan;
	struct message m;
	int64_t expunged;
	uint64_t sum = 0;

	index_scan_kept(f->t, f->m.id, 0, &scan);
	while (index_next_kept(&scan, &m, &expunged)) {
		buffer_add_u32le(&f->kept.b, m.uid);
		f->kept.count++;
		sum += hash_of_uid(m.uid);
	}
	index_scan_close(&scan);
	f->has_kept = sum != f->at.kept;
	f->at.kept = sum;
}

static bool is_owners_ledger(struct bytes name)
{
	return bytes_starts(name, BYTES_LIT(LEDGER_OWNER "/"));
}

static bool is_ledger_image(struct bytes name)
{
	return bytes_starts(name, BYTES_LIT(LEDGER_IMAGE_MARK));
}

/* Which ledgers fit into one entry. The others and all images stay behind, and the target derives new ones. */
static void choose_ledgers(struct filling *f, bool *takes_owners_r, bool *takes_guests_r)
{
	const struct attribute first = { .user = BYTES_LIT(LEDGER_USER) };
	struct index_scan scan;
	struct attribute of;
	uint64_t all = 0, owners = 0;

	index_scan_user_attributes(f->t, f->m.id, &first, &scan);
	while (index_next_attribute(&scan, &of) && !is_ledger_image(of.name)) {
		const uint64_t bytes = index_usage_size(of.user, of.name, of.value);

		all += bytes;
		owners += is_owners_ledger(of.name) ? bytes : 0;
	}
	index_scan_close(&scan);
	*takes_owners_r = owners <= MAX_MOVED_LEDGER_BYTES;
	*takes_guests_r = all <= MAX_MOVED_LEDGER_BYTES;
}

static void add_own_attributes(struct filling *f)
{
	bool takes_owners, takes_guests;
	struct index_scan scan;
	struct index_row row;

	choose_ledgers(f, &takes_owners, &takes_guests);
	index_scan_attributes(f->t, f->m.id, 0, &scan);
	while (index_next_row(&scan, &row)) {
		const struct bytes user = bytes_sub(row.key, 0, bytes_find(row.key, '\0'));
		const enum record_in_move rule = record_rules_of(user)->in_move;
		const struct bytes name = bytes_from(row.key, user.n + 1);
		const bool fits = is_owners_ledger(name) ? takes_owners : takes_guests;

		if (record_kind_of(user) == RECORD_LEDGER && is_ledger_image(name))
			index_skip_user_attributes(f->t, f->m.id, 0, user, &scan);
		else if (rule == RECORD_MOVES || (rule == RECORD_MOVES_IF_SMALL && fits) ||
		         (rule == RECORD_MOVES_IF_USABLE && !f->old_keywords.is_needed))
			parcel_list_add_row(&f->attributes, &row);
	}
	index_scan_close(&scan);
}

/* Step 3: what has no modseq, if it is not as it was. */
static void add_rest(struct filling *f)
{
	struct index_scan scan;
	struct buffer all = { 0 };
	uint64_t hash;

	add_delivered(f);
	f->at.pass_uid = 0;
	f->at.pass = 0;
	f->at.changed = f->m.highestmodseq;
	f->at.changed_uid = UINT32_MAX - 1;
	add_own_attributes(f);
	index_scan_seen(f->t, f->m.id, &scan);
	parcel_list_rows(&scan, &f->readers);
	parcel_list_write(&all, &f->attributes);
	parcel_list_write(&all, &f->readers);
	hash = entry_hash(buffer_bytes(&all));
	f->has_rest = hash != f->at.rest;
	f->at.rest = hash;
	add_kept(f);
	buffer_fini(&all);
}

static void write_sent_record(const struct filling *f, struct buffer *to)
{
	struct mailbox sent = f->m;

	old_keywords_rewrite(&f->old_keywords, &sent);
	index_write_mailbox(to, &sent);
}

/* IS_COMPLETE: 2: it starts again. */
static void write_mailbox(struct filling *f, uint8_t is_complete, struct bytes record, struct buffer *to)
{
	struct buffer place = { 0 };

	parcel_write_place(&place, &f->at);
	buffer_add_u64le(to, f->m.id);
	buffer_add_bytes32(to, buffer_bytes(&place));
	buffer_add_u8(to, is_complete);
	buffer_add_bytes32(to, record);
	parcel_list_write(to, &f->messages);
	parcel_list_write(to, &f->gone);
	parcel_list_write(to, &f->delivered);
	buffer_add_u8(to, f->has_rest);
	parcel_list_write(to, f->has_rest ? &f->attributes : &(struct parcel_list){ 0 });
	parcel_list_write(to, f->has_rest ? &f->readers : &(struct parcel_list){ 0 });
	buffer_add_u8(to, f->has_kept);
	parcel_list_write(to, f->has_kept ? &f->kept : &(struct parcel_list){ 0 });
	buffer_fini(&place);
}

struct parcel_gap {
	struct body_handle body;
	size_t offset;
};

static enum body_result add_body_or_gap(struct parcel_source *p, const struct body_handle *body, struct buffer *parcel,
                                        struct fault *why)
{
	struct parcel_gap gap = { *body, parcel->n };
	enum body_result result;

	gap.body.access = BODY_DOWNLOAD;
	result = body_read_local(&gap.body, BODY_ALL, parcel, why);
	if (result != BODY_ARCHIVED)
		return result;
	buffer_add(&p->gaps, bytes_make(&gap, sizeof(gap)));
	memset(buffer_reserve(parcel, body->size), 0, body->size);
	parcel->n += body->size;
	return BODY_OK;
}

bool parcel_source_has_gaps(const struct parcel_source *p)
{
	return p->gaps.n > 0;
}

enum parcel_next parcel_source_fill_gaps(struct parcel_source *p, struct buffer *parcel, struct fault *why)
{
	const struct parcel_gap *gaps = (const void *)p->gaps.p;
	struct buffer message = { 0 };
	enum parcel_next next = PARCEL_READ;
	bool ok = true;

	for (size_t i = 0; ok && i < p->gaps.n / sizeof(*gaps); i++) {
		buffer_clear(&message);
		ok = body_read_blocking(&gaps[i].body, BODY_ALL, &message, why) == BODY_OK;
		if (ok)
			memcpy(parcel->p + gaps[i].offset, message.p, message.n);
		else
			next = parcel_damage_check_archive(&gaps[i].body, why);
	}
	buffer_fini(&message);
	buffer_clear(&p->gaps);
	if (next == PARCEL_FAILED)
		(void)fault_context(why, "%.*s", BYTES_FMT(p->tree.root));
	return next;
}

/* Append the bytes of the batch's body NUMBER. If it is damaged, it gets a row in DAMAGED. */
static bool add_body(struct parcel_source *p, struct filling *f, size_t number, struct buffer *parcel,
                     struct parcel_list *damaged, struct fault *why)
{
	const struct body_handle *body = &f->handles[number];
	const size_t start = parcel->n;
	const bool lacks_structure = f->bodies[number].structure.n == 0 && number_set_has(&p->accepted, body->id);
	const enum body_result result = lacks_structure ? BODY_DAMAGED : add_body_or_gap(p, body, parcel, why);

	if (result == BODY_DAMAGED && parcel_damage_is_accepted(p, f->m.name, body->uid, body->id))
		parcel_damage_add_body(body, number, parcel, damaged);
	else if (result != BODY_OK)
		return fault_context(why, "%.*s", BYTES_FMT(f->m.name));
	return parcel->n - start == body->size ||
	       fault_set(why, FAULT_OPERATOR, "%.*s: a message is shorter than it was", BYTES_FMT(f->m.name));
}

/* Behind the head: what takes long. */
static bool add_bodies(struct parcel_source *p, struct filling *f, struct buffer *parcel, struct fault *why)
{
	struct parcel_list damaged = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < f->body_count; i++) {
		const struct parcel_body *b = &f->bodies[i];

		buffer_add_bytes32(parcel, b->structure);
		ok = b->place.n > 0 || b->size == 0 || add_body(p, f, i, parcel, &damaged, why);
	}
	if (damaged.count > 0)
		parcel_list_write(parcel, &damaged);
	buffer_fini(&damaged.b);
	return ok;
}

/* READ, END: there is nothing to say of it, FAILED. */
static enum parcel_next write_filled(struct parcel_source *p, struct filling *f, bool is_complete,
                                     struct buffer *parcel, struct fault *why)
{
	struct parcel_place *old = &p->at.places[p->next];
	struct parcel_head h = { .kind = PARCEL_MAILBOX, .bodies = f->bodies, .body_count = f->body_count };
	const struct parcel_position before = p->at;
	const size_t start = parcel->n;
	struct buffer record = { 0 }, data = { 0 };
	enum parcel_next next = PARCEL_READ;

	write_sent_record(f, &record);
	f->at.record = entry_hash(buffer_bytes(&record));
	if (is_complete && f->at.record == old->record && !f->has_rest && !f->has_kept && f->messages.count == 0 &&
	    f->gone.count == 0 && f->delivered.count == 0) {
		next = PARCEL_END;
	} else {
		h.records = f->messages.count + f->gone.count + f->delivered.count +
		            (f->has_rest ? f->attributes.count + f->readers.count : 0);
		write_mailbox(f, is_complete, buffer_bytes(&record), &data);
		parcel_source_write(p, &h, buffer_bytes(&data), parcel);
		if (add_bodies(p, f, parcel, why)) {
			*old = f->at;
		} else {
			p->at = before;
			buffer_clear(&p->gaps);
			parcel->n = start;
			next = PARCEL_FAILED;
		}
	}
	buffer_fini(&record);
	buffer_fini(&data);
	return next;
}

/* The source's master was lost, and some of what it had sent with it. The target lets go of the mailbox, and asks
 * again. */
static void start_again(struct parcel_source *p, struct filling *f, struct buffer *parcel)
{
	struct parcel_head h = { .kind = PARCEL_MAILBOX };
	struct buffer record = { 0 }, data = { 0 };

	write_sent_record(f, &record);
	write_mailbox(f, 2, buffer_bytes(&record), &data);
	parcel_source_write(p, &h, buffer_bytes(&data), parcel);
	p->next++;
	buffer_fini(&record);
	buffer_fini(&data);
}

enum parcel_next parcel_read_mailbox(struct parcel_source *p, struct store_view *v, struct buffer *parcel,
                                     struct fault *why)
{
	struct filling f = { .source = p,
		             .view = v,
		             .t = store_view_txn(v),
		             .target_archive = p->tree.target_archive,
		             .at = p->at.places[p->next] };
	enum kv_result r = index_mailbox(f.t, f.at.id, &f.m);
	enum parcel_next next = PARCEL_FAILED;
	uint64_t resync;
	bool is_complete;

	/* It has gone since: the next list says so. */
	if (r == KV_NOT_FOUND) {
		p->next++;
		return PARCEL_END;
	}
	if (r == KV_OK && p->tree.target_level < STORE_LEVEL_KEYWORD_SETS &&
	    !old_keywords_of(f.t, &f.m, &f.old_keywords, why))
		return PARCEL_FAILED;
	/* The target also starts again if the keywords would now get other bits. */
	resync = r == KV_OK ? f.m.resync_modseq + f.old_keywords.gaps : 0;
	if (r == KV_OK && f.at.next_uid > 1 && f.at.resync != resync) {
		start_again(p, &f, parcel);
		end_filling(&f);
		return PARCEL_READ;
	}
	f.first_uid = f.at.next_uid;
	f.at.resync = resync;
	is_complete = r == KV_OK && add_new_messages(&f, &r) && add_changes(&f, &r);
	if (is_complete)
		add_rest(&f);
	if (r == KV_OK && !kv_has_failed(f.t))
		next = write_filled(p, &f, is_complete, parcel, why);
	else if (f.unreadable.kind != FAULT_NONE)
		(void)fault_set(why, FAULT_OPERATOR, "%.*s: %s", BYTES_FMT(f.m.name), f.unreadable.what);
	else
		(void)fault_set(why, FAULT_OPERATOR, "%.*s: the index is damaged", BYTES_FMT(p->tree.root));
	if (next != PARCEL_FAILED && is_complete)
		p->next++;
	end_filling(&f);
	return next;
}
