/* fe_imap_dispatch.c - the table that says which server a command goes to, and the commands that the frontend answers
 * in a line or two. Where a command is legal stands in the grammar's table (imap_command.c). */
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "login_limits.h"
#include "trusted_proxies.h"
#include "version.h"

static enum fe_step cmd_starttls(struct fe_imap *s)
{
	struct tls_context *tls = fe_imap_frontend(s)->tls;

	if (tls == NULL || conn_is_tls(s->conn))
		return fe_imap_reply(s, "BAD", "not offered");
	(void)fe_imap_reply(s, "OK", "begin TLS");
	conn_start_tls_server_for(s->conn, tls, TLS_FOR_ALL);
	return FE_DONE;
}

static enum fe_step cmd_compress(struct fe_imap *s)
{
	if (!bytes_equal_nocase_str(s->cmd.c.mechanism, "DEFLATE"))
		return fe_imap_reply(s, "NO", "[CANNOT] only DEFLATE is offered");
	if (conn_is_compressed(s->conn))
		return fe_imap_reply(s, "NO", "[COMPRESSIONACTIVE] DEFLATE is on already");
	(void)fe_imap_reply(s, "OK", "DEFLATE from here on");
	conn_start_compress(s->conn);
	return FE_DONE;
}

static enum fe_step cmd_logout(struct fe_imap *s)
{
	fe_imap_say(s, "* BYE logging out");
	(void)fe_imap_reply(s, "OK", "bye");
	s->is_leaving = true;
	conn_close(s->conn);
	return FE_DONE;
}

/* Webmail names its user's browser before the login. The link's own security still decides about passwords. */
static void follow_webmail(struct fe_imap *s, struct bytes address)
{
	const struct config *config = fe_imap_frontend(s)->config;
	struct conn_client client = conn_client_of(s->conn);

	if (s->user != NULL || !trusted_proxies_have(config, &client))
		return;
	trusted_proxies_follow(config, address, &client);
	conn_set_client(s->conn, &client);
	login_follow_client(&s->auth.login);
	s->auth.login.is_from_webmail = true;
}

static enum fe_step cmd_id(struct fe_imap *s)
{
	const struct bytes *words = s->cmd.c.words;

	for (size_t i = 0; i + 1 < s->cmd.c.word_count; i += 2) {
		fe_program_note(s, words[i], words[i + 1]);
		if (bytes_equal_nocase_str(words[i], "x-originating-ip"))
			follow_webmail(s, words[i + 1]);
	}
	fe_imap_say(s, "* ID (\"name\" \"Roost\" \"version\" \"%s\")", roost_version);
	return fe_imap_reply(s, "OK", "done");
}

static enum fe_step cmd_namespace(struct fe_imap *s)
{
	struct buffer out = { 0 };

	buffer_add_str(&out, "* NAMESPACE ");
	names_write_namespace(&s->names, &out);
	buffer_add_str(&out, "\r\n");
	fe_imap_write(s, buffer_bytes(&out));
	buffer_fini(&out);
	return fe_imap_reply(s, "OK", "done");
}

static enum fe_step cmd_dump(struct fe_imap *s)
{
	const struct access_answer no = access_dump_refusal(&s->names);

	return fe_imap_reply(s, "NO", arena_printf(&s->cmd.arena, "[%s] %s", no.code, no.text));
}

static enum fe_step cmd_noop(struct fe_imap *s)
{
	return fe_has_selected(s) ? fe_to_selected(s) : fe_imap_reply(s, "OK", "done");
}

static enum fe_step cmd_idle(struct fe_imap *s)
{
	s->cmd.is_idling = true;
	if (fe_has_selected(s))
		return fe_to_selected(s);
	s->cmd.is_idling_here = true;
	fe_imap_say(s, "+ idling");
	return FE_WAITS;
}

static enum fe_step cmd_select(struct fe_imap *s)
{
	if (s->cmd.c.qresync != NULL && (s->features & IMAP_F_QRESYNC) == 0)
		return fe_imap_reply(s, "BAD", "QRESYNC needs ENABLE QRESYNC");
	return fe_to_mailbox(s);
}

static enum fe_step cmd_list(struct fe_imap *s)
{
	return fe_imap_refresh_then(s, fe_cmd_list);
}

