/* ops_body.c - the bytes of messages on their way into the journal. */
#include "ops_body.h"

#include "turn_private.h"

enum store_result turn_message(struct store_turn *turn, const struct entry *e)
{
	struct entry stored = *e;
	struct buffer sums = { 0 };
	enum store_result result;

	stored.append.body_hash = entry_hash(e->body);
	entry_sums(e->body, &sums);
	stored.append.sums = buffer_bytes(&sums);
	result = turn_entry(turn, &stored);
	buffer_fini(&sums);
	return result;
}
