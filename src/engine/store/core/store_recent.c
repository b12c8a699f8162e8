/* store_recent.c - chooses between the two copies of recent mail, checks the packed one, and takes it back. */
#include "store_recent.h"

#include <stdlib.h>

#include "alloc.h"
#include "store_core.h"
#include "store_message.h"
#include "store_pack.h"

bool store_is_packed_early(struct store *s, lsn_t body)
{
	return body <= atomic_load(&s->packs->recent) && body >= journal_first_whole(&s->journal);
}

bool store_prefers_early_pack(struct store *s, lsn_t body, uint64_t size)
{
	return body <= atomic_load(&s->packs->recent) && !journal_is_in_memory(&s->journal, body, size);
}

/* ---- checking ---- */

/* False: BODY is not packed, or that is not known. */
static bool find_packed_home(struct store *s, lsn_t body, struct catalog_home *home_r)
{
	bool is_failed;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);
	const bool is_packed = t != NULL && catalog_home(t, body, home_r) && home_r->is_packed;

	kv_end(&t);
	return is_packed;
}

static bool has_intact_copy(struct store *s, struct pack_reader *r, lsn_t body)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct buffer message = { 0 };
	struct packed_request request;
	struct catalog_home home;
	enum pack_result result;
	struct index_body b;
	const bool has = t != NULL && index_body(t, body, &b) == KV_OK;

	kv_end(&t);
	if (!has || !find_packed_home(s, body, &home))
		return false;
	request = (struct packed_request){ home.owner, body, b.hash, 0, b.size, &message };
	result = store_read_packed(r, &request, NULL, NULL);
	buffer_fini(&message);
	/* A rebuilt catalog does not know which bodies were released, so the index decides whether a stub suffices. */
	return result == PACK_STUB ? b.object != 0 || b.copy != 0 : result == PACK_OK && !home.is_released;
}

void store_omit_packed(struct store *s, struct buffer *bodies, const _Atomic bool *is_stopping)
{
	const size_t count = bodies->n / sizeof(lsn_t);
	struct pack_reader r = { .packs = s->packs, .may_wait = true, .bypasses_cache = true };
	struct pack_key *packed = must_calloc(count + 1, sizeof(*packed));
	lsn_t *list = (void *)bodies->p;
	size_t kept = 0, packed_count = 0;

	for (size_t i = 0; i < count; i++) {
		struct catalog_home home;

		if (find_packed_home(s, list[i], &home))
			packed[packed_count++] = (struct pack_key){ PACK_MESSAGES, home.owner, list[i] };
		else
			list[kept++] = list[i];
	}
	store_sort_by_owner(packed, packed_count);
	for (size_t i = 0; i < packed_count; i++) {
		if (atomic_load(is_stopping) || !has_intact_copy(s, &r, packed[i].key))
			list[kept++] = packed[i].key;
	}
	bodies->n = kept * sizeof(lsn_t);
	pack_reader_fini(&r);
	free(packed);
}

/* ---- taking back ---- */

/* What is in a damaged extent stays garbage, for a sweep. */
static void remove_garbage_after(struct pack_job *j, uint64_t owner, lsn_t lsn)
{
	struct pack_changes changes = { .stream = PACK_MESSAGES, .owner = owner };
	struct buffer list = { 0 };
	struct fault ignored;

	for (struct pack_key at = { PACK_MESSAGES, owner, lsn + 1 };
	     catalog_next_garbage(j->t, &at) && at.owner == owner; at.key++)
		buffer_add(&list, bytes_make(&(struct pack_change){ at.key, true }, sizeof(struct pack_change)));
	changes.at = (const void *)list.p;
	changes.count = list.n / sizeof(*changes.at);
	for (size_t i = 0, done = pack_job_apply(j, &changes, &ignored); i < done; i++)
		catalog_forget_garbage(j->t, (struct pack_key){ PACK_MESSAGES, owner, changes.at[i].key });
	buffer_fini(&list);
}

/* PACKS_RECENT does not cover packs that came from another member, and is lost with the catalog. */
static bool has_packed_after(struct store *s, lsn_t lsn)
{
	struct catalog_home home = { 0 };
	bool is_failed;
	struct kv_txn *t = packs_snapshot(s->packs, &is_failed, NULL);

	while (t != NULL && !home.is_packed && (lsn = catalog_next_home(t, lsn + 1)) != 0)
		(void)catalog_home(t, lsn, &home);
	kv_end(&t);
	return home.is_packed;
}

bool store_unpack_after(struct store *s, lsn_t lsn, struct fault *why)
{
	const lsn_t recent = atomic_load(&s->packs->recent), kept = recent < lsn ? recent : lsn;
	struct pack_job j;

	/* After a snapshot, packs are rightly ahead of the journal's end. */
	if (recent <= lsn && (lsn >= s->journal.last || !has_packed_after(s, lsn)))
		return true;
	if (!pack_job_begin(&j, s->packs, &(struct pack_job_options){ .level = 1 }, why))
		return false;
	for (lsn_t body = lsn; (body = catalog_next_home(j.t, body + 1)) != 0;)
		catalog_discard(j.t, body);
	for (struct pack_key at = { 0 }; catalog_next_garbage(j.t, &at); at.key = UINT64_MAX)
		remove_garbage_after(&j, at.owner, lsn);
	catalog_put_number(j.t, PACKS_RECENT, kept);
	if (!pack_job_commit(&j, why))
		return false;
	atomic_store(&s->packs->recent, kept);
	return true;
}
