/* ledger_follow.c - compares a ledger with the mailboxes of its tree.
 *
 * A round changes copies immediately. Copies are added and removed, and modseqs are noted, only by a round that has
 * seen all mailboxes in one view. So a message that was moved never appears destroyed, and an incomplete round can be
 * repeated.
 */
#include <stdlib.h>

#include "collection_rights.h"
#include "imap_flags.h"
#include "keyword_limits.h"
#include "ledger_private.h"
#include "view_others.h"

#define MESSAGES_PER_ROUND 20000
#define MAX_KEYWORD_TEXT (64u << 20) /* of all distinct sets */

struct follow_round {
	struct ledger_content *c;
	const struct mail_user *user;
	struct store_view *view;
	uint64_t visit;
	uint32_t topics_until;
	size_t budget;                /* of new messages */
	struct ledger_pairs removals; /* folder, UID */
	struct followed_folder {
		uint32_t folder;
		modseq_t modseq;
		bool shares_seen;
	} * followed;
	size_t followed_count;
	struct fault *unreadable;
	struct mail_error *error;

	/* Of the current mailbox. */
	struct mailbox mailbox;
	uint32_t folder;
	bool is_incomplete;
	size_t additions;
	struct message last; /* whose keywords are LAST_KEYWORDS; UID 0: none */
	uint32_t last_keywords;
};

static void note_removal(struct follow_round *r, uint32_t uid)
{
	if (ledger_copy_at(r->c, r->folder, uid) != 0)
		ledger_add_pair(&r->removals, r->folder, uid);
}

static void follow_message(struct follow_round *r, const struct message *m)
{
	struct ledger_content *c = r->c;
	const struct ledger_copy known = *ledger_copy(&c->l, ledger_copy_at(c, r->folder, m->uid));
	const uint32_t email = known.email;

	if ((m->flags & IMAP_FLAG_DELETED) != 0) {
		note_removal(r, m->uid);
		return;
	}
	if (r->last.uid == 0 || r->last.flags != m->flags || r->last.keywords != m->keywords) {
		r->last = *m;
		r->last_keywords = ledger_log_keywords(c, r->view, &r->mailbox, m);
	}
	if (email == 0 ||
	    (r->topics_until != UINT32_MAX && ledger_email(&c->l, email)->stamp.created > r->topics_until)) {
		const struct ledger_copy copy = {
			.folder = r->folder, .uid = m->uid, .keywords = r->last_keywords, .email = email
		};

		r->is_incomplete |= !ledger_add_to_batch(c, r->view, m, copy, &r->budget, r->unreadable);
		r->additions += email == 0;
	}
	if (email != 0 && c->sets[known.keywords].logged != r->last_keywords)
		ledger_emit(c,
		            (struct ledger_op){ LEDGER_OP_COPY, .n = { r->folder, m->uid, email, r->last_keywords } });
}

static bool round_continues(const struct follow_round *r)
{
	return r->budget > 0 && r->c->set_bytes <= MAX_KEYWORD_TEXT && !r->c->l.pages.is_lost;
}

static enum store_result follow_changes(struct follow_round *r)
{
	enum store_result result = STORE_OK;
	struct view_changes it;
	struct view_change change;
	struct message m;

	store_view_changes(r->view, r->mailbox.id, r->c->l.folders[r->folder].modseq, &it);
	while (result == STORE_OK && round_continues(r) && view_changes_next(&it, &change)) {
		if (change.is_gone)
			note_removal(r, change.uid);
		else if ((result = store_view_message(r->view, r->mailbox.id, change.uid, &m, NULL)) == STORE_OK)
			follow_message(r, &m);
	}
	view_changes_end(&it);
	return result == STORE_OK ? it.result : result;
}

static enum store_result follow_all_messages(struct follow_round *r)
{
	struct ledger_pairs known = { 0 };
	struct view_messages it;
	struct message m;
	size_t i = 0;

