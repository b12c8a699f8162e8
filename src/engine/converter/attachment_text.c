/* attachment_text.c - finds a message's attachments in the cache, and converts the others. A failure is cached like a
 * text, so it is repeated only if a limit has been raised, or a few times if it was an interruption. */
#include "attachment_text.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "converter.h"
#include "list.h"
#include "log.h"
#include "metric.h"
#include "mime_attachment.h"
#include "mime_syntax.h"
#include "store_set.h"
#include "text_eraser.h"

#define MAX_ATTACHMENTS 20       /* that are converted of one message */
#define MAX_SEARCH_CONVERSIONS 2 /* at a time. They occupy pool threads, which deliveries need too */
#define TURN_WAIT_MS 100
#define MAX_WARNINGS 10 /* of each partition in a minute */
#define WARNING_PERIOD_MS 60000

struct attachment_texts {
	const struct config *config;
	const struct mime_limits *limits;
	struct text_cache cache;
	struct text_eraser eraser;
	atomic_uint_fast64_t conversions, failures, hits;
	atomic_uint_fast64_t warning_period, warnings;
};

/* The right to convert one attachment. */
struct conversion_turn {
	struct list link;
	struct text_key key;
	bool is_search;
};

/* The conversions that are running in this process. */
static struct {
	pthread_mutex_t lock;
	pthread_cond_t ended;
	struct list turns;
} running = { PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, { &running.turns, &running.turns } };

struct text_walk {
	struct attachment_texts *texts;
	struct text_request *request;
	struct buffer *to;
	size_t count;
	enum text_result result;
};

struct attachment_texts *attachment_texts_open(const struct config *config, const struct mime_limits *limits,
                                               struct store *store, const char *partition_dir)
{
	struct attachment_texts *t = must_calloc(1, sizeof(*t));

	t->config = config;
	t->limits = limits;
	text_cache_init(&t->cache, store, partition_dir, converter_signature(config));
	text_eraser_init(&t->eraser, &t->cache);
	return t;
}

void attachment_texts_close(struct attachment_texts **t)
{
	if (*t == NULL)
		return;
	text_eraser_fini(&(*t)->eraser);
	text_cache_fini(&(*t)->cache);
	free(*t);
	*t = NULL;
}

uint64_t attachment_texts_signature(const struct attachment_texts *t)
{
	return t != NULL ? t->cache.signature : 0;
}

/* NULL: A is not converted. */
static const char *type_to_convert(const struct config *c, const struct mime_attachment *a)
{
	return converter_takes(c, a->type) ? a->type : converter_takes(c, a->type_by_name) ? a->type_by_name : NULL;
}

struct attachment_probe {
	const struct config *config;
	bool is_found;
};

static bool probe_attachment(void *arg, const struct mime_attachment *a)
{
	struct attachment_probe *p = arg;

	p->is_found = type_to_convert(p->config, a) != NULL;
	return p->is_found;
}

bool attachment_texts_apply(const struct attachment_texts *t, struct bytes message)
{
	struct attachment_probe p = { 0 };

	if (attachment_texts_signature(t) == 0)
		return false;
	p.config = t->config;
	mime_each_attachment(message, t->limits, probe_attachment, &p);
	return p.is_found;
}

/* Turns. */

static bool is_turn_free(const struct conversion_turn *turn)
{
	size_t searches = 0;

	LIST_EACH(at, &running.turns)
	{
		const struct conversion_turn *other = LIST_OBJECT(at, struct conversion_turn, link);

		if (strcmp(other->key.hex, turn->key.hex) == 0)
			return false;
		searches += other->is_search;
	}
	return !turn->is_search || searches < MAX_SEARCH_CONVERSIONS;
}

