/* ops_user.c - the intent that renames or deletes what is stored under a user's name. */
#include "entry_row.h"
#include "index_seen.h"
#include "intent_row.h"
#include "turn_private.h"

static enum store_result run_user(struct store_turn *turn, struct intent *intent, struct arena *a,
                                  struct intent_answer *out)
{
	const struct intent_user *in = &intent->user;
	struct entry e = { .type = ENTRY_USER, .user.from = in->from, .user.to = in->to, .count = in->count };

	(void)out;
	if (store_format_level(turn->store) < STORE_LEVEL_USER)
		return STORE_CONFLICT;
	if (!entry_row(ENTRY_USER)->check(&e))
		return STORE_BAD;
	if (in->spares_reader && index_is_reader(turn->txn, in->to))
		return STORE_OK;
	e.user.mailboxes = arena_array(a, in->count, sizeof(*e.user.mailboxes));
	e.user.uids = arena_array(a, in->count, sizeof(*e.user.uids));
	for (size_t i = 0; i < in->count; i++) {
		e.user.mailboxes[i] = in->places[i].mailbox;
		e.user.uids[i] = in->places[i].uid;
	}
	return in->count == 0 && !index_is_reader(turn->txn, in->from) ? STORE_OK : turn_entry(turn, &e);
}

static uint64_t cost_of_user(const struct intent *in)
{
	return in->user.from.n + in->user.to.n + in->user.count * (8 + 4);
}

static void subjects_of_user(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_USER, in->user.from);
	subject_name(to, SUBJECT_USER, in->user.to);
	for (size_t i = 0; i < in->user.count; i++) {
		mailbox_id_t id = in->user.places[i].mailbox;

		if (id != 0)
			subject_id(to, &id);
	}
}

const struct intent_row intent_user = { INTENT_CHANGES,   cost_of_user, run_user, ROUTE_NAMED,
	                                subjects_of_user, NULL,         NULL };
