/* cmd_xresume.c - XRESUME "ticket" "saved": a client's session as another member had it, which is lost (ticket.h).
 *
 * Nothing is told of what has changed since: the command that follows tells it, where that may be. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "answer.h"
#include "base64.h"
#include "dispatch.h"
#include "imap_lex.h"
#include "move_gate.h"
#include "notify.h"
#include "number_list.h"
#include "selected_private.h"
#include "seqset.h"
#include "uid_block.h"
#include "view_find.h"

/* A short range can name billions of UIDs, and each takes memory. */
#define MAX_UNREPORTED_EXPUNGES 5000000

struct ticket {
	struct bytes id, name; /* the mailbox's; empty: it is known by its number */
	uint64_t mailbox, uidvalidity, how, last_uid, modseq, modseq_uid, count, sum, keywords;
	struct seqset gone;
	struct uid_range *recents; /* in the arena */
	size_t recent_count;
	struct bytes tags; /* of contexts: " a1 a2" */
};

/* NUMBER, of at most MAX, and the blank behind it. */
static bool take_number(struct cursor *c, uint64_t max, uint64_t *n_r)
{
	struct fault why;

	return imap_take_number(c, max, n_r, &why) && cursor_take(c, ' ');
}

/* "1:3,7", or "-": empty. */
static bool take_set(struct cursor *c, struct arena *a, struct seqset *set_r)
{
	struct fault why;

	*set_r = (struct seqset){ 0 };
	if (cursor_take(c, '-'))
		return true;
	if (!seqset_parse(c, a, TICKET_MOST, set_r, &why) || set_r->has_star || set_r->is_saved)
		return false;
	seqset_resolve(set_r, UINT32_MAX);
	return true;
}

/* "0:17,20:30", or "-". */
static bool take_recents(struct cursor *c, struct arena *a, struct ticket *t)
{
	uint64_t above, last;
	struct fault why;

	if (cursor_take(c, '-'))
		return true;
	t->recents = arena_array(a, cursor_left(c) / 4 + 1, sizeof(*t->recents));
	do {
		if (!imap_take_number(c, UINT32_MAX - 1, &above, &why) || !cursor_take(c, ':') ||
		    !imap_take_number(c, UINT32_MAX, &last, &why) || last < above)
			return false;
		t->recents[t->recent_count++] = (struct uid_range){ (uint32_t)above + 1, (uint32_t)last };
	} while (cursor_take(c, ','));
	return true;
}

/* "1 number ", or "2 id name ", the name in base64. */
static bool take_mailbox(struct cursor *c, struct arena *a, struct ticket *t)
{
	struct buffer name = { 0 };
	struct bytes word;
	struct fault why;
	bool ok;

	if (cursor_take_nocase(c, BYTES_LIT("1 ")))
		return take_number(c, UINT64_MAX, &t->mailbox);
	ok = cursor_take_nocase(c, BYTES_LIT("2 ")) && imap_take_atom(c, &t->id, &why) && cursor_take(c, ' ') &&
	     imap_take_atom(c, &word, &why) && base64_decode(&name, word) && cursor_take(c, ' ');
	t->name = arena_adopt(a, &name);
	return ok;
}

static bool read_ticket(struct bytes text, struct arena *a, struct ticket *t)
{
	struct cursor c = cursor_of(text);

	*t = (struct ticket){ 0 };
	if (!take_mailbox(&c, a, t) || !take_number(&c, UINT32_MAX, &t->uidvalidity) || !take_number(&c, 3, &t->how) ||
	    !take_number(&c, UINT32_MAX, &t->last_uid) || !take_number(&c, UINT64_MAX, &t->modseq) ||
	    !take_number(&c, UINT32_MAX, &t->modseq_uid) || !take_number(&c, UINT32_MAX, &t->count) ||
	    !take_number(&c, UINT64_MAX, &t->sum) || !take_number(&c, UINT32_MAX, &t->keywords) ||
	    !take_set(&c, a, &t->gone) || !cursor_take(&c, ' ') || !take_recents(&c, a, t))
		return false;
	t->tags = cursor_rest(&c);
	return t->tags.n == 0 || t->tags.p[0] == ' ';
}

/* The UIDs of T that are not there any more: those that were not told then, and those that were expunged since. False:
 * they cannot be read, or are too many. */
