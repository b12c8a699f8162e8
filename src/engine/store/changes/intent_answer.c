/* intent_answer.c - small numbers take one byte each: an answer has about 15. */
#include "intent_answer.h"

#include "cursor.h"

/* Each range by its distance from the one before, and its length. */
static void write_ranges(struct buffer *to, const struct uid_range *r, size_t count)
{
	uint32_t last = 0;

	buffer_add_varint(to, count);
	for (size_t i = 0; i < count; i++) {
		buffer_add_varint(to, r[i].first - last);
		buffer_add_varint(to, r[i].last - r[i].first);
		last = r[i].last;
	}
}

static bool read_ranges(struct cursor *c, struct arena *a, struct uid_range **r_r, size_t *count_r)
{
	uint64_t count, last = 0;

	if (!cursor_varint(c, &count) || count > cursor_left(c) / 2)
		return false;
	*r_r = arena_array(a, (size_t)count, sizeof(**r_r));
	*count_r = (size_t)count;
	for (size_t i = 0; i < count; i++) {
		uint64_t gap, more;

		if (!cursor_varint(c, &gap) || !cursor_varint(c, &more) || gap == 0 || gap > UINT32_MAX - last ||
		    more > UINT32_MAX - last - gap)
			return false;
		(*r_r)[i] = (struct uid_range){ (uint32_t)(last + gap), (uint32_t)(last + gap + more) };
		last = (*r_r)[i].last;
	}
	return true;
}

static void write_answer(struct buffer *to, const struct intent_answer *out, bool with_uids)
{
	buffer_add_varint(to, out->mailbox);
	buffer_add_varint(to, out->uidvalidity);
	buffer_add_varint(to, out->modseq);
	buffer_add_varint(to, out->message_count);
	write_ranges(to, out->uids, with_uids ? out->uid_count : 0);
}

bool intent_answer_write(struct buffer *to, const struct intent *in, const struct intent_answer *out)
{
	const bool is_copy = in->op == INTENT_COPY || in->op == INTENT_MOVE ||
	                     (in->op == INTENT_PLACE && in->place.origin_count > 0);
	const size_t start = to->n;

	write_answer(to, out, is_copy);
	write_ranges(to, out->new_uids, out->new_uid_count);
	if (out->has_more)
		buffer_add_varint(to, 1);
	if (to->n - start > OPERATION_ANSWER_MAX && is_copy) {
		to->n = start;
		write_answer(to, out, false);
		write_ranges(to, NULL, 0);
	}
	if (to->n - start <= OPERATION_ANSWER_MAX)
		return true;
	to->n = start;
	return false;
}

bool intent_answer_read(struct bytes b, struct arena *a, struct intent *in, struct intent_answer *out_r)
{
	struct cursor c = cursor_of(b);
	uint64_t uidvalidity, count, more;

	*out_r = (struct intent_answer){ .result = STORE_OK };
	if (!cursor_varint(&c, &out_r->mailbox) || !cursor_varint(&c, &uidvalidity) || uidvalidity > UINT32_MAX ||
	    !cursor_varint(&c, &out_r->modseq) || !cursor_varint(&c, &count) ||
	    !read_ranges(&c, a, &out_r->uids, &out_r->uid_count) ||
	    !read_ranges(&c, a, &out_r->new_uids, &out_r->new_uid_count))
		return false;
	out_r->uidvalidity = (uint32_t)uidvalidity;
	out_r->has_more = cursor_varint(&c, &more) && more == 1;
	out_r->message_count = (size_t)count;
	if (in->op == INTENT_APPEND && in->append.target_count == 1 && out_r->new_uid_count == 1) {
		struct append_target *t = &in->append.targets[0];

		t->result = STORE_OK;
		t->was_done = true;
		t->mailbox_id = out_r->mailbox;
		t->uidvalidity = out_r->uidvalidity;
		t->uid = out_r->new_uids[0].first;
		t->modseq = 0;
	}
	return true;
}
