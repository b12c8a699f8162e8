/* pop3_transaction.c - the TRANSACTION state and what QUIT does in it (RFC 1939 sections 5 to 7).
 *
 * A message goes out in pieces of 64 KiB, the blocks that its checksums are for, each read when the client has taken
 * most of what was written before. */
#include <assert.h>
#include <stdlib.h>

#include "acl.h"
#include "alloc.h"
#include "log.h"
#include "mail_messages.h"
#include "mime_line_ends.h"
#include "names.h"
#include "pop3_private.h"
#include "released_texts.h"
#include "session_account.h"
#include "uidl.h"

#define ROWS 1000 /* lines of LIST and UIDL written at once */

static void no_such_message(struct pop3_session *s)
{
	pop3_reply(s, "-ERR no such message");
}

/* ---- answers of many lines ---- */

/* NULL: the connection ends, as a wrong UIDL would make the client fetch the message again. */
static struct store_view *view_for_rows(struct pop3_session *s)
{
	struct store_view *v = backend_view(s->backend, NULL);

	if (v == NULL)
		conn_abort(s->client.conn);
	return v;
}

static void add_row(const struct pop3_session *s, struct store_view *v, struct buffer *to, enum pop3_verb verb,
                    size_t index)
{
	const struct pop3_item *item = &s->drop.items[index];

	buffer_add_u64(to, index + 1);
	buffer_add_u8(to, ' ');
	if (verb == POP3_UIDL)
		uidl_write(v, &s->drop, item->uid, to);
	else
		buffer_add_u64(to, (uint64_t)item->size + item->added);
	buffer_add_str(to, "\r\n");
}

static void end_sending(struct pop3_session *s)
{
	s->sending = (struct pop3_sending){ 0 };
	pop3_enter(s, POP3_TRANSACTION);
}

static void send_rows(struct pop3_session *s)
{
	struct pop3_sending *f = &s->sending;
	struct buffer out = { 0 };
	struct store_view *v = view_for_rows(s);

	if (v == NULL) {
		end_sending(s);
		return;
	}
	if (!f->has_begun)
		line_session_replyf(&s->auth.line, "+OK %zu messages", s->drop.count - s->drop.deleted);
	f->has_begun = true;
	for (size_t n = 0; f->at < s->drop.count && n < ROWS; f->at++) {
		if (s->drop.items[f->at].is_deleted)
			continue;
		add_row(s, v, &out, f->verb, f->at);
		n++;
	}
	store_view_close(&v);
	if (f->at == s->drop.count)
		buffer_add_str(&out, ".\r\n");
	conn_write_buffer(s->client.conn, &out);
	if (f->at == s->drop.count)
		end_sending(s);
}

static void send_row(struct pop3_session *s)
{
	struct buffer row = { 0 };
	struct store_view *v = view_for_rows(s);

	if (v != NULL) {
		buffer_add_str(&row, "+OK ");
		add_row(s, v, &row, s->sending.verb, (size_t)(s->sending.item - s->drop.items));
		store_view_close(&v);
		conn_write_buffer(s->client.conn, &row);
	}
	end_sending(s);
}

static void send_totals(struct pop3_session *s)
{
	const struct pop3_drop *d = &s->drop;

	line_session_replyf(&s->auth.line, "+OK %zu %llu", d->count - d->deleted,
	                    (unsigned long long)(d->bytes + d->added - d->deleted_bytes));
	end_sending(s);
}

#define POP3_TYPICAL_LINE 80

/* It cannot be sent, or not to its end: then the connection ends, for no word would be taken for one. */
static void fail_message(struct pop3_session *s, const char *text, const struct fault *why)
{
	if (why != NULL)
		log_event(LOG_ERROR, "pop3.message.unreadable", LOG_U64("conn", s->client.id),
		          LOG_STR("user", s->auth.line.identity.user), LOG_U64("uid", s->sending.item->uid),
		          LOG_FAULT(why));
	if (s->sending.has_begun) {
		line_session_end(&s->auth.line, NULL);
		return;
	}
	end_sending(s);
	pop3_reply(s, text);
}

static void defer_message(struct pop3_session *s, enum cause cause, const char *text, const struct fault *why)
{
	client_report_cause(&s->client, cause);
	fail_message(s, text, why);
}