	ledger_tree_list(r->c, LEDGER_UIDS + r->folder, &known);
	store_view_messages(r->view, r->mailbox.id, 1, &it);
	while (round_continues(r) && view_messages_next(&it, &m)) {
		for (; i < known.count && known.at[i].key < m.uid; i++)
			note_removal(r, known.at[i].key);
		follow_message(r, &m);
		i += i < known.count && known.at[i].key == m.uid;
	}
	view_messages_end(&it);
	for (; i < known.count; i++)
		note_removal(r, known.at[i].key);
	free(known.at);
	return it.result;
}

/* Find or add the folder of the current mailbox, and refresh what is not logged. */
static void enter_folder(struct follow_round *r)
{
	const struct mailbox *m = &r->mailbox;
	struct ledger *l = &r->c->l;
	struct buffer id = { 0 };
	struct ledger_folder *f;

	mail_mailbox_id(r->user->server, m, &id);
	r->folder = ledger_find_folder(l, buffer_bytes(&id));
	if (r->folder == 0 || l->folders[r->folder].uidvalidity != m->uidvalidity) {
		r->folder = l->folder_count;
		ledger_emit(r->c,
		            (struct ledger_op){ LEDGER_OP_FOLDER, { r->folder, m->uidvalidity }, buffer_bytes(&id) });
	}
	buffer_fini(&id);
	f = &l->folders[r->folder];
	f->visit = r->visit;
	f->handle = mail_handle_of(r->user, m);
	if (f->name == NULL || !bytes_equal_str(m->name, f->name)) {
		free(f->name);
		f->name = bytes_to_str(m->name);
	}
	r->last.uid = 0;
	r->is_incomplete = false;
	r->additions = 0;
}

static bool follow_folder(struct follow_round *r)
{
	const struct mailbox *m = &r->mailbox;
	const size_t removals = r->removals.count;
	const struct ledger_folder *f;
	enum store_result result = STORE_OK;
	bool shares_seen, can_follow;

	enter_folder(r);
	f = &r->c->l.folders[r->folder];
	shares_seen = f->handle.reader.n > 0 && store_view_shares_seen(r->view, m->id);
	can_follow = f->shares_seen == shares_seen && r->topics_until == UINT32_MAX;
	if (can_follow && f->modseq == m->highestmodseq)
		return true;
	can_follow = can_follow && f->modseq != 0 && f->modseq < m->highestmodseq;
	if (can_follow)
		result = follow_changes(r);
	/* The count also reveals messages that have come or gone without a modseq. */
	if (result == STORE_OK && round_continues(r) &&
	    (!can_follow || f->copies + r->additions - (r->removals.count - removals) != m->exists - m->deleted)) {
		r->removals.count = removals;
		result = follow_all_messages(r);
	}
	if (!r->is_incomplete) {
		r->followed = ledger_grow(r->followed, r->followed_count, sizeof(*r->followed));
		r->followed[r->followed_count++] = (struct followed_folder){ r->folder, m->highestmodseq, shares_seen };
	}
	return mail_store_succeeded(result == STORE_OK ? STORE_OK : STORE_FAILED, r->error);
}

/* A guest who can read only an address book needs a ledger for its states. */
static bool note_address_book(struct follow_round *r, bool *is_visible)
{
	const struct names *n = &r->user->names;
	const struct mailbox *m = &r->mailbox;

	if (collection_rights_depend_on_groups(n, m->name, m->acl) && !mail_knows_groups(r->user))
		return mail_fail(r->error, MAIL_GROUPS_UNKNOWN, "the user's groups are not known yet");
	*is_visible = access_grants(MAY_LIST_AND_READ, collection_rights(n, m->name, m->acl));
	return true;
}

/* *IS_VISIBLE is set if the user may know of it. */
static bool follow_mailbox(struct follow_round *r, mailbox_id_t id, bool *is_visible)
{
	const struct mailbox *m = &r->mailbox;
	acl_rights_t rights;

	if (store_view_mailbox_by_id(r->view, id, &r->mailbox, NULL) != STORE_OK)
		return mail_store_succeeded(STORE_FAILED, r->error);
	if (!mailbox_is_mail(m->acl))
		return *is_visible || mailbox_type_of(m->acl) != MAILBOX_ADDRESSBOOK ||
		       note_address_book(r, is_visible);
	if (mail_check(r->user, MAY_LIST_AND_READ, m->name, m->acl, &rights, r->error)) {
		*is_visible = true;
		return follow_folder(r);
	}
	*is_visible |= access_grants(MAY_LIST, rights) || names_is_owner(&r->user->names, m->name, r->user->names.user);
	return r->error->code != MAIL_GROUPS_UNKNOWN;
}

