/* store_tidy.c - see store_tidy.h. A step that fails changes nothing, and is tried again. */
#include "store_tidy.h"

#include "clock.h"
#include "index.h"
#include "index_convert.h"
#include "index_probe.h"
#include "log.h"
#include "store_core.h"
#include "store_pack.h"

#define STRIPPED_PER_STEP 1000
#define CONVERTED_PER_STEP 4000 /* records */
#define CONVERTED_PAGES 128     /* that they take at most */
#define CONVERSION_WAITS_MAX 8
#define CONVERSION_RETRY_MS 60000

static void end_stripping(struct store_stripping *st)
{
	buffer_fini(&st->bodies);
	*st = (struct store_stripping){ 0 };
}

/* A RENEW entry may have brought another structure since the list was made. */
static bool strip_structures(struct kv_txn *t, const struct packed_structure *bodies, size_t count)
{
	lsn_t stripped[STRIPPED_PER_STEP];
	size_t n = 0;

	for (size_t i = 0; i < count; i++) {
		struct index_body b;
		const enum kv_result r = index_body(t, bodies[i].body, &b);

		if (r == KV_OK && store_structure_hash(b.structure) == bodies[i].hash)
			stripped[n++] = bodies[i].body;
		else if (r != KV_NOT_FOUND)
			return false;
	}
	return index_strip_bodies(t, stripped, n) == KV_OK;
}

/* False: the list is out of date, and another one will be made. */
static bool strip_step(struct kv_txn *t, struct store_stripping *st)
{
	const struct packed_structure *bodies = (const void *)st->bodies.p;
	const size_t left = st->bodies.n / sizeof(*bodies) - st->done;
	const size_t count = left < STRIPPED_PER_STEP ? left : STRIPPED_PER_STEP;
	const lsn_t to = count == left ? st->to : bodies[st->done + count - 1].body;
	uint64_t now, converting;

	if (index_meta(t, INDEX_STRIPPED, &now) != KV_OK || now != st->from ||
	    (count > 0 && !strip_structures(t, bodies + st->done, count)) ||
	    index_put_meta(t, INDEX_STRIPPED, to) != KV_OK || index_meta(t, INDEX_CONVERTING, &converting) != KV_OK ||
	    (converting != 0 && to >= converting && index_put_meta(t, INDEX_CONVERTING, 0) != KV_OK))
		return false;
	st->done += count;
	st->from = to;
	return true;
}

static bool wants_blocks(struct store *s, bool may_convert)
{
	struct kv_txn *t;
	bool wants;

	if (!may_convert || s->is_full || (int64_t)clock_mono_ms() < s->tidy.rows_retry_ms)
		return false;
	t = kv_read(s->kv, NULL);
	wants = t != NULL && index_has_rows_to_convert(t);
	kv_end(&t);
	return wants;
}

bool store_wants_tidying(struct store *s, bool may_convert)
{
	return !s->is_failed && (s->tidy.stripping.to != 0 || wants_blocks(s, may_convert));
}

/* The writer does not wait for the disk: it starts the reads for this step and the next, and returns later. */
static bool has_pages_to_convert(struct store *s, struct kv_txn *t)
{
	struct kv_misses misses = { 0 };
	const bool has = index_probe_conversion(&(struct index_probe){ t, NULL }, CONVERTED_PAGES);

	(void)index_probe_conversion(&(struct index_probe){ t, &misses }, 3 * CONVERTED_PAGES);
	kv_misses_request(&misses);
	kv_misses_fini(&misses);
	s->tidy.rows_waits = has || s->tidy.rows_waits == CONVERSION_WAITS_MAX ? 0 : s->tidy.rows_waits + 1;
	return s->tidy.rows_waits == 0;
}

static void convert_rows(struct store *s)
{
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	bool ok = t != NULL;

	if (ok && has_pages_to_convert(s, t)) {
		ok = index_convert_rows(t, CONVERTED_PER_STEP) == KV_OK
		             ? kv_commit(&t, &why)
		             : fault_set(&why, FAULT_OPERATOR, "the records of messages cannot be converted");
	}
	kv_end(&t);
	if (ok)
		return;
	log_event(LOG_WARNING, "store.index.tidying_failed", LOG_STR("dir", s->dir), LOG_FAULT(&why));
	s->tidy.rows_retry_ms = (int64_t)clock_mono_ms() + CONVERSION_RETRY_MS;
}

static void strip_bodies(struct store *s)
{
	struct store_stripping *st = &s->tidy.stripping;
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	bool ok;

	if (t == NULL)
		return;
	ok = strip_step(t, st);
	if (ok && !(ok = kv_commit(&t, &why)))
		log_event(LOG_WARNING, "store.index.tidying_failed", LOG_STR("dir", s->dir), LOG_FAULT(&why));
	kv_end(&t);
	if (!ok || st->from == st->to)
		end_stripping(st);
}

/* Rows come first, because the conversion counts as complete when the old bodies are stripped. */
void store_tidy_step(struct store *s)
{
	const bool is_due = s->tidy.is_due && !s->is_failed;

	s->tidy.is_due = false;
	if (is_due && wants_blocks(s, s->tidy.may_convert))
		convert_rows(s);
	if (is_due && s->tidy.stripping.to != 0 && !wants_blocks(s, s->tidy.may_convert))
		strip_bodies(s);
}

void store_tidy_index(struct store *s, bool may_convert)
{
	s->tidy.is_due = true;
	s->tidy.may_convert = may_convert;
	if (!s->has_open_turn)
		store_tidy_step(s);
}
