/* store_stubs.c - marks bodies in the catalog. store_pack.c writes a stub for each marked body. */
#include "store_stubs.h"

#include "file.h"
#include "number_set.h"
#include "store_core.h"
#include "store_message.h"
#include "store_pack.h"

#define CATALOG_ARCHIVE "archive"
#define CATALOG_ARCHIVE_DONE "archive-done"

/* In doubt, true. */
static bool has_local_copy(struct store *s, struct kv_txn *catalog, struct pack_reader *packed,
                           const struct archived_body *b)
{
	struct catalog_home home = { 0 };
	struct journal_reader entry;
	struct packed_message head;

	if (catalog != NULL && catalog_home(catalog, b->body, &home) && home.is_released)
		return false;
	if (!home.is_packed)
		return !journal_reader_open(&entry, &s->journal, b->body, ENTRY_HEADER, true, NULL) ||
		       !entry.header.is_stub;
	return store_read_packed(packed,
	                         &(struct packed_request){ .hint = home.owner, .body = b->body, .hash = b->hash },
	                         &head, NULL) != PACK_OK ||
	       !head.is_stub;
}

bool store_keep_local_bodies(struct store *s, struct archived_body *bodies, size_t *count, struct fault *why)
{
	struct pack_reader packed = { .may_wait = true };
	struct journal_pin pin;
	struct kv_txn *catalog;
	size_t kept = 0;
	bool is_failed;

	if (!store_enter_reader(s, &pin, why))
		return false;
	packed.packs = s->packs;
	catalog = packs_snapshot(s->packs, &is_failed, why);
	for (size_t i = 0; !is_failed && i < *count; i++) {
		if (has_local_copy(s, catalog, &packed, &bodies[i]))
			bodies[kept++] = bodies[i];
	}
	*count = kept;
	kv_end(&catalog);
	pack_reader_fini(&packed);
	store_leave_reader(s, &pin);
	return !is_failed;
}

struct archive_progress store_archive_progress(struct store *s)
{
	struct archive_progress progress = { 0 };
	struct journal_pin pin;

	if (store_enter_reader(s, &pin, NULL)) {
		progress.identity = packs_number(s->packs, CATALOG_ARCHIVE);
		progress.done = packs_number(s->packs, CATALOG_ARCHIVE_DONE);
		store_leave_reader(s, &pin);
	}
	return progress;
}

/* A packed copy that cannot be read becomes a stub when it is repaired. */
static void add_stubs_to_job(struct store *s, struct pack_job *j, const struct stub_request *r)
{
	struct number_set packed = { 0 };
	struct fault ignored;

	for (size_t i = 0; i < r->count; i++) {
		struct catalog_home home;

		(void)catalog_home(j->t, r->bodies[i].body, &home);
		home.is_released = true;
		catalog_put_home(j->t, r->bodies[i].body, &home);
		if (home.is_packed)
			number_set_add(&packed, r->bodies[i].body);
	}
	number_set_sort(&packed);
	if (packed.count > 0)
		(void)store_pack_bodies(s, j, packed.at, packed.count, store_own_entry, s, &ignored);
	number_set_fini(&packed);
}

/* A backup that is running may have read an index in which these bodies are not archived yet. */
bool store_make_stubs(struct store *s, const struct stub_request *r, struct fault *why)
{
	struct pack_job j;
	int lock = -1;
	bool ok;

	if (!pack_job_begin(&j, s->packs, &(struct pack_job_options){ .level = r->level }, why))
		return false;
	if (r->count > 0 && (lock = packs_exclude_holds(s->packs, why)) < 0) {
		pack_job_cancel(&j);
		return false;
	}
	add_stubs_to_job(s, &j, r);
	if (catalog_number(j.t, PACKS_DROPPED) < r->lsn)
		catalog_put_number(j.t, PACKS_DROPPED, r->lsn);
	catalog_put_number(j.t, CATALOG_ARCHIVE, r->progress.identity);
	catalog_put_number(j.t, CATALOG_ARCHIVE_DONE, r->progress.done);
	ok = pack_job_commit(&j, why);
	file_close(&lock);
	return ok;
}

void store_note_stubs(struct store *s, const struct stub_request *r)
{
	for (size_t i = 0; i < r->count; i++)
		s->freed += r->bodies[i].size;
}
