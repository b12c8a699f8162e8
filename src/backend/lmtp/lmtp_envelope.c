/* lmtp_envelope.c - MAIL and RCPT: from whom, to whom. A recipient without an INBOX may have one made; nothing is read
 * meanwhile. */
#include "lmtp_private.h"

#include <string.h>

#include "alloc.h"
#include "ip_address.h"
#include "lmtp_quota.h"
#include "naming.h"
#include "policy.h"

/* Whether the client may hand in mail: this machine's own MTA, or one that has proved who it is. */
static bool may_deliver(const struct lmtp_session *s)
{
	return conn_is_loopback(s->client.conn) || s->line.identity.is_admin || s->line.identity.is_proxy ||
	       (s->line.identity.authcid != NULL &&
	        auth_may_deliver(s->backend->cfg, bytes_of(s->line.identity.authcid)));
}

/* CLIENT may have a port. */
static struct bytes host_of_client(struct bytes client)
{
	struct ip_address ip;

	return client.n == 0 || ip_address_parse(client, &ip) ? client : net_address_host(client);
}

static struct bytes copy_given_id(struct lmtp_session *s, bool is_given, const uint8_t id[LMTP_OP_ID_SIZE])
{
	return is_given ? arena_copy(&s->arena, bytes_make(id, LMTP_OP_ID_SIZE)) : BYTES_NONE;
}

void lmtp_cmd_mail(struct line_session *line, const struct lmtp_command *cmd)
{
	struct lmtp_session *s = lmtp_session_of(line);
	struct ip_address origin;

	if (s->helo == NULL) {
		lmtp_say(s, "503 5.5.1 LHLO first");
	} else if (!may_deliver(s)) {
		lmtp_say(s, "430 4.7.0 authentication as one of lmtp_admins, admins or proxyservers is required");
	} else if (s->has_mail) {
		lmtp_say(s, "503 5.5.1 a transaction is under way");
	} else if (cmd->client.n > 0 && !ip_address_parse(host_of_client(cmd->client), &origin)) {
		lmtp_say(s, "501 5.5.4 XROOST-CLIENT= wants an IP address");
	} else if (cmd->size > s->backend->limits->max_message) {
		lmtp_name_delivery(s, cmd);
		lmtp_verdict(s, NULL, BYTES_NONE, "552 5.3.4 the message is larger than maxmessagesize", CAUSE_UNNAMED);
		lmtp_reset(s);
	} else {
		s->has_mail = true;
		lmtp_name_delivery(s, cmd);
		s->origin = line->identity.is_proxy && cmd->client.n > 0 && !net_address_is_loopback(cmd->client)
		                    ? arena_copy(&s->arena, host_of_client(cmd->client))
		                    : BYTES_NONE;
		s->is_utf8 = cmd->is_utf8;
		s->has_op_id = cmd->has_op_id;
		memcpy(s->op_id, cmd->op_id, sizeof(s->op_id));
		s->origin_id = copy_given_id(s, cmd->has_origin_id, cmd->origin_id);
		s->former_id = copy_given_id(s, cmd->has_former_id, cmd->former_id);
		lmtp_say(s, "250 2.1.0 ok");
	}
}

static void add_recipient(struct lmtp_session *s, struct lmtp_recipient r)
{
	if (s->recipient_count == s->recipient_cap) {
		s->recipient_cap = s->recipient_cap == 0 ? 4 : s->recipient_cap * 2;
		s->recipients = must_realloc(s->recipients, s->recipient_cap, sizeof(*s->recipients));
	}
	s->recipients[s->recipient_count++] = r;
}

/* The recipient's INBOX was made, or could not be. */
static void created(struct client *c, const struct mail_result *r);

