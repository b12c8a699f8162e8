/* ops_body.c - the bytes of messages on their way into the journal. They are compressed by the thread that submits
 * them: a partition has one writer, and that has to answer beacons. */
#include "ops_body.h"

#include "import.h"
#include "parcel_form.h"
#include "store_level.h"
#include "turn_private.h"

/* The submitting loop has other sessions, which wait meanwhile. */
#define COMPRESSED_AT_ONCE (64u << 20)

struct brought {
	struct arena *a;
	struct compressed_body *at;
	int level;
	size_t bytes;
};

static void expect_messages(struct brought *b, struct intent *in, size_t count)
{
	in->compressed = b->at = arena_array(b->a, count, sizeof(*b->at));
	in->compressed_count = count;
}

static void compress_message(struct brought *b, size_t number, struct bytes message)
{
	if (message.n > COMPRESSED_AT_ONCE - b->bytes)
		return;
	b->bytes += message.n;
	b->at[number] = body_compress(message, b->level, b->a);
}

static void compress_parcel(struct brought *b, struct intent *in)
{
	struct arena a = { 0 };
	struct parcel_head h;
	struct bytes head;
	struct fault ignored; /* the writer refuses it */

	if (parcel_read(in->arrive.parcel, &a, &head, &h, &ignored)) {
		expect_messages(b, in, h.body_count);
		for (size_t i = 0; i < h.body_count; i++)
			compress_message(b, i, h.bodies[i].bytes);
	}
	arena_fini(&a);
}

void intent_compress(struct intent *in, int level, struct arena *a)
{
	struct brought b = { .a = a, .level = level };

	in->compressed_count = 0;
	if (level == 0 || in->only_repeats)
		return;
	if (in->op == INTENT_APPEND) {
		expect_messages(&b, in, 1);
		compress_message(&b, 0, in->append.body);
	} else if (in->op == INTENT_PLACE) {
		expect_messages(&b, in, in->place.count);
		for (size_t i = 0; i < in->place.count; i++)
			compress_message(&b, i, in->place.messages[i].body);
	} else if (in->op == INTENT_IMPORT) {
		expect_messages(&b, in, in->import->count);
		for (size_t i = 0; i < in->import->count; i++)
			compress_message(&b, i, in->import->messages[i].body);
	} else if (in->op == INTENT_ARRIVE && in->arrive.how == ARRIVE_PARCEL) {
		compress_parcel(&b, in);
	}
}

enum store_result turn_message(struct store_turn *turn, const struct entry *e, const struct intent *in, size_t number)
{
	const struct compressed_body *c = number < in->compressed_count ? &in->compressed[number] : NULL;
	struct entry stored = *e;
	struct buffer sums = { 0 };
	enum store_result result;

	stored.append.body_hash = entry_hash(e->body);
	entry_sums(e->body, &sums);
	stored.append.sums = buffer_bytes(&sums);
	if (c != NULL && c->frames.n > 0 && e->body.n > 0 &&
	    store_level_in_turn(turn->store) >= STORE_LEVEL_COMPRESSED) {
		stored.append.compressed = (struct entry_compressed){ (uint32_t)e->body.n, entry_hash(c->frames),
			                                              c->ends };
		stored.body = c->frames;
	}
	result = turn_entry(turn, &stored);
	buffer_fini(&sums);
	return result;
}
