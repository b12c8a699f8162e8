/* cyrus_copy.c - tasks as lists of steps, batches, and the list of the tree's mailboxes. */
#include "cyrus_copy_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "cyrus_fit.h"
#include "log.h"
#include "mail_metadata.h"
#include "view_find.h"
#include "view_others.h"

/* ---- commands and answers ---- */

void cyrus_command(struct cyrus_copy *c, const char *words, struct bytes subject)
{
	const size_t number = c->subjects.n;

	(void)map_put_u64(&c->subjects, number, arena_str(&c->batch, subject));
	csync_put_words(&c->w, arena_printf(&c->batch, "S%zu %s", number, words));
}

void cyrus_say(struct cyrus_copy *c, const char *words, struct bytes argument, bool must_succeed)
{
	cyrus_command(c, words, must_succeed ? argument : BYTES_NONE);
	csync_put_text(&c->w, NULL, argument);
	csync_end_line(&c->w);
}

void cyrus_end_command(struct cyrus_copy *c)
{
	csync_close(&c->w);
	csync_end_line(&c->w);
}

static void note_cyrus_refusal(struct cyrus_copy *c, const char *subject, struct bytes text)
{
	const bool may_pass = bytes_starts(text, BYTES_LIT("IMAP_MAILBOX_LOCKED")) ||
	                      bytes_starts(text, BYTES_LIT("IMAP_SYNC_CHECKSUM"));

	if (bytes_starts(text, BYTES_LIT("Unrecognized command")))
		(void)fault_set(&c->why, FAULT_CLIENT,
		                "Cyrus refuses replication: proxy_authname must be one of its admins");
	else
		(void)fault_set(&c->why, may_pass ? FAULT_TRANSIENT : FAULT_CLIENT,
		                "Cyrus refuses %.120s: %.*s (see its log)", subject, BYTES_FMT(text));
}

/* True: it answers the last command. */
static bool hear_cyrus_line(struct cyrus_copy *c, const struct csync_value *line)
{
	const char *subject;
	uint64_t number;

	if (!bytes_to_u64(bytes_from(csync_text(csync_at(line, 0)), 1), UINT32_MAX, &number) ||
	    (subject = map_get_u64(&c->subjects, number)) == NULL) {
		cyrus_note_answer(c, line);
		return false;
	}
	if (subject[0] != '\0' && c->why.kind == FAULT_NONE && !bytes_equal_str(csync_text(csync_at(line, 1)), "OK"))
		note_cyrus_refusal(c, subject, bytes_trim(csync_text(csync_at(line, 2))));
	return number + 1 == c->subjects.n;
}

bool cyrus_copy_hear(struct cyrus_copy *c, struct bytes in)
{
	struct cursor rest = cursor_of(in);
	enum csync_event event;

	while ((event = csync_read(&c->reader, &rest)) != CSYNC_MORE) {
		if (event == CSYNC_BAD)
			return !fault_set(&c->why, FAULT_TRANSIENT, "Cyrus's answer cannot be read: %s",
			                  c->reader.problem);
		if (event == CSYNC_LINE && hear_cyrus_line(c, &c->reader.line))
			return true;
	}
	return false;
}

/* ---- the mailboxes here ---- */

bool cyrus_in_tree(const struct cyrus_copy *c, struct bytes name)
{
	return names_is_in_tree(name, c->root);
}

static void forget_copied(struct cyrus_copy *c, struct copied_mailbox *k)
{
	(void)map_take_u64(&c->mailboxes, k->id);
	buffer_fini(&k->messages);
	buffer_fini(&k->changes);
	map_fini(&k->readers);
	arena_fini(&k->arena);
	free(k);
}

static struct copied_mailbox *copied_of(struct cyrus_copy *c, const struct mailbox *m)
{
	struct copied_mailbox *k = map_get_u64(&c->mailboxes, m->id);
	struct buffer id = { 0 };

	if (k != NULL)
		return k;
	k = must_alloc(sizeof(*k));
	*k = (struct copied_mailbox){
		.id = m->id, .uidvalidity = m->uidvalidity, .uidnext = m->uidnext, .resync_modseq = m->resync_modseq
	};
	mail_mailbox_id(&c->backend->mail, m, &id);
	k->unique_id = arena_copy(&k->arena, buffer_bytes(&id));
	k->name = arena_copy(&k->arena, m->name);
	k->acl = arena_copy(&k->arena, m->acl);
	(void)map_put_u64(&c->mailboxes, m->id, k);
	buffer_fini(&id);
	return k;
}

/* A mailbox whose ACL has changed is sent again from its start, too: Cyrus tells the directory of a new ACL, and would
 * so take the mailbox before the commit. */
