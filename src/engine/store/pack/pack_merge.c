/* pack_merge.c - writing extents again, with changes or together with their neighbours.
 *
 * Extents of messages belong to tiers by their size, each four times as large as the one before. The fourth extent of a
 * tier absorbs the other three. So an owner has few small extents, and a byte is rewritten once in each tier.
 *
 * Summaries are small and are read together, so they are rewritten more often and have only one extent in a tier. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "extent_builder.h"
#include "log.h"
#include "order.h"
#include "pack_check.h"
#include "pack_job.h"

#define TIER_EXTENTS 4
#define FIRST_TIER_SIZE (32u << 10)
#define FIRST_SORT_KEYS_TIER_SIZE (8u << 10) /* their items are much smaller */
#define SOURCES_MAX 32

/* One run of neighbouring extents, and the changes within its range. */
struct merge {
	struct pack_job *job;
	struct pack_changes changes;
	struct extent sources[SOURCES_MAX]; /* in the order of their keys */
	struct buffer stored[SOURCES_MAX];
	size_t count;
	struct extent_builder builder;
	struct pack_item loaded;
};

static void drop_sources(struct merge *m)
{
	for (size_t i = 0; i < m->count; i++) {
		extent_fini(&m->sources[i]);
		buffer_fini(&m->stored[i]);
	}
	m->count = 0;
}

/* ---- reading the sources ---- */

static size_t count_changes_below(const struct pack_changes *c, uint64_t key)
{
	static_assert(offsetof(struct pack_change, key) == 0, "for order_rank_u64()");
	return order_rank_u64(c->at, c->count, sizeof(*c->at), key);
}

static bool is_changed(const struct pack_changes *c, uint64_t key)
{
	const size_t at = count_changes_below(c, key);

	return at < c->count && c->at[at].key == key;
}

static bool keeps_any(const struct merge *m, const struct extent *e, const struct extent_unit *u)
{
	for (size_t i = u->first_item; i < u->item_end; i++) {
		if (!is_changed(&m->changes, e->items[i].key))
			return true;
	}
	return false;
}

static bool check_unit(const struct merge *m, size_t source, const struct extent_unit *u, struct fault *why)
{
	const struct extent *e = &m->sources[source];

	if (m->stored[source].n == 0)
		return false;
	for (size_t i = u->first_block; i < u->block_end; i++) {
		if (!extent_block_is_intact(e, i, buffer_bytes(&m->stored[source])))
			return pack_report_damage(m->job->packs->dir, e, i, why);
	}
	return true;
}

/* Only blocks with items that stay have to be intact, so a repair can replace the others. */
static bool read_sources(struct merge *m, struct fault *why)
{
	for (size_t i = 0; i < m->count; i++) {
		(void)pack_read_extent(m->job->packs->dir, &m->sources[i], &m->stored[i], why);
		for (struct extent_unit u = { 0 }; extent_next_unit(&m->sources[i], &u);) {
			if (keeps_any(m, &m->sources[i], &u) && !check_unit(m, i, &u, why))
				return false;
		}
	}
	return true;
}

/* ---- writing ---- */

/* Apply the first change. False: it adds nothing and removes nothing. */
static bool apply_change(struct merge *m)
{
	const struct pack_change change = *m->changes.at++;
	const bool is_loaded = !change.is_removal && !m->job->is_failed &&
	                       m->changes.load(m->changes.arg, change.key, &m->loaded);

	m->changes.count--;
	if (is_loaded)
		builder_add(&m->builder, change.key, buffer_bytes(&m->loaded.bytes),
		            buffer_bytes(&m->loaded.attachments));
	buffer_clear(&m->loaded.bytes);
	buffer_clear(&m->loaded.attachments);
	return is_loaded || change.is_removal;
}

static bool has_change_up_to(const struct merge *m, uint64_t key)
{
	return m->changes.count > 0 && m->changes.at->key <= key;
}

static void decode_unit(struct merge *m, size_t source, const struct extent_unit *u, struct buffer *to)
{
	const struct extent *e = &m->sources[source];

	for (size_t i = u->first_block; i < u->block_end && !m->job->is_failed; i++) {
		const struct extent_block *b = &e->blocks[i];

		if (!extent_block_decode(b, bytes_sub(buffer_bytes(&m->stored[source]), b->offset, b->stored), to))
			m->job->is_failed = !pack_report_damage(m->job->packs->dir, e, i, &m->job->why);
	}
}

