/* fe_imap_auth.c - who the client is, and what it is offered: CAPABILITY, logins, UNAUTHENTICATE. */
#include <stdlib.h>

#include "domain.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_part.h"
#include "log.h"
#include "login_admins.h"
#include "managesieve_front.h"
#include "policy.h"
#include "words.h"

/* Backends that are dialled later learn nothing of the login: they may follow on one that was lost. */
#define OWN_LOGIN_MS 60000

/* Append the URL of the user's JMAP session (RFC 9698). False: it is unknown, or their credentials would not open it.
 */
static bool add_jmap_url(struct fe_imap *s, struct buffer *to)
{
	const struct frontend *fe = fe_imap_frontend(s);

	FE_PARTS_EACH (part, fe, add_jmap_url)
		return s->user != NULL && s->auth.suits_jmap && part->add_jmap_url(fe, s->conn, to);
	return false;
}

static void add_jmap_capability(struct fe_imap *s, struct buffer *out)
{
	struct buffer url = { 0 };

	if (add_jmap_url(s, &url))
		buffer_add_str(out, " JMAPACCESS");
	buffer_fini(&url);
}

enum fe_step fe_cmd_getjmapaccess(struct fe_imap *s)
{
	struct buffer url = { 0 };

	if (!add_jmap_url(s, &url))
		return fe_imap_reply(s, "BAD", "JMAP is not offered for this login");
	fe_imap_say(s, "* JMAPACCESS \"%.*s\"", BYTES_FMT(buffer_bytes(&url)));
	buffer_fini(&url);
	return fe_imap_reply(s, "OK", "done");
}

static void add_extensions(struct fe_imap *s, struct buffer *out)
{
	const struct frontend *fe = fe_imap_frontend(s);
	struct buffer all = { 0 };

	s->auth.told_version = capabilities_write(fe->capabilities, s->user != NULL, &all);
	if (s->user != NULL && capabilities_have_imapsieve(fe->capabilities))
		managesieve_add_imap_capability(&all, fe->config, s->conn);
	add_jmap_capability(s, &all);
	if (s->user != NULL)
		buffer_add_str(&all, " XLIST"); /* Outlook 2013 and 2016 find the special folders only with it */
	for (struct bytes rest = buffer_bytes(&all), word; words_next(&rest, &word);) {
		if (fe_program_hides(s, word))
			continue;
		buffer_add_u8(out, ' ');
		buffer_add(out, word);
	}
	buffer_fini(&all);
}

void fe_auth_write_capability(struct fe_imap *s, struct buffer *out)
{
	buffer_add_str(out, "CAPABILITY IMAP4rev1");
	add_extensions(s, out);
	if (s->user == NULL) {
		struct buffer words = { 0 };
		struct bytes rest, word;

		login_mechanisms(&s->auth.login, &words);
		rest = buffer_bytes(&words);
		if (fe_imap_frontend(s)->tls != NULL && !conn_is_tls(s->conn))
			buffer_add_str(out, " STARTTLS");
		if (!login_takes_passwords(&s->auth.login))
			buffer_add_str(out, " LOGINDISABLED");
		while (words_next(&rest, &word)) {
			buffer_add_str(out, " AUTH=");
			buffer_add(out, word);
		}
		buffer_fini(&words);
	}
}

static void login_done(void *arg, enum login_result result);

static void login_timed_out(void *arg)
{
	struct fe_imap *s = arg;

	if (!s->is_leaving)
		fe_imap_bye(s, "it took too long to log in (imap_login_timeout_s)");
}

void fe_auth_init(struct fe_imap *s)
{
	static const struct login_class logins = { .protocol = "imap",
		                                   .done = login_done,
		                                   .timeout_key = "imap_login_timeout_s",
		                                   .timed_out = login_timed_out,
		                                   .takes_tokens = true,
		                                   .has_mailboxes = true };

	login_init(&s->auth.login, &logins, fe_imap_frontend(s)->login_service, s->conn, &s->auth.identity, s);
	login_on_revoked(&s->auth.login, fe_session_revoke, &s->base);
}

void fe_auth_fini(struct fe_imap *s)
{
	login_fini(&s->auth.login);
	identity_fini(&s->auth.identity);
	free(s->auth.authcid);
	free(s->auth.account);
	s->auth.authcid = s->auth.account = NULL;
	free(s->auth.tag);
	s->auth.tag = NULL;
}

