/* managesieve_session.c - whose scripts a session has, and whether they are here. If they are not, or the outcome of a
 * change is unknown, the answer is BYE: a frontend then sends the command to where they are. */
#include "managesieve_session.h"

#include <stdlib.h>

#include "alloc.h"
#include "autocreate.h"
#include "log.h"
#include "move_gate.h"
#include "position_gate.h"
#include "session_account.h"

static struct managesieve_session *managesieve_session_of(struct managesieve_front *f)
{
	return LIST_OBJECT(f, struct managesieve_session, front);
}

/* The caller closes *VIEW_R, whatever the result. */
static enum store_result find_scripts(struct managesieve_session *s, struct store_view **view_r, mailbox_id_t *inbox_r)
{
	struct backend *b = s->backend;
	struct mailbox m = { 0 };
	struct fault why;
	enum store_result result = STORE_OK;

	*view_r = NULL;
	/* Before the view is opened, which might have the copy that a move leaves behind. */
	if (!backend_may_serve(b) || (s->inbox.n > 0 && move_gate_has_moved(b, buffer_bytes(&s->inbox))))
		result = STORE_NOT_MASTER;
	else if ((*view_r = backend_view(b, &why)) == NULL)
		result = STORE_FAILED;
	else if (s->inbox.n > 0)
		result = mail_find_inbox(&s->user, *view_r, &m, &why);
	if (result == STORE_FAILED)
		log_event(LOG_ERROR, "backend.managesieve.failed", LOG_U64("conn", s->client.id), LOG_FAULT(&why));
	*inbox_r = m.id;
	return result;
}

static void managesieve_welcome(struct managesieve_session *s)
{
	struct store_view *v;
	mailbox_id_t inbox;
	enum store_result result = find_scripts(s, &v, &inbox);

	store_view_close(&v);
	if (result == STORE_NO_MAILBOX)
		managesieve_refuse_login(&s->front, "NO", "you have no INBOX here");
	else
		managesieve_answer_result(s, result);
}

static void managesieve_inbox_made(struct client *c, const struct mail_result *r)
{
	(void)r;
	managesieve_welcome((struct managesieve_session *)c);
}

static void managesieve_have_inbox(struct managesieve_session *s)
{
	struct bytes user = bytes_of(s->front.line.identity.user);

	if (autocreate_is_due(&s->backend->mail, user, AUTOCREATE_AT_LOGIN))
		autocreate_start(&s->client, user, managesieve_inbox_made);
	else
		managesieve_welcome(s);
}

static bool managesieve_must_wait(struct managesieve_front *f)
{
	struct managesieve_session *s = managesieve_session_of(f);
	struct prefetch p = { .view = backend_view(s->backend, NULL) };
	struct mailbox m;
	bool waits;

	if (p.view == NULL)
		return false;
	(void)prefetch_name(&p, buffer_bytes(&s->inbox), &m);
	prefetch_server_attributes(&p, BYTES_LIT(SCRIPTS_USER));
	waits = prefetcher_wait(&s->prefetcher, &p);
	store_view_close(&p.view);
	return waits;
}

static bool managesieve_is_at_position(struct managesieve_front *f)
{
	return position_gate_is_open(&managesieve_session_of(f)->client);
}

static bool managesieve_waits_for_names(struct managesieve_front *f, struct bytes authcid, struct bytes authzid)
{
	return prefetcher_wait_for_login(&managesieve_session_of(f)->prefetcher, authcid, authzid);
}

static void managesieve_finish_login(struct managesieve_session *s)
{
	s->is_logging_in = managesieve_must_wait(&s->front);
	if (!s->is_logging_in)
		managesieve_have_inbox(s);
}

static void managesieve_prefetched(void *arg)
{
	struct managesieve_session *s = arg;

	if (login_resume(&s->front.line.login))
		return;
	if (!s->is_logging_in)
		s->front.line.class->resume(&s->front.line);
	else if (s->front.line.state != LINE_ENDING)
		managesieve_finish_login(s);
}

static void managesieve_logged_in(struct managesieve_front *f)
{
	struct managesieve_session *s = managesieve_session_of(f);
	const struct identity *id = &f->line.identity;

	s->user = mail_user_of(&s->backend->mail, &s->client, bytes_of(id->user), false);
	atomic_fetch_add(&s->backend->counters.logins, 1);
	s->client.has_operation = false;
	buffer_clear(&s->inbox);
	if (!id->is_admin)
		names_inbox(&s->user.names, bytes_of(id->user), &s->inbox);
	if (id->is_proxy) /* it says when an INBOX is to be made */
		managesieve_answer_result(s, STORE_OK);
	else
		managesieve_finish_login(s);
}

