/* ops_repetition.c - a mailbox notes each message that it has stored, or on which its scripts have decided.
 *
 * That is not enough if the message comes by several routes, because a script may discard it for one alias and keep it
 * for another. Such a decision also leaves a memory of its route. If it is the first one for the message, a second
 * memory says that all routes have one. */
#include "ops_repetition.h"

#include <inttypes.h>
#include <string.h>

#include "clock.h"
#include "index_attribute.h"
#include "index_delivery.h"
#include "sieve_records.h"

#define ANY_ROUTE BYTES_NONE

static bool was_noted(struct store_turn *turn, struct bytes op_id, mailbox_id_t mailbox, uint32_t *uid_r)
{
	return op_id.n > 0 && index_delivered(turn->txn, mailbox, op_id, uid_r) == KV_OK;
}

static uint32_t noted_uid(struct store_turn *turn, const struct intent_append *in, mailbox_id_t mailbox)
{
	uint32_t uid;

	if (was_noted(turn, in->op_id, mailbox, &uid) || was_noted(turn, in->also_id, mailbox, &uid))
		return uid;
	return 0;
}

static bool is_uid_of_message(uint32_t uid)
{
	return uid != 0 && uid != UID_OF_REJECTED && uid != UID_OF_FILTERED;
}

struct bytes append_twin_id(struct bytes op_id, uint8_t to[static OP_ID_MAX])
{
	memcpy(to, op_id.p, op_id.n);
	to[0] ^= UINT8_MAX;
	return bytes_make(to, op_id.n);
}

/* Sets *UID_R only if it is true. */
static bool was_stored_as_twin(struct store_turn *turn, const struct intent_append *in, mailbox_id_t mailbox,
                               uint32_t *uid_r)
{
	uint8_t twin[OP_ID_MAX];
	uint32_t uid;

	if (in->op_id.n == 0 || !was_noted(turn, append_twin_id(in->op_id, twin), mailbox, &uid))
		return false;
	if (!is_uid_of_message(uid))
		return false;
	*uid_r = uid;
	return true;
}

bool repetition_was_stored(struct store_turn *turn, const struct intent_append *in, mailbox_id_t mailbox,
                           uint32_t *uid_r)
{
	*uid_r = noted_uid(turn, in, mailbox);
	return is_uid_of_message(*uid_r) || was_stored_as_twin(turn, in, mailbox, uid_r);
}

/* The keys that scripts choose have no '/'. */
static struct bytes key_of_route(const struct intent_append *in, struct bytes route, struct arena *a)
{
	return bytes_of(arena_printf(a, "%016" PRIx64 "/%016" PRIx64, entry_hash(in->op_id), entry_hash(route)));
}

static bool remembers_route(struct store_turn *turn, const struct intent_append *in, struct bytes inbox,
                            struct bytes route)
{
	struct arena a = { 0 };
	const struct attribute of = { .user = BYTES_LIT(MEMORY_USER), .name = key_of_route(in, route, &a) };
	struct bytes until;
	mailbox_id_t id;
	const bool remembers = index_name(turn->txn, inbox, &id) == KV_OK &&
	                       index_attribute(turn->txn, id, &of, &until) == KV_OK;

	arena_fini(&a);
	return remembers;
}

/* On a quiet server, the note of a delivery stays for longer than the memories that were written with it. */
static bool may_have_lost_memories(struct store_turn *turn, const struct intent_append *in, mailbox_id_t mailbox)
{
	const int64_t noted = index_delivery_time(turn->txn, mailbox, in->op_id);

	return noted != 0 && noted + DELIVERY_KEEP_S <= clock_wall_s();
}

bool repetition_was_served(struct store_turn *turn, const struct intent_append *in, struct append_target *t,
                           mailbox_id_t mailbox)
{
	const struct append_decision *d = t->decision;
	const struct bytes inbox = d != NULL ? d->inbox : t->inbox;
	const uint32_t uid = noted_uid(turn, in, mailbox);
	const bool was_stored = is_uid_of_message(uid);

	t->uid = uid;
	if (d == NULL && !was_stored && was_stored_as_twin(turn, in, mailbox, &t->uid))
		return true;
	if (t->uid == 0 || t->uid == UID_OF_REJECTED)
		return false;
	if (t->route.n == 0 || (was_stored && d == NULL))
		return true;
	if (remembers_route(turn, in, inbox, t->route))
		return true;
	if (d != NULL && d->keeps_elsewhere)
		return false;
	/* Users who forward to each other without a copy would otherwise lose the message. */
	if (t->is_redirected && !was_stored)
		return false;
	if (was_stored && !d->reads_recipient)
		return true;
	if (!was_stored && may_have_lost_memories(turn, in, mailbox))
		return false;
	return !remembers_route(turn, in, inbox, ANY_ROUTE);
}

static void add_route_memories(const struct intent_append *in, const struct append_target *t, bool is_first,
                               int64_t now, struct arena *a, struct append_decision *d)
{
	const int64_t until = now + DELIVERY_KEEP_S;
	struct append_memory *all;
	size_t count = d->memory_count;

	if (in->op_id.n == 0 || t->route.n == 0)
		return;
	all = arena_array(a, count + REPETITION_MAX_MEMORIES, sizeof(*all));
	if (count > 0)
		memcpy(all, d->memories, count * sizeof(*all));
	all[count++] = (struct append_memory){ .key = key_of_route(in, t->route, a), .until = until };
	if (is_first)
		all[count++] = (struct append_memory){ .key = key_of_route(in, ANY_ROUTE, a), .until = until };
	d->memories = all;
	d->memory_count = count;
}

struct append_decision repetition_remember(const struct intent_append *in, const struct append_target *t, int64_t now,
                                           struct arena *a)
{
	struct append_decision d = *t->decision;
	const bool is_first = t->uid == 0 || t->uid == UID_OF_REJECTED;

	if (!is_first || d.reads_recipient || d.keeps_elsewhere || t->is_redirected)
		add_route_memories(in, t, is_first, now, a, &d);
	return d;
}

/* A redirected message is not the first one of its id. */
struct append_decision repetition_remember_failure(const struct intent_append *in, const struct append_target *t,
                                                   int64_t now, struct arena *a)
{
	struct append_decision d = { .inbox = t->inbox };

	add_route_memories(in, t, !t->is_redirected, now, a, &d);
	return d;
}
