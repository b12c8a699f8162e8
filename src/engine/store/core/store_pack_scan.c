/* store_pack_scan.c - reads the packs in order, and collects the messages that are lost. */
#include "store_pack_scan.h"

#include <stdlib.h>

#include "alloc.h"
#include "index.h"
#include "pack_check.h"
#include "pack_reclaim.h"
#include "packed_message.h"
#include "store_core.h"
#include "store_message.h"

#define CATALOG_COMPLETE "complete" /* 1: no body of the index was missing when they were last compared */

uint64_t store_next_pack(struct store *s, uint64_t pack)
{
	struct catalog_pack row = { .id = pack };
	bool is_failed, has;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);

	while ((has = t != NULL && catalog_next_pack(t, row.id + 1, &row)) && row.live == 0)
		continue;
	kv_end(&t);
	return has ? row.id : 0;
}

bool store_pack_is_cache(uint64_t pack)
{
	return pack_is_summary(pack);
}

char *store_pack_path(const struct store *s, uint64_t pack)
{
	return pack_path(s->packs->dir, pack);
}

uint64_t store_pack_of(struct store *s, lsn_t body)
{
	struct catalog_home home;
	struct extent e = { 0 };
	uint64_t pack = 0;
	bool is_failed;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);

	if (t != NULL && catalog_home(t, body, &home) && home.is_packed &&
	    catalog_extent(t, (struct pack_key){ PACK_MESSAGES, home.owner, body }, &e) == KV_OK)
		pack = e.pack;
	extent_fini(&e);
	kv_end(&t);
	return pack;
}

bool store_find_missing_packs(struct store *s, struct number_set *missing, struct fault *why)
{
	return packs_find_missing(s->packs, missing, why);
}

bool store_packs_are_held(const struct store *s)
{
	return packs_are_held(s->packs);
}

bool store_check_catalog(struct store *s, struct fault *why)
{
	return packs_check_catalog(s->packs, why);
}

uint64_t packed_body_mark(lsn_t body, uint64_t hash, uint64_t owner)
{
	const uint64_t words[] = { body, hash, owner };

	return entry_hash(bytes_make(words, sizeof(words)));
}

/* ---- one pack ---- */

static void note_scan_damage(struct pack_scan *scan, const struct fault *why)
{
	if (!scan->is_damaged)
		scan->damage = *why;
	scan->is_damaged = true;
}

static void report_summary_of(struct pack_scan *scan, const struct extent *e)
{
	packs_report_summary(scan->store->packs, (struct pack_key){ e->stream, e->owner, e->first });
}

/* The file is opened before the snapshot is taken: a pack that is deleted in between has no extents. */
void pack_scan_begin(struct pack_scan *scan, uint64_t pack)
{
	struct packs *p = scan->store->packs;
	char *path = pack_path(p->dir, pack);
	struct catalog_pack row = { 0 };
	struct opened_pack file;
	struct fault why;
	bool is_failed, ok = opened_pack_open(&file, path, pack, &why);
	struct kv_txn *t = packs_snapshot(p, &is_failed, &why);

	extents_free(scan->extents, scan->count);
	scan->contents = !ok && pack_is_summary(pack) ? why : (struct fault){ 0 };
	scan->count = scan->next = 0;
	scan->extents = t != NULL ? packs_extents_of(p, t, pack, &scan->count) : NULL;
	if (t == NULL || !catalog_next_pack(t, pack, &row) || row.id != pack)
		row.live = 0;
	if (is_failed || (!ok && row.live > 0))
		note_scan_damage(scan, &why);
	for (size_t i = 0; i < scan->count; i++)
		row.live -= scan->extents[i].stored;
	if (row.live != 0 && !pack_is_summary(pack)) {
		(void)packs_report_catalog(p->dir, &why);
		note_scan_damage(scan, &why);
	}
	kv_end(&t);
	opened_pack_close(&file);
	free(path);
}

void pack_scan_fini(struct pack_scan *scan)
{
	extents_free(scan->extents, scan->count);
	scan->extents = NULL;
	scan->count = scan->next = 0;
	number_set_fini(&scan->bodies);
	number_set_fini(&scan->attachments);
}

