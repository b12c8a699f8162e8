/* cmd_session.c - `roost session list [USER]|end USER`: the mail clients that are connected to the frontends. */
#include "cmd_session.h"

#include <stdio.h>
#include <string.h>

#include "account_ending.h"
#include "account_login.h"
#include "arena.h"
#include "cluster.h"
#include "command.h"
#include "daemon_features.h"
#include "imap_admin.h"
#include "net_probe.h"
#include "registry_remote.h"
#include "user_name.h"
#include "utc.h"
#include "web_session.h"

#define ASK_MS 30000L
#define FRONTEND_PROBE_MS 1000

static const struct table_column session_columns[] = {
	{ .key = "user", .heading = "USER", .width = -20 },
	{ .key = "protocol", .heading = "PROTOCOL", .width = -8 },
	{ .key = "from", .heading = "FROM", .width = -22 },
	{ .key = "since", .heading = "SINCE", .width = -20 },
	{ .key = "frontend", .heading = "FRONTEND", .width = -10 },
	{ .key = "server", .heading = "SERVER", .width = -10 },
	{ .key = "mailbox", .heading = "MAILBOX", .width = -24 },
	{ .heading = "PROGRAM" },
	{ .key = "client" },
	{ 0 },
};

struct session_list {
	const char *frontend;
	struct printer *out;
};

/* "* XSESSION protocol user address began server mailbox [client]" */
static void print_session(void *arg, const struct imap_value *word)
{
	struct session_list *l = arg;
	const struct bytes program = imap_value_text(imap_value_after(word, 7));
	struct bytes field[6];
	uint64_t began;
	char text[UTC_TEXT] = "?";

	if (!imap_admin_fields(word, "XSESSION", field, 6))
		return;
	if (bytes_to_u64(field[3], INT64_MAX, &began))
		utc_text((int64_t)began, UTC_READABLE, text);
	PRINTER_ROW(l->out, cell_text(field[1]), cell_text(field[0]), cell_text(field[2]), cell_str(text),
	            cell_str(l->frontend), cell_text(field[4]), cell_text(field[5]), cell_text(program),
	            cell_optional(program));
}

enum net_probe_result session_probe_frontend(const struct cluster *c, const struct cluster_node *f)
{
	const enum service service = f->at.at[SERVICE_IMAP][0] != '\0' ? SERVICE_IMAP : SERVICE_IMAPS;

	for (size_t i = 0; i < c->front_count; i++) {
		if (c->fronts[i].is_up && services_same(&c->fronts[i].at, &f->at, service))
			return NET_PROBE_UNREACHABLE;
	}
	return net_probe(f->at.at[service], FRONTEND_PROBE_MS);
}

/* A frontend keeps its sessions when it loses its connection to the directory. */
static bool may_be_asked(const struct cluster *c, const struct cluster_node *f)
{
	const enum net_probe_result result = f->is_up ? NET_PROBE_RESPONDS : session_probe_frontend(c, f);

	if (result == NET_PROBE_UNREACHABLE || result == NET_PROBE_SILENT)
		(void)fprintf(stderr,
		              "warning: frontend %s is down or cannot be reached, so its sessions are not known\n",
		              f->name);
	return result == NET_PROBE_RESPONDS;
}

/* Ask each frontend that runs. Those that cannot be asked are named, and the others are asked all the same. */
static int request_sessions(const struct args *a, const char *user, bool is_end)
{
	const struct bytes words[] = { bytes_of(is_end ? "END" : "LIST"), bytes_of(user) };
	const char *form = user != NULL ? "XSESSIONS ? ?" : "XSESSIONS ?";
	const struct config *config = a->config;
	struct session_list l = { .out = a->out };
	struct cluster c;
	struct fault why;
	int status = 0;

	if (!cluster_read(config, &c, &why))
		return command_failed(&why);
	printer_list(a->out, "sessions", session_columns);
	for (size_t i = 0; i < c.front_count; i++) {
		const struct cluster_node *f = &c.fronts[i];

		l.frontend = f->name;
		if (!may_be_asked(&c, f) ||
		    imap_admin_ask_once(config, &f->at, ASK_MS, form, words, print_session, &l, &why))
			continue;
		why.kind = FAULT_TRANSIENT; /* a frontend of an earlier release refuses the API's account */
		(void)fault_context(&why, "the sessions at %s cannot be reached", f->name);
		status = command_failed(&why);
	}
	cluster_fini(&c);
	return status;
}

static int run_session_list(const struct args *a)
{
	return request_sessions(a, a->operands[0], false);
}

int session_end_all(const struct args *a, const char *user)
{
	return request_sessions(a, user, true);
}

struct stored_ending {
	const struct config *config;
	const char *user;
	bool is_cluster_upgraded;
};

static bool store_ending(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct stored_ending *e = arg;
	struct account a;

	if (login_account_find(t, e->config, bytes_of(e->user), &a))
		account_end_access(t, &a, ENDS_SESSIONS | ENDS_SUBSCRIPTIONS);
	web_session_end_all(t, e->user);
	if (e->is_cluster_upgraded)
		web_session_raise_generation(t, e->user);
	return true;
}

/* This reaches browsers, subscriptions, and the sessions at backends and at frontends that could not be asked. */
static bool end_sessions_in_registry(const struct args *a, struct fault *why)
{
	struct stored_ending e = { .config = a->config };
	struct buffer name = { 0 };

	user_name_canonical(a->config, user_name_short(a->config, bytes_of(a->operands[0])), &name);
	e.user = arena_adopt_str(a->arena, &name);
	e.is_cluster_upgraded = daemon_features_check(a->config, NAMING_KNOWS_ACCESS_RULES, "cookies can change",
	                                              &(struct fault){ 0 });
	return registry_remote_if_kept(a->config, store_ending, &e, NULL, why) ||
	       fault_context(why, "the user's browsers are still logged in");
}

static int run_session_end(const struct args *a)
{
	const int status = session_end_all(a, a->operands[0]);
	struct fault why;

	if (status == 0 && a->out->rows == 0)
		(void)fprintf(stderr,
		              "roost session: found no session to end; `roost session list` shows the users' names\n");
	return end_sessions_in_registry(a, &why) ? status : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_session = {
	.name = "session",
	.summary = "List, end or record the sessions of mail clients",
	.description = "Works on the sessions at all frontends.",
	.example = "roost session list\n"
	           "roost session end fred",
	.manual = "users.md",
};

const struct cli_command roost_session_list = {
	.name = "session list",
	.summary = "List the connected mail clients",
	.operands = "[USER]",
	.description = "Lists the sessions at all frontends, or only those of USER. PROGRAM is the name that an "
	               "IMAP client has given itself.",
	.example = "roost session list fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_session_list,
};

const struct cli_command roost_session_end = {
	.name = "session end",
	.summary = "Disconnect a user's mail clients",
	.operands = "USER",
	.description = "Ends and lists all sessions of USER, logs their browsers out, and ends their push subscriptions. "
	               "USER must be the name that `roost session list` shows, not an alias.",
	.example = "roost session end fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run_with_status = run_session_end,
};
/* clang-format on */