static bool begin_turn(struct conversion_turn *turn, const atomic_bool *is_cancelled)
{
	bool is_free;

	(void)pthread_mutex_lock(&running.lock);
	for (unsigned waits = 0; !(is_free = is_turn_free(turn)) && !atomic_load(is_cancelled); waits++) {
		const struct timespec until = clock_deadline(TURN_WAIT_MS);

		if (turn->is_search && waits > 0)
			break;
		(void)pthread_cond_clockwait(&running.ended, &running.lock, CLOCK_MONOTONIC, &until);
	}
	if (is_free)
		list_push(&running.turns, &turn->link);
	(void)pthread_mutex_unlock(&running.lock);
	return is_free;
}

static void end_turn(struct conversion_turn *turn)
{
	(void)pthread_mutex_lock(&running.lock);
	list_remove(&turn->link);
	(void)pthread_cond_broadcast(&running.ended);
	(void)pthread_mutex_unlock(&running.lock);
}

/* Conversions. */

static bool may_warn(struct attachment_texts *t)
{
	const uint64_t period = clock_mono_ms() / WARNING_PERIOD_MS;

	if (atomic_exchange(&t->warning_period, period) != period)
		atomic_store(&t->warnings, 0);
	return atomic_fetch_add(&t->warnings, 1) < MAX_WARNINGS;
}

static void note_conversion(const struct text_walk *w, const char *type, enum conversion result,
                            const struct fault *why)
{
	struct attachment_texts *t = w->texts;

	(void)atomic_fetch_add(&t->conversions, 1);
	if (result == CONVERSION_DONE || result == CONVERSION_CANCELLED)
		return;
	(void)atomic_fetch_add(&t->failures, 1);
	if (!may_warn(t))
		return;
	if (result == CONVERSION_UNAVAILABLE)
		log_event(LOG_ERROR, "search.converter.unavailable", LOG_FAULT(why));
	else
		log_event(LOG_WARNING, "search.converter.failed", LOG_U64("lsn", untagged(w->request->body->id)),
		          LOG_STR("type", type), LOG_FAULT(why));
}

static void make_text_key(const struct attachment_texts *t, const struct conversion_input *in, struct text_key *key)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct buffer b = { 0 };

	buffer_add(&b, bytes_make(SHA256(in->content.p, in->content.n, hash), sizeof(hash)));
	buffer_add_u64le(&b, t->cache.signature);
	buffer_add_str(&b, in->type);
	(void)SHA256(b.p, b.n, hash);
	bytes_write_hex(key->hex, bytes_make(hash, sizeof(hash)));
	buffer_fini(&b);
}

static bool is_retry_due(const struct text_entry *e)
{
	static const int64_t pauses_s[] = { 60, 3600, 86400 };

	return e->interruptions > 0 && e->interruptions <= sizeof(pauses_s) / sizeof(pauses_s[0]) &&
	       clock_wall_s() >= e->written_s + pauses_s[e->interruptions - 1];
}

static bool find_cached(struct attachment_texts *t, const struct text_key *key, const struct converter_limits *limits,
                        struct text_entry *e)
{
	if (!text_cache_get(&t->cache, key, limits->max_output, e) || is_retry_due(e) ||
	    (e->timeout_s != 0 && (e->timeout_s < limits->timeout_s || e->memory < limits->memory)))
		return false;
	(void)atomic_fetch_add(&t->hits, 1);
	return true;
}

static enum text_result result_of_entry(const struct text_entry *e)
{
	return e->timeout_s == 0 ? TEXT_COMPLETE : TEXT_PARTIAL;
}

static enum text_result convert_and_cache(struct text_walk *w, const struct conversion_input *in,
                                          const struct text_key *key, struct text_entry *e)
{
	struct attachment_texts *t = w->texts;
	struct fault why;
	const enum conversion result = converter_run(t->config, in, &e->text, &why);

	note_conversion(w, in->type, result, &why);
	if (result == CONVERSION_CANCELLED || result == CONVERSION_UNAVAILABLE)
		return result == CONVERSION_CANCELLED ? TEXT_AGAIN : TEXT_UNAVAILABLE;
	e->timeout_s = result != CONVERSION_DONE ? in->limits.timeout_s : 0;
	e->memory = result != CONVERSION_DONE ? in->limits.memory : 0;
	e->interruptions = result == CONVERSION_INTERRUPTED ? e->interruptions + 1 : 0;
	if (!text_cache_put(&t->cache, key, w->request->body, e, &why) && may_warn(t))
		log_event(LOG_WARNING, "search.converter.uncached", LOG_FAULT(&why));
	return result_of_entry(e);
}

