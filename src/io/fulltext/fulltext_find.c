/* fulltext_find.c - searches the blocks of a mailbox.
 *
 * A string without separators is in a text exactly if it is in one of the text's words, so the terms decide it. Other
 * strings are cut into fragments, and a message that has them all is a hit for the caller to check. So is one whose
 * filter passes a fragment that its terms lack. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fulltext_private.h"
#include "mime_loose.h"

/* The longest fragments of a string are used. Further ones would remove few messages. */
#define MAX_FRAGMENTS 4
/* The cost of reading a message and a group of terms, in reads of a slice. */
#define MESSAGE_COST 16
#define GROUP_COST 4

enum hit_verdict { HIT_NONE, HIT_POSSIBLE, HIT_CERTAIN };

/* A probe, and how useful it has been so far. */
struct rated_probe {
	struct filter_probe probe;
	uint64_t tested, removed; /* filters */
};

struct probe_list {
	struct rated_probe of[FILTER_PROBES_MAX];
	size_t count;
};

struct fragment {
	struct bytes string;
	struct probe_list for_groups, for_messages;
};

/* The filter of a message or a group. */
struct suspect_filter {
	uint32_t position; /* of its owner in the block */
	uint32_t at;       /* within a slice */
	uint8_t width, seed;
};

struct finding {
	sqlite3_stmt *pieces;
	const struct fulltext_range *range;
	const struct fulltext_query *query;
	struct fragment fragments[MAX_FRAGMENTS];
	size_t fragment_count;
	bool is_uncut; /* the only fragment is the complete string */
	struct probe_list for_headers;
	struct fulltext_hits *hits;
	size_t hit_cap;

	/* Of the current block. The arrays are owned. */
	struct block_row block;
	struct buffer bytes;
	struct term_group *groups;
	struct filter_entry *entries;
	uint8_t *verdicts; /* enum hit_verdict */
	bool *has_term;
	struct suspect_filter *suspects;
	size_t suspect_count;
};

static struct probe_list probes_of(struct bytes string)
{
	struct filter_probe probes[FILTER_PROBES_MAX];
	struct buffer simplified = { 0 };
	struct probe_list list = { 0 };

	mime_simplify(string, &simplified);
	list.count = filter_probes(buffer_bytes(&simplified), probes);
	for (size_t i = 0; i < list.count; i++)
		list.of[i].probe = probes[i];
	buffer_fini(&simplified);
	return list;
}

/* Keep the fragments ordered by their length. */
static void add_fragment(struct finding *q, struct bytes string)
{
	size_t at = q->fragment_count;

	while (at > 0 && q->fragments[at - 1].string.n < string.n)
		at--;
	if (string.n == 0 || at == MAX_FRAGMENTS)
		return;
	if (q->fragment_count < MAX_FRAGMENTS)
		q->fragment_count++;
	memmove(q->fragments + at + 1, q->fragments + at, (q->fragment_count - 1 - at) * sizeof(*q->fragments));
	q->fragments[at].string = string;
}

/* The values of header fields are complete terms. In a loose string, a space also stands for punctuation. */
static bool must_cut(const struct fulltext_query *query)
{
	const struct bytes string = query->string;

	if (query->field == TERM_BODY || bytes_find(string, TERM_END) < string.n)
		return true;
	return query->is_loose && bytes_find(string, ' ') < string.n;
}

static void choose_fragments(struct finding *q)
{
	const struct bytes string = q->query->string;
	const bool cuts = must_cut(q->query);
	size_t start = 0;

	for (size_t i = 0; cuts && i < string.n; i++) {
		if (is_word_byte(string.p[i]))
			continue;
		add_fragment(q, bytes_sub(string, start, i - start));
		start = i + 1;
	}
	add_fragment(q, bytes_from(string, start));
	q->is_uncut = start == 0;
	for (size_t i = 0; i < q->fragment_count; i++) {
		struct fragment *f = &q->fragments[i];

		f->for_groups = f->for_messages = probes_of(f->string);
		/* Without a probe, all groups are read. That is only worthwhile if there is no better fragment. */
		if (i > 0 && f->for_groups.count == 0)
			q->fragment_count = i;
	}
}

bool fulltext_may_ask(const struct fulltext_query *query)
{
	struct finding q = { .query = query };

	if (query->field == TERM_FIELDS)
		return probes_of(query->string).count > 0;
	choose_fragments(&q);
	return q.fragment_count > 0;
}

