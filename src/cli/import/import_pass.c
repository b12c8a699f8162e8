/* import_pass.c - one folder: read its ledger, look at both sides, copy what is new, apply changes of flags, remove
 * what the source has expunged, and write the ledger. Each step can be done twice without harm. */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "import_files.h"

static bool is_uncopied(const struct source_message *m)
{
	return m->flags != NULL && m->old_flags == NULL;
}

static bool has_changed_at_source(const struct source_message *m)
{
	return m->old_flags != NULL && m->flags != m->old_flags;
}

static bool is_removed_here(const struct source_message *m)
{
	return m->old_flags != NULL && m->here == 0;
}

static bool has_gmail_id(const struct source_message *m)
{
	return m->gmail_id != 0;
}

static int compare_message_uids(const void *a, const void *b)
{
	uint32_t x = (*(struct source_message *const *)a)->uid, y = (*(struct source_message *const *)b)->uid;

	return (x > y) - (x < y);
}

bool import_pass_is_at_source(const struct source_message *m)
{
	return m->flags != NULL;
}

size_t import_pass_pick(struct import_pass *p, message_test_fn *test, struct source_message ***picked_r)
{
	struct source_message **picked = *picked_r = arena_array(&p->arena, p->messages.n + 1, sizeof(*picked));
	struct map_iter it = { 0 };
	struct bytes key;
	size_t count = 0;

	for (void *m; map_next(&p->messages, &it, &key, &m);) {
		if (test(m))
			picked[count++] = m;
	}
	qsort(picked, count, sizeof(*picked), compare_message_uids);
	return count;
}

/* Do to UIDS what the source has done to M. */
static bool change_like(struct import_pass *p, struct bytes uids, const struct source_message *m)
{
	if (m->flags != NULL)
		return import_target_change_flags(p, uids, m->old_flags, m->flags);
	if (!import_target_change_flags(p, uids, "", "\\Deleted"))
		return false;
	import_link_begin(&p->user->own, "UID EXPUNGE %.*s", BYTES_FMT(uids));
	return import_link_run(&p->user->own, NULL, NULL, &p->user->why);
}

/* All of RUN have changed in the same way. */
static bool change_run(struct import_pass *p, struct source_message **run, size_t count)
{
	struct buffer uids = { 0 };
	size_t changed = 0;
	bool is_gone = run[0]->flags == NULL, ok;

	for (size_t i = 0; i < count; i++) {
		if (is_gone && (!run[i]->is_ours || import_keeps(p->user)))
			p->spare_count += run[i]->here != 0;
		else if (run[i]->here != 0 && (!p->user->is_switched || p->folder->is_new))
			buffer_addf(&uids, "%s%u", changed++ == 0 ? "" : ",", run[i]->here);
	}
	ok = changed == 0 || change_like(p, buffer_bytes(&uids), run[0]);
	buffer_fini(&uids);
	for (size_t i = 0; ok && i < count; i++)
		run[i]->old_flags = run[i]->flags;
	import_count(p->user, is_gone ? IMPORT_REMOVED : IMPORT_REFLAGGED, ok ? changed : 0);
	return ok;
}

static bool apply_source_changes(struct import_pass *p)
{
	struct source_message **m;
	size_t count = import_pass_pick(p, has_changed_at_source, &m);

	p->is_changed |= count > 0;
	for (size_t at = 0, end = 0; at < count; at = end) {
		while (end < count && end - at < IMPORT_AT_A_TIME && m[end]->flags == m[at]->flags &&
		       m[end]->old_flags == m[at]->old_flags)
			end++;
		if (change_run(p, m + at, end - at))
			continue;
		if (!import_link_said(&p->user->own, "LIMIT"))
			return false;
		import_problem(p->user, p->folder);
	}
	return true;
}

/* The source's UIDs mean nothing any more. Messages are found again by content, and none is removed. */
static void start_new_validity(struct import_pass *p)
{
	struct map_iter it = { 0 };
	struct bytes key;

	import_note(p->user, p->folder, "UIDVALIDITY has changed at the source: messages are compared by content");
	for (void *m; p->target.validity == p->old_target_validity && map_next(&p->messages, &it, &key, &m);)
		(void)map_put_u64(&p->former, ((struct source_message *)m)->here, m);
	map_fini(&p->messages);
	p->old_modseq = 0;
	p->user->is_reset |= p->folder->kind == IMPORT_INBOX;
}

