/* work_survey.h - the few items, out of very many, that a new master would have to examine
 * (docs/internals/background.md).
 *
 * Every member keeps its surveys, whatever its role. Once a survey is *complete*, it lists every item that has work:
 * one pass has examined them all, and each change since then has been noted. The survey's job reviews the list now and
 * then, and drops the items that have none. Items are keys with some bits. Any thread. */
#ifndef ROOST_BACKEND_BACKGROUND_WORK_SURVEY_H
#define ROOST_BACKEND_BACKGROUND_WORK_SURVEY_H

#include <pthread.h>

#include "background.h"

struct survey {
	struct background_job *job;
	size_t max_items; /* with more, it gives up and tries again later */

	pthread_mutex_t lock; /* guards the rest */
	struct map noted;     /* since the last review began */
	struct map kept;
	uint64_t resets, not_before_ms;
	uint64_t basis;
	bool is_complete;
};

/* The item has changed. BITS is not 0. */
void survey_note(struct survey *s, struct bytes key, uint32_t bits);
/* Anything may have changed. */
void survey_reset(struct survey *s);
/* Put the items into TO, with their bits as values. Returns whether the survey is complete. */
bool survey_list(struct survey *s, struct map *to);
bool survey_is_complete(struct survey *s);

/* ---- for the survey's job ---- */

/* BASIS is a hash of what all findings depend on. Another one resets the survey. */
void survey_set_basis(struct survey *s, uint64_t basis);
/* Whether a pass over all items is due. It lasts until the next reset, and notes the items that have work. */
bool survey_begin_pass(struct survey *s, uint64_t *pass_r);
bool survey_pass_lasts(struct survey *s, uint64_t pass);
void survey_end_pass(struct survey *s, uint64_t pass);

/* What items are judged by. */
struct survey_reader {
	struct backend *backend;
	struct store_view *view;
	struct registry_txn *registry;
};
/* False: the index cannot be read now, or the daemon stops. */
bool survey_reader_open(struct task *t, struct survey_reader *r);
bool survey_reader_has_failed(const struct survey_reader *r);
/* False: a read has failed. */
bool survey_reader_close(struct survey_reader *r);

typedef bool survey_test_fn(const struct survey_reader *r, struct bytes key, uint32_t bits);
/* Drop the items for which HAS_WORK is false. False: this has to be repeated. */
bool survey_review(struct survey *s, struct task *t, survey_test_fn *has_work);

/* Pass the survey on to the next process (stop_note.h). The member is not running. */
void survey_save(struct survey *s, struct backend *b);
void survey_load(struct survey *s, struct backend *b);

#endif