static void rewrite_unit(struct merge *m, size_t source, const struct extent_unit *u)
{
	const struct extent *e = &m->sources[source];
	const uint64_t start = e->items[u->first_item].start;
	struct buffer content = { 0 };

	for (size_t i = u->first_item; i < u->item_end && !m->job->is_failed; i++) {
		const struct extent_item *item = &e->items[i];

		while (item->key > 0 && has_change_up_to(m, item->key - 1))
			(void)apply_change(m);
		if (has_change_up_to(m, item->key) && apply_change(m))
			continue;
		if (content.n == 0)
			decode_unit(m, source, u, &content);
		if (!m->job->is_failed)
			builder_add_old(&m->builder, e, i,
			                bytes_sub(buffer_bytes(&content), item->start - start, item->size));
	}
	buffer_fini(&content);
}

static void write_merge(struct merge *m)
{
	const uint64_t first = m->count > 0 ? m->sources[0].first : m->changes.at->key;
	const uint64_t last = m->count > 0 ? m->sources[m->count - 1].last : 0;

	m->builder = (struct extent_builder){
		.job = m->job, .extent = { .stream = m->changes.stream, .owner = m->changes.owner, .first = first }
	};
	for (size_t i = 0; i < m->count; i++)
		catalog_remove_extent(m->job->t, &m->sources[i]);
	for (size_t i = 0; i < m->count; i++) {
		const struct extent *e = &m->sources[i];

		for (struct extent_unit u = { 0 }; extent_next_unit(e, &u);) {
			if (has_change_up_to(m, e->items[u.item_end - 1].key) ||
			    !builder_copy(&m->builder, e, &u, buffer_bytes(&m->stored[i])))
				rewrite_unit(m, i, &u);
		}
	}
	while (m->changes.count > 0)
		(void)apply_change(m);
	builder_finish(&m->builder, last);
	buffer_fini(&m->loaded.bytes);
	buffer_fini(&m->loaded.attachments);
}

/* ---- choosing the sources ---- */

static unsigned tier_of(uint64_t size)
{
	unsigned tier = 0;

	for (uint64_t limit = FIRST_TIER_SIZE; size >= limit; limit *= TIER_EXTENTS)
		tier++;
	return tier;
}

static bool may_merge(const struct pack_job *j, const struct extent *e)
{
	return e->pack != j->pack && e->size < extent_full_size(e->stream) / 2;
}

/* How many of the COUNT extents BEFORE, the nearest first, a new extent of SIZE bytes absorbs. */
static size_t count_absorbed(const struct extent *before, size_t count, uint64_t size)
{
	size_t absorbed = 0;

	for (;;) {
		const unsigned tier = tier_of(size);
		size_t end = absorbed;

		while (end < count && tier_of(before[end].size) <= tier)
			size += before[end++].size;
		if (end - absorbed < TIER_EXTENTS - 1)
			return absorbed;
		absorbed = end;
	}
}

/* The same for summaries: an extent stays if it is a tier above all newer ones together. */
static size_t count_absorbed_summaries(const struct extent *before, size_t count, uint64_t size)
{
	const uint64_t first_tier = (before->owner & SORT_KEYS_OWNER) != 0 ? FIRST_SORT_KEYS_TIER_SIZE
	                                                                   : FIRST_TIER_SIZE;
	size_t absorbed = 0;

	while (absorbed < count && (before[absorbed].size < first_tier || before[absorbed].size < TIER_EXTENTS * size))
		size += before[absorbed++].size;
	return absorbed;
}

/* The size of the new items is not known before they are loaded. It is estimated from the nearest extent. */
static void choose_absorbed(struct merge *m)
{
	struct pack_key at = { m->changes.stream, m->changes.owner, m->changes.at->key };
	struct extent before[SOURCES_MAX];
	size_t count = 0;

	if (at.stream == PACK_ATTACHMENTS || pack_job_size(m->job) >= m->job->o.merge_size)
		return;
	while (count < SOURCES_MAX && catalog_extent_before(m->job->t, at, &before[count]) == KV_OK) {
		if (!may_merge(m->job, &before[count])) {
			extent_fini(&before[count]);
			break;
		}
		at.key = before[count++].first;
	}
	if (count > 0) {
		const uint64_t size = before[0].size / before[0].item_count * m->changes.count;

		m->count = at.stream == PACK_SUMMARIES ? count_absorbed_summaries(before, count, size)
		                                       : count_absorbed(before, count, size);
	}
	for (size_t i = 0; i < count; i++) {
		if (i < m->count)
			m->sources[m->count - 1 - i] = before[i];
		else
			extent_fini(&before[i]);
	}
}

