/* matcher_prefilter.c - asks the full-text index, on a pool thread, which messages of a mailbox may contain the strings
 * of a filter. The other messages need not be read. Where the index has no answer, no message is excluded. */
#include "matcher_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "indexer.h"
#include "mail_user.h"

/* This many messages can be searched in the time that a lookup takes. */
#define MESSAGES_MIN 200
/* Further strings are searched without the index. */
#define KEYS_MAX 16
/* The limit of hits for each message in the scope. Reading a hit costs about a tenth of searching a message. */
#define HITS_EACH 4
#define HITS_MIN 1000

struct lookup_job {
	struct matcher_job job;
	struct indexer *indexer;
	mailbox_id_t mailbox;
	size_t limit, count;
	uint32_t next;
	struct indexer_key keys[KEYS_MAX];
	struct string_term *terms[KEYS_MAX]; /* valid while the job has its matcher */
	struct arena arena;                  /* has the strings of KEYS */
};

/* loop_fn on a pool thread. */
static void look_up(void *arg)
{
	struct lookup_job *j = arg;

	indexer_ask(j->indexer, j->mailbox, j->keys, j->count, j->limit, &j->next);
}

/* client_worked_fn. */
static void looked_up(struct client *c, void *arg)
{
	struct lookup_job *j = arg;
	struct matcher *m = j->job.matcher;

	for (size_t i = 0; i < j->count; i++) {
		if (m == NULL) {
			free(j->keys[i].hits.bodies);
			continue;
		}
		j->terms[i]->has_candidates = j->next > 0 && j->keys[i].is_known;
		j->terms[i]->candidates = j->keys[i].hits.bodies;
		j->terms[i]->candidate_count = j->keys[i].hits.count;
		j->terms[i]->cursor = 0;
	}
	if (m != NULL)
		m->indexed = j->next;
	arena_fini(&j->arena);
	matcher_end_job(&j->job, c);
}

void matcher_enter_mailbox(struct matcher *m, mailbox_id_t mailbox, size_t count)
{
	struct indexer *indexer = m->user->server->indexers[partition_of(mailbox)];
	struct lookup_job *j;

	if (indexer == NULL || count < MESSAGES_MIN || m->strings == NULL)
		return;
	j = must_calloc(1, sizeof(*j));
	for (struct string_term *s = m->strings; s != NULL && j->count < KEYS_MAX; s = s->next) {
		const enum search_type type = s->key->type;

		if (s->fuzzy != NULL || type == SEARCH_ANNOTATION || !fulltext_may_ask(s->folded))
			continue;
		j->terms[j->count] = s;
		j->keys[j->count].key = arena_copy(&j->arena, s->folded);
		j->keys[j->count++].kinds = type == SEARCH_HEADER ? FULLTEXT_HEADER
		                            : type == SEARCH_BODY ? FULLTEXT_BODY
		                                                  : FULLTEXT_HEADER | FULLTEXT_BODY;
	}
	if (j->count == 0) {
		free(j);
		return;
	}
	j->job.matcher = m;
	j->indexer = indexer;
	j->mailbox = untagged(mailbox);
	j->limit = count * HITS_EACH + HITS_MIN;
	m->job = &j->job;
	client_work(m->user->client, look_up, looked_up, j);
}

void matcher_leave_mailbox(struct matcher *m)
{
	for (struct string_term *s = m->strings; s != NULL; s = s->next) {
		free(s->candidates);
		s->candidates = NULL;
		s->has_candidates = false;
	}
	matcher_discard(m);
}

bool matcher_excludes(const struct matcher *m, struct string_term *s, const struct message *msg)
{
	const lsn_t body = untagged(msg->body), *bodies = s->candidates;
	size_t from = 0, to = s->candidate_count;

	if (!s->has_candidates || msg->uid >= m->indexed)
		return false;
	/* Bodies mostly come in order, so the position is often the last one or the one after it. */
	if (s->cursor > 0 && bodies[s->cursor - 1] < body)
		from = s->cursor;
	if (from < to && bodies[from] >= body)
		to = from;
	else if (from + 1 < to && bodies[from + 1] >= body)
		from = to = from + 1;
	while (from < to) {
		const size_t middle = from + (to - from) / 2;

		if (bodies[middle] < body)
			from = middle + 1;
		else
			to = middle;
	}
	s->cursor = from;
	return from == s->candidate_count || bodies[from] != body;
}