/* Clients of the source need its UIDVALIDITY more than those of a folder that has only had a test message. */
static bool may_get_source_uids(const struct import_pass *p)
{
	if (p->old_target_validity != 0 || p->folder->kind > IMPORT_FOLDER)
		return false;
	/* The user may have deleted the folder. */
	if (p->first_new_uid != 0 && !p->folder->is_here)
		return false;
	return p->target.next_uid <= 1 || (p->target.next_uid <= IMPORT_FEW_MESSAGES + 1 && !p->lacks_uids &&
	                                   p->target.validity != p->source.validity && !p->user->is_switched);
}

/* Forget how the ledger's messages were copied where they have changed here, so that the source decides again. */
static void disregard_changes_here(struct import_pass *p)
{
	MAP_EACH (entry, &p->messages) {
		struct source_message *m = entry.value;

		if (m->old_flags == NULL || m->flags == NULL)
			continue;
		if (m->here == 0 && (m->key == NULL || !p->files->is_partial))
			m->old_flags = NULL;
		else if (m->here != 0)
			m->old_flags = import_flags_equal(m->flags_here, m->flags) ? m->flags : m->flags_here;
		p->is_changed = true;
	}
}

/* *LAST_OWN_UID_R is the last UID that the folder had used here, if it has just got the source's UIDVALIDITY. */
static bool open_both_sides(struct import_pass *p, uint32_t *last_own_uid_r)
{
	struct import_user *u = p->user;

	if (!import_ledger_load(p) || !u->job->source->examine(p) || !import_target_examine(p))
		return false;
	if (p->folder->kind == IMPORT_INBOX && !import_rename_check_kept(u, p->folder->is_here))
		return false;
	if (p->folder->kind == IMPORT_INBOX && p->old_validity != 0 && p->target.validity != p->old_target_validity &&
	    !(u->is_shared && u->is_switched)) {
		/* The user was deleted here, so the import starts over. A switched share may have been renamed. */
		map_fini(&p->messages);
		p->old_modseq = p->old_validity = p->old_target_validity = 0;
		if (!import_state_forget(u))
			return false;
	}
	if (!import_returns_begin(p))
		return false;
	if (p->old_validity != 0 && p->old_validity != p->source.validity)
		start_new_validity(p);
	p->is_changed = p->old_validity != p->source.validity;
	p->folder->exists = p->source.exists;
	if (may_get_source_uids(p)) {
		*last_own_uid_r = p->target.next_uid > 0 ? p->target.next_uid - 1 : 0;
		if (!import_target_create(p))
			return false;
	}
	if (p->folder->kind == IMPORT_INBOX && !import_rename_remember(u))
		return false;
	if (!import_target_list(p))
		return false;
	/* This saves the ledger, which the listing has cleared of the deleted folder's UIDs. */
	if (import_mirrors(u) && !p->folder->is_here && p->folder->kind <= IMPORT_FOLDER && !import_target_create(p))
		return false;
	if (!u->job->source->scan(p))
		return false;
	import_removals_postpone(p);
	if (import_mirrors(u))
		disregard_changes_here(p);
	return import_push_gap(p);
}

static bool copy_new_messages(struct import_pass *p)
{
	struct import_user *u = p->user;
	struct source_message **labelled = NULL, **wanted;
	size_t labelled_count = u->has_views ? import_pass_pick(p, has_gmail_id, &labelled) : 0, count, late = 0;
	bool ok;

	for (size_t i = 0; p->folder->kind > IMPORT_FOLDER && i < labelled_count; i++) {
		if (map_get_u64(&u->filed, labelled[i]->gmail_id) != NULL)
			labelled[i]->flags = NULL;
	}
	count = import_pass_pick(p, is_uncopied, &wanted);
	p->is_changed |= count > 0;
	/* Those whose UIDs are used up here come last, so that the others can keep theirs. */
	while (p->source.validity == p->target.validity &&
	       (p->spare_count == 0 || p->target.next_uid <= IMPORT_FEW_MESSAGES + 1) && late < count &&
	       wanted[late]->uid < p->target.next_uid)
		late++;
	ok = count == 0 ||
	     (import_ledger_save(p) && import_copy(p, wanted + late, count - late) && import_copy(p, wanted, late));
	for (size_t i = 0; i < labelled_count; i++) {
		if (labelled[i]->old_flags != NULL)
			(void)map_put_u64(&u->filed, labelled[i]->gmail_id, u);
	}
	return ok;
}