static enum text_result find_or_convert(struct text_walk *w, const struct conversion_input *in, struct text_entry *e)
{
	struct conversion_turn turn = { .is_search = w->request->is_search };
	enum text_result result = TEXT_AGAIN;
	uint64_t began_ns;

	make_text_key(w->texts, in, &turn.key);
	if (find_cached(w->texts, &turn.key, &in->limits, e))
		return result_of_entry(e);
	if (turn.is_search && w->request->spent_ns >= w->request->budget_ns)
		return TEXT_AGAIN;
	began_ns = clock_mono_ns();
	if (begin_turn(&turn, in->is_cancelled)) {
		result = find_cached(w->texts, &turn.key, &in->limits, e) ? result_of_entry(e)
		                                                          : convert_and_cache(w, in, &turn.key, e);
		end_turn(&turn);
	}
	w->request->spent_ns += clock_mono_ns() - began_ns;
	return result;
}

/* mime_attachment_fn. A NUL separates the texts, because no search key has one. */
static bool add_attachment_text(void *arg, const struct mime_attachment *a)
{
	struct text_walk *w = arg;
	const struct config *c = w->texts->config;
	struct conversion_input in = { type_to_convert(c, a), a->body, converter_limits(c), w->request->is_cancelled };
	struct buffer decoded = { 0 };
	struct text_entry e = { 0 };
	enum text_result result = TEXT_COMPLETE;

	if (in.type == NULL)
		return false;
	if (mime_decode_transfer(a->encoding, a->body, &decoded))
		in.content = buffer_bytes(&decoded);
	if (in.content.n > 0 && in.content.n <= config_number(c, "search_converter_max_input"))
		result = find_or_convert(w, &in, &e);
	if (result != TEXT_COMPLETE) {
		w->result = result;
	} else if (e.text.n > 0) {
		(void)mime_fold_key(buffer_bytes(&e.text), BYTES_LIT("UTF-8"), w->to);
		buffer_add_u8(w->to, '\0');
	}
	buffer_fini(&e.text);
	buffer_fini(&decoded);
	return result == TEXT_AGAIN || result == TEXT_UNAVAILABLE || ++w->count == MAX_ATTACHMENTS;
}

enum text_result attachment_texts_get(struct attachment_texts *t, struct text_request *r, struct buffer *to)
{
	struct text_walk w = { .texts = t, .request = r, .to = to, .result = TEXT_COMPLETE };

	buffer_clear(to);
	if (attachment_texts_signature(t) != 0)
		mime_each_attachment(r->message, t->limits, add_attachment_text, &w);
	return w.result;
}

void attachment_texts_erase(struct attachment_texts *t, lsn_t lsn)
{
	text_eraser_request(&t->eraser, lsn);
}

void attachment_texts_replaced(struct attachment_texts *t)
{
	text_eraser_reset(&t->eraser);
}

lsn_t attachment_texts_erased(struct attachment_texts *t)
{
	return text_eraser_done(&t->eraser);
}

void attachment_texts_clear(struct attachment_texts *t, const atomic_bool *is_cancelled)
{
	struct fault why;

	if (!text_cache_sweep(&t->cache, true, is_cancelled, &why) && why.kind == FAULT_OPERATOR)
		log_event(LOG_WARNING, "search.converter.unerased", LOG_FAULT(&why));
}

void attachment_texts_metrics(struct attachment_texts *t, struct buffer *to)
{
	metric_add(to, "roost_search_conversions_total", atomic_load(&t->conversions));
	metric_add(to, "roost_search_conversion_failures_total", atomic_load(&t->failures));
	metric_add(to, "roost_search_conversions_saved_total", atomic_load(&t->hits));
}
