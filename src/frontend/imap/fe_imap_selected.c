/* fe_imap_selected.c - the selected mailbox: which one that is, on which server, and what a command makes of it. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"

void fe_selected_forget(struct fe_imap *s)
{
	free(s->selected.server);
	buffer_fini(&s->selected.name);
	buffer_fini(&s->selected.home);
	buffer_fini(&s->selected.tried);
	buffer_fini(&s->selected.ticket);
	buffer_fini(&s->selected.saved);
	s->selected = (struct fe_selected){ 0 };
}

void fe_selected_leave(struct fe_imap *s)
{
	if (s->selected.link != NULL)
		imap_link_unselect(s->selected.link);
	fe_selected_forget(s);
}

void fe_imap_leave_for(struct fe_imap *s, struct bytes command)
{
	if (!fe_has_selected(s) || !imap_framer_selects(command))
		return;
	fe_selected_leave(s);
	fe_imap_say(s, "* OK [CLOSED] the former mailbox is closed");
}

void fe_selected_opened(struct fe_imap *s, struct imap_link *l)
{
	s->selected.link = l;
	buffer_fini(&s->selected.tried);
	buffer_clear(&s->selected.home);
	buffer_add_str(&s->selected.home, l->base.server);
}

/* L's server has selected the mailbox that the command at hand names. */
static void enter(struct fe_imap *s, struct imap_link *l, const struct imap_response *r)
{
	free(s->selected.server);
	s->selected.server = must_strdup(l->base.server);
	fe_selected_opened(s, l);
	s->selected.is_readonly = bytes_starts_nocase(r->code, BYTES_LIT("READ-ONLY"));
	buffer_clear(&s->selected.name);
	(void)names_to_internal(&s->names, s->cmd.c.mailbox, &s->selected.name, NULL);
}

/* Whoever deletes the mailbox that it has selected, or renames it, is left without one, or with one of another name. */
static void follow_name(struct fe_imap *s)
{
	struct buffer from = { 0 }, to = { 0 };
	struct bytes name = buffer_bytes(&s->selected.name), root;

	if (!fe_has_selected(s) || s->selected.renamed_in == s->cmd.number ||
	    !names_to_internal(&s->names, s->cmd.c.mailbox, &from, NULL))
		return;
	root = buffer_bytes(&from);
	if (names_is_in_tree(name, root)) {
		if (s->cmd.c.verb == IMAP_DELETE) {
			/* What is below a deleted mailbox stays, unless it was a user's INBOX. */
			if (bytes_equal(name, root) || names_is_user_root(root))
				fe_selected_leave(s);
		} else if (!names_is_inbox(&s->names, root, bytes_of(s->user)) &&
		           names_to_internal(&s->names, s->cmd.c.target, &to, NULL)) {
			buffer_add(&to, bytes_from(name, root.n));
			buffer_clear(&s->selected.name);
			buffer_add(&s->selected.name, buffer_bytes(&to));
		}
	}
	buffer_fini(&from);
	buffer_fini(&to);
}

void fe_selected_answered(struct fe_imap *s, struct imap_link *l, const struct imap_response *r)
{
	bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	switch (s->cmd.c.verb) {
	case IMAP_SELECT:
	case IMAP_EXAMINE:
		if (is_ok)
			enter(s, l, r);
		else
			fe_selected_forget(s);
		break;
	case IMAP_CLOSE:
	case IMAP_UNSELECT:
		if (is_ok)
			fe_selected_forget(s);
		break;
	case IMAP_DELETE:
	case IMAP_RENAME:
		if (is_ok)
			follow_name(s);
		break;
	default:
		break;
	}
}