/* A frontend of 0.5.0 judges an error by its words. Cyrus's frontends do not send XRESUME. */
static void defer_archived_message(struct pop3_session *s, const struct fault *why)
{
	static const char error[] = "-ERR [SYS/TEMP] archived mail cannot be read now, try again later";
	const bool needs_hint = s->is_resumable && !s->client.wants_causes;
	char *text = must_printf("%s%s", error,
	                         needs_hint ? released_frontend_hint(fault_cause(why), bytes_of(error)) : "");

	defer_message(s, fault_cause(why), text, NULL);
	free(text);
}

/* client_told_fn */
static void repaired(struct client *c, bool is_repaired, void *arg)
{
	struct pop3_session *s = (struct pop3_session *)c;

	(void)arg;
	if (c == NULL)
		return;
	(void)is_repaired; /* reading again tells */
	if (s->auth.line.state != POP3_REPAIR)
		return;
	pop3_enter(s, POP3_SENDING);
	pop3_run(s);
}

static void send_piece(struct pop3_session *s)
{
	struct pop3_sending *f = &s->sending;
	struct buffer piece = { 0 }, out = { 0 };
	struct fault why;
	const enum body_result result = body_read(&s->reader, &f->body, (struct body_range){ f->off, BODY_BLOCK },
	                                          &piece, &why);

	if (result == BODY_DAMAGED && !f->has_tried_repair) {
		f->has_tried_repair = true;
		pop3_enter(s, POP3_REPAIR);
		client_repair(&s->client, f->body.id, repaired, NULL);
	} else if (result == BODY_GONE) {
		fail_message(s, "-ERR the message was removed meanwhile", NULL);
	} else if (result == BODY_UNAVAILABLE) {
		defer_archived_message(s, &why);
	} else if (result == BODY_DAMAGED || result == BODY_FAILED) {
		defer_message(s, result == BODY_DAMAGED ? CAUSE_DAMAGED : CAUSE_STORE_FAILED,
		              "-ERR [SYS/TEMP] the message cannot be read", &why);
	} else if (result == BODY_OK) {
		bool is_over = pop3_message_add(&f->message, buffer_bytes(&piece), &out);

		if (!f->has_begun)
			line_session_replyf(&s->auth.line, "+OK %llu octets",
			                    (unsigned long long)f->body.size +
			                            (piece.n == f->body.size ? mime_count_bare_lf(buffer_bytes(&piece))
			                                                     : f->item->added));
		f->has_begun = true;
		f->off += piece.n;
		is_over = is_over || f->off >= f->body.size;
		if (is_over)
			pop3_message_end(&f->message, &out);
		conn_write(s->client.conn, buffer_bytes(&out));
		if (is_over)
			end_sending(s);
	}
	buffer_fini(&piece);
	buffer_fini(&out);
}

static void preload_message(struct pop3_session *s)
{
	struct fault why;
	const enum body_result result = body_preload(&s->reader, &s->sending.body, BODY_ALL, &why);

	s->sending.needs_preload = result == BODY_PENDING;
	if (result == BODY_UNAVAILABLE)
		defer_archived_message(s, &why);
}

/* Without a view the stored sizes are used. */
static void measure_sizes(struct pop3_session *s)
{
	struct pop3_sending *f = &s->sending;
	struct store_view *v = backend_view(s->backend, NULL);

	f->is_measured = v == NULL ||
	                 (f->item != NULL ? pop3_item_measure(&f->measuring, &s->reader, v, &s->drop, f->item)
	                                  : pop3_drop_measure(&f->measuring, &s->reader, v, &s->drop));
	store_view_close(&v);
}

void pop3_send_more(struct pop3_session *s)
{
	const struct pop3_sending *f = &s->sending;

	while (s->auth.line.state == POP3_SENDING && !conn_is_full(s->client.conn) &&
	       !body_read_is_pending(&s->reader)) {
		if (f->needs_preload)
			preload_message(s);
		else if (!f->is_measured)
			measure_sizes(s);
		else if (f->verb == POP3_RETR || f->verb == POP3_TOP)
			send_piece(s);
		else if (f->verb == POP3_STAT)
			send_totals(s);
		else if (f->item != NULL)
			send_row(s);
		else
			send_rows(s);
	}
}

/* ---- commands ---- */

static void begin_sending(struct pop3_session *s, enum pop3_verb verb, struct pop3_item *item)
{
	s->sending = (struct pop3_sending){ .verb = verb,
		                            .item = item,
		                            .measuring.access = verb == POP3_RETR ? BODY_SINGLE : BODY_LOCAL_ONLY,
		                            .is_measured = verb == POP3_UIDL ||
		                                           (item == NULL ? s->drop.is_measured : item->is_measured) };
	pop3_enter(s, POP3_SENDING);
}

