/* cmd_sieve_audit.c - `roost sieve audit`: which active scripts on another server would not run here. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "cmd_sieve.h"
#include "command.h"
#include "file.h"
#include "import_private.h"
#include "net_address.h"
#include "sieve_check.h"
#include "sieve_config.h"
#include "sieve_remote.h"
#include "typed_text.h"

#define AUDIT_LIST_MAX (256u << 20)
#define AUDIT_REFUSALS_MAX 3 /* of logins before the first that succeeds: the password is probably wrong */

struct audit {
	struct arena arena;
	struct sieve_server server;
	struct printer *out;
	const char *users_file;
	struct sieve_config config;
	struct bytes *users;
	size_t user_count, user_cap;
	size_t good, bad, without_script, unread;
};

struct audited_user {
	struct audit *audit;
	struct arena arena;
	struct sieve_remote *own, *global;
	bool is_unread; /* the fault is the server's, not the script's */
};

static void add_audited_user(struct audit *a, struct bytes name)
{
	a->users = arena_grow(&a->arena, a->users, a->user_count, &a->user_cap, sizeof(*a->users));
	a->users[a->user_count++] = name;
}

/* A list for `roost import` may have passwords, which must not be taken for a part of the name and printed. */
static bool read_audited_users(struct audit *a, struct fault *why)
{
	struct buffer file = { 0 };
	struct typed_text text;
	struct bytes line, name;
	bool ok = file_read_all(a->users_file, AUDIT_LIST_MAX, &file, NULL, why) &&
	          (typed_text_open(&text, arena_copy(&a->arena, buffer_bytes(&file)), a->users_file, why) ||
	           fault_context(why, "%s", a->users_file));

	buffer_fini(&file);
	while (ok && typed_text_entry(&text, &line)) {
		line = typed_before_remark(line);
		(void)typed_next_word(&line, &name);
		(void)typed_unquote(name, &name);
		if (typed_trim(line).n > 0 || name.n == 0 || strpbrk(arena_str(&a->arena, name), ",;:|") != NULL) {
			(void)fault_set(why, FAULT_CLIENT, "each line must have one user name and nothing else");
			return typed_text_fault(&text, why);
		}
		add_audited_user(a, name);
	}
	return ok && (a->user_count > 0 || fault_set(why, FAULT_CLIENT, "%s names no user", a->users_file));
}

static void free_audited_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

/* As in Cyrus and Roost, global scripts are those that an administrator has stored for itself. */
static const struct sieve_script *fetch_audited_script(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct audited_user *u = arg;
	const struct audit *a = u->audit;
	struct sieve_remote *from;
	struct sieve_script *script;
	struct bytes text;

	if (is_global && u->global == NULL)
		u->global = sieve_remote_open(&a->server, BYTES_LIT(""), &u->arena, why);
	from = is_global ? u->global : u->own;
	if (from == NULL || !sieve_remote_get(from, name, &text, why)) {
		u->is_unread = why->kind != FAULT_LIMIT;
		return NULL;
	}
	if (text.p == NULL)
		return NULL;
	script = sieve_compile(text, a->config.extensions, why);
	arena_on_free(&u->arena, free_audited_script, script);
	if (script == NULL || text.n <= a->config.max_script_size)
		return script;
	(void)fault_set(why, FAULT_LIMIT,
	                "it has %zu bytes, too many to be uploaded (limit: sieve_maxscriptsize = %llu)", text.n,
	                (unsigned long long)a->config.max_script_size);
	return NULL;
}

/* False with WHY: the other users cannot be checked either. */
static bool audit_user(struct audit *a, struct bytes user, struct fault *why)
{
	struct audited_user u = { .audit = a };
	struct bytes active = BYTES_NONE;
	bool is_good;

	u.own = sieve_remote_open(&a->server, user, &u.arena, why);
	u.is_unread = u.own == NULL || !sieve_remote_active(u.own, &active, why);
	is_good = !u.is_unread && (active.n == 0 || sieve_check(active, false, fetch_audited_script, &u, why));
	arena_fini(&u.arena);
	if (u.is_unread && why->kind != FAULT_CLIENT)
		return false;
	if (!is_good) {
		PRINTER_ROW(a->out, cell_text(user), cell_bool(!u.is_unread), cell_str(why->what));
		printer_text(a->out, "%.*s: %s%s\n", BYTES_FMT(user), u.is_unread ? "not checked: " : "", why->what);
	}
	a->unread += u.is_unread;
	a->bad += !u.is_unread && !is_good;
	a->good += is_good && active.n > 0;
	a->without_script += is_good && active.n == 0;
	return a->unread < AUDIT_REFUSALS_MAX || a->good + a->bad + a->without_script > 0 ||
	       fault_set(why, FAULT_CLIENT, "the first %d logins were refused: check --master and --password-file",
	                 AUDIT_REFUSALS_MAX);
}

