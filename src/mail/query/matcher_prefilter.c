/* matcher_prefilter.c - asks the full-text index, on a pool thread, which messages of a mailbox contain the strings of
 * a filter. Only those that it can neither confirm nor exclude have to be read. */
#include "matcher_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "indexer.h"
#include "mail_user.h"
#include "uid_block.h"

/* This many small messages can be searched in the time that a lookup takes. */
#define MESSAGES_MIN 20
/* The same for header fields that are in the summaries, of which so many take as few disk reads as a lookup. */
#define SUMMARIES_MIN 2000
/* Further strings are searched without the index. */
#define KEYS_MAX 16
/* After reading this many consecutive messages, a search reads ahead in the archive. */
#define SCAN_MIN_READS 3

struct lookup_job {
	struct matcher_job job;
	struct indexer *indexer;
	struct fulltext_range range;
	size_t count;
	uint32_t next;
	struct indexer_key keys[KEYS_MAX];
	struct string_term *terms[KEYS_MAX]; /* valid while the job has its matcher */
	struct arena arena;                  /* has the strings of KEYS */
};

/* loop_fn on a pool thread. */
static void look_up(void *arg)
{
	struct lookup_job *j = arg;

	indexer_ask(j->indexer, &j->range, j->keys, j->count, &j->next);
}

/* client_worked_fn. */
static void looked_up(struct client *c, void *arg)
{
	struct lookup_job *j = arg;
	struct matcher *m = j->job.matcher;

	for (size_t i = 0; i < j->count; i++) {
		if (m == NULL) {
			fulltext_hits_fini(&j->keys[i].hits);
			continue;
		}
		j->terms[i]->has_candidates = j->next > 0;
		j->terms[i]->candidates = j->keys[i].hits;
		j->terms[i]->cursor = 0;
	}
	if (m != NULL)
		m->indexed = j->next;
	arena_fini(&j->arena);
	matcher_end_job(&j->job, c);
}

static struct fulltext_query index_query_of(const struct string_term *s, struct arena *a)
{
	const struct search_key *k = s->key;
	const enum term_field field = k->type == SEARCH_HEADER ? term_field_named(k->field) : TERM_BODY;

	return (struct fulltext_query){ .string = arena_copy(a, s->folded),
		                        .is_loose = k->is_loose,
		                        .field = field,
		                        .in_header = k->type == SEARCH_TEXT || field == TERM_FIELDS };
}

void matcher_enter_mailbox(struct matcher *m, mailbox_id_t mailbox, const uint32_t *uids, size_t count)
{
	struct indexer *indexer = m->user->server->indexers[partition_of(mailbox)];
	struct lookup_job *j;

	/* A lookup is much faster than a single read from the archive. */
	m->archived_mailbox = body_partition_has_archive(m->user->server, mailbox) ? mailbox : 0;
	if (indexer == NULL || count < (m->archived_mailbox != 0 ? 1 : MESSAGES_MIN) || m->strings == NULL)
		return;
	j = must_calloc(1, sizeof(*j));
	for (struct string_term *s = m->strings; s != NULL && j->count < KEYS_MAX; s = s->next) {
		if (s->fuzzy != NULL || s->key->type == SEARCH_ANNOTATION || (s->is_kept && count < SUMMARIES_MIN))
			continue;
		j->keys[j->count].query = index_query_of(s, &j->arena);
		if (fulltext_may_ask(&j->keys[j->count].query))
			j->terms[j->count++] = s;
	}
	if (j->count == 0) {
		arena_fini(&j->arena);
		free(j);
		return;
	}
	j->job.matcher = m;
	j->indexer = indexer;
	j->range = (struct fulltext_range){ untagged(mailbox), uids[0], uids[count - 1] };
	m->job = &j->job;
	client_work(m->user->client, look_up, looked_up, j);
}

enum body_result matcher_find_body(struct matcher *m, struct body_handle *h_r)
{
	const struct match_candidate *c = m->candidate;
	const enum body_result result = body_of(c->view, c->message, h_r, &m->why);

	if (m->archived_mailbox != 0 && c->message->uid > m->read_uids.last) {
		m->consecutive_reads = c->position == m->read_position + 1 ? m->consecutive_reads + 1 : 1;
		m->read_position = c->position;
		m->read_uids.last = c->message->uid;
		if (m->read_uids.first == 0)
			m->read_uids.first = c->message->uid;
	}
	if (c->message->uid < m->read_uids.first)
		m->read_uids.first = c->message->uid;
	if (m->consecutive_reads >= SCAN_MIN_READS)
		h_r->access = BODY_DOWNLOAD;
	return result;
}

static void request_archive_filters(struct matcher *m)
{
	struct indexer *indexer = m->user->server->indexers[partition_of(m->archived_mailbox)];

	if (indexer != NULL && !m->has_missed_archive)
		indexer_add_archived(indexer, untagged(m->archived_mailbox), m->read_uids.first, m->read_uids.last);
	m->read_uids = (struct uid_range){ 0 };
	m->consecutive_reads = 0;
}

void matcher_leave_mailbox(struct matcher *m)
{
	if (m->read_uids.first != 0)
		request_archive_filters(m);
	for (struct string_term *s = m->strings; s != NULL; s = s->next) {
		fulltext_hits_fini(&s->candidates);
		s->has_candidates = false;
	}
	m->indexed = 0;
	matcher_discard(m);
}

/* The first UID from UID on that may contain the string. */
static uint32_t next_candidate(const struct matcher *m, struct string_term *s, uint32_t uid)
{
	const uint32_t *uids = s->candidates.uids;
	const size_t count = s->candidates.count;

	if (!s->has_candidates || uid >= m->indexed)
		return uid;
	/* Messages are tested in order, so the position rarely changes. */
	if ((s->cursor > 0 && uids[s->cursor - 1] >= uid) || (s->cursor < count && uids[s->cursor] < uid))
		s->cursor = uid_position(uids, count, uid);
	return s->cursor < count ? uids[s->cursor] : m->indexed;
}

bool matcher_excludes(const struct matcher *m, struct string_term *s, const struct message *msg)
{
	return next_candidate(m, s, msg->uid) != msg->uid;
}

bool matcher_confirms(const struct matcher *m, struct string_term *s, const struct message *msg)
{
	if (!s->has_candidates || msg->uid >= m->indexed || matcher_excludes(m, s, msg))
		return false;
	return s->candidates.is_certain[s->cursor];
}

/* Like next_candidate(), for a list of terms, of which all or only one must match. */
static uint32_t next_possible(struct matcher *m, const struct term *t, bool needs_all, uint32_t uid)
{
	uint32_t bound = needs_all ? uid : UINT32_MAX;

	for (; t != NULL; t = t->next) {
		const enum search_type type = t->key->type;
		uint32_t own = uid;

		m->work++;
		if (t->string != NULL)
			own = next_candidate(m, t->string, uid);
		else if (type == SEARCH_AND || type == SEARCH_OR)
			own = next_possible(m, t->children, type == SEARCH_AND, uid);
		if (needs_all ? own > bound : own < bound)
			bound = own;
	}
	return bound;
}

uint32_t matcher_next_possible(struct matcher *m, uint32_t uid)
{
	return uid < m->indexed ? next_possible(m, m->terms, true, uid) : uid;
}