/* MAY_CREATE: who has no INBOX may have one made. FOLDER: of XROOST-FOLDER=, and ALIAS likewise. */
static void take_recipient(struct lmtp_session *s, struct bytes address, struct bytes folder, struct bytes alias,
                           bool ignores_quota, bool may_create)
{
	struct lmtp_recipient r = { .alias = alias.n > 0 ? arena_copy(&s->arena, alias) : BYTES_NONE,
		                    .ignores_quota = ignores_quota,
		                    .may_be_again = s->has_op_id ||
		                                    config_switch(s->backend->cfg, "duplicatesuppression") };
	bool is_unknown;
	enum cause cause;
	const char *text = lmtp_recipient_find(&s->client, address, s->size, &s->arena, &r, &is_unknown, &cause);

	if (is_unknown && may_create &&
	    lmtp_recipient_create(&s->client, address, s->line.identity.is_proxy, created)) {
		s->waiting = arena_copy(&s->arena, address);
		s->waiting_alias = r.alias;
		s->waiting_ignores_quota = ignores_quota;
		line_session_enter(&s->line, LMTP_CREATING);
		conn_pause(s->client.conn, true);
		return;
	}
	if (folder.n > 0 && r.mailbox.n > 0 && names_is_below(folder, r.mailbox)) {
		if (config_switch(s->backend->cfg, "spam_to_junk"))
			r.filtering_user = r.spam_user;
		if (r.filtering_user.n == 0) {
			lmtp_say(s, "450 4.3.2 [XUNFILTERED] no script runs, deliver to the folder's server");
			return;
		}
		r.folder = arena_copy(&s->arena, folder);
	}
	if (text[0] == '2') {
		r.address = arena_copy(&s->arena, address);
		add_recipient(s, r);
		lmtp_say(s, text);
		return;
	}
	if (is_unknown && !may_create)
		lmtp_verdict(s, NULL, address, "451 4.3.0 the mailbox cannot be made now, try again later",
		             s->waiting_cause);
	else
		lmtp_verdict(s, NULL, address, text, cause);
}

/* XROOST-CHECK: only a refusal for lack of quota is final. Whatever else stands in the way is found by the delivery. */
static void check_recipient(struct lmtp_session *s, struct bytes address)
{
	struct lmtp_recipient r = { .may_be_again = config_switch(s->backend->cfg, "duplicatesuppression") };
	struct arena a = { 0 };
	bool is_unknown;
	enum cause cause;
	const char *text = lmtp_recipient_find(&s->client, address, s->size, &a, &r, &is_unknown, &cause);

	if (cause == CAUSE_USER_LIMIT)
		lmtp_verdict(s, NULL, address, text, cause);
	else
		lmtp_say(s, "252 2.1.5 not known to be full");
	arena_fini(&a);
}

void lmtp_cmd_rcpt(struct line_session *line, const struct lmtp_command *cmd)
{
	struct lmtp_session *s = lmtp_session_of(line);
	struct backend *b = s->backend;

	if (!s->has_mail) {
		lmtp_say(s, "503 5.5.1 MAIL first");
	} else if (s->is_probe || (cmd->is_probe && s->recipient_count > 0)) {
		lmtp_say(s, "503 5.5.1 a probe has only one recipient");
	} else if (cmd->is_probe) {
		s->is_probe = true;
		lmtp_say(s, "250 2.1.5 ok");
	} else if (cmd->is_check) {
		check_recipient(s, cmd->address);
	} else if (s->recipient_count >= config_number(b->cfg, "lmtp_max_recipients")) {
		atomic_fetch_add(&b->counters.limits_hit, 1);
		lmtp_say(s, "452 4.5.3 too many recipients (limit: lmtp_max_recipients)");
	} else if (naming_misreads(b->cfg, cmd->address)) {
		lmtp_verdict(s, NULL, cmd->address, NAMING_DEFERRAL, CAUSE_UNNAMED);
	} else {
		take_recipient(s, cmd->address,
		               line->identity.is_proxy && cmd->folder.n <= NAMES_MAX ? cmd->folder : BYTES_NONE,
		               line->identity.is_proxy ? cmd->alias : BYTES_NONE, cmd->ignores_quota, true);
	}
}

static void created(struct client *c, const struct mail_result *r)
{
	struct lmtp_session *s = (struct lmtp_session *)c;

	if (s->line.state != LMTP_CREATING)
		return;
	s->waiting_cause = mail_error_cause(&r->error);
	if (s->waiting_cause == CAUSE_UNNAMED)
		s->waiting_cause = CAUSE_NOT_READY;
	line_session_enter(&s->line, LINE_COMMAND);
	if (c->is_leaving) {
		lmtp_say_notice(s);
		return;
	}
	take_recipient(s, s->waiting, BYTES_NONE, s->waiting_alias, s->waiting_ignores_quota, false);
	conn_pause(c->conn, false);
	conn_kick(c->conn);
}