static void take_filed_id(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_user *u = arg;

	(void)number;
	(void)map_put(&u->filed, imap_value_text(imap_value_first(imap_value_get(word->next, "EMAILID"))), u);
}

/* Without Gmail's ids, views are compared with the folders by content. */
static bool note_filed(struct import_pass *p)
{
	if (!p->user->has_views || p->folder->lost > 0 || import_offers(p->user, "X-GM-EXT-1"))
		return true;
	return import_target_examine(p) && import_target_fetch(p, "EMAILID", take_filed_id, p->user);
}

static void note_differences(struct import_pass *p, uint64_t renumbered)
{
	struct source_message **removed;
	size_t count = import_pass_pick(p, is_removed_here, &removed);

	if (renumbered > 0)
		import_note(p->user, p->folder, "messages with new UIDs: %" PRIu64, renumbered);
	if (p->spare_count > 0)
		import_note(p->user, p->folder, "messages that are only here: %zu", p->spare_count);
	if (count > 0)
		import_note(p->user, p->folder,
		            "messages that were moved or removed here, and are not copied again: %zu", count);
	if (p->has_excess_keywords)
		import_note(p->user, p->folder, "keywords are left out: malformed, or more than a folder can have");
}

void import_pass_end(struct import_pass *p)
{
	map_fini(&p->messages);
	map_fini(&p->former);
	map_fini(&p->spares);
	map_fini(&p->vanished);
	map_fini(&p->flag_sets);
	map_fini(&p->keywords);
	arena_fini(&p->arena);
}

bool import_pass_run(struct import_user *u, struct import_folder *f)
{
	struct import_pass p = { .user = u, .folder = f };
	uint64_t problems = u->counts[IMPORT_PROBLEMS], renumbered = u->counts[IMPORT_RENUMBERED];
	uint32_t last_own_uid = 0;
	bool ok = open_both_sides(&p, &last_own_uid) && copy_new_messages(&p) && import_push_counters(&p) &&
	          apply_source_changes(&p) && import_clashes_end(&p, last_own_uid) && note_filed(&p);

	ok = ok && import_returns_end(&p, problems == u->counts[IMPORT_PROBLEMS]);
	if (ok) {
		/* What was left out has to be listed again. */
		uint64_t modseq = problems == u->counts[IMPORT_PROBLEMS] && f->kind <= IMPORT_FOLDER ? p.source.modseq
		                                                                                     : 0;

		p.is_changed |= modseq != p.old_modseq;
		p.old_modseq = modseq;
		ok = !p.is_changed || import_ledger_save(&p);
		u->has_own_mail |= f->kind == IMPORT_INBOX && p.spare_count > 0;
		note_differences(&p, u->counts[IMPORT_RENUMBERED] - renumbered);
	}
	if (ok && f->kind == IMPORT_INBOX && !u->is_shared && u->job->pop3.address != NULL)
		ok = import_uidls(&p) || fault_context(&u->why, "POP3");
	if (ok && f->kind == IMPORT_INBOX && p.has_uidls)
		ok = import_uidls_of_files(&p);
	import_pass_end(&p);
	return ok;
}

/* Only a folder that the import has made. */
static bool delete_if_empty(struct import_pass *p)
{
	struct import_user *u = p->user;

	if (!import_target_examine(p))
		return false;
	if (p->target.exists > 0 || p->target.validity != p->old_validity)
		return true;
	import_link_begin(&u->own, "UNSELECT");
	if (!import_link_run(&u->own, NULL, NULL, &u->why))
		return false;
	import_link_begin(&u->own, "DELETE");
	import_link_add(&u->own, bytes_of(p->folder->target));
	p->folder->is_here = !import_link_run(&u->own, NULL, NULL, &u->why);
	return u->own.asker != NULL;
}

bool import_pass_retire(struct import_user *u, struct import_folder *f)
{
	struct import_pass p = { .user = u, .folder = f };
	bool ok = import_ledger_load(&p) && import_target_examine(&p);

	if (ok && f->is_here) {
		import_mark_gone(&p);
		if (!import_keeps(u) && !u->is_reset)
			ok = import_target_list(&p) && apply_source_changes(&p) && delete_if_empty(&p);
		import_note(u, f, "is gone at the source, and %s here", f->is_here ? "stays" : "is deleted");
	}
	if (ok)
		(void)unlink(p.ledger);
	import_pass_end(&p);
	return ok;
}