static int audit_users(struct audit *a)
{
	static const struct table_column columns[] = {
		{ .key = "user" },
		{ .key = "checked" },
		{ .key = "problem" },
		{ 0 },
	};
	size_t unchecked;
	struct fault why;
	bool ok = true;

	(void)signal(SIGPIPE, SIG_IGN);
	printer_list(a->out, "problems", columns);
	for (size_t i = 0; ok && i < a->user_count; i++)
		ok = audit_user(a, a->users[i], &why);
	unchecked = a->user_count - a->good - a->bad - a->without_script;
	printer_field(a->out, "will_run", cell_number(a->good));
	printer_field(a->out, "will_not_run", cell_number(a->bad));
	printer_field(a->out, "without_script", cell_number(a->without_script));
	printer_field(a->out, "not_checked", cell_number(unchecked));
	printer_text(
		a->out,
		"users: %zu with a script that will run, %zu with one that will not, %zu without, %zu not checked\n",
		a->good, a->bad, a->without_script, unchecked);
	return !ok ? command_failed(&why) : a->bad + a->unread > 0;
}

static bool check_audit(const struct args *a, struct fault *why)
{
	for (size_t i = 0; i < a->count; i++) {
		if (a->operands[i][0] == '\0')
			return fault_set(why, FAULT_CLIENT, "HOST and USER must not be empty");
	}
	if (strpbrk(a->operands[0], "@/") != NULL)
		return fault_set(why, FAULT_CLIENT, "the server must be HOST or HOST:PORT, not a URL");
	return a->count > 1 || args_has(a, "--users") ||
	       fault_set(why, FAULT_CLIENT, "name the users, or give a file of users with --users");
}

static int run_sieve_audit(const struct args *args)
{
	char *address = net_address_with_port(bytes_of(args->operands[0]), 4190);
	struct audit a = { .arena.is_secret = true,
		           .server = { .address = address,
		                       .ca_file = args_text(args, "--ca-file"),
		                       .is_plain = args_has(args, "--no-tls"),
		                       .master = args_text(args, "--master") },
		           .out = args->out,
		           .users_file = args_text(args, "--users") };
	struct fault why;
	int status;

	for (size_t i = 1; i < args->count; i++)
		add_audited_user(&a, bytes_of(args->operands[i]));
	if (!sieve_config_read(args->config, &a.config, &why) ||
	    (a.server.password = import_secret(&a.arena, args_text(args, "--password-file"), &why)) == NULL ||
	    (a.users_file != NULL && !read_audited_users(&a, &why)))
		status = command_failed(&why);
	else
		status = audit_users(&a);
	arena_fini(&a.arena);
	free(address);
	return status;
}

/* clang-format off */
const struct cli_command roost_sieve_audit = {
	.name = "sieve audit",
	.summary = "Find scripts on another server that Roost could not run",
	.operands = "HOST[:PORT] [USER...]",
	.description = "Reads the users' active scripts from a ManageSieve server, and lists those that would not "
	               "run in Roost. The exit status is 1 if there are any, or if a user could not be checked. No "
	               "running cluster is needed.",
	.example = "roost sieve audit old.example.com --users users.txt --master cyrus \\\n"
	           "    --password-file secret",
	.options = OPTIONS(
		{ .name = "--users", .value = "FILE",
		  .help = "Audit the users in FILE, which has one name per line." },
		{ .name = "--master", .value = "NAME", .flags = OPTION_REQUIRED,
		  .help = "Log in with this account, which must be allowed to act for all users." },
		{ .name = "--password-file", .value = "FILE", .flags = OPTION_REQUIRED,
		  .help = "Read that account's password from FILE." },
		{ .name = "--ca-file", .value = "FILE",
		  .help = "Verify the server's certificate with the CAs in FILE instead of the system's CAs." },
		{ .name = "--no-tls", .help = "Send the password without STARTTLS." },
		OPTION_JSON,
		OPTION_SIEVE_CONFIG),
	.config = INSTALLED_DEFAULTS,
	.effect = COMMAND_SHOWS,
	.check = check_audit,
	.run_with_status = run_sieve_audit,
};
/* clang-format on */
