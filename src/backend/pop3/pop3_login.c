/* pop3_login.c - what a login opens: the user's INBOX, its messages numbered. With XRESUME a frontend gets a ticket for
 * that, and with the ticket the same numbers at another master. */
#include "acl.h"
#include "last_login.h"
#include "log.h"
#include "login_admins.h"
#include "move_gate.h"
#include "names.h"
#include "policy.h"
#include "pop3_private.h"

static enum store_result open_drop(struct pop3_session *s, struct store_view *v, const struct mailbox *m,
                                   const struct pop3_ticket *ticket, struct fault *why)
{
	pop3_drop_fini(&s->drop);
	if (ticket != NULL)
		return pop3_drop_reopen(v, m, ticket, &s->drop, why);
	return pop3_drop_open(v, m, (size_t)config_number(s->backend->cfg, "pop3_max_messages"), &s->drop, why);
}

/* TICKET: it is to be as it was then; may be NULL. NULL: it is open; else the reply. */
static const char *open_inbox(struct pop3_session *s, struct store_view *v, const struct pop3_ticket *ticket,
                              struct fault *why)
{
	const struct identity *id = &s->auth.line.identity;
	const struct mail_user user = mail_user_of(&s->backend->mail, &s->client, bytes_of(id->user), id->is_admin);
	struct mailbox m;
	enum store_result result = mail_find_inbox(&user, v, &m, why);

	if (result == STORE_OK && !mail_may(&user, MAY_READ, m.name, m.acl))
		return "-ERR [SYS/PERM] you may not read your INBOX";
	if (result == STORE_OK)
		result = open_drop(s, v, &m, ticket, why);
	if (result == STORE_OK)
		return NULL;
	if (result == STORE_CONFLICT)
		return "-ERR your INBOX is not as it was";
	if (result == STORE_NO_MAILBOX)
		return "-ERR [SYS/PERM] you have no INBOX here";
	log_event(LOG_ERROR, "pop3.drop.failed", LOG_U64("conn", s->client.id), LOG_STR("user", id->user),
	          LOG_FAULT(why));
	client_report_cause(&s->client, CAUSE_STORE_FAILED);
	return "-ERR [SYS/TEMP] the mail store has a problem";
}

static bool has_inbox_moved(struct backend *b, struct bytes user)
{
	const struct names n = mail_names(&b->mail, user, false);
	struct buffer inbox = { 0 };
	bool has;

	names_inbox(&n, user, &inbox);
	has = move_gate_has_moved(b, buffer_bytes(&inbox));
	buffer_fini(&inbox);
	return has;
}

/* Returns NULL, or a refusal that the caller must send next, because its cause has been reported. */
static const char *open_maildrop(struct pop3_session *s, const struct pop3_ticket *ticket)
{
	const char *user = s->auth.line.identity.user, *refusal;
	struct fault why;
	struct store_view *v;

	/* Before the view is opened, which might have the copy that a move leaves behind. */
	if (has_inbox_moved(s->backend, bytes_of(user))) {
		client_report_cause(&s->client, CAUSE_MOVING);
		return "-ERR [SYS/TEMP] your INBOX is being moved, try again later";
	}
	v = backend_view(s->backend, &why);
	if (v == NULL) {
		log_event(LOG_ERROR, "pop3.drop.failed", LOG_U64("conn", s->client.id), LOG_STR("user", user),
		          LOG_FAULT(&why));
		client_report_cause(&s->client, CAUSE_STORE_FAILED);
		return "-ERR [SYS/TEMP] the mail store has a problem";
	}
	refusal = open_inbox(s, v, ticket, &why);
	store_view_close(&v);
	return refusal;
}

void pop3_cmd_xresume(struct pop3_session *s, const struct pop3_command *cmd)
{
	struct pop3_ticket ticket;
	struct buffer word = { 0 };
	const char *refusal;

	s->is_resumable = true;
	if (cmd->word.n > 0) {
		refusal = pop3_ticket_parse(cmd->word, &ticket) ? open_maildrop(s, &ticket) : "-ERR not a ticket";
		if (refusal != NULL) /* its messages have no numbers now */
			line_session_end(&s->auth.line, refusal);
		else
			pop3_reply(s, "+OK it is as it was");
		return;
	}
	ticket = pop3_drop_ticket(&s->drop);
	pop3_ticket_write(&ticket, &word);
	line_session_replyf(&s->auth.line, "+OK %.*s", BYTES_FMT(buffer_bytes(&word)));
	buffer_fini(&word);
}

void pop3_cmd_xlogin(struct pop3_session *s)
{
	last_login_note(s->backend, bytes_of(s->auth.line.identity.user));
	pop3_reply(s, "+OK");
}

void pop3_logged_in(struct line_session *line)
{
	struct pop3_session *s = LIST_OBJECT(line, struct pop3_session, auth.line);
	struct backend *b = s->backend;
	const char *refusal;

	if (pop3_login_must_wait(s)) {
		pop3_enter(s, POP3_OPENING);
		return;
	}
	refusal = open_maildrop(s, NULL);
	if (refusal != NULL) {
		line_session_log_out(line);
		line_session_refuse(line, refusal);
		return;
	}
	atomic_fetch_add(&b->counters.logins, 1);
	log_event(LOG_DEBUG, "pop3.login.accepted", LOG_U64("conn", s->client.id), LOG_STR("user", line->identity.user),
	          LOG_STR("authcid", line->identity.authcid), LOG_STR("peer", conn_peer(line->conn)));
	if (!line->identity.is_proxy &&
	    login_is_own(b->cfg, bytes_of(line->identity.authcid), bytes_of(line->identity.user)))
		last_login_note(b, bytes_of(line->identity.user));
	pop3_enter(s, POP3_TRANSACTION);
	conn_set_timeout(line->conn, config_number(b->cfg, "pop3_timeout_s") * 1000);
	line->errors = 0;
	line_session_replyf(line, "+OK %zu messages (%llu octets)", s->drop.count, (unsigned long long)s->drop.bytes);
}
