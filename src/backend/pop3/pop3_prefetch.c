/* pop3_prefetch.c - what a POP3 login and each command read from the index. */
#include "names.h"
#include "pop3_private.h"

static void prefetch_maildrop(struct prefetch *p, struct pop3_session *s, const struct pop3_ticket *ticket)
{
	const struct bytes user = bytes_of(s->auth.line.identity.user);
	const struct names names = mail_names(&s->backend->mail, user, false);
	struct buffer inbox = { 0 };
	struct mailbox m;

	names_inbox(&names, user, &inbox);
	prefetch_server_attributes(p, user);
	if (prefetch_name(p, buffer_bytes(&inbox), &m) != 0) {
		(void)prefetch_messages(p, m.id, PREFETCH_ALL_UIDS, 0);
		if (ticket != NULL)
			prefetch_changes(p, &m, ticket->modseq, 0);
	}
	buffer_fini(&inbox);
}

static bool end_pop3_prefetch(struct pop3_session *s, struct prefetch *p)
{
	const bool waits = prefetcher_wait(&s->prefetcher, p);

	store_view_close(&p->view);
	return waits;
}

bool pop3_login_must_wait(struct pop3_session *s)
{
	struct prefetch p = { .view = backend_view(s->backend, NULL) };

	if (p.view == NULL)
		return false;
	prefetch_maildrop(&p, s, NULL);
	return end_pop3_prefetch(s, &p);
}

static void prefetch_items(struct prefetch *p, const struct pop3_drop *drop, const struct pop3_command *cmd)
{
	const struct pop3_item *item = pop3_drop_item(drop, cmd->number);
	const unsigned parts = cmd->verb == POP3_UIDL ? PREFETCH_ATTRIBUTES : PREFETCH_SUMMARIES;
	size_t first = 0;

	if (item != NULL) {
		(void)prefetch_messages(p, drop->mailbox, (struct uid_range){ item->uid, item->uid }, parts);
		return;
	}
	if (cmd->number != 0 || drop->count == 0 || (cmd->verb != POP3_UIDL && drop->is_measured))
		return;
	if (cmd->verb != POP3_UIDL && drop->count > MEASURED_MESSAGES_MAX)
		first = drop->count - MEASURED_MESSAGES_MAX;
	(void)prefetch_messages(p, drop->mailbox,
	                        (struct uid_range){ drop->items[first].uid, drop->items[drop->count - 1].uid }, parts);
}

bool pop3_command_must_wait(struct line_session *line, struct bytes text)
{
	struct pop3_session *s = LIST_OBJECT(line, struct pop3_session, auth.line);
	struct prefetch p = { 0 };
	struct pop3_command cmd;
	struct pop3_ticket ticket;
	struct mailbox m;
	struct fault why;

	if (line->state != POP3_TRANSACTION || !pop3_command_parse(text, &cmd, &why) ||
	    (p.view = backend_view(s->backend, &why)) == NULL)
		return false;
	if (cmd.verb == POP3_UIDL)
		(void)prefetch_mailbox(&p, s->drop.mailbox, &m);
	else if (cmd.verb == POP3_DELE || cmd.verb == POP3_QUIT)
		(void)prefetch_record(&p, s->drop.mailbox, &m);
	else if (cmd.verb == POP3_XRESUME && pop3_ticket_parse(cmd.word, &ticket))
		prefetch_maildrop(&p, s, &ticket);
	if (cmd.verb == POP3_STAT || cmd.verb == POP3_LIST || cmd.verb == POP3_UIDL || cmd.verb == POP3_RETR ||
	    cmd.verb == POP3_TOP)
		prefetch_items(&p, &s->drop, &cmd);
	return end_pop3_prefetch(s, &p);
}