static bool is_still_current(struct pack_scan *scan, const struct extent *e)
{
	bool is_failed;
	struct kv_txn *t = packs_snapshot(scan->store->packs, &is_failed, NULL);
	const bool is_current = t != NULL && catalog_is_current(t, e);

	kv_end(&t);
	return is_current;
}

bool store_needs_copy(struct store *s, uint64_t owner, lsn_t body)
{
	struct pack_reader r = { .packs = s->packs, .may_wait = true };
	uint64_t home;

	return !store_is_body_gone(s, body) && (pack_find_home(&r, body, &home, NULL) != PACK_OK || home == owner);
}

static bool is_item_intact(const struct extent *e, const struct extent_item *item, const bool *is_intact)
{
	const size_t last = extent_block_at(e, item->start + item->size - 1);

	for (size_t i = extent_block_at(e, item->start); i <= last; i++) {
		if (!is_intact[i])
			return false;
	}
	return true;
}

/* Whether other messages in BODIES have all attachments of the message KEY, so that their repair restores them. If not,
 * the caller adds the message, so its attachments are noted as covered. */
static bool cover_attachments(struct pack_scan *scan, const struct extent *e, uint64_t key)
{
	bool has_any = false, is_covered = true;

	if (scan->bodies.count == 0)
		number_set_fini(&scan->attachments);
	for (size_t i = 0; i < e->use_count; i++) {
		const struct extent_use *use = &e->uses[i];

		has_any = has_any || use->key == key;
		if (use->key != key || number_set_has(&scan->attachments, use->attachment.key))
			continue;
		number_set_add(&scan->attachments, use->attachment.key);
		is_covered = false;
	}
	return has_any && is_covered;
}

static bool read_scanned_message(struct pack_scan *scan, struct pack_reader *r, struct pack_key at, struct fault *why)
{
	struct buffer message = { 0 };
	struct packed_message head = { 0 };
	enum pack_result result = pack_seek(r, at, why);

	if (result == PACK_OK)
		result = packed_message_head(r, &head, why);
	if (result == PACK_OK && !head.is_stub)
		result = packed_message_read(r, 0, head.size, &message, why);
	if (result == PACK_OK && head.is_stub && scan->stubs != NULL)
		number_set_add(scan->stubs, at.key);
	if (result == PACK_OK && scan->intact != NULL)
		number_set_add(scan->intact, packed_body_mark(at.key, head.hash, at.owner));
	scan->bytes += message.n;
	buffer_fini(&message);
	return result != PACK_DAMAGED;
}

static void scan_messages(struct pack_scan *scan, const struct extent *e, const bool *is_intact)
{
	struct pack_reader r = { .packs = scan->store->packs, .may_wait = true, .bypasses_cache = true };
	struct fault why;

	for (const struct extent_item *item = e->items; item < e->items + e->item_count; item++) {
		const bool has_blocks = is_item_intact(e, item, is_intact);

		if (has_blocks &&
		    read_scanned_message(scan, &r, (struct pack_key){ e->stream, e->owner, item->key }, &why))
			continue;
		if (!store_needs_copy(scan->store, e->owner, item->key) || !is_still_current(scan, e))
			continue;
		if (has_blocks)
			note_scan_damage(scan, &why);
		if (!has_blocks || scan->names_all_users || !cover_attachments(scan, e, item->key))
			number_set_add(&scan->bodies, item->key);
	}
	pack_reader_fini(&r);
}

lsn_t store_next_attachment_user(struct store *s, const struct extent *e, struct pack_key *from)
{
	for (;;) {
		bool is_failed;
		struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);
		const bool has = t != NULL && catalog_next_user(t, (struct attachment_id){ e->owner, e->first }, from);

		kv_end(&t);
		if (!has)
			return 0;
		if (store_needs_copy(s, from->owner, from->key++))
			return from->key - 1;
	}
}