static bool find_gone(struct store_view *v, const struct ticket *t, struct number_list *gone)
{
	const uint64_t max = t->count < MAX_UNREPORTED_EXPUNGES ? t->count : MAX_UNREPORTED_EXPUNGES;

	for (size_t i = 0; i < t->gone.count; i++) {
		if (t->gone.ranges[i].last > t->last_uid ||
		    t->gone.ranges[i].last - t->gone.ranges[i].first >= max - gone->count)
			return false;
		for (uint64_t uid = t->gone.ranges[i].first; uid <= t->gone.ranges[i].last; uid++)
			number_list_add(gone, (uint32_t)uid);
	}
	return number_list_add_expunged(gone, v, t->mailbox, t->modseq + 1, (uint32_t)t->modseq_uid + 1, t->last_uid) ==
	               STORE_OK &&
	       gone->count <= t->count;
}

/* Give SELECTED, which has what is there now, the UID list of T. False: that cannot be found any more. */
static bool restore_uids(struct selected *selected, struct store_view *v, const struct ticket *t)
{
	size_t known = selected_position(selected, (uint32_t)t->last_uid + 1), from = 0, n = 0;
	struct number_list gone = { 0 };
	uint32_t *uids;

	if (t->last_uid > selected->last_uid || !find_gone(v, t, &gone) || known + gone.count != t->count) {
		free(gone.at);
		return false;
	}
	uids = must_realloc(NULL, t->count + 1, sizeof(*uids));
	selected->sum = 0;
	for (size_t g = 0; n < t->count; n++) {
		bool is_gone = g < gone.count && (from == known || gone.at[g] < selected->uids[from]);

		uids[n] = is_gone ? gone.at[g++] : selected->uids[from++];
		selected->sum += uid_sum_of(uids[n]);
	}
	free(gone.at);
	selected_set_uids(selected, uids, n, (uint32_t)t->last_uid);
	free(uids);
	return selected->sum == t->sum;
}

static void restore_rest(struct selected *selected, const struct ticket *t, const struct seqset *saved)
{
	selected->modseq = t->modseq;
	selected->modseq_uid = (uint32_t)t->modseq_uid;
	selected->before_gone = 1; /* the ticket does not say; too low costs a client time, too high an expunge */
	selected->keyword_stamp = (uint32_t)t->keywords;
	selected->hears_annotations = (t->how & 2) != 0;
	for (size_t i = 0; i < t->gone.count; i++) {
		for (uint64_t uid = t->gone.ranges[i].first; uid <= t->gone.ranges[i].last; uid++)
			selected_add_gone(selected, &(uint32_t){ (uint32_t)uid }, 1);
	}
	free(selected->recents);
	selected->recents = must_realloc(NULL, t->recent_count + 1, sizeof(*selected->recents));
	if (t->recent_count > 0)
		memcpy(selected->recents, t->recents, t->recent_count * sizeof(*t->recents));
	selected->recent_count = t->recent_count;
	if (saved->count > 0) {
		struct number_list found = { 0 };

		for (size_t i = 0; i < selected->count; i++) {
			if (seqset_has(saved, selected->uids[i]))
				number_list_add(&found, (uint32_t)i);
		}
		selected_save(selected, found.at, found.count);
		free(found.at);
		selected->saved_is_new = false;
	}
}

/* Their mailbox is there, but not what they had found so far (RFC 5267 section 4.3.2). */
static void end_contexts(struct session *s, struct bytes tags)
{
	struct buffer out = { 0 };

	while ((tags = bytes_from(tags, 1)).n > 0) {
		size_t n = bytes_find(tags, ' ');

		buffer_addf(&out, "* NO [NOUPDATE \"%.*s\"] the server has another master\r\n",
		            BYTES_FMT(bytes_sub(tags, 0, n)));
		tags = bytes_from(tags, n);
	}
	session_send(s, &out);
}

/* Any mailbox with the ticket's id: it has got another name since. The copy that a move has left has that id, too. */
static enum store_result search_mailbox(const struct session *s, struct store_view *v, const struct ticket *t,
                                        struct mailbox *m_r, struct fault *why)
{
	enum store_result result = STORE_NO_MAILBOX;
	struct arena a = { 0 };
	const struct found_mailboxes found = store_view_find_mailboxid(v, t->id, &a);

	for (size_t i = 0; result == STORE_NO_MAILBOX && i < found.count; i++) {
		if (store_view_mailbox_by_id(v, found.ids[i], m_r, why) == STORE_OK &&
		    !names_is_stale(m_r->name, NULL) && mail_mailbox_has_id(s->user.server, m_r, t->id))
			result = STORE_OK;
	}
	arena_fini(&a);
	return result;
}

