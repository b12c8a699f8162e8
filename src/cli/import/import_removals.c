/* import_removals.c - decides whether to believe an IMAP source that has lost all the mail of a folder.
 *
 * The user may have emptied that folder. But the operator may also have emptied the old server without switching the
 * user, or the server may be broken. A refusal is recorded in the table "emptied" with the folder's highest UID,
 * because mail that arrives at the source later proves nothing. */
#include <stdlib.h>

#include "import_private.h"

#include "special_use.h"

#define USUALLY_EMPTIED (SPECIAL_USE_DRAFTS | SPECIAL_USE_JUNK | SPECIAL_USE_TRASH)

static bool guards_removals(const struct import_user *u)
{
	return !u->job->source->has_keys && !import_keeps(u) && !import_mirrors(u);
}

static bool is_view(const struct import_folder *f)
{
	return f->kind == IMPORT_ALL_VIEW || f->kind == IMPORT_OTHER_VIEW;
}

void import_removals_note_arrival(struct import_user *u, const char *id)
{
	if (guards_removals(u) && !u->folders[0].is_new)
		(void)map_put(&u->arrived, bytes_of(id), u);
}

void import_removals_postpone(struct import_pass *p)
{
	struct import_user *u = p->user;
	struct import_folder *f = p->folder;
	const char *mark = map_get(&u->emptied, bytes_of(f->source));
	const uint32_t last_old_uid = mark != NULL ? (uint32_t)strtoul(mark, NULL, 10) : UINT32_MAX;
	bool has_old_mail = false;

	f->lost = 0;
	f->next_uid_here = p->target.next_uid;
	if (!guards_removals(u) || f->may_be_emptied)
		return;
	MAP_EACH (entry, &p->messages) {
		const struct source_message *m = entry.value;

		has_old_mail |= m->old_flags != NULL && m->flags != NULL && m->uid <= last_old_uid;
		if (m->flags == NULL && m->is_ours && m->here != 0) {
			f->lost++;
			f->last_lost_uid = m->uid > f->last_lost_uid ? m->uid : f->last_lost_uid;
		}
	}
	u->has_known_mail |= has_old_mail;
	if (has_old_mail)
		f->lost = 0;
	if (f->lost > 0)
		import_keep_unlisted(p);
	else
		(void)map_take(&u->emptied, bytes_of(f->source));
}

/* Add the folders of earlier runs that the source does not list, and that had mail, to GONE. */
static bool find_gone_folders(struct import_user *u, struct map *gone)
{
	struct map listed = { 0 };
	bool ok = true;

	for (size_t i = 0; i < u->folder_count; i++)
		(void)map_put(&listed, bytes_of(u->folders[i].source), u);
	MAP_EACH (entry, &u->internal_of) {
		struct import_pass p = { .user = u };

		if (!ok || u->is_reset || map_get(&listed, entry.key) != NULL)
			continue;
		p.folder = arena_zalloc(&u->arena, sizeof(*p.folder));
		p.folder->shown = p.folder->source = arena_str(&u->arena, entry.key);
		p.folder->target = import_names_external(u, entry.value, false);
		p.folder->last_lost_uid = p.folder->next_uid_here = UINT32_MAX;
		ok = import_ledger_load(&p);
		p.folder->lost = p.messages.n;
		if (p.folder->lost > 0)
			(void)map_put(gone, entry.key, p.folder);
		import_pass_end(&p);
	}
	map_fini(&listed);
	return ok;
}

struct moved_mail {
	const struct map *arrived;
	uint32_t next_uid; /* here, when the loss was found; later messages are new */
	size_t count;
};

static void count_moved_message(void *arg, uint64_t number, const struct imap_value *word)
{
	struct moved_mail *moved = arg;
	const struct bytes id = imap_value_text(imap_value_first(imap_value_get(word->next, "EMAILID")));

	(void)number;
	moved->count += map_get(moved->arrived, id) != NULL &&
	                imap_value_number(imap_value_get(word->next, "UID"), UINT32_MAX) < moved->next_uid;
}

