/* import_returns.c - keeps mail that a switched user has deleted or moved in Roost from being imported again.
 *
 * Normally the ledger knows such mail. After the loss of the state, or with a new UIDVALIDITY, it looks like mail that
 * has reached the source late. It is then held back until the operator gives --recopy. The table "unsure" records each
 * such folder, with the UID from which the source's mail is certainly new. */
#include <stdlib.h>

#include "import_private.h"

#define UNSURE_TABLE "unsure"
#define UNOPENED "0" /* the folder has not been examined since the loss */

bool import_returns_load(struct import_user *u)
{
	return import_table_load(u, UNSURE_TABLE, &u->unsure);
}

static void mark_unsure(struct import_user *u, const struct import_folder *f, const char *first_new_uid)
{
	(void)map_put(&u->unsure, bytes_of(f->source), arena_str(&u->arena, bytes_of(first_new_uid)));
}

/* P is the INBOX, and has no ledger. Another source of the same user, such as an archive, has none either. */
static bool was_imported_before(const struct import_pass *p)
{
	const struct import_user *u = p->user;

	if (p->folder->is_here && !p->lacks_uids && p->target.validity == p->source.validity)
		return u->is_switched || p->target.exists > 0;
	/* The account of a switched user needs a record only if it has another name at an IMAP source, or none. */
	return u->is_switched && !u->is_shared && !u->job->source->has_keys && !u->needs_record;
}

static bool note_missing_state(struct import_pass *p)
{
	struct import_user *u = p->user;
	const bool was_imported = was_imported_before(p);

	if (!was_imported || !u->is_switched) {
		u->lacks_state = was_imported || (u->is_switched && !u->is_shared && u->job->folder == NULL);
		return true;
	}
	for (size_t i = 0; i < u->folder_count; i++)
		mark_unsure(u, &u->folders[i], UNOPENED);
	return import_table_save(u, UNSURE_TABLE, &u->unsure);
}

/* The ledger is still that of the old UIDVALIDITY, and shows whether there is any mail that could return. */
static bool note_new_validity(struct import_pass *p)
{
	struct import_user *u = p->user;
	bool may_return = map_get(&u->unsure, bytes_of(p->folder->source)) != NULL;

	if (!import_target_list(p))
		return false;
	map_fini(&p->spares);
	p->spare_count = 0;
	MAP_EACH (entry, &p->messages)
		may_return |= ((const struct source_message *)entry.value)->here == 0;
	if (may_return)
		mark_unsure(u, p->folder, UNOPENED);
	return true;
}

bool import_returns_begin(struct import_pass *p)
{
	struct import_user *u = p->user;
	const char *mark;

	if (p->folder->kind == IMPORT_INBOX && p->old_validity == 0 && !note_missing_state(p))
		return false;
	if (!u->is_switched || u->job->recopies)
		return true;
	if (p->old_validity != 0 && p->old_validity != p->source.validity && !note_new_validity(p))
		return false;
	mark = map_get(&u->unsure, bytes_of(p->folder->source));
	if (mark == NULL)
		return true;
	p->first_new_uid = (uint32_t)strtoul(mark, NULL, 10);
	if (p->first_new_uid != 0)
		return true;
	/* Files have no UIDNEXT yet, and their numbers may change. */
	p->first_new_uid = p->source.next_uid != 0 ? p->source.next_uid : UINT32_MAX;
	mark_unsure(u, p->folder, arena_printf(&u->arena, "%u", p->first_new_uid));
	return import_table_save(u, UNSURE_TABLE, &u->unsure);
}

bool import_returns_hold(struct import_pass *p, const struct source_message *m)
{
	const bool may_be_deleted = m->uid < p->first_new_uid;

	p->held_count += may_be_deleted;
	return may_be_deleted;
}

bool import_returns_end(struct import_pass *p, bool has_read_all)
{
	struct import_user *u = p->user;

	if (p->held_count > 0) {
		(void)fault_set(
			&u->why, FAULT_CLIENT,
			"the user is switched, and may have deleted or moved messages that the state does not list, "
			"so they are not copied: %zu. Use the --state and the source's address of earlier runs, or "
			"give --recopy to copy them",
			p->held_count);
		import_problem(u, p->folder);
		return true;
	}
	if (!has_read_all || map_take(&u->unsure, bytes_of(p->folder->source)) == NULL)
		return true;
	return import_table_save(u, UNSURE_TABLE, &u->unsure);
}

void import_returns_report(const struct import_user *u)
{
	if (u->job->recopies || u->is_switched_back)
		return;
	if (u->lacks_state && u->counts[IMPORT_COPIED] > 0)
		import_decision(u, NULL,
		                "the state has no earlier run from this source; if there was one, "
		                "mail that was deleted or moved in Roost has been copied again");
}
