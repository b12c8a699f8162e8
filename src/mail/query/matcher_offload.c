/* matcher_offload.c - strings that take long to find are scored on a pool thread, so that they do not delay the loop.
 *
 * One job reads the message and scores keys for a slice of time. The test then continues on its loop, and starts
 * another job only for a key that it still needs. So other users get their turn in between, and a search that has ended
 * causes no more work. */
#include "matcher_private.h"

#include "alloc.h"
#include "loop_slice.h"
#include "mail_user.h"
#include "pool.h"

#define KEYS_PER_JOB 64
/* A job scores keys for at least so many times as long as it took to read the message. */
#define SCORING_PER_READ 4

struct offloaded_key {
	struct string_term *term; /* valid while the job has its matcher */
	enum search_type type;
	struct bytes field, folded;
	bool is_fuzzy;
	unsigned score;
};

struct scoring_job {
	struct matcher_job job;
	struct arena arena;
	struct mime_limits limits;
	uint64_t attempt;
	struct body_handle body;
	struct offloaded_key keys[KEYS_PER_JOB];
	size_t count, scored;
	enum body_result result;
	struct fault why;
};

static unsigned score_of(const struct scoring_job *j, const struct offloaded_key *k, struct bytes text)
{
	struct arena a = { 0 };
	const unsigned score = matcher_score_text(k->type, k->field, k->folded,
	                                          k->is_fuzzy ? mime_fuzzy_new(&a, k->folded) : NULL, text, &j->limits);

	arena_fini(&a);
	return score;
}

/* loop_fn on a pool thread. */
static void score_keys(void *arg)
{
	struct scoring_job *j = arg;
	const uint64_t began = clock_mono_ns();
	struct buffer body = { 0 };
	struct bytes header;
	uint64_t until;

	j->result = body_read_blocking(&j->body, BODY_ALL, &body, &j->why);
	header = mime_header_of(buffer_bytes(&body));
	until = began + (1 + SCORING_PER_READ) * (clock_mono_ns() - began) + POOL_SLICE_NS;
	while (j->result == BODY_OK && j->scored < j->count && (j->scored == 0 || clock_mono_ns() < until)) {
		struct offloaded_key *k = &j->keys[j->scored++];
		const uint64_t key_began = clock_mono_ns();

		k->score = score_of(j, k, k->type == SEARCH_HEADER ? header : buffer_bytes(&body));
		loop_slice_spent(clock_mono_ns() - key_began);
	}
	buffer_fini(&body);
}

/* client_worked_fn. */
static void keys_scored(struct client *c, void *arg)
{
	struct scoring_job *j = arg;
	struct matcher *m = j->job.matcher;

	if (m != NULL) {
		for (size_t i = 0; i < j->scored; i++) {
			j->keys[i].term->score = j->keys[i].score;
			j->keys[i].term->attempt = j->attempt;
		}
		m->job_result = j->result;
		m->why = j->why;
	}
	arena_fini(&j->arena);
	matcher_end_job(&j->job, c);
}

void matcher_offload(struct matcher *m, struct string_term *first, const struct body_handle *body)
{
	struct scoring_job *j = must_calloc(1, sizeof(*j));

	j->job.matcher = m;
	j->limits = m->user->server->mime_limits;
	j->attempt = m->attempt;
	j->body = *body;
	for (struct string_term *s = first; s != NULL && j->count < KEYS_PER_JOB; s = s->next) {
		if (s->key->type == SEARCH_ANNOTATION || s->attempt == m->attempt ||
		    matcher_excludes(m, s, m->candidate->message))
			continue;
		j->keys[j->count++] = (struct offloaded_key){
			.term = s,
			.type = s->key->type,
			.field = arena_copy(&j->arena, s->key->field),
			.folded = arena_copy(&j->arena, s->folded),
			.is_fuzzy = s->fuzzy != NULL,
		};
	}
	m->job = &j->job;
	client_work(m->user->client, score_keys, keys_scored, j);
}
