/* cmd_sieve_audit.c - `roost sieve audit`: which active scripts on another server would not run here. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "file.h"
#include "import_private.h"
#include "net_address.h"
#include "sieve_check.h"
#include "sieve_config.h"
#include "sieve_remote.h"
#include "typed_text.h"
#include "verbs.h"

#define AUDIT_USAGE \
	"usage: roost sieve audit HOST[:PORT] [USER...] [--users FILE] --master NAME --password-file FILE\n" \
	"         [--ca-file FILE | --no-tls] [-C FILE]\n"
#define AUDIT_LIST_MAX (256u << 20)
#define AUDIT_REFUSALS_MAX 3 /* of logins before the first that succeeds: the password is probably wrong */

struct audit {
	struct arena arena;
	struct sieve_server server;
	const char *config_path, *password_file, *users_file;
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

static bool read_audit_args(struct audit *a, int argc, char **argv)
{
	const struct {
		const char *name, **value;
	} options[] = {
		{ "--master", &a->server.master }, { "--password-file", &a->password_file },
		{ "--users", &a->users_file },     { "--ca-file", &a->server.ca_file },
		{ "-C", &a->config_path },
	};
	const size_t count = sizeof(options) / sizeof(options[0]);

	for (int i = 2; i < argc; i++) {
		size_t k = 0;

		while (k < count && strcmp(argv[i], options[k].name) != 0)
			k++;
		if (k < count && i + 1 < argc) {
			*options[k].value = argv[++i];
		} else if (strcmp(argv[i], "--no-tls") == 0) {
			a->server.is_plain = true;
		} else if (argv[i][0] == '-' || argv[i][0] == '\0') {
			return false;
		} else if (a->server.address == NULL) {
			char *address = net_address_with_port(bytes_of(argv[i]), 4190);

			a->server.address = arena_str(&a->arena, bytes_of(address));
			free(address);
		} else {
			add_audited_user(a, bytes_of(argv[i]));
		}
	}
	return a->server.address != NULL && strpbrk(a->server.address, "@/") == NULL && a->server.master != NULL &&
	       a->password_file != NULL && (a->user_count > 0 || a->users_file != NULL);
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
	if (!is_good)
		(void)printf("%.*s: %s%s\n", BYTES_FMT(user), u.is_unread ? "not checked: " : "", why->what);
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
	struct fault why;
	bool ok = true;

	(void)signal(SIGPIPE, SIG_IGN);
	for (size_t i = 0; ok && i < a->user_count; i++)
		ok = audit_user(a, a->users[i], &why);
	(void)printf(
		"users: %zu with a script that will run, %zu with one that will not, %zu without, %zu not checked\n",
		a->good, a->bad, a->without_script, a->user_count - a->good - a->bad - a->without_script);
	return !ok ? verb_failed("sieve", &why) : a->bad + a->unread > 0;
}

int verb_sieve_audit(int argc, char **argv)
{
	struct audit a = { .arena.is_secret = true };
	struct config *config = NULL;
	struct fault why;
	int status = EXIT_USAGE;

	if (read_audit_args(&a, argc, argv)) {
		config = a.config_path != NULL ? config_read(a.config_path, &why)
		                               : config_parse(BYTES_LIT(""), "defaults", &why);
		if (config == NULL || !sieve_config_read(config, &a.config, &why) ||
		    (a.server.password = import_secret(&a.arena, a.password_file, &why)) == NULL ||
		    (a.users_file != NULL && !read_audited_users(&a, &why)))
			status = verb_failed("sieve", &why);
		else
			status = audit_users(&a);
	} else {
		(void)fputs(AUDIT_USAGE, stderr);
	}
	arena_fini(&a.arena);
	config_free(&config);
	return status;
}
