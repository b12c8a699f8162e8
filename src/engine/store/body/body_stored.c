/* body_stored.c - a body is in the journal or in a pack, and may move from the one to the other at any time. */
#include "body_backend.h"
#include "store_core.h"
#include "store_message.h"
#include "store_recent.h"
#include "store_set.h"

static enum pack_result read_from_pack(const struct body_handle *h, struct body_range range, bool may_wait,
                                       struct buffer *to, struct fault *why)
{
	struct pack_reader r = { .packs = h->store->packs, .may_wait = may_wait };
	const struct packed_request request = { h->home, untagged(h->id), h->hash, range.off, (size_t)range.len, to };
	const enum pack_result result = store_read_packed(&r, &request, NULL, why);

	pack_reader_fini(&r);
	return result;
}

static bool read_from_either(const struct body_handle *h, struct body_range range, bool may_wait, struct buffer *to,
                             struct fault *why)
{
	const bool is_old = store_prefers_packs(h->store, untagged(h->id));
	const enum pack_result packed = is_old || store_prefers_early_pack(h->store, untagged(h->id), h->size)
	                                        ? read_from_pack(h, range, may_wait, to, why)
	                                        : PACK_ABSENT;

	if (packed == PACK_STUB && is_old)
		return fault_set(why, FAULT_OPERATOR, "%s: entry %llu is a stub", h->store->dir,
		                 (unsigned long long)untagged(h->id));
	if (packed == PACK_OK || packed == PACK_WOULD_WAIT)
		return packed == PACK_OK;
	return body_read_journal(h, range, may_wait, to, packed != PACK_DAMAGED ? why : NULL) ||
	       (may_wait && packed == PACK_ABSENT && read_from_pack(h, range, may_wait, to, why) == PACK_OK);
}

/* For the duration of the read, the partition is not reopened and replaced segments are not freed. */
static enum body_result read_pinned(const struct body_handle *h, struct body_range range, bool may_wait,
                                    struct buffer *to, struct fault *why)
{
	struct journal_pin pin;
	bool ok;

	if (!store_enter_reader(h->store, &pin, why))
		return BODY_FAILED;
	ok = read_from_either(h, range, may_wait, to, why);
	store_leave_reader(h->store, &pin);
	return ok ? BODY_OK : BODY_DAMAGED;
}

static bool stored_read_cached(const struct body_handle *h, struct body_range range, struct buffer *to)
{
	return read_pinned(h, range, false, to, NULL) == BODY_OK;
}

static enum body_result stored_read(const struct body_handle *h, struct body_range range, struct buffer *to,
                                    struct fault *why)
{
	return read_pinned(h, range, true, to, why);
}

const struct body_backend body_stored = { .read_cached = stored_read_cached, .read = stored_read };
