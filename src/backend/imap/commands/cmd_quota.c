/* GETQUOTA, GETQUOTAROOT, SETQUOTA (RFC 9208). */
#include "answer.h"
#include "dispatch.h"
#include "domain.h"
#include "domains.h"
#include "imap_writer.h"
#include "log.h"
#include "mail_domain_quota.h"
#include "mail_quota.h"
#include "quota.h"
#include "quota_answer.h"

/* Send the QUOTA response of ROOT, and set the tagged answer. */
static enum cmd_step send_quota(struct session *s, struct command *cmd, struct bytes root)
{
	struct store_view *v = session_view(s, cmd);
	struct mail_error e = { .code = MAIL_OK };
	struct buffer line = { 0 };
	struct quota q;

	if (v == NULL)
		return CMD_DONE;
	if (mail_quota_get(&s->user, v, root, &q, &e)) {
		quota_answer_write(s, &q, &line);
		session_write(s, buffer_bytes(&line));
	}
	store_view_close(&v);
	buffer_fini(&line);
	return answer_error(s, cmd, &e);
}

/* The domain that the command's root stands for, in its arena. Empty if it is an ordinary root. */
static struct bytes domain_of_command(struct session *s, struct command *cmd)
{
	struct buffer domain = { 0 };
	struct bytes copy = BYTES_NONE;

	if (domain_of_quota_root(&s->user.names, cmd->c.mailbox, &domain))
		copy = arena_copy(&cmd->arena, buffer_bytes(&domain));
	buffer_fini(&domain);
	return copy;
}

static enum cmd_step send_domain_quota(struct session *s, struct command *cmd, struct bytes domain)
{
	struct buffer line = { 0 };
	struct mail_error e;
	struct quota q;

	if (!mail_domain_quota_may_get(&s->user, domain, &e))
		return answer_error(s, cmd, &e);
	buffer_addf(&line, "* QUOTA @%.*s (", BYTES_FMT(domain));
	if (domains_quota(s->backend->domains, domain, &q))
		buffer_addf(&line, "STORAGE %llu %llu", (unsigned long long)quota_used(&q, QUOTA_STORAGE),
		            (unsigned long long)q.limits.limit[QUOTA_STORAGE]);
	buffer_add_str(&line, ")\r\n");
	session_send(s, &line);
	return answer_ok(cmd, "done");
}

enum cmd_step cmd_getquota(struct session *s, struct command *cmd)
{
	const struct bytes domain = domain_of_command(s, cmd);
	struct bytes root;

	if (domain.n > 0)
		return send_domain_quota(s, cmd, domain);
	return session_name(s, cmd, cmd->c.mailbox, &root) ? send_quota(s, cmd, root) : CMD_DONE;
}

static void send_quota_root(struct session *s, struct bytes mailbox, const struct quota *q)
{
	struct buffer line = { 0 }, name = { 0 };

	buffer_add_str(&line, "* QUOTAROOT ");
	imap_write_mailbox(&line, mailbox, s->user.names.is_utf8);
	if (q->root.n > 0) {
		names_to_external(&s->user.names, q->root, &name);
		buffer_add_u8(&line, ' ');
		imap_write_mailbox(&line, buffer_bytes(&name), s->user.names.is_utf8);
	}
	buffer_add_str(&line, "\r\n");
	if (q->root.n > 0)
		quota_answer_write(s, q, &line);
	session_write(s, buffer_bytes(&line));
	buffer_fini(&name);
	buffer_fini(&line);
}

enum cmd_step cmd_getquotaroot(struct session *s, struct command *cmd)
{
	struct mail_error e = { .code = MAIL_OK };
	struct bytes internal;
	struct store_view *v;
	struct quota q;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	if (mail_quota_of(&s->user, v, internal, &q, &e))
		send_quota_root(s, cmd->c.mailbox, &q);
	store_view_close(&v);
	return answer_error(s, cmd, &e);
}

static struct log_field limit_field(const char *key, const struct quota_limits *l, enum quota_resource which)
{
	return l->is_limited[which] ? LOG_U64(key, l->limit[which]) : LOG_STR(key, "");
}

