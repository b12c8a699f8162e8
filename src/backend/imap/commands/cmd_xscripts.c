/* XSCRIPTS, for `roost sieve list` (docs/internals/formats.md, "Sieve"): a user's scripts, and why the active one
 * cannot run; or, without a mailbox, the users of this server whose scripts cannot. */
#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "dispatch.h"
#include "imap_writer.h"
#include "mailbox_walk.h"
#include "outbox.h"
#include "script_watch.h"
#include "user_rules.h"
#include "view_scripts.h"

#define FAILING_LISTED_MAX 10000

/* It is done on the pool, and may outlive the session. */
struct script_report {
	struct backend *backend;
	mailbox_id_t inbox; /* 0: all users */
	struct buffer out;
	enum store_result result;
};

static void report_rules_policy(struct script_report *r)
{
	const struct rules_policy policy = user_rules_policy(r->backend);

	buffer_addf(&r->out, "* XRULES %zu%s%s\r\n", policy.max_addresses, policy.allows_vacation ? " VACATION" : "",
	            outbox_has_mta(r->backend->cfg) ? " MTA" : "");
}

static enum store_result report_scripts(struct script_report *r, struct store_view *v)
{
	struct view_scripts it;
	struct fault why;

	report_rules_policy(r);
	if (!script_watch_check(r->backend, v, r->inbox, &why)) {
		buffer_add_str(&r->out, "* XCANNOTRUN ");
		imap_write_string(&r->out, bytes_of(why.what), false);
		buffer_add_str(&r->out, "\r\n");
	}
	for (store_view_scripts(v, r->inbox, &it); view_scripts_next(&it);) {
		buffer_add_str(&r->out, "* XSCRIPT ");
		imap_write_string(&r->out, it.name, false);
		buffer_add_u8(&r->out, ' ');
		imap_write_string(&r->out, it.text, false);
		buffer_add_str(&r->out, it.is_active ? " ACTIVE\r\n" : " STORED\r\n");
	}
	return view_scripts_end(&it);
}

/* M is NULL for the server. */
static void report_failure_of(struct script_report *r, const struct mailbox *m, const struct fault *why)
{
	const struct names names = mail_names(&r->backend->mail, BYTES_NONE, true);
	struct buffer text = { 0 };

	if (m != NULL) {
		buffer_add_str(&text, "mailbox ");
		names_to_external(&names, m->name, &text);
	} else {
		buffer_addf(&text, "server %s", r->backend->server);
	}
	buffer_addf(&text, ": %s", why->what);
	buffer_add_str(&r->out, "* XFAILINGENTRY ");
	imap_write_string(&r->out, buffer_bytes(&text), false);
	buffer_add_str(&r->out, "\r\n");
	buffer_fini(&text);
}

static enum store_result report_failing_users(struct script_report *r, struct store_view *v)
{
	const struct names names = mail_names(&r->backend->mail, BYTES_NONE, false);
	mailbox_id_t *failing = must_calloc(FAILING_LISTED_MAX, sizeof(*failing));
	const bool is_scanning = !mailbox_walk_is_complete();
	const size_t count = script_watch_list(failing, FAILING_LISTED_MAX);
	struct buffer user = { 0 };
	struct fault why;

	for (size_t i = 0; i < SCRIPTS_AT_DELIVERY; i++) {
		if (!script_watch_check_file(r->backend, v, (enum delivery_script)i, &why))
			report_failure_of(r, NULL, &why);
	}
	for (size_t i = 0; i < count; i++) {
		struct mailbox m;
		const struct mailbox *of = failing[i] != 0 ? &m : NULL;

		if (failing[i] != 0 && store_view_mailbox_by_id(v, failing[i], &m, &why) != STORE_OK)
			continue;
		if (!script_watch_check_entries(r->backend, v, of, &why))
			report_failure_of(r, of, &why);
		buffer_clear(&user);
		if (failing[i] == 0 || !names_is_user_root(m.name) || !names_owner(&names, m.name, &user))
			continue;
		buffer_add_str(&r->out, "* XFAILING ");
		imap_write_string(&r->out, buffer_bytes(&user), false);
		buffer_add_str(&r->out, "\r\n");
	}
	if (is_scanning)
		buffer_add_str(&r->out, "* XINCOMPLETE \"it is still checking its scripts\"\r\n");
	else if (count == FAILING_LISTED_MAX)
		buffer_addf(&r->out, "* XINCOMPLETE \"it lists at most %d scripts\"\r\n", FAILING_LISTED_MAX);
	buffer_fini(&user);
	free(failing);
	return STORE_OK;
}

static void make_script_report(void *arg)
{
	struct script_report *r = arg;
	struct store_view *v = backend_view(r->backend, NULL);

	if (v != NULL)
		r->result = r->inbox != 0 ? report_scripts(r, v) : report_failing_users(r, v);
	store_view_close(&v);
}

static void send_script_report(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct script_report *r = arg;

	if (c != NULL && s->state != SESSION_ENDING)
		session_write(s, buffer_bytes(&r->out));
	if (c != NULL)
		session_resume(s, answer_store_result(s, s->cmd, r->result));
	buffer_fini(&r->out);
	free(r);
}

enum cmd_step cmd_xscripts(struct session *s, struct command *cmd)
{
	struct mailbox m = { .id = 0 };
	struct script_report *r;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators may do that");
	if (cmd->c.mailbox.n > 0) {
		enum store_result result;
		struct store_view *v;
		struct bytes inbox;

		if (!session_name(s, cmd, cmd->c.mailbox, &inbox) || (v = session_view(s, cmd)) == NULL)
			return CMD_DONE;
		result = store_view_mailbox(v, inbox, &m, NULL);
		store_view_close(&v);
		if (result != STORE_OK)
			return answer_store_result(s, cmd, result);
	}
	r = must_alloc(sizeof(*r));
	*r = (struct script_report){ .backend = s->backend, .inbox = m.id, .result = STORE_FAILED };
	client_work(&s->client, make_script_report, send_script_report, r);
	return CMD_WANT_COMMIT;
}