static void cmd_list(struct pop3_session *s, const struct pop3_command *cmd)
{
	struct pop3_item *item = pop3_drop_item(&s->drop, cmd->number);

	if (cmd->number != 0 && item == NULL)
		no_such_message(s);
	else
		begin_sending(s, cmd->verb, item);
}

/* Most or all of the message will be sent. Some clients use TOP for that. */
static void plan_retrieval(struct pop3_session *s, uint32_t number)
{
	struct pop3_sending *f = &s->sending;

	f->needs_preload = f->body.size > BODY_BLOCK;
	f->body.until = f->body.size;
	if (number > 1 && number == s->last_retrieved + 1)
		f->body.access = BODY_DOWNLOAD;
	s->last_retrieved = number;
}

/* RETR and TOP. */
static void cmd_retr(struct pop3_session *s, const struct pop3_command *cmd)
{
	struct pop3_item *item = pop3_drop_item(&s->drop, cmd->number);
	struct pop3_sending *f = &s->sending;
	struct fault why;
	struct store_view *v;
	struct message msg;
	enum body_result result = BODY_FAILED;

	if (item == NULL) {
		no_such_message(s);
		return;
	}
	begin_sending(s, cmd->verb, item);
	v = backend_view(s->backend, &why);
	if (v != NULL)
		result = body_result_of(store_view_message(v, s->drop.mailbox, item->uid, &msg, &why));
	if (result == BODY_OK)
		result = body_of(v, &msg, &f->body, &why);
	store_view_close(&v);
	if (result == BODY_GONE) {
		fail_message(s, "-ERR the message was removed meanwhile", NULL);
	} else if (result != BODY_OK) {
		defer_message(s, CAUSE_STORE_FAILED, "-ERR [SYS/TEMP] the mail store has a problem", &why);
	} else {
		/* A message of one piece is measured when it is sent. */
		f->is_measured = f->is_measured || cmd->verb == POP3_TOP || f->body.size <= BODY_BLOCK;
		f->message.lines = cmd->verb == POP3_TOP ? cmd->lines : POP3_ALL_LINES;
		if (f->message.lines >= BODY_BLOCK / POP3_TYPICAL_LINE)
			plan_retrieval(s, cmd->number);
	}
}

static struct mail_user session_user(struct pop3_session *s)
{
	const struct identity *id = &s->auth.line.identity;

	return mail_user_of(&s->backend->mail, &s->client, bytes_of(id->user), id->is_admin);
}

/* Whether the user may remove messages, by the current ACL. *MAILBOX_R is set if so. */
static bool may_delete(struct pop3_session *s, struct mail_handle *mailbox_r)
{
	const struct mail_user user = session_user(s);
	struct store_view *v = mail_view(&user, NULL);
	struct mailbox m;

	*mailbox_r = (struct mail_handle){ .rights = 0 };
	if (v != NULL && store_view_mailbox_by_id(v, s->drop.mailbox, &m, NULL) == STORE_OK &&
	    !names_is_deleted(m.name, NULL, NULL))
		*mailbox_r = mail_handle_of(&user, &m);
	store_view_close(&v);
	return access_grants(MAY_TAKE, mailbox_r->rights);
}

static void cmd_dele(struct pop3_session *s, const struct pop3_command *cmd)
{
	struct pop3_item *item = pop3_drop_item(&s->drop, cmd->number);
	struct mail_handle mailbox;

	if (item == NULL) {
		no_such_message(s);
	} else if (!may_delete(s, &mailbox)) {
		pop3_reply(s, "-ERR [SYS/PERM] you may not delete messages here");
	} else {
		pop3_drop_delete(&s->drop, item);
		pop3_reply(s, "+OK marked");
	}
}

/* XMARK: as many DELE as there are messages to mark. Whether they may be deleted is asked at QUIT. */
static void cmd_xmark(struct pop3_session *s, const struct pop3_command *cmd)
{
	for (uint64_t n = cmd->number; n < (uint64_t)cmd->number + cmd->lines && n <= s->drop.count; n++) {
		struct pop3_item *item = pop3_drop_item(&s->drop, (uint32_t)n);

		if (item != NULL)
			pop3_drop_delete(&s->drop, item);
	}
	pop3_reply(s, "+OK marked");
}