static int read_block_head(struct finding *q)
{
	const struct block_shape *shape = &q->block.shape;
	int rc = block_row_sections(q->pieces, &q->block, BLOCK_LIST, BLOCK_HEADER_SLICES, &q->bytes);
	struct bytes listed;

	if (rc != SQLITE_OK)
		return rc;
	q->entries = must_realloc(q->entries, shape->count, sizeof(*q->entries));
	q->verdicts = must_realloc(q->verdicts, shape->count, sizeof(*q->verdicts));
	q->has_term = must_realloc(q->has_term, shape->count, sizeof(*q->has_term));
	q->groups = must_realloc(q->groups, shape->groups.count + 1, sizeof(*q->groups));
	q->suspects = must_realloc(q->suspects, shape->count + shape->groups.count, sizeof(*q->suspects));
	if (!block_decode_list(shape, buffer_bytes(&q->bytes), q->entries))
		return SQLITE_CORRUPT;
	if (q->fragment_count == 0 || !shape->has_terms)
		return SQLITE_OK;
	rc = block_row_sections(q->pieces, &q->block, BLOCK_LISTED, BLOCK_GROUP_SLICES, &q->bytes);
	if (rc != SQLITE_OK)
		return rc;
	listed = buffer_bytes(&q->bytes);
	for (size_t i = 0; i < shape->count; i++)
		q->entries[i].listed = listed.p[i];
	if (!groups_read_directory(&shape->groups, bytes_from(listed, shape->count), q->groups))
		return SQLITE_CORRUPT;
	return SQLITE_OK;
}

/* The share of filters that P is expected to remove. It is a half for a probe that has not been used. */
static double usefulness(const struct rated_probe *p)
{
	return (double)(p->removed + 1) / (double)(p->tested + 2);
}

static int compare_probes(const void *a, const void *b)
{
	return (usefulness(a) < usefulness(b)) - (usefulness(a) > usefulness(b));
}

/* Keep the suspects that pass P. q->bytes has the probe's slice from offset FROM on. */
static void apply_probe(struct finding *q, struct rated_probe *p, uint32_t from)
{
	size_t kept = 0;

	for (size_t i = 0; i < q->suspect_count; i++) {
		const struct suspect_filter s = q->suspects[i];

		q->suspects[kept] = s;
		kept += filter_passes(q->bytes.p + (s.at - from), s.width, s.seed, p->probe);
	}
	p->tested += q->suspect_count;
	p->removed += q->suspect_count - kept;
	q->suspect_count = kept;
}

/* Remove the suspects whose filters in SLICES fail a probe. The rarest trigrams are tried first, and a slice is not
 * read if that costs more than checking the suspects that it would remove, at COST each. */
static int sift_suspects(struct finding *q, enum block_section slices, struct probe_list *probes, unsigned cost)
{
	const uint64_t start = block_offset(&q->block.shape, slices);
	const uint64_t stride = (block_offset(&q->block.shape, slices + 1) - start) / FILTER_SLICES;

	qsort(probes->of, probes->count, sizeof(*probes->of), compare_probes);
	for (struct rated_probe *p = probes->of; p < probes->of + probes->count; p++) {
		uint32_t from, to;
		int rc;

		if (usefulness(p) * (double)q->suspect_count * cost < 1)
			break;
		from = q->suspects[0].at;
		to = q->suspects[q->suspect_count - 1].at + q->suspects[q->suspect_count - 1].width;
		if (from == to)
			break;
		buffer_clear(&q->bytes);
		rc = block_row_read(q->pieces, &q->block, start + stride * p->probe.slice + from, to - from, &q->bytes);
		if (rc != SQLITE_OK)
			return rc;
		apply_probe(q, p, from);
	}
	return SQLITE_OK;
}

/* Set q->has_term for the messages that have a term with the fragment. */
static int find_terms(struct finding *q, struct fragment *f)
{
	const struct block_shape *shape = &q->block.shape;
	const uint64_t start = block_offset(shape, BLOCK_GROUPS);
	int rc;

	memset(q->has_term, 0, shape->count * sizeof(*q->has_term));
	q->suspect_count = 0;
	for (uint32_t i = 0; i < shape->groups.count; i++) {
		const struct term_group *g = &q->groups[i];

		if (g->field == q->query->field)
			q->suspects[q->suspect_count++] = (struct suspect_filter){ i, g->filter_at, g->width, g->seed };
	}
	rc = sift_suspects(q, BLOCK_GROUP_SLICES, &f->for_groups, GROUP_COST);
	for (size_t i = 0; rc == SQLITE_OK && i < q->suspect_count; i++) {
		const struct term_group *g = &q->groups[q->suspects[i].position];

		buffer_clear(&q->bytes);
		rc = block_row_read(q->pieces, &q->block, start + g->at, g->size, &q->bytes);
		if (rc != SQLITE_OK)
			return rc;
		if (!group_search(g, buffer_bytes(&q->bytes), f->string, q->query->is_loose, q->has_term, shape->count))
			return SQLITE_CORRUPT;
	}
	return rc;
}

static enum block_section slices_of(enum filter_part part)
{
	return part == FILTER_HEADER ? BLOCK_HEADER_SLICES : BLOCK_BODY_SLICES;
}

