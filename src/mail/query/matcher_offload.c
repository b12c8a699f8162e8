/* matcher_offload.c - strings that take long to find are scored on a pool thread, so that they do not delay the loop.
 *
 * One job reads the message and scores keys for a slice of time. The test then continues on its loop, and starts
 * another job only for a key that it still needs. So other users get their turn in between, and a search that has ended
 * causes no more work. The text of attachments is only available here, because it may have to be read or converted. */
#include "matcher_private.h"

#include "alloc.h"
#include "attachment_text.h"
#include "body_suspect.h"
#include "loop_slice.h"
#include "mail_user.h"
#include "mime_attachment.h"
#include "mime_loose.h"
#include "mime_raw.h"
#include "pool.h"

#define NS_PER_S 1000000000u
#define KEYS_PER_JOB 64
/* A job scores keys for at least so many times as long as it took to read the message. */
#define SCORING_PER_READ 4

struct offloaded_key {
	struct string_term *term; /* valid while the job has its matcher */
	struct search_key key;    /* a copy, without its string and links */
	struct bytes folded;
	unsigned score;
};

struct scoring_job {
	struct matcher_job job;
	struct arena arena;
	struct mime_limits limits;
	uint64_t attempt;
	struct body_handle body;
	struct bytes kept; /* is searched if BODY is empty */
	bool waits_for_archive;
	struct offloaded_key keys[KEYS_PER_JOB];
	size_t count, scored;
	enum body_result result;
	struct fault why;

	struct attachment_texts *texts;
	struct text_request request;
	bool has_attached;
	struct buffer attached; /* the folded text of the attachments */
};

/* False: the job ends. If it has not failed, the test starts another. Only the first key may cause a conversion,
 * because the test may never reach the others. */
static bool load_attached(struct scoring_job *j)
{
	enum text_result result;

	if (!j->has_attached && j->scored > 0)
		j->has_attached = !attachment_texts_apply(j->texts, j->request.message);
	if (j->has_attached || j->scored > 0)
		return j->has_attached;
	result = attachment_texts_get(j->texts, &j->request, &j->attached);
	j->has_attached = result == TEXT_COMPLETE || result == TEXT_PARTIAL;
	if (result == TEXT_UNAVAILABLE) {
		j->result = BODY_FAILED;
		(void)fault_set(&j->why, FAULT_TRANSIENT, "attachments cannot be converted now");
	} else if (result == TEXT_AGAIN && j->request.spent_ns >= j->request.budget_ns) {
		j->result = BODY_FAILED;
		(void)fault_set(&j->why, FAULT_LIMIT, "too many attachments have yet to be converted; search again");
	}
	return j->has_attached;
}

static unsigned score_with_attached(const struct scoring_job *j, const struct offloaded_key *k,
                                    struct mime_fuzzy *fuzzy)
{
	const struct bytes attached = buffer_bytes(&j->attached);

	if (fuzzy != NULL)
		return mime_fuzzy_text_with(fuzzy, j->request.message, &j->limits, k->key.type == SEARCH_TEXT,
		                            attached);
	if (k->key.is_loose)
		return mime_loose_contains(attached, k->folded) ? SCORE_EXACT : 0;
	return k->folded.n == 0 || bytes_search(attached, k->folded) < attached.n ? SCORE_EXACT : 0;
}

/* False: K has no score, and the job ends. */
static bool score_key(struct scoring_job *j, struct offloaded_key *k, struct bytes text)
{
	struct arena a = { 0 };
	struct mime_fuzzy *fuzzy = k->key.is_fuzzy ? mime_fuzzy_new(&a, k->folded) : NULL;
	uint64_t began = clock_mono_ns();
	struct suspect_scope scope;
	bool ok = true;

	suspect_enter(&scope, NULL, fuzzy != NULL ? WAITS_FOR_ANYTHING : WAITS_NEVER); /* FUZZY may take long */
	k->score = matcher_score_text(&k->key, k->folded, fuzzy, text, &j->limits);
	suspect_leave(&scope);
	loop_slice_spent(clock_mono_ns() - began);
	if (matcher_needs_attachments(k->key.type, k->score) && (ok = load_attached(j)) && j->attached.n > 0) {
		began = clock_mono_ns();
		k->score = score_with_attached(j, k, fuzzy);
		loop_slice_spent(clock_mono_ns() - began);
	}
	arena_fini(&a);
	return ok;
}