static const char *update_text(const struct mail_result *r)
{
	switch (r->error.code) {
	case MAIL_OK:
		return "+OK bye";
	case MAIL_NO_MAILBOX:
		return "-ERR [SYS/PERM] the mailbox was deleted meanwhile";
	case MAIL_NO_SPACE:
		return "-ERR [SYS/TEMP] no space left, nothing was deleted";
	case MAIL_NOT_MASTER:
		return "-ERR [SYS/TEMP] not the master any more, nothing was deleted";
	default:
		return r->answer->result == STORE_NOT_MASTER
		               ? "-ERR [SYS/TEMP] not the master any more, see what was deleted"
		               : "-ERR [SYS/TEMP] the mail store has a problem";
	}
}

/* The deletions are committed, or none is made. There is an answer, since the rights were checked before. */
static void updated(struct client *c, const struct mail_result *r)
{
	struct pop3_session *s = (struct pop3_session *)c;
	const enum cause cause = store_result_cause(r->answer->result);

	log_event(LOG_DEBUG, "pop3.update.done", LOG_U64("conn", c->id), LOG_STR("user", s->auth.line.identity.user),
	          LOG_U64("lsn", r->answer->lsn), LOG_STR("result", store_result_name(r->answer->result)),
	          LOG_U64("removed", r->answer->message_count));
	if (cause != CAUSE_UNNAMED)
		line_session_report_cause(&s->auth.line, cause);
	/* A frontend asks the next master, where those that are gone already do no harm. */
	line_session_end(&s->auth.line,
	                 s->is_resumable && r->answer->result == STORE_NOT_MASTER ? NULL : update_text(r));
}

static void cmd_xpeer(struct pop3_session *s, const struct pop3_command *cmd)
{
	if (session_account_is_outdated(s->backend->cfg, s->auth.line.identity.user, cmd->word)) {
		line_session_end(&s->auth.line, "-ERR " SESSION_ACCOUNT_OUTDATED);
		return;
	}
	if (!session_account_is_named(cmd->word))
		client_set_peer(&s->client, cmd->word);
	pop3_reply(s, "+OK");
}

static void cmd_quit(struct pop3_session *s)
{
	const struct mail_user user = session_user(s);
	struct message_set set = { .max_count = 0 };
	struct arena a = { 0 };

	if (s->drop.deleted == 0) {
		line_session_end(&s->auth.line, "+OK bye");
		return;
	}
	if (!may_delete(s, &set.mailbox)) {
		line_session_end(&s->auth.line,
		                 "-ERR [SYS/PERM] you may not delete messages here any more, nothing was deleted");
		return;
	}
	pop3_enter(s, POP3_UPDATE);
	set.uids = pop3_drop_ranges(&s->drop, &a, &set.uid_count);
	mail_expunge(&user, &set, false, updated);
	arena_fini(&a);
}

void pop3_transaction(struct pop3_session *s, const struct pop3_command *cmd)
{
	switch (cmd->verb) {
	case POP3_STAT:
		begin_sending(s, POP3_STAT, NULL);
		break;
	case POP3_LIST:
	case POP3_UIDL:
		cmd_list(s, cmd);
		break;
	case POP3_RETR:
	case POP3_TOP:
		cmd_retr(s, cmd);
		break;
	case POP3_DELE:
		cmd_dele(s, cmd);
		break;
	case POP3_RSET:
		pop3_drop_reset(&s->drop);
		pop3_reply(s, "+OK no message is marked");
		break;
	case POP3_NOOP:
		pop3_reply(s, "+OK");
		break;
	case POP3_CAPA:
		pop3_capa(&s->auth);
		break;
	case POP3_QUIT:
		cmd_quit(s);
		break;
	case POP3_XRESUME:
	case POP3_XMARK:
	case POP3_XLOGIN:
	case POP3_XPEER:
		if (!s->auth.line.identity.is_proxy)
			line_session_refuse(&s->auth.line, "-ERR unknown command");
		else if (cmd->verb == POP3_XRESUME)
			pop3_cmd_xresume(s, cmd);
		else if (cmd->verb == POP3_XMARK)
			cmd_xmark(s, cmd);
		else if (cmd->verb == POP3_XPEER)
			cmd_xpeer(s, cmd);
		else
			pop3_cmd_xlogin(s);
		break;
	case POP3_USER:
	case POP3_PASS:
	case POP3_AUTH:
	case POP3_STLS:
	case POP3_UNKNOWN:
		line_session_refuse(&s->auth.line, "-ERR you are logged in");
		break;
	}
}
