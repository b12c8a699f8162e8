/* indexer_ask.c - sessions ask the index's present file, on any thread: each through a reader of its own, of which some
 * are kept open. */
#include <stdlib.h>
#include <unistd.h>

#include "indexer_private.h"
#include "log.h"

/* A search reads so many recent messages more cheaply than the indexer could commit their filters. */
#define MAX_UNINDEXED 16

static struct fulltext_reader *take_reader(struct indexer *ix, uint64_t *number_r)
{
	struct fulltext_reader *r = NULL;

	(void)pthread_mutex_lock(&ix->lock);
	*number_r = ix->serving;
	for (size_t i = 0; ix->serving != 0 && r == NULL && i < READERS_KEPT; i++) {
		r = ix->idle[i];
		ix->idle[i] = NULL;
	}
	(void)pthread_mutex_unlock(&ix->lock);
	return r;
}

static void give_back_reader(struct indexer *ix, struct fulltext_reader *r, uint64_t number)
{
	(void)pthread_mutex_lock(&ix->lock);
	for (size_t i = 0; r != NULL && number == ix->serving && i < READERS_KEPT; i++) {
		if (ix->idle[i] == NULL) {
			ix->idle[i] = r;
			r = NULL;
		}
	}
	(void)pthread_mutex_unlock(&ix->lock);
	fulltext_reader_close(&r);
}

static void hasten_indexer(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	if (ix->is_resting && ix->dirty.n > 0)
		indexer_wake(ix);
	(void)pthread_mutex_unlock(&ix->lock);
}

static enum fulltext_result ask_reader(struct fulltext_reader *r, const struct fulltext_range *range,
                                       struct indexer_key *keys, size_t count, uint32_t *next_r, struct fault *why)
{
	uint32_t next;
	enum fulltext_result result = fulltext_read_begin(r, range->mailbox, &next, why);

	for (size_t i = 0; result == FULLTEXT_OK && next > 1 && i < count; i++)
		result = fulltext_find(r, range, &keys[i].query, &keys[i].hits, why);
	fulltext_read_end(r);
	*next_r = result == FULLTEXT_OK && next > 1 ? next : 0;
	return result;
}

static bool file_exists(const struct indexer *ix, uint64_t number)
{
	char *path = files_path(ix, number);
	bool is_there = access(path, F_OK) == 0;

	free(path);
	return is_there;
}

/* File NUMBER could not be asked; IS_USELESS: nor will it be. */
static void ask_failed(struct indexer *ix, uint64_t number, bool is_useless, const struct fault *why)
{
	(void)atomic_fetch_add(&ix->failures, 1);
	if (!is_useless) {
		log_event(LOG_WARNING, "search.index.failed", LOG_FAULT(why));
		return;
	}
	(void)pthread_mutex_lock(&ix->lock);
	/* Not where it has been replaced meanwhile. */
	is_useless = number == ix->serving;
	if (is_useless) {
		files_set_serving(ix, 0);
		ix->wants_rebuild = REBUILD_DAMAGED;
		indexer_wake(ix);
	}
	(void)pthread_mutex_unlock(&ix->lock);
	if (is_useless)
		log_event(LOG_WARNING, "search.index.damaged", LOG_FAULT(why));
}

void indexer_ask(struct indexer *ix, const struct fulltext_range *range, struct indexer_key *keys, size_t count,
                 uint32_t *next_r)
{
	uint64_t number;
	struct fulltext_reader *r = take_reader(ix, &number);
	enum fulltext_result result = FULLTEXT_OK;
	struct fault why;

	*next_r = 0;
	if (number == 0)
		return;
	(void)atomic_fetch_add(&ix->asked, 1);
	if (r == NULL) {
		char *path = files_path(ix, number);

		result = fulltext_reader_open(path, &r, &why);
		free(path);
	}
	if (result == FULLTEXT_OK)
		result = ask_reader(r, range, keys, count, next_r, &why);
	if (result == FULLTEXT_OK) {
		(void)atomic_fetch_add(&ix->answered, *next_r > 0);
		give_back_reader(ix, r, number);
		if (range->last >= (uint64_t)*next_r + MAX_UNINDEXED)
			hasten_indexer(ix);
		return;
	}
	fulltext_reader_close(&r);
	ask_failed(ix, number, result == FULLTEXT_DAMAGED || !file_exists(ix, number), &why);
}
