/* body.c - handles, and the part of a read that is the same for all back ends. */
#include "body.h"

#include "body_backend.h"
#include "cause.h"
#include "store_archived.h"
#include "store_set.h"
#include "view_bodies.h"

enum body_result body_result_of(enum store_result result)
{
	if (result == STORE_DAMAGED)
		return BODY_DAMAGED;
	return result == STORE_OK ? BODY_OK : result == STORE_NO_MAILBOX ? BODY_GONE : BODY_FAILED;
}

static enum body_result report_gone(struct fault *why)
{
	(void)fault_set(why, FAULT_TRANSIENT, "the message has been expunged");
	(void)fault_set_cause(why, CAUSE_CONFLICT);
	return BODY_GONE;
}

enum body_result body_of(struct store_view *v, const struct message *m, struct body_handle *h_r, struct fault *why)
{
	const struct body_backend *slow = body_slow_backend();
	struct view_body b;
	const enum body_result result = body_result_of(view_body(v, m, &b, why));

	if (result != BODY_OK) {
		*h_r = (struct body_handle){ 0 };
		return result == BODY_GONE ? report_gone(why) : result;
	}
	*h_r = (struct body_handle){ .id = m->body,
		                     .size = b.size,
		                     .hash = b.hash,
		                     .home = b.home,
		                     .mailbox = untagged(m->mailbox),
		                     .uid = m->uid,
		                     .backend = slow != NULL ? slow : &body_stored,
		                     .store = b.store };
	return BODY_OK;
}

enum body_result body_find(struct store_view *v, lsn_t id, struct body_handle *h_r, struct fault *why)
{
	return body_of(v, &(struct message){ .body = id }, h_r, why);
}

struct body_range body_clamp(const struct body_handle *h, struct body_range range)
{
	const uint64_t off = range.off < h->size ? range.off : h->size;

	return (struct body_range){ off, range.len < h->size - off ? range.len : h->size - off };
}

/* The bytes of H are wrong or missing. That is damage only if the index still has the same body. */
static enum body_result diagnose(const struct body_handle *h, struct fault *why)
{
	struct store_view *v = store_view_open(h->store, why);
	struct body_handle now;
	const enum body_result result = v == NULL ? BODY_FAILED : body_find(v, untagged(h->id), &now, why);

	store_view_close(&v);
	if (result != BODY_OK)
		return result;
	if (now.hash != h->hash)
		return report_gone(why);
	(void)fault_set_cause(why, CAUSE_DAMAGED);
	return BODY_DAMAGED;
}

/* What a read may wait for. */
enum body_reach { REACH_MEMORY, REACH_DISK, REACH_ARCHIVE };

static enum body_result read_own_copy(const struct body_handle *h, struct body_range range, enum body_reach reach,
                                      struct buffer *to, struct fault *why)
{
	const size_t start = to->n;
	enum body_result result;

	if (reach == REACH_MEMORY)
		result = h->backend->read_cached(h, range, to) ? BODY_OK : BODY_DAMAGED;
	else
		result = h->backend->read(h, range, to, why);
	if (result != BODY_OK)
		to->n = start;
	return result;
}

static enum body_result read_from_location(const struct body_handle *h, const struct body_location *l,
                                           struct body_range range, enum body_reach reach, struct buffer *to,
                                           struct fault *why)
{
	struct body_handle copy = *h;

	copy.id = l->copy;
	if (l->copy != 0)
		return read_own_copy(&copy, range, reach, to, why);
	return body_read_archived(h, l, range, reach == REACH_ARCHIVE, to, why);
}

/* A message may move to another object or copy during the read, so after a failure it is located again. */
static enum body_result read_within(const struct body_handle *h, struct body_range range, enum body_reach reach,
                                    struct buffer *to, struct fault *why)
{
	struct body_location l, tried = { 0 };
	struct arena a = { 0 };
	enum body_result result;

	range = body_clamp(h, range);
	result = range.len == 0 ? BODY_OK : read_own_copy(h, range, reach, to, why);
	while ((result == BODY_DAMAGED || result == BODY_UNAVAILABLE) &&
	       store_locate_body(h->store, untagged(h->id), reach != REACH_MEMORY, &a, &l) && l.body.hash == h->hash &&
	       (l.copy != tried.copy || l.record.number != tried.record.number)) {
		result = read_from_location(h, &l, range, reach, to, why);
		tried = l;
	}
	arena_fini(&a);
	return result == BODY_DAMAGED && reach != REACH_MEMORY ? diagnose(h, why) : result;
}

bool body_read_cached(const struct body_handle *h, struct body_range range, struct buffer *to)
{
	struct fault ignored;

	return read_within(h, range, REACH_MEMORY, to, &ignored) == BODY_OK;
}

enum body_result body_read_blocking(const struct body_handle *h, struct body_range range, struct buffer *to,
                                    struct fault *why)
{
	return read_within(h, range, REACH_ARCHIVE, to, why);
}

enum body_result body_read_local(const struct body_handle *h, struct body_range range, struct buffer *to,
                                 struct fault *why)
{
	return read_within(h, range, REACH_DISK, to, why);
}
