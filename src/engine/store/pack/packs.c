/* packs.c - see packs.h. A pack is complete before the catalog names it. So after a crash, or when the catalog is lost,
 * the packs that it does not know are added in the order of their numbers, and newer extents supersede older ones. */
#include "packs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "kv_cache.h"
#include "liveness.h"
#include "log.h"
#include "pack_cache.h"
#include "pack_check.h"
#include "pack_file.h"
#include "pack_rescue.h"
#include "partition_files.h"

#define ADOPTED_PER_COMMIT 16
#define DAMAGED_SUMMARIES_MAX 100000 /* further ones are reported by the next read or scan */

const char *packs_counter(bool is_summary)
{
	return is_summary ? "next-summary" : "next-pack";
}

static bool open_catalog(struct packs *p, bool is_reader, struct fault *why)
{
	char *dir = must_printf("%s/catalog", p->dir);

	p->catalog = catalog_open(dir, p->map_size, is_reader, why);
	free(dir);
	if (p->catalog != NULL && !is_reader)
		kv_lock_roots(p->catalog);
	return p->catalog != NULL || fault_context(why, "the catalog of packs (starting the member recreates it)");
}

static void adopt_extent(struct kv_txn *t, const struct extent *e)
{
	const struct catalog_home home = { .owner = e->owner, .is_packed = true };

	catalog_add_extent(t, e);
	for (size_t i = 0; e->stream == PACK_MESSAGES && i < e->item_count; i++) {
		if (!catalog_is_garbage(t, (struct pack_key){ PACK_MESSAGES, e->owner, e->items[i].key }))
			catalog_put_home(t, e->items[i].key, &home);
	}
}

static bool has_packed_copy(struct kv_txn *t, uint64_t owner, lsn_t body)
{
	struct extent e;
	bool has = catalog_extent(t, (struct pack_key){ PACK_MESSAGES, owner, body }, &e) == KV_OK;
	const size_t item = extent_seek_item(&e, body);

	has = has && item < e.item_count && e.items[item].key == body;
	extent_fini(&e);
	return has;
}

/* If a body was packed under two owners, its home may come from an extent that a later pack has superseded. The copy
 * that counts as garbage is then the only one. */
static void correct_homes(struct kv_txn *t)
{
	for (struct pack_key at = { 0 }; catalog_next_garbage(t, &at) && !kv_has_failed(t); at.key++) {
		struct catalog_home home;

		if (catalog_home(t, at.key, &home) && !has_packed_copy(t, home.owner, at.key) &&
		    has_packed_copy(t, at.owner, at.key))
			catalog_put_home(t, at.key, &(struct catalog_home){ .owner = at.owner, .is_packed = true });
	}
}

static void log_unreadable_pack(const char *path, const struct fault *why)
{
	log_event(LOG_ERROR, "store.pack.unreadable", LOG_STR("file", path), LOG_FAULT(why));
}

/* A damaged pack is left alone. Its messages count as missing, and are repaired. False with WHY: it may be intact, and
 * later extents would supersede it if it were skipped. */