static enum store_result find_mailbox(const struct session *s, struct store_view *v, const struct ticket *t,
                                      struct mailbox *m_r, struct fault *why)
{
	if (t->id.n == 0)
		return store_view_mailbox_by_id(v, t->mailbox, m_r, why);
	if (store_view_mailbox(v, t->name, m_r, why) == STORE_OK && mail_mailbox_has_id(s->user.server, m_r, t->id))
		return STORE_OK;
	return search_mailbox(s, v, t, m_r, why);
}

/* NULL: the tagged answer is set. */
static struct selected *restore(struct session *s, struct command *cmd, struct store_view *v, struct ticket *t,
                                const struct seqset *saved)
{
	struct selected *selected = NULL;
	uint32_t first_unseen;
	struct mailbox m;
	struct fault why;
	acl_rights_t rights;

	if (find_mailbox(s, v, t, &m, &why) != STORE_OK || m.uidvalidity != t->uidvalidity ||
	    (!s->identity.is_admin && names_is_deleted(m.name, NULL, NULL))) {
		(void)answer_no(cmd, "NONEXISTENT", "the selected mailbox was deleted");
		return NULL;
	}
	t->mailbox = m.id;
	rights = mail_rights(&s->user, m.name, m.acl);
	if (!access_grants(MAY_READ, rights)) {
		(void)answer_no(cmd, "NOPERM", "you may not read the selected mailbox any more");
		return NULL;
	}
	/* The master that was lost may have told of what is not so. */
	if (m.resync_modseq > 0 && t->modseq <= m.resync_modseq) {
		(void)answer_later(cmd, CAUSE_CONFLICT, "UNAVAILABLE", "the newest changes of the mailbox were lost");
		return NULL;
	}
	/* Read-only at first: messages that the client has not seen yet must not be claimed as recent here. */
	if (selected_open(s, v, &m, rights, true, &selected, &first_unseen, &why) != STORE_OK) {
		(void)answer_fault(s, cmd, &why);
		return NULL;
	}
	if (!restore_uids(selected, v, t)) {
		selected_free(&selected);
		(void)answer_later(cmd, CAUSE_CONFLICT, "UNAVAILABLE",
		                   "which messages the client knows cannot be found any more");
		return NULL;
	}
	restore_rest(selected, t, saved);
	selected->is_examine = (t->how & 1) != 0;
	(void)selected_take_rights(selected, rights);
	if (!selected->is_readonly && (s->features & IMAP_F_REV2) == 0)
		(void)recent_claim(s->client.shard, v, &m, selected->last_uid);
	return selected;
}

enum cmd_step cmd_xresume(struct session *s, struct command *cmd)
{
	struct selected *selected;
	struct seqset saved = { 0 };
	struct store_view *v;
	struct ticket t;
	struct cursor c;

	cmd->is_quiet = true;
	if (!s->identity.is_proxy)
		return answer_bad(cmd, "only frontends may");
	if (cmd->c.word_count != 2 || !read_ticket(cmd->c.words[0], &cmd->arena, &t))
		return answer_bad(cmd, "that ticket cannot be read");
	c = cursor_of(cmd->c.words[1]);
	if (c.p != c.end && (!take_set(&c, &cmd->arena, &saved) || c.p != c.end))
		return answer_bad(cmd, "those saved UIDs cannot be read");
	if (s->state == SESSION_SELECTED)
		session_enter(s, SESSION_AUTHED);
	/* Before the view is opened: one from before the gate opened may lack the mailbox, or have its old copy. */
	if (t.id.n > 0 && move_gate_has_moved(s->backend, t.name))
		return answer_store_result(s, cmd, STORE_NOT_MASTER);
	v = session_view(s, cmd);
	if (v == NULL)
		return CMD_DONE;
	selected = restore(s, cmd, v, &t, &saved);
	store_view_close(&v);
	if (selected == NULL)
		return CMD_DONE;
	s->selected = selected;
	session_enter(s, SESSION_SELECTED);
	client_watch(&s->client, selected->id);
	notify_selected_anew(s);
	end_contexts(s, t.tags);
	session_wake(s); /* who hears of news without a command (NOTIFY) is told what has come meanwhile */
	return answer_ok(cmd, "as before");
}