static void logged_in(struct fe_imap *s, struct bytes tag, struct bytes user)
{
	struct frontend *fe = fe_imap_frontend(s);
	bool is_himself = login_is_own(fe->config, bytes_of(s->auth.identity.authcid), user);
	struct buffer out = { 0 };

	s->user = bytes_to_str(user);
	s->auth.authcid = bytes_to_str(bytes_of(s->auth.identity.authcid));
	s->auth.account = s->auth.identity.account;
	s->auth.identity.account = NULL;
	FE_PARTS_EACH (part, fe, has_jmap_account)
		s->auth.suits_jmap = s->auth.identity.suits_jmap && part->has_jmap_account(fe, user);
	conn_set_user(s->conn, s->user);
	s->is_admin = auth_is_admin(fe->config, user);
	s->names = frontend_names(fe, bytes_of(s->user), s->is_admin);
	domain_allow_admin(&s->names, login_may_act_as);
	/* The namespace stays an administrator's, so folders and URLs have the same names with every credential. */
	s->names.is_domain_admin &= !s->auth.identity.lacks_role;
	if (config_switch(fe->config, "domain_admins_keep_names"))
		names_keep_user_names(&s->names);
	s->auth.own_until_ms = is_himself ? loop_now_ms(s->base.shard->loop) + OWN_LOGIN_MS : 0;
	(void)atomic_fetch_add(&fe->logins, 1);
	conn_set_timeout(s->conn, config_number(fe->config, "imap_idle_timeout_s") * 1000);
	s->wants_inbox = fe_autocreate_is_due(s);
	log_event(LOG_DEBUG, "frontend.imap.login", LOG_U64("conn", s->id), LOG_STR("user", s->user));
	s->trace = (struct fe_trace){ 0 };
	fe_trace_note(s, "(login)", "OK");
	buffer_add(&out, tag);
	buffer_add_str(&out, " OK [");
	fe_auth_write_capability(s, &out);
	buffer_add_str(&out, "] logged in\r\n");
	conn_write_buffer(s->conn, &out);
}

/* A step of the login has this result: answer it. */
static void answer_login(struct fe_imap *s, enum login_result result)
{
	struct bytes tag = bytes_of(s->auth.tag);

	s->auth.is_waiting = result == LOGIN_WAITS;
	s->auth.is_reading = result == LOGIN_CONTINUE;
	switch (result) {
	case LOGIN_WAITS:
		return;
	case LOGIN_CONTINUE:
		conn_writef(s->conn, "+ %.*s\r\n", BYTES_FMT(login_challenge(&s->auth.login)));
		return;
	case LOGIN_OK:
		logged_in(s, tag, bytes_of(s->auth.identity.user));
		identity_fini(&s->auth.identity);
		break;
	case LOGIN_REFUSED:
		(void)atomic_fetch_add(&fe_imap_frontend(s)->login_failures, 1);
		fe_imap_answer(s, tag, "NO", "[AUTHENTICATIONFAILED] wrong name or password");
		break;
	case LOGIN_UNAVAILABLE:
		fe_imap_answer(s, tag, "NO", "[UNAVAILABLE] logins cannot be checked now, try again later");
		break;
	case LOGIN_TOO_MANY:
		fe_imap_answer(s, tag, "NO", "[UNAVAILABLE] " LOGIN_TOO_MANY_TEXT);
		break;
	case LOGIN_MALFORMED:
		fe_imap_answer(s, tag, "BAD", "not base64");
		break;
	case LOGIN_ABORTED:
		fe_imap_answer(s, tag, "BAD", "cancelled");
		break;
	case LOGIN_NEEDS_TLS:
		fe_imap_answer(s, tag, "NO", "[PRIVACYREQUIRED] passwords are taken under TLS only");
		break;
	case LOGIN_UNKNOWN:
		fe_imap_answer(s, tag, "NO", "[CANNOT] that mechanism is not offered here");
		break;
	}
	free(s->auth.tag);
	s->auth.tag = NULL;
	if (s->user == NULL && login_is_spent(&s->auth.login))
		fe_imap_bye(s, "too many failed logins");
}

/* A login that had to wait has its result. */
static void login_done(void *arg, enum login_result result)
{
	struct fe_imap *s = arg;

	if (s->is_leaving)
		return;
	answer_login(s, result);
	conn_kick(s->conn);
}

void fe_auth_line(struct fe_imap *s, struct bytes line)
{
	answer_login(s, login_line(&s->auth.login, line));
}

enum fe_step fe_cmd_login(struct fe_imap *s)
{
	s->auth.tag = bytes_to_str(s->cmd.c.tag);
	answer_login(s, login_password(&s->auth.login, s->cmd.c.user, s->cmd.c.password));
	return FE_DONE; /* if it has to wait, nothing is read meanwhile */
}

enum fe_step fe_cmd_authenticate(struct fe_imap *s)
{
	s->auth.tag = bytes_to_str(s->cmd.c.tag);
	answer_login(s, login_start(&s->auth.login, s->cmd.c.mechanism, s->cmd.c.initial.p != NULL, s->cmd.c.initial));
	return FE_DONE;
}

void fe_auth_tell_capabilities(struct fe_imap *s)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, "* ");
	fe_auth_write_capability(s, &out);
	buffer_add_str(&out, "\r\n");
	conn_write_buffer(s->conn, &out);
}

enum fe_step fe_cmd_capability(struct fe_imap *s)
{
	fe_auth_tell_capabilities(s);
	return fe_imap_reply(s, "OK", "done");
}

enum fe_step fe_cmd_unauthenticate(struct fe_imap *s)
{
	fe_notify_free(s);
	s->notify_version = 0;
	fe_selected_forget(s);
	LIST_EACH(m, &s->links)
	imap_link_drop(LIST_OBJECT(m, struct imap_link, in_session));
	free(s->user);
	free(s->auth.authcid);
	free(s->auth.account);
	s->user = s->auth.authcid = s->auth.account = NULL;
	conn_set_user(s->conn, CONN_NO_LOGIN);
	s->is_admin = false;
	s->features = 0;
	s->names = (struct names){ 0 };
	conn_set_timeout(s->conn, 0);
	login_logged_out(&s->auth.login);
	return fe_imap_reply(s, "OK", "nobody is logged in");
}