static void drop_outdated(struct cyrus_copy *c)
{
	struct mailbox m;

	for (; c->count > 0; c->count--) {
		struct copied_mailbox *k = c->order[c->count - 1];

		if (store_view_mailbox_by_id(c->view, k->id, &m, NULL) == STORE_OK && bytes_equal(m.name, k->name) &&
		    bytes_equal(m.acl, k->acl) && m.uidvalidity == k->uidvalidity &&
		    m.resync_modseq == k->resync_modseq)
			continue;
		if (k->is_created)
			cyrus_remove_mailbox(c, k->name);
		if (bytes_equal(k->name, c->root))
			c->user_hash = 0;
		forget_copied(c, k);
	}
}

static bool list_own_mailboxes(struct cyrus_copy *c)
{
	const struct names names = names_of(c->backend->cfg, c->user, false);
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;

	drop_outdated(c);
	c->total = c->at = 0;
	for (store_view_tree(c->view, c->root, &it); view_names_next(&it, &name, &id);) {
		if (!cyrus_in_tree(c, name) || store_view_mailbox_by_id(c->view, id, &m, &c->why) != STORE_OK)
			continue;
		c->order = must_realloc(c->order, c->count + 1, sizeof(struct copied_mailbox *));
		c->order[c->count++] = copied_of(c, &m);
		c->total += m.bytes;
	}
	view_names_end(&it);
	if (it.result != STORE_OK)
		(void)fault_set(&c->why, FAULT_OPERATOR, "the index cannot be read");
	special_uses_fini(&c->uses);
	c->uses = (struct special_uses){ .set = 0 };
	if (c->user.n > 0)
		mail_special_uses(&names, c->view, &c->uses);
	return true;
}

/* ---- tasks ---- */

static void note_misfit(void *arg, bool refuses, const char *text)
{
	struct cyrus_copy *c = arg;

	if (refuses)
		(void)fault_set(&c->why, FAULT_CLIENT, "%s", text);
	else
		log_event(LOG_INFO, "backend.move.left_out", LOG_BYTES("mbox", c->root), LOG_STR("what", text));
}

static bool check_that_it_fits(struct cyrus_copy *c)
{
	(void)cyrus_fit_check(c->backend, c->root, note_misfit, c, &c->why);
	return true;
}

static void forget_heard(struct cyrus_copy *c)
{
	map_fini(&c->remote);
	arena_fini(&c->heard);
	buffer_fini(&c->listed);
	buffer_fini(&c->lacking);
	buffer_fini(&c->subscribed);
	buffer_fini(&c->scripts);
}

void cyrus_copy_begin(struct cyrus_copy *c, enum cyrus_task task)
{
	static cyrus_step_fn *const steps[][8] = {
		[CYRUS_CHECK] = { check_that_it_fits },
		[CYRUS_CLEAR] = { list_own_mailboxes, cyrus_ask_names, cyrus_ask_mailboxes, cyrus_remove_copies,
		                  cyrus_ask_seen },
		[CYRUS_UPDATE] = { list_own_mailboxes, cyrus_send_mailboxes, cyrus_ask_user, cyrus_send_user,
		                   cyrus_send_quotas },
		[CYRUS_FINISH] = { list_own_mailboxes, cyrus_send_mailboxes, cyrus_ask_user, cyrus_send_user,
		                   cyrus_send_quotas, cyrus_ask_mailboxes, cyrus_compare },
		[CYRUS_LOOK] = { list_own_mailboxes, cyrus_ask_mailboxes, cyrus_find_lacking },
	};

	while (task != CYRUS_UPDATE && task != CYRUS_FINISH && c->count > 0)
		forget_copied(c, c->order[--c->count]);
	forget_heard(c);
	cyrus_forget_archived(c);
	c->step = steps[task];
	c->why.kind = FAULT_NONE;
	c->reader.max_bytes = 64u << 20;
	c->reader.reads_answers = true;
}

void cyrus_copy_next(struct cyrus_copy *c)
{
	map_fini(&c->subjects);
	arena_fini(&c->batch);
	buffer_clear(&c->out);
	c->w = (struct csync_writer){ .out = &c->out };
	c->view = backend_view(c->backend, &c->why);
	while (c->why.kind == FAULT_NONE && c->out.n == 0 && !c->needs_archive && *c->step != NULL) {
		if ((*c->step)(c))
			c->step++;
	}
	if (store_view_has_failed(c->view))
		(void)fault_set(&c->why, FAULT_OPERATOR, "the index cannot be read");
	store_view_close(&c->view);
	if (!c->needs_archive)
		cyrus_forget_archived(c);
	if (c->why.kind != FAULT_NONE)
		buffer_clear(&c->out);
}

void cyrus_copy_fini(struct cyrus_copy *c)
{
	while (c->count > 0)
		forget_copied(c, c->order[--c->count]);
	free(c->order);
	forget_heard(c);
	cyrus_forget_archived(c);
	special_uses_fini(&c->uses);
	map_fini(&c->mailboxes);
	map_fini(&c->subjects);
	arena_fini(&c->batch);
	csync_reader_fini(&c->reader);
	buffer_fini(&c->seen_there);
	buffer_fini(&c->out);
}
