/* store_level.c - the format level: up to which one every member of the server reads what the journal may hold.
 *
 * Members are upgraded one after the other, and an older one refuses the journal from the first entry on that it does
 * not know. So what is new waits until the master has heard from all that they read it, and has journaled that: a LEVEL
 * entry. From then on it is so on every member, in every checkpoint and copy, whoever is master and whoever is away. */
#include "store_level.h"

#include "entry.h"
#include "index.h"
#include "store_core.h"

uint64_t store_format_level(const struct store *s)
{
	return atomic_load(&s->level.reached);
}

void store_level_note(struct store *s, const struct entry *e)
{
	if (e->type == ENTRY_LEVEL)
		s->level.next = e->level;
}

void store_level_reached(struct store *s)
{
	if (s->level.next != 0)
		atomic_store(&s->level.reached, s->level.next);
	s->level.next = 0;
}

uint64_t store_level_in_turn(const struct store *s)
{
	return s->level.next != 0 ? s->level.next : store_format_level(s);
}

bool store_level_read(struct store *s, struct kv_txn *t, struct fault *why)
{
	uint64_t level;

	if (index_meta(t, "level", &level) != KV_OK)
		return fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	if (level > STORE_FORMAT_LEVEL)
		return fault_set(why, FAULT_OPERATOR, "%s: " STORE_LEVEL_UNKNOWN, s->dir, (unsigned long long)level,
		                 STORE_FORMAT_LEVEL);
	atomic_store(&s->level.reached, level);
	return true;
}