/* Believe the loss if this run has copied at least half of F's messages again, to other folders or with other UIDs. */
static bool believe_if_moved(struct import_user *u, struct import_folder *f)
{
	struct import_pass p = { .user = u, .folder = f };
	struct moved_mail moved = { .arrived = &u->arrived, .next_uid = f->next_uid_here };
	const bool ok = import_target_examine(&p) && import_target_fetch(&p, "EMAILID", count_moved_message, &moved);

	f->may_be_emptied = ok && 2 * moved.count >= f->lost;
	import_pass_end(&p);
	return ok || fault_context(&u->why, "%s", f->shown);
}

struct loss_evidence {
	bool was_refused; /* for another folder, or in an earlier run */
	bool is_alive;    /* the source still has other mail of earlier runs */
};

/* Sets F's MAY_BE_EMPTIED. Mail that only Roost has received suggests that Roost already serves the user, and
 * users rarely delete a large folder without moving its mail to the trash. */
static bool judge_loss(struct import_user *u, struct import_folder *f, struct loss_evidence e)
{
	const bool is_credible = !e.was_refused && e.is_alive;

	if (import_choices_have(u->job, IMPORT_EMPTIED, f)) {
		(void)map_take(&u->emptied, bytes_of(f->source));
		f->may_be_emptied = true;
		return true;
	}
	f->may_be_emptied = is_credible && (f->uses & USUALLY_EMPTIED) != 0;
	if (!f->may_be_emptied && !e.was_refused && u->arrived.n > 0 && !believe_if_moved(u, f))
		return false;
	if (f->may_be_emptied || !is_credible || u->has_own_mail || f->lost > IMPORT_FEW_MESSAGES)
		return true;
	f->may_be_emptied = true;
	import_decision(u, f,
	                "the source has lost all %zu imported messages, and they are removed here: "
	                "if the user has not deleted them, `roost undelete` brings them back",
	                f->lost);
	return true;
}

static void refuse_loss(struct import_user *u, const struct import_folder *f)
{
	if (map_get(&u->emptied, bytes_of(f->source)) == NULL)
		(void)map_put(&u->emptied, bytes_of(f->source), arena_printf(&u->arena, "%u", f->last_lost_uid));
	(void)fault_set(
		&u->why, FAULT_CLIENT,
		"the source has lost all %zu imported messages, and they stay here: if the user has deleted them, "
		"import only that user with --emptied %s; if Roost already serves the user, use --switch --force",
		f->lost, import_choices_quote(&u->arena, f->shown));
	import_problem(u, f);
}

static bool decide_on_losses(struct import_user *u, const struct map *gone, bool is_for_views)
{
	const struct loss_evidence e = { .was_refused = u->emptied.n > 0,
		                         .is_alive = u->has_known_mail && (gone->n < 2 || u->folder_count > 1) };

	MAP_EACH (entry, gone) {
		struct import_folder *f = entry.value;

		if (!judge_loss(u, f, e))
			return false;
		if (!f->may_be_emptied)
			refuse_loss(u, f);
	}
	for (struct import_folder *f = u->folders; f < u->folders + u->folder_count; f++) {
		if (f->lost == 0 || is_view(f) != is_for_views)
			continue;
		if (!judge_loss(u, f, e))
			return false;
		if (!f->may_be_emptied)
			refuse_loss(u, f);
		else if (!u->job->source->open(u) || !import_pass_run(u, f))
			return fault_context(&u->why, "%s", f->shown);
	}
	return true;
}

bool import_removals_load(struct import_user *u)
{
	const bool ok = import_table_load(u, "emptied", &u->emptied);

	u->had_emptied = u->emptied.n > 0;
	if (!guards_removals(u))
		map_fini(&u->emptied);
	return ok;
}

bool import_removals_decide(struct import_user *u, bool is_for_views)
{
	struct map gone = { 0 };
	bool ok;

	if (u->is_checking || (is_for_views && !u->has_views))
		return true;
	ok = !guards_removals(u) ||
	     ((is_for_views || find_gone_folders(u, &gone)) && decide_on_losses(u, &gone, is_for_views));
	map_fini(&gone);
	return ok && ((!u->had_emptied && u->emptied.n == 0) || import_table_save(u, "emptied", &u->emptied));
}
