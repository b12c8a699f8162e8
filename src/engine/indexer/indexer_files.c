/* indexer_files.c - the index's files, SEARCH/NUMBER.db: one that is written, and that or the one before it is asked.
 *
 * A file that is rebuilt gets the next number, so that whoever still reads the old one, whose name is gone, and SQLite,
 * which knows its log by its name, are not in each other's way. */
#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "indexer_private.h"
#include "log.h"

#define REQUEST "anew"
/* After a failure: a disk that is full or broken stays so for a while. */
#define RETRY_FIRST_MS 1000
#define RETRY_LAST_MS 30000

static const char *const endings[] = { "", "-wal", "-shm" };
#define ENDINGS (sizeof(endings) / sizeof(endings[0]))

char *files_path(const struct indexer *ix, uint64_t number)
{
	return must_printf("%s/%" PRIu64 ".db", ix->dir, number);
}

static void remove_file(const struct indexer *ix, uint64_t number)
{
	for (size_t i = 0; i < ENDINGS; i++) {
		char *path = must_printf("%s/%" PRIu64 ".db%s", ix->dir, number, endings[i]);

		(void)unlink(path);
		free(path);
	}
}

/* Remove all files but NUMBER, unless ONLY_LOOK. Returns the highest number that was found. */
static uint64_t remove_others(const struct indexer *ix, uint64_t number, bool only_look)
{
	DIR *d = opendir(ix->dir);
	uint64_t highest = 0, n;
	struct dirent *e;

	while (d != NULL && (e = readdir(d)) != NULL) {
		struct bytes name = bytes_of(e->d_name);

		if (!bytes_to_u64(bytes_sub(name, 0, bytes_find(name, '.')), INT64_MAX, &n))
			continue;
		highest = n > highest ? n : highest;
		if (!only_look && n != number)
			remove_file(ix, n);
	}
	if (d != NULL)
		(void)closedir(d);
	return highest;
}

uint64_t files_version(const struct indexer *ix)
{
	char *path = files_path(ix, remove_others(ix, 0, true));
	const uint64_t version = file_version(path);

	free(path);
	return version;
}

uint64_t files_bytes(const struct indexer *ix)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < ENDINGS; i++) {
		char *path = must_printf("%s/%" PRIu64 ".db%s", ix->dir, ix->number, endings[i]);
		struct stat st;

		bytes += stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
		free(path);
	}
	return bytes;
}

bool files_take_request(struct indexer *ix)
{
	char *path = must_printf("%s/" REQUEST, ix->dir);
	bool is_there = access(path, F_OK) == 0;

	if (is_there) {
		attachment_texts_clear(ix->attachments, &ix->is_ending);
		indexer_forget_text(ix);
		is_there = !atomic_load(&ix->is_ending) && unlink(path) == 0;
	}
	free(path);
	return is_there;
}

static void drop_readers(struct indexer *ix)
{
	for (size_t i = 0; i < READERS_KEPT; i++)
		fulltext_reader_close(&ix->idle[i]);
}

/* With the lock. */
void files_set_serving(struct indexer *ix, uint64_t number)
{
	if (ix->serving != number || number == 0)
		drop_readers(ix);
	ix->serving = number;
}

static void note_opened(struct indexer *ix, bool keeps_serving)
{
	/* While the old file serves, a change of the history is still judged by its LSN. */
	if (!keeps_serving) {
		(void)pthread_mutex_lock(&ix->history);
		ix->lsn = fulltext_fact(ix->text, FULLTEXT_LSN);
		ix->epoch = fulltext_fact(ix->text, FULLTEXT_EPOCH);
		(void)pthread_mutex_unlock(&ix->history);
	}
	(void)pthread_mutex_lock(&ix->lock);
	ix->wants_scan = true;
	if (!keeps_serving)
		files_set_serving(ix, ix->number);
	(void)pthread_mutex_unlock(&ix->lock);
	ix->began_ns = clock_mono_ns();
	atomic_store(&ix->texts, fulltext_texts(ix->text));
	atomic_store(&ix->bytes, files_bytes(ix));
}

static void open_new(struct indexer *ix, bool keeps_serving)
{
	struct fault why;
	enum fulltext_result result;
	char *path;
	const uint64_t highest = remove_others(ix, 0, true);

	ix->number = (highest > ix->number ? highest : ix->number) + 1;
	path = files_path(ix, ix->number);
	result = file_make_dirs(ix->dir, 0700, &why) ? fulltext_open(path, &ix->text, &why) : FULLTEXT_FAILED;
	free(path);
	if (result == FULLTEXT_OK) {
		note_opened(ix, keeps_serving);
		return;
	}
	remove_file(ix, ix->number);
	files_failed(ix, result, &why);
}