static bool follow_tree(struct follow_round *r, struct bytes root)
{
	struct buffer below = { 0 };
	struct view_names it;
	struct bytes name;
	struct fault why;
	mailbox_id_t id;
	bool is_visible = false;
	const enum store_result found = store_view_mailbox(r->view, root, &r->mailbox, &why);
	bool ok = found == STORE_OK ? follow_mailbox(r, r->mailbox.id, &is_visible)
	                            : found == STORE_NO_MAILBOX || mail_fail_with(r->error, &why);

	buffer_add(&below, root);
	buffer_add_u8(&below, '.');
	store_view_names(r->view, buffer_bytes(&below), &it);
	while (ok && round_continues(r) && view_names_next(&it, &name, &id))
		ok = follow_mailbox(r, id, &is_visible);
	view_names_end(&it);
	buffer_fini(&below);
	return ok && mail_store_succeeded(it.result, r->error) &&
	       (is_visible || mail_store_succeeded(STORE_NO_MAILBOX, r->error));
}

static void remove_ledger_folder(struct ledger_content *c, uint32_t folder)
{
	struct ledger_pairs copies = { 0 };

	ledger_tree_list(c, LEDGER_UIDS + folder, &copies);
	while (copies.count > 0)
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_COPY, .n = { folder, copies.at[--copies.count].key } });
	ledger_emit(c, (struct ledger_op){ LEDGER_OP_FOLDER, .n = { folder } });
	free(copies.at);
}

static void finish_follow_round(struct follow_round *r)
{
	struct ledger_content *c = r->c;

	ledger_log_batch(c);
	for (size_t i = 0; i < r->removals.count; i++)
		ledger_emit(c, (struct ledger_op){ LEDGER_OP_COPY,
		                                   .n = { r->removals.at[i].key, r->removals.at[i].value } });
	for (size_t i = 0; i < r->followed_count; i++) {
		const struct followed_folder *done = &r->followed[i];
		const struct ledger_folder *f = &c->l.folders[done->folder];

		ledger_emit(c, (struct ledger_op){ LEDGER_OP_FOLDER,
		                                   { done->folder, f->uidvalidity, done->modseq, done->shares_seen },
		                                   bytes_of(f->id) });
	}
	for (uint32_t i = 1; i < c->l.folder_count; i++) {
		if (c->l.folders[i].id != NULL && c->l.folders[i].visit != r->visit)
			remove_ledger_folder(c, i);
	}
}

enum ledger_progress ledger_follow(struct ledger_content *c, const struct mail_user *u, struct store_view *v,
                                   struct bytes root, struct fault *unreadable_r, struct mail_error *e)
{
	struct follow_round r = { .c = c,
		                  .user = u,
		                  .view = v,
		                  .visit = ++c->mark,
		                  .topics_until = ledger_topics_until(c),
		                  .budget = MESSAGES_PER_ROUND,
		                  .unreadable = unreadable_r,
		                  .error = e };
	const bool ok = follow_tree(&r, root) && ledger_is_intact(&c->l, e) &&
	                (c->set_bytes <= MAX_KEYWORD_TEXT ||
	                 mail_fail_limit(e, &(struct limit_hit){ keyword_limit_reason(KEYWORD_LIMIT_OF_ACCOUNT), NULL,
	                                                         MAX_KEYWORD_TEXT }));

	if (ok && r.budget > 0)
		finish_follow_round(&r);
	else if (ok)
		ledger_postpone_batch(c);
	else
		ledger_drop_batch(c);
	ledger_settle(c, true);
	if (ok && r.budget > 0)
		ledger_note_topics(c);
	free(r.removals.at);
	free(r.followed);
	return !ok ? LEDGER_FAILED : r.budget > 0 ? LEDGER_FOLLOWED : LEDGER_HAS_MORE;
}
