/* work_survey.c - a review drops only from `kept`, and reads after it has emptied `noted`. An item that changes during
 * a review therefore stays listed. */
#include "work_survey.h"

#include "clock.h"
#include "cursor.h"
#include "log.h"
#include "registry.h"
#include "stop_note.h"
#include "store.h"
#include "view_digests.h"
#include "view_others.h"

#define REVIEW_MIN_ITEMS 64 /* fewer are left to the next master, so a quiet member never wakes for them */
#define REVIEW_DELAY_MS 500
#define REVIEW_STEP_ITEMS 256 /* in one view */
#define OVERFLOW_PAUSE_MS 60000

static void add_item_bits(struct map *to, struct bytes key, uintptr_t bits)
{
	(void)map_put(to, key, (void *)((uintptr_t)map_get(to, key) | bits));
}

static void add_all_items(struct map *to, const struct map *from)
{
	MAP_EACH (item, from)
		add_item_bits(to, item.key, (uintptr_t)item.value);
}

static void reset_survey_locked(struct survey *s, uint64_t pause_ms)
{
	s->is_complete = false;
	s->resets++;
	s->not_before_ms = clock_mono_ms() + pause_ms;
	background_wake(s->job, pause_ms);
}

void survey_note(struct survey *s, struct bytes key, uint32_t bits)
{
	(void)pthread_mutex_lock(&s->lock);
	add_item_bits(&s->noted, key, bits);
	if (s->noted.n + s->kept.n > s->max_items) {
		map_fini(&s->noted);
		map_fini(&s->kept);
		reset_survey_locked(s, OVERFLOW_PAUSE_MS);
	} else if (s->noted.n >= REVIEW_MIN_ITEMS + s->kept.n / 4) {
		background_wake(s->job, REVIEW_DELAY_MS);
	}
	(void)pthread_mutex_unlock(&s->lock);
}

void survey_reset(struct survey *s)
{
	(void)pthread_mutex_lock(&s->lock);
	reset_survey_locked(s, 0);
	(void)pthread_mutex_unlock(&s->lock);
}

void survey_set_basis(struct survey *s, uint64_t basis)
{
	(void)pthread_mutex_lock(&s->lock);
	if (basis != s->basis)
		reset_survey_locked(s, 0);
	s->basis = basis;
	(void)pthread_mutex_unlock(&s->lock);
}

bool survey_list(struct survey *s, struct map *to)
{
	bool is_complete;

	(void)pthread_mutex_lock(&s->lock);
	add_all_items(to, &s->kept);
	add_all_items(to, &s->noted);
	is_complete = s->is_complete;
	(void)pthread_mutex_unlock(&s->lock);
	return is_complete;
}

bool survey_is_complete(struct survey *s)
{
	bool is_complete;

	(void)pthread_mutex_lock(&s->lock);
	is_complete = s->is_complete;
	(void)pthread_mutex_unlock(&s->lock);
	return is_complete;
}

/* ---- passes ---- */

bool survey_begin_pass(struct survey *s, uint64_t *pass_r)
{
	uint64_t now_ms;
	bool is_due;

	(void)pthread_mutex_lock(&s->lock);
	now_ms = clock_mono_ms();
	*pass_r = s->resets;
	is_due = !s->is_complete && now_ms >= s->not_before_ms;
	if (now_ms < s->not_before_ms)
		background_wake(s->job, s->not_before_ms - now_ms);
	(void)pthread_mutex_unlock(&s->lock);
	return is_due;
}

bool survey_pass_lasts(struct survey *s, uint64_t pass)
{
	bool lasts;

	(void)pthread_mutex_lock(&s->lock);
	lasts = pass == s->resets;
	(void)pthread_mutex_unlock(&s->lock);
	return lasts;
}

void survey_end_pass(struct survey *s, uint64_t pass)
{
	(void)pthread_mutex_lock(&s->lock);
	s->is_complete = pass == s->resets;
	if (s->is_complete)
		log_event(LOG_INFO, "backend.survey.completed", LOG_STR("job", s->job->name));
	(void)pthread_mutex_unlock(&s->lock);
}