void files_open(struct indexer *ix)
{
	struct fault why;
	enum fulltext_result result;
	char *path;

	ix->number = remove_others(ix, 0, true);
	if (ix->number == 0) {
		open_new(ix, false);
		return;
	}
	path = files_path(ix, ix->number);
	result = fulltext_open(path, &ix->text, &why);
	free(path);
	if (result == FULLTEXT_DAMAGED) {
		log_event(LOG_WARNING, "search.index.damaged", LOG_FAULT(&why));
		(void)atomic_fetch_add(&ix->failures, 1);
	}
	if (result == FULLTEXT_DAMAGED || result == FULLTEXT_OUTDATED) {
		files_rebuild(ix, false);
		return;
	}
	if (result != FULLTEXT_OK) {
		files_failed(ix, result, &why);
		return;
	}
	(void)remove_others(ix, ix->number, false);
	note_opened(ix, false);
	log_event(LOG_INFO, "search.index.opened", LOG_STR("dir", ix->dir), LOG_U64("texts", fulltext_texts(ix->text)),
	          LOG_U64("lsn", ix->lsn));
}

void files_rebuild(struct indexer *ix, bool keeps_serving)
{
	uint64_t serving;

	(void)pthread_mutex_lock(&ix->lock);
	ix->wants_rebuild = REBUILD_NOT;
	if (!keeps_serving)
		files_set_serving(ix, 0);
	serving = ix->serving;
	(void)pthread_mutex_unlock(&ix->lock);
	log_event(LOG_INFO, "search.index.anew", LOG_STR("dir", ix->dir), LOG_U64("texts", atomic_load(&ix->texts)));
	(void)atomic_fetch_add(&ix->rebuilds, 1);
	fulltext_close(&ix->text);
	indexer_forget_text(ix);
	atomic_store(&ix->through, 0);
	/* The next number first: the names of what is removed are not used again while it may be open. */
	open_new(ix, keeps_serving && serving != 0);
	if (serving == 0)
		(void)remove_others(ix, ix->number, false);
}

void files_serve(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	if (ix->wants_rebuild != REBUILD_DAMAGED)
		files_set_serving(ix, ix->number);
	(void)pthread_mutex_unlock(&ix->lock);
	(void)remove_others(ix, ix->number, false);
}

bool files_discard(struct indexer *ix)
{
	(void)pthread_mutex_lock(&ix->lock);
	files_set_serving(ix, 0);
	(void)pthread_mutex_unlock(&ix->lock);
	fulltext_close(&ix->text);
	(void)remove_others(ix, 0, false);
	atomic_store(&ix->texts, 0);
	atomic_store(&ix->bytes, 0);
	return remove_others(ix, 0, true) == 0;
}

void indexer_remove_files(const char *partition_dir)
{
	const struct indexer ix = { .dir = must_printf("%s/search", partition_dir) };

	(void)remove_others(&ix, 0, false);
	free(ix.dir);
}

void files_close(struct indexer *ix)
{
	drop_readers(ix);
	fulltext_close(&ix->text);
}

void files_rest(struct indexer *ix)
{
	uint64_t now = clock_mono_ms();

	if (ix->backoff.first_ms == 0)
		backoff_init(&ix->backoff, RETRY_FIRST_MS, RETRY_LAST_MS);
	ix->not_before_ms = now + backoff_failed(&ix->backoff, now);
}

bool files_need_rebuild(struct indexer *ix)
{
	bool needs;

	(void)pthread_mutex_lock(&ix->lock);
	needs = ix->wants_rebuild == REBUILD_DAMAGED;
	(void)pthread_mutex_unlock(&ix->lock);
	return needs;
}

bool files_are_stalled(struct indexer *ix)
{
	const int state = atomic_load(&ix->state);

	return state == INDEXER_FULL || state == INDEXER_FAILED;
}

void files_failed(struct indexer *ix, enum fulltext_result result, const struct fault *why)
{
	(void)atomic_fetch_add(&ix->failures, 1);
	files_rest(ix);
	if (result == FULLTEXT_DAMAGED) {
		log_event(LOG_WARNING, "search.index.damaged", LOG_FAULT(why));
		(void)pthread_mutex_lock(&ix->lock);
		ix->wants_rebuild = REBUILD_DAMAGED;
		(void)pthread_mutex_unlock(&ix->lock);
		return;
	}
	(void)pthread_mutex_lock(&ix->lock);
	ix->wants_scan = true; /* of what the batch had */
	(void)pthread_mutex_unlock(&ix->lock);
	atomic_store(&ix->state, result == FULLTEXT_NO_SPACE ? INDEXER_FULL : INDEXER_FAILED);
	if (result == FULLTEXT_NO_SPACE && ix->told != INDEXER_FULL)
		log_event(LOG_WARNING, "search.index.full", LOG_FAULT(why));
	else if (result != FULLTEXT_NO_SPACE && ix->told != INDEXER_FAILED)
		log_event(LOG_WARNING, "search.index.failed", LOG_FAULT(why));
	ix->told = result == FULLTEXT_NO_SPACE ? INDEXER_FULL : INDEXER_FAILED;
}
