/* search_offload.c - one job reads the message and scores keys for a slice of time. The search then continues on its
 * loop, and starts another job only for a key that it still needs. So other users get their turn in between, and a
 * search that has ended causes no more work. A job has its own copy of all that it uses. */
#include "search_offload.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "mime.h"
#include "pool.h"
#include "search_prefilter.h"

#define KEYS_PER_JOB 64
/* A job scores keys for at least so many times as long as it took to read the message. */
#define SCORING_PER_READ 4

struct offloaded_key {
	struct search_plan *plan; /* valid while the job has its search */
	struct bytes string, field;
	bool is_fuzzy, is_header, is_text;
	unsigned score;
};

struct search_job {
	struct arena arena;
	struct store_set *stores;
	struct mime_limits limits;
	struct search *search; /* NULL: it was freed. Used on the loop only */
	void (*resume)(struct session *s);
	uint64_t attempt;
	lsn_t body;
	uint32_t size;
	struct offloaded_key keys[KEYS_PER_JOB];
	size_t count, scored;
	enum store_result result;
	struct fault why;
};

static unsigned score_of(const struct search_job *j, const struct offloaded_key *k, struct bytes message,
                         struct bytes header)
{
	struct arena a = { 0 };
	unsigned score;

	if (k->is_header && k->is_fuzzy)
		score = mime_fuzzy_header(mime_fuzzy_new(&a, k->string), header, k->field);
	else if (k->is_header)
		score = mime_header_contains(header, k->field, k->string) ? 100 : 0;
	else if (k->is_fuzzy)
		score = mime_fuzzy_text(mime_fuzzy_new(&a, k->string), message, &j->limits, k->is_text);
	else
		score = mime_text_contains(message, &j->limits, k->string, k->is_text) ? 100 : 0;
	arena_fini(&a);
	return score;
}

/* loop_fn on a pool thread. */
static void score_keys(void *arg)
{
	struct search_job *j = arg;
	const uint64_t began = clock_mono_ns();
	struct store_view *v = store_set_view(j->stores, &j->why);
	struct buffer body = { 0 };
	struct bytes header;
	uint64_t until;

	j->result = v == NULL ? STORE_FAILED : store_view_body(v, j->body, 0, j->size, &body, &j->why);
	/* What was read is our own: an old snapshot is held no longer than that. */
	if (v != NULL)
		store_view_close(&v);
	header = mime_header_of(buffer_bytes(&body));
	until = began + (1 + SCORING_PER_READ) * (clock_mono_ns() - began) + POOL_SLICE_NS;
	while (j->result == STORE_OK && j->scored < j->count && (j->scored == 0 || clock_mono_ns() < until)) {
		struct offloaded_key *k = &j->keys[j->scored++];
		const uint64_t key_began = clock_mono_ns();

		k->score = score_of(j, k, buffer_bytes(&body), header);
		loop_slice_spent(clock_mono_ns() - key_began);
	}
	buffer_fini(&body);
}

/* client_worked_fn. */
static void keys_scored(struct client *c, void *arg)
{
	struct search_job *j = arg;
	struct search *sr = j->search;
	void (*resume)(struct session * s) = j->resume;

	if (sr != NULL) {
		for (size_t i = 0; i < j->scored; i++) {
			j->keys[i].plan->score = j->keys[i].score;
			j->keys[i].plan->attempt = j->attempt;
		}
		sr->apart = (struct search_offload){ .failed_body = j->result == STORE_OK ? 0 : j->body,
			                             .result = j->result,
			                             .why = j->why };
	}
	arena_fini(&j->arena);
	free(j);
	if (c != NULL && sr != NULL)
		resume((struct session *)c);
}

void search_offload_begin(struct session *s, struct search *sr, struct search_plan *first, const struct message *msg,
                          void (*resume)(struct session *s))
{
	struct search_job *j = must_calloc(1, sizeof(*j));

	j->stores = s->backend->stores;
	j->limits = s->backend->mail.mime_limits;
	j->search = sr;
	j->resume = resume;
	j->attempt = sr->attempt;
	j->body = msg->body;
	j->size = msg->size;
	for (struct search_plan *p = first; p != NULL && j->count < KEYS_PER_JOB; p = p->next) {
		if (p->key->type == SEARCH_ANNOTATION || p->attempt == sr->attempt ||
		    search_prefilter_excludes(sr, p->key, msg))
			continue;
		j->keys[j->count++] = (struct offloaded_key){
			.plan = p,
			.string = arena_copy(&j->arena, p->key->string),
			.field = arena_copy(&j->arena, p->key->field),
			.is_fuzzy = p->key->fuzzy != NULL,
			.is_header = p->key->type == SEARCH_HEADER,
			.is_text = p->key->type == SEARCH_TEXT,
		};
	}
	sr->apart.job = j;
	client_work(&s->client, score_keys, keys_scored, j);
}

void search_offload_abandon(struct search *sr)
{
	if (sr->apart.job != NULL)
		sr->apart.job->search = NULL;
	sr->apart.job = NULL;
}