static void was_set(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	const struct intent_set_quota *in;

	if (r->error.code == MAIL_NO_MAILBOX) {
		session_resume(s, answer_no(s->cmd, "NONEXISTENT", "no such mailbox"));
		return;
	}
	if (r->error.code == MAIL_CANNOT) {
		session_resume(s, answer_no(s->cmd, "CANNOT", "ANNOTATION-STORAGE needs a root that is a mailbox"));
		return;
	}
	if (r->error.code != MAIL_OK) {
		answer_change(c, r);
		return;
	}
	in = &r->intent->set_quota;
	log_event(LOG_INFO, "imap.quota.set", LOG_U64("conn", c->id), LOG_STR("user", s->identity.user),
	          LOG_BYTES("root", in->name), LOG_U64("lsn", r->answer->lsn),
	          limit_field("max_kb", &in->limits, QUOTA_STORAGE),
	          limit_field("max_messages", &in->limits, QUOTA_MESSAGE));
	/* Cyrus sends no QUOTA response here. pykolab would take it for the answer to its next GETQUOTA. */
	if (imap_is_like_cyrus(s->backend->cfg, s->features))
		answer_change(c, r);
	else
		session_resume(s, s->state == SESSION_ENDING ? CMD_DONE : send_quota(s, s->cmd, in->name));
}

static bool take_settings(const struct imap_command *c, struct quota_limits *l)
{
	for (size_t i = 0; i < c->setting_count; i++) {
		unsigned r = 0;

		if (c->settings[i].is_unlimited) /* like a resource that is not named */
			continue;
		while (r < QUOTA_ALL_RESOURCES &&
		       !bytes_equal_nocase_str(c->settings[i].resource, quota_resource_names[r]) &&
		       !bytes_equal_nocase_str(c->settings[i].resource, quota_cyrus_names[r]))
			r++;
		if (r == QUOTA_ALL_RESOURCES)
			return false;
		l->is_limited[r] = true;
		l->limit[r] = c->settings[i].limit;
	}
	return true;
}

static void domain_quota_was_set(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct quota_limits limits = { 0 };

	if (r->error.code != MAIL_OK) {
		answer_change(c, r);
		return;
	}
	(void)take_settings(&s->cmd->c, &limits);
	log_event(LOG_INFO, "imap.quota.set", LOG_U64("conn", c->id), LOG_STR("user", s->identity.user),
	          LOG_BYTES("root", s->cmd->c.mailbox), limit_field("max_kb", &limits, QUOTA_STORAGE));
	session_resume(s, s->state == SESSION_ENDING ? CMD_DONE
	                                             : send_domain_quota(s, s->cmd, domain_of_command(s, s->cmd)));
}

static enum cmd_step set_domain_quota(struct session *s, struct command *cmd, struct bytes domain)
{
	struct quota_limits l = { 0 };

	if (!take_settings(&cmd->c, &l) || l.is_limited[QUOTA_MESSAGE] || l.is_limited[QUOTA_MAILBOX] ||
	    l.is_limited[QUOTA_ANNOTATIONS])
		return answer_no(cmd, "CANNOT", "only STORAGE can be limited for a domain");
	mail_domain_quota_set(&s->user, domain, l.is_limited[QUOTA_STORAGE] ? &l.limit[QUOTA_STORAGE] : NULL,
	                      domain_quota_was_set);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_setquota(struct session *s, struct command *cmd)
{
	const struct bytes domain = domain_of_command(s, cmd);
	struct quota_limits limits = { 0 };
	struct bytes root;
	struct mail_error e;

	if (domain.n > 0)
		return set_domain_quota(s, cmd, domain);
	if (!session_name(s, cmd, cmd->c.mailbox, &root))
		return CMD_DONE;
	if (!mail_quota_may_set(&s->user, root, &e))
		return answer_error(s, cmd, &e);
	if (!take_settings(&cmd->c, &limits))
		return answer_no(cmd, "CANNOT", "STORAGE, MESSAGE, MAILBOX and ANNOTATION-STORAGE can be limited");
	mail_quota_set(&s->user, root, &limits, was_set);
	return CMD_WANT_COMMIT;
}
