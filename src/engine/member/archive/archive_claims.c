/* archive_claims.c - the master confirms the claims to objects that a move has brought.
 *
 * Only a partition that finds no claim deletes an object. If the source's claim still exists after ours was made, then
 * there has always been one, so no deletion can be under way. */
#include "archiver_private.h"
#include "object_store.h"

struct claim_batch {
	struct archive_record records[ARCHIVE_BATCH];
	size_t count;
};

/* archiver_fn. Keep the records that all in-sync members have claimed. */
static bool keep_claimed(struct archiver *a, void *arg)
{
	struct claim_batch *b = arg;
	size_t kept = 0;

	for (size_t i = 0; i < b->count; i++) {
		if (archive_members_behind(a, replica_in_sync(a->writer->core), &b->records[i]) == 0)
			b->records[kept++] = b->records[i];
	}
	b->count = kept;
	return kept > 0;
}

static bool confirm_claims(struct archiver *a, struct claim_batch *b, struct fault *why)
{
	struct intent_archive confirm = { .action = ARCHIVE_CONFIRM, .records = b->records };
	struct object_request heads[ARCHIVE_BATCH];
	struct archive_name names[ARCHIVE_BATCH];

	for (size_t i = 0; i < b->count; i++) {
		names[i] = archive_claim_name(b->records[i].object.id, b->records[i].lender);
		heads[i] = (struct object_request){ .method = OBJECT_HEAD, .name = names[i].text };
	}
	(void)object_store_send_all(a->archive->objects, heads, b->count);
	for (size_t i = 0; i < b->count; i++) {
		if (heads[i].result == OBJECT_OK)
			b->records[confirm.count++] = b->records[i];
		else
			(void)fault_set(why, FAULT_TRANSIENT, "a move cannot take over an object: %s",
			                heads[i].why.what);
	}
	return (confirm.count == 0 || archiver_submit(a, &confirm, why)) && confirm.count == b->count;
}

bool archive_claims_run(struct archiver *a, struct fault *why)
{
	enum store_result result = STORE_OK;
	struct archive_record r = { 0 };
	bool ok = true;

	while (result == STORE_OK) {
		struct claim_batch b = { .count = 0 };

		while (b.count < ARCHIVE_BATCH &&
		       (result = store_walk_archived(a->store, ARCHIVE_BORROWED, r.number, &r, why)) == STORE_OK) {
			if (r.live_bytes > 0)
				b.records[b.count++] = r;
		}
		if (archiver_call(a, keep_claimed, &b))
			ok = confirm_claims(a, &b, why) && ok;
	}
	return ok && result == STORE_GONE;
}