/* A command that is missing here is unknown to clients, as XAUTOCREATE is, which only frontends send. */
static fe_handler *const handlers[IMAP_VERB_COUNT] = {
	/* The frontend answers. */
	[IMAP_AUTHENTICATE] = fe_cmd_authenticate,
	[IMAP_CAPABILITY] = fe_cmd_capability,
	[IMAP_COMPRESS] = cmd_compress,
	[IMAP_DUMP] = cmd_dump,
	[IMAP_ENABLE] = fe_cmd_enable, /* with a mailbox selected: its server */
	[IMAP_GETJMAPACCESS] = fe_cmd_getjmapaccess,
	[IMAP_ID] = cmd_id,
	[IMAP_LOGIN] = fe_cmd_login,
	[IMAP_LOGOUT] = cmd_logout,
	[IMAP_NAMESPACE] = cmd_namespace,
	[IMAP_STARTTLS] = cmd_starttls,
	[IMAP_XSESSIONS] = fe_cmd_sessions,
	[IMAP_UNAUTHENTICATE] = fe_cmd_unauthenticate,

	/* The selected mailbox's server. */
	[IMAP_CANCELUPDATE] = fe_to_selected,
	[IMAP_CHECK] = fe_to_selected,
	[IMAP_CLOSE] = fe_to_selected,
	[IMAP_EXPUNGE] = fe_to_selected,
	[IMAP_FETCH] = fe_to_selected,
	[IMAP_IDLE] = cmd_idle, /* without one: the frontend */
	[IMAP_NOOP] = cmd_noop, /* likewise */
	[IMAP_SEARCH] = fe_to_selected,
	[IMAP_SORT] = fe_to_selected,
	[IMAP_STORE] = fe_to_selected,
	[IMAP_THREAD] = fe_to_selected,
	[IMAP_UNSELECT] = fe_to_selected,

	/* The server of the mailbox that the command names. */
	[IMAP_CREATE] = fe_to_new_mailbox,
	[IMAP_DELETE] = fe_to_tree,
	[IMAP_DELETEACL] = fe_to_mailbox,
	[IMAP_EXAMINE] = cmd_select,
	[IMAP_RECONSTRUCT] = fe_to_mailbox,
	[IMAP_GETACL] = fe_to_mailbox,
	[IMAP_GETANNOTATION] = fe_to_metadata,
	[IMAP_GETMETADATA] = fe_to_metadata,
	[IMAP_GETQUOTA] = fe_to_quota_root,
	[IMAP_GETQUOTAROOT] = fe_to_quota_root,
	[IMAP_LISTRIGHTS] = fe_to_mailbox,
	[IMAP_MYRIGHTS] = fe_to_mailbox,
	[IMAP_RENAME] = fe_to_tree,
	[IMAP_SELECT] = cmd_select,
	[IMAP_SETACL] = fe_to_mailbox,
	[IMAP_SETANNOTATION] = fe_to_metadata,
	[IMAP_SETMETADATA] = fe_to_metadata,
	[IMAP_SETQUOTA] = fe_to_quota_root,
	[IMAP_STATUS] = fe_to_mailbox,
	[IMAP_XFERCHECK] = fe_to_mailbox,
	[IMAP_XSCRIPTS] = fe_to_mailbox,
	[IMAP_XADDSCRIPT] = fe_to_mailbox,
	[IMAP_XFER] = fe_to_mailbox,

	/* The server of the user's INBOX, which keeps his subscriptions. */
	[IMAP_LSUB] = fe_to_inbox,
	[IMAP_SUBSCRIBE] = fe_to_inbox,
	[IMAP_UNSUBSCRIBE] = fe_to_inbox,

	/* Two servers, where messages go from one to the other; else the one that has both. */
	[IMAP_APPEND] = fe_cmd_append, /* parts of a message may be elsewhere */
	[IMAP_COPY] = fe_to_target,
	[IMAP_MOVE] = fe_to_target,
	[IMAP_REPLACE] = fe_cmd_append,

	/* All servers that have a part of the answer. */
	[IMAP_ESEARCH] = fe_cmd_esearch,
	[IMAP_GENURLAUTH] = fe_cmd_urls,
	[IMAP_LIST] = cmd_list,
	[IMAP_NOTIFY] = fe_cmd_notify,
	[IMAP_RESETKEY] = fe_cmd_resetkey,
	[IMAP_URLFETCH] = fe_cmd_urls,
};

fe_handler *fe_imap_handler(enum imap_verb verb)
{
	return handlers[verb];
}