static void add_attachment_users(struct pack_scan *scan, const struct extent *e)
{
	struct pack_key from = { 0 };
	lsn_t body;

	while ((body = store_next_attachment_user(scan->store, e, &from)) != 0) {
		number_set_add(&scan->bodies, body);
		if (!scan->names_all_users)
			break;
	}
}

/* Sets IS_INTACT for each block of E. False with WHY: one is not. */
static bool check_extent_blocks(struct pack_scan *scan, const struct extent *e, bool *is_intact, struct fault *why)
{
	const char *dir = scan->store->packs->dir;
	struct buffer stored = { 0 };
	bool ok = pack_read_extent(dir, e, &stored, why);

	for (size_t i = 0; i < e->block_count; i++) {
		is_intact[i] = extent_block_is_intact(e, i, buffer_bytes(&stored));
		ok = ok && (is_intact[i] || pack_report_damage(dir, e, i, why));
	}
	buffer_fini(&stored);
	return ok;
}

bool pack_scan_step(struct pack_scan *scan)
{
	const struct extent *e;
	struct fault why;
	bool *is_intact;

	if (scan->next == scan->count)
		return false;
	e = &scan->extents[scan->next++];
	is_intact = must_calloc(e->block_count, sizeof(*is_intact));
	if (!check_extent_blocks(scan, e, is_intact, &why) && is_still_current(scan, e)) {
		note_scan_damage(scan, &why);
		if (e->stream == PACK_ATTACHMENTS)
			add_attachment_users(scan, e);
		if (e->stream == PACK_SUMMARIES)
			report_summary_of(scan, e);
	}
	/* A file of summaries is deleted when all its extents have been replaced. */
	if (scan->contents.kind != FAULT_NONE && is_still_current(scan, e)) {
		note_scan_damage(scan, &scan->contents);
		report_summary_of(scan, e);
	}
	if (e->stream == PACK_MESSAGES)
		scan_messages(scan, e, is_intact);
	else
		scan->bytes += e->stored;
	free(is_intact);
	return true;
}

/* ---- bodies that no pack has ---- */

bool store_journal_has(struct store *s, lsn_t lsn)
{
	struct segment *segment;
	uint64_t offset;

	return journal_locate(&s->journal, lsn, &segment, &offset, NULL) != JOURNAL_NOWHERE;
}

/* A body is packed before it leaves the journal, and expunged before it leaves the catalog. Hence this order. */
bool store_is_body_lost(struct store *s, lsn_t body)
{
	return !store_journal_has(s, body) && !store_is_packed(s, body) && !store_is_body_gone(s, body);
}

bool store_find_lost_bodies(struct store *s, lsn_t *from, size_t max, struct number_set *lost, struct fault *why)
{
	const lsn_t end = journal_first_whole(&s->journal);
	struct journal_pin pin;
	struct index_scan scan;
	struct kv_txn *t = kv_read(s->kv, why);
	lsn_t body;
	bool ok;

	if (t == NULL)
		return false;
	journal_pin(&s->journal, &pin);
	index_scan_bodies(t, *from, &scan);
	for (*from = 0; *from == 0 && index_next_body(&scan, &body) && body < end;) {
		if (max-- == 0)
			*from = body;
		else if (store_is_body_lost(s, body))
			number_set_add(lost, body);
	}
	ok = index_scan_end(&scan) ||
	     fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	kv_end(&t);
	journal_unpin(&s->journal, &pin);
	return ok;
}

bool store_may_lack_bodies(struct store *s)
{
	return store_format_level(s) >= STORE_LEVEL_PACKS && journal_first_whole(&s->journal) > 1 &&
	       packs_number(s->packs, CATALOG_COMPLETE) == 0;
}

void store_note_no_lost_bodies(struct store *s)
{
	struct pack_job j;
	struct fault ignored;

	if (!store_may_lack_bodies(s) || !pack_job_begin(&j, s->packs, &(struct pack_job_options){ 0 }, &ignored))
		return;
	catalog_put_number(j.t, CATALOG_COMPLETE, 1);
	(void)pack_job_commit(&j, &ignored);
}
