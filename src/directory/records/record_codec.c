/* record_codec.c - the bytes of records and configurations, both ways. */
#include "record_codec.h"

#include "cursor.h"

void record_encode(struct buffer *to, const struct record *record)
{
	buffer_add_u8(to, (uint8_t)record->state);
	buffer_add_bytes32(to, record->location);
	buffer_add_bytes32(to, record->acl);
}

bool record_decode(struct bytes value, struct record *record_r)
{
	struct cursor c = cursor_of(value);
	uint8_t state;

	if (!cursor_u8(&c, &state) || state > RECORD_ACTIVE || !cursor_bytes32(&c, UINT32_MAX, &record_r->location) ||
	    !cursor_bytes32(&c, UINT32_MAX, &record_r->acl))
		return false;
	record_r->state = (enum record_state)state;
	return true;
}

/* The hold is stored as the first word of the partitions, "=EPOCH". Released versions preserve that word, which matters
 * where they share an etcd. */
void term_encode(struct buffer *to, const struct term *term)
{
	struct buffer words = { 0 };

	if (term->held_epoch != 0)
		buffer_addf(&words, "=%llu%s", (unsigned long long)term->held_epoch, term->partitions.n > 0 ? " " : "");
	buffer_add(&words, term->partitions);
	buffer_add_u64le(to, term->epoch);
	buffer_add_bytes32(to, term->master);
	buffer_add_bytes32(to, term->in_sync);
	if (term->is_awaited || words.n > 0)
		buffer_add_u8(to, term->is_awaited ? 1 : 0);
	if (words.n > 0)
		buffer_add_bytes32(to, buffer_bytes(&words));
	buffer_fini(&words);
}

static void split_hold(struct term *term)
{
	struct bytes words = term->partitions;
	size_t end = bytes_find(words, ' ');
	uint64_t epoch;

	term->held_epoch = 0;
	if (end < 2 || end + 1 == words.n || words.p[0] != '=' || words.p[1] == '0' ||
	    !bytes_to_u64(bytes_sub(words, 1, end - 1), UINT64_MAX, &epoch))
		return;
	term->held_epoch = epoch;
	term->partitions = bytes_from(words, end + 1);
}

bool term_decode(struct bytes value, struct term *term_r)
{
	struct cursor c = cursor_of(value);
	uint8_t awaited = 0;

	if (!cursor_u64le(&c, &term_r->epoch) || !cursor_bytes32(&c, UINT32_MAX, &term_r->master) ||
	    !cursor_bytes32(&c, UINT32_MAX, &term_r->in_sync))
		return false;
	(void)cursor_u8(&c, &awaited); /* not there: the server has told */
	term_r->is_awaited = awaited == 1;
	term_r->partitions = BYTES_NONE;
	(void)cursor_bytes32(&c, UINT32_MAX, &term_r->partitions);
	split_hold(term_r);
	return true;
}