static void managesieve_note_operation(struct managesieve_session *s, const struct managesieve_command *cmd)
{
	if (session_account_is_outdated(s->backend->cfg, s->front.line.identity.user, cmd->args[0])) {
		line_session_end(&s->front.line, "BYE \"" SESSION_ACCOUNT_OUTDATED "\"");
		return;
	}
	s->client.operation = (struct operation_id){ .number = (uint32_t)cmd->number };
	s->client.has_operation = bytes_read_hex(cmd->args[0], s->client.operation.session, SESSION_ID_SIZE);
	managesieve_answer_lines(&s->front, BYTES_NONE);
}

static void managesieve_on_scripts(struct managesieve_session *s, const struct managesieve_command *cmd)
{
	struct store_view *v;
	mailbox_id_t inbox;
	enum store_result result = find_scripts(s, &v, &inbox);

	if (result == STORE_OK)
		managesieve_do(s, v, inbox, cmd);
	else
		managesieve_answer_result(s, result);
	store_view_close(&v);
	if (list_is_empty(&s->client.jobs)) /* a script that is being compiled still needs the id */
		s->client.has_operation = false;
}

static void managesieve_on_command(struct managesieve_front *f, const struct managesieve_command *cmd,
                                   struct bytes line)
{
	struct managesieve_session *s = managesieve_session_of(f);

	(void)line;
	if (cmd->verb == MANAGESIEVE_XOPERATION)
		managesieve_note_operation(s, cmd);
	else if (cmd->verb == MANAGESIEVE_XAUTOCREATE)
		managesieve_have_inbox(s);
	else
		managesieve_on_scripts(s, cmd);
}

static void managesieve_closed(struct managesieve_front *f)
{
	struct managesieve_session *s = managesieve_session_of(f);

	prefetcher_cancel(&s->prefetcher);
	client_fini(&s->client);
	buffer_fini(&s->inbox);
	free(s);
}

static bool managesieve_is_busy(const struct client *c)
{
	return c->waiting > 0 || conn_input(c->conn).n > 0;
}

static void managesieve_notice(struct client *c, enum notice why)
{
	struct managesieve_session *s = (struct managesieve_session *)c;

	if (why == NOTICE_STOPPING)
		line_session_end(&s->front.line, "BYE (TRYLATER) \"shutting down\"");
	else if (why == NOTICE_BEHIND)
		line_session_end(&s->front.line, "BYE (TRYLATER) \"" POSITION_BEHIND_TEXT "\"");
	else if (why == NOTICE_USER)
		line_session_end(&s->front.line, "BYE \"this user was renamed or deleted, or the login was revoked\"");
	else
		managesieve_answer_result(s, STORE_NOT_MASTER);
}

static const char *managesieve_user(const struct client *c)
{
	const struct identity *id = &((const struct managesieve_session *)c)->front.line.identity;

	return id->is_admin ? NULL : id->user;
}

void managesieve_session_accept(struct conn *conn, void *backend)
{
	static const struct client_class class = { .notice = managesieve_notice,
		                                   .is_busy = managesieve_is_busy,
		                                   .user = managesieve_user };
	static const struct managesieve_role hooks = { .logged_in = managesieve_logged_in,
		                                       .command = managesieve_on_command,
		                                       .closed = managesieve_closed,
		                                       .serves_frontends = true,
		                                       .may_read = managesieve_is_at_position,
		                                       .must_wait = managesieve_must_wait,
		                                       .login_must_wait = managesieve_waits_for_names };
	struct backend *b = backend;
	struct managesieve_session *s = must_calloc(1, sizeof(*s));
	const struct line_server server = { .config = b->cfg,
		                            .name = b->server,
		                            .login_service = b->login_service,
		                            .tls = b->tls,
		                            .login_failures = &b->counters.login_failures,
		                            .limits_hit = &b->counters.limits_hit,
		                            .inflight = &b->mail.inflight,
		                            .wants_causes = &s->client.wants_causes };

	s->client.class = &class;
	s->prefetcher = (struct prefetcher){ .client = &s->client, .done = managesieve_prefetched, .arg = s };
	managesieve_init(&s->front, &hooks, &server, conn);
	login_on_revoked(&s->front.line.login, client_revoke, &s->client);
	s->backend = b;
	if (!client_enter(&s->client, b, conn))
		managesieve_notice(&s->client, NOTICE_STOPPING);
	else if (!backend_may_serve(b))
		managesieve_notice(&s->client, NOTICE_NOT_MASTER);
	else
		managesieve_greet(&s->front);
}