static void suspect_message(struct finding *q, uint32_t position, enum filter_part part)
{
	const struct filter_entry *e = &q->entries[position];
	const uint32_t at = e->at[part] - q->entries[0].at[part];

	q->suspects[q->suspect_count++] = (struct suspect_filter){ position, at, e->width[part], e->seed };
}

/* The suspects that pass PROBES become possible hits. */
static int admit_suspects(struct finding *q, enum filter_part part, struct probe_list *probes)
{
	const int rc = sift_suspects(q, slices_of(part), probes, MESSAGE_COST);

	for (size_t i = 0; i < q->suspect_count; i++)
		q->verdicts[q->suspects[i].position] = HIT_POSSIBLE;
	return rc;
}

/* Whether a string can be in the FIELD of a message without being in its terms. */
static bool may_be_unlisted(const struct filter_entry *e, enum term_field field, bool is_ascii)
{
	if ((e->listed & 1u << field) == 0)
		return true;
	return field == TERM_BODY && e->width[FILTER_BODY] > 0 && is_ascii;
}

/* Lower the verdicts of the messages that may lack the fragment. */
static int find_fragment(struct finding *q, struct fragment *f)
{
	const enum term_field field = q->query->field;
	const enum filter_part part = field == TERM_BODY ? FILTER_BODY : FILTER_HEADER;
	const bool is_ascii = bytes_is_ascii(f->string);
	const int rc = find_terms(q, f);

	if (rc != SQLITE_OK)
		return rc;
	q->suspect_count = 0;
	for (uint32_t i = 0; i < q->block.shape.count; i++) {
		if (q->verdicts[i] == HIT_NONE || q->has_term[i])
			continue;
		q->verdicts[i] = HIT_NONE;
		if (may_be_unlisted(&q->entries[i], field, is_ascii))
			suspect_message(q, i, part);
	}
	return admit_suspects(q, part, &f->for_messages);
}

static int find_in_headers(struct finding *q)
{
	q->suspect_count = 0;
	for (uint32_t i = 0; i < q->block.shape.count; i++) {
		if (q->verdicts[i] == HIT_NONE)
			suspect_message(q, i, FILTER_HEADER);
	}
	return admit_suspects(q, FILTER_HEADER, &q->for_headers);
}

static void add_hits(struct finding *q)
{
	struct fulltext_hits *hits = q->hits;

	for (size_t i = 0; i < q->block.shape.count; i++) {
		const uint32_t uid = q->entries[i].uid;

		if (q->verdicts[i] == HIT_NONE || uid < q->range->first || uid > q->range->last)
			continue;
		if (hits->count == q->hit_cap) {
			hits->uids = must_grow(hits->uids, hits->count, &q->hit_cap, sizeof(*hits->uids));
			hits->is_certain = must_realloc(hits->is_certain, q->hit_cap, sizeof(*hits->is_certain));
		}
		hits->uids[hits->count] = uid;
		hits->is_certain[hits->count++] = q->verdicts[i] == HIT_CERTAIN;
	}
}

/* The verdict of every message before a fragment is looked up. */
static enum hit_verdict first_verdict(const struct finding *q)
{
	if (q->query->field == TERM_FIELDS)
		return HIT_NONE;
	return q->is_uncut && q->fragment_count > 0 ? HIT_CERTAIN : HIT_POSSIBLE;
}

static int find_in_block(struct finding *q)
{
	int rc = read_block_head(q);

	if (rc != SQLITE_OK)
		return rc;
	memset(q->verdicts, (int)first_verdict(q), q->block.shape.count);
	for (size_t i = 0; rc == SQLITE_OK && i < q->fragment_count; i++)
		rc = find_fragment(q, &q->fragments[i]);
	if (rc == SQLITE_OK && q->query->in_header)
		rc = find_in_headers(q);
	if (rc == SQLITE_OK)
		add_hits(q);
	return rc;
}

int find_in_blocks(sqlite3_stmt *blocks, sqlite3_stmt *pieces, const struct fulltext_range *range,
                   const struct fulltext_query *query, struct fulltext_hits *hits_r)
{
	struct finding q = { .pieces = pieces, .range = range, .query = query, .hits = hits_r };
	int rc = fulltext_bind(blocks, (int64_t[]){ (int64_t)range->mailbox, range->first }, 2);

	*hits_r = (struct fulltext_hits){ 0 };
	if (query->field != TERM_FIELDS)
		choose_fragments(&q);
	q.for_headers = probes_of(query->string);
	while (rc == SQLITE_OK && q.block.next <= range->last) {
		rc = block_row_next(blocks, &q.block);
		if (rc == SQLITE_ROW)
			rc = find_in_block(&q);
	}
	buffer_fini(&q.bytes);
	free(q.groups);
	free(q.entries);
	free(q.verdicts);
	free(q.has_term);
	free(q.suspects);
	return rc;
}

void fulltext_hits_fini(struct fulltext_hits *hits)
{
	free(hits->uids);
	free(hits->is_certain);
	*hits = (struct fulltext_hits){ 0 };
}