static bool adopt_pack(const struct packs *p, struct kv_txn *t, uint64_t pack, struct fault *why)
{
	char *path = pack_path(p->dir, pack);
	struct buffer contents = { 0 };
	struct extent e;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	const bool ok = fd >= 0 || (errno != EACCES && errno != EMFILE && errno != ENFILE && errno != ENOMEM);

	if (fd < 0)
		(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot open", path);
	if (ok && (fd < 0 || !pack_read_contents(fd, path, &contents, why)))
		log_unreadable_pack(path, why);
	for (struct bytes rest = buffer_bytes(&contents); pack_next_extent(&rest, &e); extent_fini(&e)) {
		/* Nothing is erased in a pack that has just arrived, and the test costs a read for each extent. */
		if (e.pack == pack && e.stream != PACK_SUMMARIES &&
		    (p->are_awaited || !extent_is_erased(fd, p->dir, &e)))
			adopt_extent(t, &e);
	}
	catalog_put_number(t, packs_counter(false), pack + 1);
	liveness_note();
	buffer_fini(&contents);
	file_close(&fd);
	free(path);
	return ok;
}

/* PACKS are in descending order. */
static bool adopt_packs(struct packs *p, const uint64_t *packs, size_t count, struct fault *why)
{
	const uint64_t next = packs_number(p, packs_counter(false));
	bool is_rebuilding;

	while (count > 0 && packs[count - 1] < next)
		count--;
	/* A job that was interrupted leaves only one. */
	is_rebuilding = count > 1;
	if (count > 0)
		log_event(LOG_INFO, "store.catalog.rebuilding", LOG_STR("dir", p->dir), LOG_U64("packs", count));
	while (count > 0) {
		struct kv_txn *t = kv_write(p->catalog, why);
		bool ok = t != NULL;

		/* The last pack is never left alone, so a rebuild that resumes is recognized as one. */
		for (size_t i = 0; ok && count > 0 && (i < ADOPTED_PER_COMMIT || count == 1); i++) {
			ok = adopt_pack(p, t, packs[--count], why);
			if (is_rebuilding)
				packs_request_rescue(t, packs[count]);
		}
		if (ok && count == 0 && is_rebuilding)
			correct_homes(t);
		if (!ok || !kv_commit(&t, why)) {
			kv_end(&t);
			return false;
		}
	}
	return true;
}

/* None of its extents becomes current. It is deleted once its messages are rescued. */
static void add_returned_pack(const struct packs *p, struct kv_txn *t, uint64_t number)
{
	char *path = pack_path(p->dir, number);
	struct catalog_pack row = { .id = number };
	struct opened_pack pack;
	struct fault why;

	if (opened_pack_open(&pack, path, number, &why)) {
		for (size_t i = 0; i < pack.count; i++)
			row.size += pack.extents[i].stored;
		row.present = row.size;
		catalog_put_pack(t, &row);
		packs_request_rescue(t, number);
	} else {
		log_unreadable_pack(path, &why);
	}
	opened_pack_close(&pack);
	free(path);
}

/* Find the packs that a rebuild of the catalog has missed. */
static bool add_returned_packs(struct packs *p, const uint64_t *packs, size_t count, struct fault *why)
{
	const uint64_t next = packs_number(p, packs_counter(false));
	struct kv_txn *t = kv_write(p->catalog, why);
	struct catalog_pack row;

	for (size_t i = 0; t != NULL && i < count && !kv_has_failed(t); i++) {
		if (packs[i] < next && (!catalog_next_pack(t, packs[i], &row) || row.id != packs[i]))
			add_returned_pack(p, t, packs[i]);
	}
	return t != NULL && kv_commit(&t, why);
}

/* Summaries are a cache, so unknown ones are deleted. */
static bool remove_unknown_summaries(struct packs *p, struct fault *why)
{
	const uint64_t next = packs_number(p, packs_counter(true));
	uint64_t *packs;
	size_t count;

	if (!store_list_lsns(p->dir, PACK_SUMMARY_SUFFIX, &packs, &count, why))
		return false;
	for (size_t i = 0; i < count && packs[i] >= next && pack_is_summary(packs[i]); i++) {
		char *path = pack_path(p->dir, packs[i]);

		(void)unlink(path);
		free(path);
	}
	free(packs);
	return true;
}

bool packs_prepare(struct packs *p, struct fault *why)
{
	uint64_t *packs;
	size_t count;

	if (p->is_listed)
		return true;
	if ((p->catalog == NULL && !open_catalog(p, false, why)) ||
	    !store_list_lsns(p->dir, PACK_SUFFIX, &packs, &count, why))
		return false;
	p->is_listed = add_returned_packs(p, packs, count, why) && adopt_packs(p, packs, count, why) &&
	               remove_unknown_summaries(p, why);
	free(packs);
	return p->is_listed;
}

/* Listing all packs takes time, so it waits for the first job unless the catalog is known to be behind. */
static bool is_catalog_behind(struct packs *p)
{
	const uint64_t next = packs_number(p, packs_counter(false));
	char *path = pack_path(p->dir, next);
	const bool is_behind = next == 0 || access(path, F_OK) == 0;

	free(path);
	return is_behind;
}

static bool lacks_files(const struct packs *p, const char *suffix)
{
	uint64_t *packs;
	size_t count;

	if (!store_list_lsns(p->dir, suffix, &packs, &count, NULL))
		return false;
	free(packs);
	return count == 0;
}

/* Until the first pack exists, the member may still be creating the catalog. It may also have finished since the first
 * attempt. */
static bool open_for_reading(struct packs *p, struct fault *why)
{
	if (open_catalog(p, true, why))
		return true;
	return (lacks_files(p, PACK_SUFFIX) && lacks_files(p, PACK_SUMMARY_SUFFIX)) || open_catalog(p, true, why);
}

static bool open_for_writing(struct packs *p, struct fault *why)
{
	(void)file_remove_in(p->dir, "new", NULL);
	return open_catalog(p, false, why) && (!is_catalog_behind(p) || packs_prepare(p, why));
}

struct packs *packs_open(const char *journal_dir, size_t map_size, bool is_reader, struct fault *why)
{
	static atomic_uint_fast64_t instances;
	struct packs *p = must_calloc(1, sizeof(*p));

	p->journal_dir = must_strdup(journal_dir);
	p->dir = must_printf("%s/" PACKS_DIR, journal_dir);
	p->map_size = map_size;
	p->instance = atomic_fetch_add(&instances, 1);
	(void)pthread_mutex_init(&p->job_lock, NULL);
	(void)pthread_mutex_init(&p->lock, NULL);
	if (access(p->dir, F_OK) != 0 && errno == ENOENT)
		return p;
	if (!(is_reader ? open_for_reading(p, why) : open_for_writing(p, why)))
		packs_close(&p);
	else
		p->recent = packs_number(p, PACKS_RECENT);
	return p;
}

void packs_close(struct packs **pp)
{
	struct packs *p = *pp;
	struct kv *catalog;

	if (p == NULL)
		return;
	*pp = NULL;
	catalog = p->catalog;
	pack_cache_forget_all(p->instance);
	kv_close(&catalog);
	map_fini(&p->damaged_summaries);
	(void)pthread_mutex_destroy(&p->job_lock);
	(void)pthread_mutex_destroy(&p->lock);
	free(p->journal_dir);
	free(p->dir);
	free(p);
}

struct kv_txn *packs_snapshot(struct packs *p, bool *is_failed_r, struct fault *why)
{
	struct kv *catalog = p->catalog;
	struct kv_txn *t = catalog != NULL ? kv_read(catalog, why) : NULL;

	*is_failed_r = catalog != NULL && t == NULL;
	return t;
}

uint64_t packs_number(struct packs *p, const char *name)
{
	bool is_failed;
	struct kv_txn *t = packs_snapshot(p, &is_failed, NULL);
	const uint64_t value = t != NULL ? catalog_number(t, name) : 0;

	kv_end(&t);
	return value;
}

/* The lock is on the journal's directory, because that of the packs may not exist yet. */
static int lock_journal_dir(const char *dir, int operation, struct fault *why)
{
	int fd = file_open(dir, O_RDONLY | O_DIRECTORY, 0, why);

	while (fd >= 0 && flock(fd, operation) != 0) {
		if (errno == EINTR)
			continue;
		if (errno == EWOULDBLOCK)
			(void)fault_set(why, FAULT_TRANSIENT, "%s: the packs are being copied or verified", dir);
		else
			(void)fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot lock", dir);
		file_close(&fd);
	}
	return fd;
}

int packs_hold(const char *journal_dir, struct fault *why)
{
	return lock_journal_dir(journal_dir, LOCK_SH, why);
}

int packs_exclude_holds(const struct packs *p, struct fault *why)
{
	return lock_journal_dir(p->journal_dir, LOCK_EX | LOCK_NB, why);
}

bool packs_are_held(const struct packs *p)
{
	struct fault why;
	int fd = packs_exclude_holds(p, &why);
	const bool is_held = fd < 0 && why.kind == FAULT_TRANSIENT;

	file_close(&fd);
	return is_held;
}

void packs_measure(struct packs *p)
{
	struct packs_size messages = { 0 }, summaries = { 0 };
	bool is_failed;
	struct kv_txn *t = packs_snapshot(p, &is_failed, NULL);

	if (t == NULL)
		return;
	for (struct catalog_pack row = { 0 }; catalog_next_pack(t, row.id + 1, &row);) {
		struct packs_size *size = pack_is_summary(row.id) ? &summaries : &messages;

		size->files++;
		size->bytes += row.present;
		size->live += row.live;
	}
	kv_end(&t);
	(void)pthread_mutex_lock(&p->lock);
	p->messages = messages;
	p->summaries = summaries;
	(void)pthread_mutex_unlock(&p->lock);
}

void packs_get_size(struct packs *p, struct packs_size *messages_r, struct packs_size *summaries_r)
{
	(void)pthread_mutex_lock(&p->lock);
	*messages_r = p->messages;
	*summaries_r = p->summaries;
	(void)pthread_mutex_unlock(&p->lock);
}

void packs_report_summary(struct packs *p, struct pack_key at)
{
	const uint64_t key[] = { at.owner, at.key };

	(void)pthread_mutex_lock(&p->lock);
	if (at.stream == PACK_SUMMARIES && p->damaged_summaries.n < DAMAGED_SUMMARIES_MAX)
		(void)map_put(&p->damaged_summaries, bytes_make(key, sizeof(key)), p);
	(void)pthread_mutex_unlock(&p->lock);
}

bool packs_have_damaged_summary(struct packs *p)
{
	bool has;

	(void)pthread_mutex_lock(&p->lock);
	has = p->damaged_summaries.n > 0;
	(void)pthread_mutex_unlock(&p->lock);
	return has;
}

bool packs_take_damaged_summary(struct packs *p, struct pack_key *at_r)
{
	struct map_iter it = { 0 };
	struct bytes stored;
	uint64_t key[2];
	void *value;
	bool has;

	(void)pthread_mutex_lock(&p->lock);
	has = p->damaged_summaries.n > 0 && map_next(&p->damaged_summaries, &it, &stored, &value);
	if (has) {
		memcpy(key, stored.p, sizeof(key));
		(void)map_take(&p->damaged_summaries, bytes_make(key, sizeof(key)));
		*at_r = (struct pack_key){ PACK_SUMMARIES, key[0], key[1] };
	}
	(void)pthread_mutex_unlock(&p->lock);
	return has;
}