/* loop_fn on a pool thread. */
static void score_keys(void *arg)
{
	struct scoring_job *j = arg;
	const uint64_t began = clock_mono_ns();
	struct buffer body = { 0 };
	struct arena a = { 0 };
	struct bytes header;
	struct body_scope scope;
	uint64_t until;

	(void)body_enter(&scope, &j->body, WAITS_FOR_ANYTHING); /* the matcher has checked it */
	if (j->body.id != 0)
		j->result = (j->waits_for_archive ? body_read_blocking : body_read_local)(&j->body, BODY_ALL, &body,
		                                                                          &j->why);
	j->request.message = buffer_bytes(&body);
	header = j->body.id == 0 ? j->kept : mime_raw_header(buffer_bytes(&body), &j->limits, &a);
	until = began + (1 + SCORING_PER_READ) * (clock_mono_ns() - began) + POOL_SLICE_NS;
	while (j->result == BODY_OK && j->scored < j->count && (j->scored == 0 || clock_mono_ns() < until)) {
		struct offloaded_key *k = &j->keys[j->scored];

		if (!score_key(j, k, k->key.type == SEARCH_HEADER ? header : buffer_bytes(&body)))
			break;
		j->scored++;
	}
	body_leave(&scope);
	buffer_fini(&j->attached);
	buffer_fini(&body);
	arena_fini(&a);
}

/* client_worked_fn. */
static void keys_scored(struct client *c, void *arg)
{
	struct scoring_job *j = arg;
	struct matcher *m = j->job.matcher;

	if (m != NULL && c != NULL && j->result == BODY_ARCHIVED) {
		j->waits_for_archive = true;
		(void)client_read_archive(c, score_keys, keys_scored, j);
		return;
	}
	if (m != NULL) {
		for (size_t i = 0; i < j->scored; i++) {
			j->keys[i].term->score = j->keys[i].score;
			j->keys[i].term->attempt = j->attempt;
		}
		m->conversion_ns = j->request.spent_ns;
		m->job_result = j->result;
		m->why = j->why;
	}
	arena_fini(&j->arena);
	matcher_end_job(&j->job, c);
}

void matcher_offload(struct matcher *m, struct string_term *first, const struct body_handle *body, struct bytes kept)
{
	struct scoring_job *j = must_calloc(1, sizeof(*j));

	j->job.matcher = m;
	j->limits = m->user->server->mime_limits;
	j->attempt = m->attempt;
	j->body = *body;
	j->kept = arena_copy(&j->arena, kept);
	j->texts = m->user->server->attachment_texts[partition_of(m->candidate->mailbox->id)];
	j->request = (struct text_request){
		.body = &j->body,
		.is_cancelled = &j->job.is_cancelled,
		.is_search = true,
		.spent_ns = m->conversion_ns,
		.budget_ns = config_number(m->user->server->cfg, "search_converter_wait_s") * NS_PER_S,
	};
	for (struct string_term *s = first; s != NULL && j->count < KEYS_PER_JOB; s = s->next) {
		if (s->key->type == SEARCH_ANNOTATION || s->attempt == m->attempt || (body->id == 0 && !s->is_kept) ||
		    matcher_excludes(m, s, m->candidate->message) || matcher_confirms(m, s, m->candidate->message))
			continue;
		j->keys[j->count++] = (struct offloaded_key){
			.term = s,
			.key = { .type = s->key->type,
			         .field = arena_copy(&j->arena, s->key->field),
			         .is_fuzzy = s->fuzzy != NULL,
			         .is_loose = s->key->is_loose },
			.folded = arena_copy(&j->arena, s->folded),
		};
	}
	m->job = &j->job;
	client_work(m->user->client, score_keys, keys_scored, j);
}