static void log_skipped_merge(const struct fault *why)
{
	log_event(LOG_WARNING, "store.pack.merge_skipped", LOG_FAULT(why));
}

/* Choose the sources for the first of M's changes, and leave only the changes that go into them. */
static bool prepare_merge(struct merge *m, struct fault *why)
{
	struct pack_changes *c = &m->changes;
	struct extent next;
	const enum kv_result r = catalog_extent(m->job->t, (struct pack_key){ c->stream, c->owner, c->at->key }, &next);

	if (r == KV_FAILED)
		return packs_report_catalog(m->job->packs->dir, why);
	if (r == KV_OK && next.first <= c->at->key) {
		c->count = next.last == UINT64_MAX ? c->count : count_changes_below(c, next.last + 1);
		m->sources[m->count++] = next;
		return read_sources(m, why);
	}
	if (r == KV_OK)
		c->count = count_changes_below(c, next.first);
	extent_fini(&next);
	if (!c->at->is_removal)
		choose_absorbed(m);
	if (!read_sources(m, why)) {
		log_skipped_merge(why);
		drop_sources(m);
	}
	return true;
}

size_t pack_job_apply(struct pack_job *j, const struct pack_changes *c, struct fault *why)
{
	size_t done = 0;

	for (bool ok = true; ok && done < c->count;) {
		struct merge m = { .job = j, .changes = *c };

		m.changes.at += done;
		m.changes.count -= done;
		if ((ok = prepare_merge(&m, why))) {
			done += m.changes.count;
			write_merge(&m);
		}
		drop_sources(&m);
	}
	return done;
}

bool pack_job_merge_next(struct pack_job *j, struct pack_key *at)
{
	struct merge m = { .job = j };
	struct bytes description;
	struct pack_key end;
	struct fault why;
	struct extent e;
	uint64_t size = 0;

	if (!catalog_seek(j->t, *at, &end, &description))
		return false;
	m.changes = (struct pack_changes){ .stream = end.stream, .owner = end.owner };
	for (struct pack_key next = end; m.count < SOURCES_MAX && catalog_extent(j->t, next, &e) == KV_OK;) {
		if (e.pack == j->pack || (size += e.size) > extent_full_size(e.stream)) {
			extent_fini(&e);
			break;
		}
		m.sources[m.count++] = e;
		end.key = e.last;
		next.key = e.last + 1;
	}
	if (m.count > 1 && read_sources(&m, &why))
		write_merge(&m);
	else if (m.count > 1)
		log_skipped_merge(&why);
	drop_sources(&m);
	return catalog_step_over(at, end);
}

/* ---- attachments ---- */

/* The hash of the stored attachment ID. False: there is none that is intact. */
static bool hash_stored(struct pack_job *j, struct attachment_id id, uint64_t *hash_r)
{
	struct buffer stored = { 0 }, content = { 0 };
	struct extent e;
	bool ok = catalog_extent(j->t, (struct pack_key){ PACK_ATTACHMENTS, id.owner, id.key }, &e) == KV_OK &&
	          e.first == id.key && pack_read_extent(j->packs->dir, &e, &stored, NULL);

	for (size_t i = 0; ok && i < e.block_count; i++)
		ok = extent_block_decode(&e.blocks[i],
		                         bytes_sub(buffer_bytes(&stored), e.blocks[i].offset, e.blocks[i].stored),
		                         &content);
	*hash_r = entry_hash(buffer_bytes(&content));
	extent_fini(&e);
	buffer_fini(&stored);
	buffer_fini(&content);
	return ok;
}

bool pack_job_put_attachment(struct pack_job *j, struct attachment_id id, struct bytes content)
{
	const struct bytes name = bytes_make(&id, sizeof(id));
	uint64_t *known = map_get(&j->attachments, name);

	if (known == NULL) {
		known = must_alloc(sizeof(*known));
		(void)map_put(&j->attachments, name, known);
		if (!hash_stored(j, id, known)) {
			builder_write_attachment(j, id, content);
			*known = entry_hash(content);
			return true;
		}
	}
	return *known == entry_hash(content);
}
