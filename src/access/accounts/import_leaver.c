/* import_leaver.c - the log of changes names the deleted accounts, and their tombstones tell of an import. */
#include "import_leaver.h"

#include <string.h>

#include "change.h"
#include "import_record.h"

struct leaver_search {
	struct registry_txn *t;
	const char *holder_id;
	enum leaver_doubt doubt;
	uint64_t deletion;
	bool was_switched;
};

static bool note_leaver(void *arg, const struct change *c)
{
	struct leaver_search *s = arg;
	struct account a;

	if (c->kind != CHANGE_DELETE || c->account[0] == '\0' || strcmp(c->account, s->holder_id) == 0)
		return true;
	if (!account_by_id(s->t, bytes_of(c->account), &a))
		return true;
	/* A later user of the name who was never imported must not hide the leaver. */
	if (import_record_has_trace(&a) || (s->doubt == LEAVER_ANY && s->deletion == 0)) {
		s->deletion = c->number;
		s->was_switched = import_record_has_switch(&a);
	}
	return true;
}

static bool note_holder_rename(void *is_renamed, const struct change *c)
{
	*(bool *)is_renamed |= c->kind == CHANGE_RENAME;
	return true;
}

struct import_leaver import_leaver_find(struct registry_txn *t, struct bytes inbox, const struct account *holder,
                                        enum leaver_doubt doubt)
{
	struct leaver_search s = { .t = t, .holder_id = holder != NULL ? holder->id : "", .doubt = doubt };
	const uint64_t accepted = holder != NULL ? import_record_accepted_deletion(holder) : 0;
	struct import_leaver found = { .verdict = LEAVER_NONE };

	change_each_of_mailbox(t, inbox, 0, note_leaver, &s);
	if (s.deletion == 0 && accepted == 0 && doubt != LEAVER_TRACED) {
		s.deletion = change_last_forgotten_of(t, inbox);
		s.was_switched = true;
	}
	if (s.deletion == 0 || s.deletion == accepted)
		return found;
	found.deletion = s.deletion;
	if (holder == NULL) {
		found.verdict = s.was_switched ? LEAVER_GONE : LEAVER_FRESH_START;
		return found;
	}
	found.verdict = LEAVER_SUCCEEDED;
	change_each_of_account(t, bytes_of(holder->id), 0, note_holder_rename, &found.is_holder_renamed);
	return found;
}