/* ---- reviews ---- */

bool survey_reader_open(struct task *t, struct survey_reader *r)
{
	/* A replica has no index while it receives a snapshot, which is no fault. */
	struct fault *why = background_term() != 0 ? &t->why : NULL;

	r->backend = t->backend;
	r->view = task_may_continue(t) ? store_set_view(t->backend->stores, why) : NULL;
	r->registry = r->view != NULL ? registry_read() : NULL;
	return r->view != NULL;
}

bool survey_reader_has_failed(const struct survey_reader *r)
{
	return store_view_has_failed(r->view) || registry_has_failed(r->registry, NULL);
}

bool survey_reader_close(struct survey_reader *r)
{
	const bool ok = !survey_reader_has_failed(r);

	store_view_close(&r->view);
	registry_end(&r->registry);
	return ok;
}

static void drop_item(struct survey *s, struct bytes key)
{
	(void)pthread_mutex_lock(&s->lock);
	(void)map_take(&s->kept, key);
	if (s->kept.n == 0)
		map_fini(&s->kept);
	(void)pthread_mutex_unlock(&s->lock);
}

bool survey_review(struct survey *s, struct task *t, survey_test_fn *has_work)
{
	struct map items = { 0 };
	struct map_iter it = { 0 };
	struct survey_reader r;
	struct bytes key;
	size_t left;
	void *bits;

	(void)pthread_mutex_lock(&s->lock);
	add_all_items(&s->kept, &s->noted);
	map_fini(&s->noted);
	add_all_items(&items, &s->kept);
	(void)pthread_mutex_unlock(&s->lock);
	for (left = items.n; left > 0 && survey_reader_open(t, &r);) {
		for (size_t i = 0; i < REVIEW_STEP_ITEMS && map_next(&items, &it, &key, &bits); i++, left--) {
			if (!has_work(&r, key, (uint32_t)(uintptr_t)bits) && !survey_reader_has_failed(&r))
				drop_item(s, key);
		}
		(void)survey_reader_close(&r); /* what could not be read stays listed */
	}
	map_fini(&items);
	return left == 0;
}

/* ---- restarts ---- */

static bool describe_partitions(struct backend *b, struct buffer *to)
{
	struct store_view *v = store_set_view(b->stores, NULL);
	bool ok = v != NULL;

	for (size_t i = 0; i < b->stores->count; i++) {
		ok = ok && !store_is_failed(b->stores->stores[i]);
		buffer_add_u64le(to, store_restored_lsn(b->stores->stores[i]));
	}
	store_view_fingerprint(v, to);
	ok = ok && !store_view_has_failed(v);
	store_view_close(&v);
	return ok;
}

void survey_save(struct survey *s, struct backend *b)
{
	struct buffer state = { 0 }, content = { 0 };
	struct map items = { 0 };

	if (survey_list(s, &items) && describe_partitions(b, &state)) {
		buffer_add_u64le(&content, s->basis);
		MAP_EACH (item, &items) {
			buffer_add_bytes32(&content, item.key);
			buffer_add_u32le(&content, (uint32_t)(uintptr_t)item.value);
		}
		stop_note_write(b->cfg, s->job->name, buffer_bytes(&state), buffer_bytes(&content));
	}
	map_fini(&items);
	buffer_fini(&state);
	buffer_fini(&content);
}

void survey_load(struct survey *s, struct backend *b)
{
	struct buffer state = { 0 }, content = { 0 };
	const bool is_described = describe_partitions(b, &state);

	if (stop_note_take(b->cfg, s->job->name, buffer_bytes(&state), &content) && is_described) {
		struct cursor c = cursor_of(buffer_bytes(&content));
		struct bytes key;
		uint32_t bits;

		(void)pthread_mutex_lock(&s->lock);
		s->is_complete = cursor_u64le(&c, &s->basis);
		while (cursor_bytes32(&c, content.n, &key) && cursor_u32le(&c, &bits))
			add_item_bits(&s->kept, key, bits);
		(void)pthread_mutex_unlock(&s->lock);
	}
	buffer_fini(&state);
	buffer_fini(&content);
}
