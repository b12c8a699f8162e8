/* store_archived.c - each call reads a snapshot of its own, so nothing is pinned while the caller waits for the
 * archive.
 */
#include "store_archived.h"

#include "archive_read.h"
#include "arena_grow.h"
#include "index_archive.h"
#include "index_probe.h"
#include "order.h"
#include "store_core.h"

struct brief_read {
	struct store *store;
	struct journal_pin pin;
	struct kv_txn *t;
};

static bool begin_brief_read(struct brief_read *r, struct store *s, struct fault *why)
{
	r->store = s;
	if (!store_enter_reader(s, &r->pin, why))
		return false;
	if ((r->t = kv_read(s->kv, why)) == NULL)
		store_leave_reader(s, &r->pin);
	return r->t != NULL;
}

static enum store_result end_brief_read(struct brief_read *r, enum kv_result result, struct fault *why)
{
	kv_end(&r->t);
	store_leave_reader(r->store, &r->pin);
	if (result == KV_OK || result == KV_NOT_FOUND)
		return result == KV_OK ? STORE_OK : STORE_GONE;
	(void)fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", r->store->dir);
	return STORE_FAILED;
}

void store_use_archive(struct store *s, struct archive *a)
{
	s->archive = a;
}

struct archive *store_archive(const struct store *s)
{
	return s->archive;
}

struct archive_totals store_archive_totals(struct store *s)
{
	struct archive_totals totals = { 0 };
	struct brief_read r;

	if (store_format_level(s) >= STORE_LEVEL_ARCHIVE && begin_brief_read(&r, s, NULL))
		(void)end_brief_read(&r, index_archive_totals(r.t, &totals), NULL);
	return totals;
}

enum store_result store_archived(struct store *s, lsn_t number, struct archive_record *r_r, struct fault *why)
{
	struct brief_read r;

	return begin_brief_read(&r, s, why) ? end_brief_read(&r, index_archived(r.t, number, r_r), why) : STORE_FAILED;
}

enum store_result store_archived_by_id(struct store *s, const uint8_t id[ARCHIVE_ID_SIZE], struct archive_record *r_r,
                                       struct fault *why)
{
	struct brief_read r;

	return begin_brief_read(&r, s, why) ? end_brief_read(&r, index_archived_by_id(r.t, id, r_r), why)
	                                    : STORE_FAILED;
}

enum store_result store_walk_archived(struct store *s, enum archive_order order, lsn_t after,
                                      struct archive_record *r_r, struct fault *why)
{
	struct brief_read r;

	return begin_brief_read(&r, s, why) ? end_brief_read(&r, index_next_archived(r.t, order, after, r_r), why)
	                                    : STORE_FAILED;
}

enum store_result store_next_archived(struct store *s, lsn_t after, struct archive_record *r_r, struct fault *why)
{
	return store_walk_archived(s, ARCHIVE_BY_NUMBER, after, r_r, why);
}

static uint64_t rank_of_place(const struct archived_body *b)
{
	struct archive_place p;

	return archive_place_read(b->place, b->size, &p) ? p.offset * ARCHIVE_BLOCK + p.skip : 0;
}

static int compare_places(const void *a, const void *b)
{
	const uint64_t x = rank_of_place(a), y = rank_of_place(b);

	return (x > y) - (x < y);
}

bool store_archived_bodies(struct store *s, lsn_t number, struct arena *a, struct archived_body **bodies_r,
                           size_t *count_r, struct fault *why)
{
	struct archived_body b;
	struct index_scan scan;
	struct brief_read r;
	size_t capacity = 0;

	*bodies_r = NULL;
	*count_r = 0;
	if (!begin_brief_read(&r, s, why))
		return false;
	index_scan_archived_bodies(r.t, number, &scan);
	while (index_next_archived_body(r.t, &scan, &b)) {
		b.place = arena_copy(a, b.place);
		*bodies_r = arena_grow(a, *bodies_r, *count_r, &capacity, sizeof(b));
		(*bodies_r)[(*count_r)++] = b;
	}
	order_sort(*bodies_r, *count_r, sizeof(b), compare_places);
	return end_brief_read(&r, index_scan_end(&scan) ? KV_OK : KV_FAILED, why) == STORE_OK;
}

static enum kv_result find_body_location(struct kv_txn *t, lsn_t body, struct arena *a, struct body_location *l)
{
	struct index_body b;
	const enum kv_result r = index_body(t, body, &b);

	if (r != KV_OK)
		return r;
	*l = (struct body_location){ .body = { body, b.hash, b.size, arena_copy(a, b.place) }, .copy = b.copy };
	return b.object == 0 || index_archived(t, b.object, &l->record) == KV_OK ? KV_OK : KV_FAILED;
}

bool store_locate_body(struct store *s, lsn_t body, bool may_wait, struct arena *a, struct body_location *l_r)
{
	enum kv_result result = KV_NOT_FOUND;
	struct brief_read r;

	if (store_format_level(s) < STORE_LEVEL_ARCHIVE || !begin_brief_read(&r, s, NULL))
		return false;
	if (may_wait || index_probe_body(&(struct index_probe){ r.t, NULL }, body))
		result = find_body_location(r.t, body, a, l_r);
	return end_brief_read(&r, result, NULL) == STORE_OK && (l_r->copy != 0 || l_r->record.number != 0);
}

bool store_may_be_archived(struct store *s, lsn_t body)
{
	struct brief_read r;
	struct index_body b;
	bool may;

	if (store_format_level(s) < STORE_LEVEL_ARCHIVE || !begin_brief_read(&r, s, NULL))
		return false;
	may = !index_probe_body(&(struct index_probe){ r.t, NULL }, body) ||
	      (index_body(r.t, body, &b) == KV_OK && b.object != 0);
	(void)end_brief_read(&r, KV_OK, NULL);
	return may;
}

bool store_read_archived(struct store *s, const struct archive_read *r, bool may_wait, struct buffer *to,
                         struct fault *why)
{
	if (s->archive == NULL)
		return fault_set(why, FAULT_TRANSIENT, "the message is archived, and archive_url is not set");
	return archive_read(s->archive, r, may_wait, to, why) ||
	       (may_wait && archive_await_copy(s->archive, s, &r->object) &&
	        archive_read(s->archive, r, true, to, why));
}
