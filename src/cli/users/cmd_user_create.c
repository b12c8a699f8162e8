/* cmd_user_create.c - `roost user create`. What exists already is kept, so the command can be repeated after a failure.
 * Until the cluster keeps accounts, the login goes into users_file, and IMAP's CREATE makes the INBOX. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "account_login.h"
#include "added_domain.h"
#include "alloc.h"
#include "cmd_user.h"
#include "command.h"
#include "imap_admin.h"
#include "imap_writer.h"
#include "names.h"
#include "new_users.h"
#include "password_prompt.h"
#include "printer.h"
#include "user_logins.h"
#include "users.h"
#include "user_domain.h"

#define MAX_LISTED_FAILURES 20

const char *account_name_warning(const struct config *config, const char *name)
{
	if (strchr(name, '@') == NULL || names_of(config, BYTES_NONE, true).virt)
		return NULL;
	return "a name with a domain gets mail only if backends and frontends have `virtdomains: userid`";
}

/* The INBOX alone, through a frontend. */

static void write_create_inbox(const struct config *config, const struct new_user *u, char separator,
                               struct buffer *command)
{
	struct names names = names_of(config, BYTES_NONE, true);
	struct buffer internal = { 0 }, external = { 0 };

	names.virt = strchr(u->name, '@') != NULL;
	names.unix_sep = separator == '/';
	names_inbox(&names, bytes_of(u->name), &internal);
	names_to_external(&names, buffer_bytes(&internal), &external);
	buffer_add_str(command, "CREATE ");
	imap_write_astring(command, buffer_bytes(&external), true);
	if (u->where[0] != '\0') {
		buffer_add_u8(command, ' ');
		imap_write_astring(command, bytes_of(u->where), true);
	}
	buffer_fini(&internal);
	buffer_fini(&external);
}

static void create_inbox(struct new_users *users, struct new_user *u, struct imap_client *frontend, char separator)
{
	struct buffer command = { 0 };
	struct fault why;

	write_create_inbox(users->config, u, separator, &command);
	if (imap_client_run(frontend, buffer_bytes(&command), NULL, NULL, &why))
		u->outcome = NEW_USER_CREATED;
	else
		u->outcome = why.code == IMAP_ERROR_ALREADY_EXISTS ? NEW_USER_EXISTED : NEW_USER_FAILED;
	if (u->outcome == NEW_USER_FAILED)
		u->problem = arena_printf(&users->arena, "the INBOX was not created: %s", why.what);
	if (u->outcome == NEW_USER_CREATED && u->quota_kb > 0) {
		u->outcome = NEW_USER_FAILED;
		u->problem = "the INBOX was created without its quota; set that with `roost quota set`";
	}
	buffer_fini(&command);
}

static bool create_remaining_inboxes(struct new_users *users, struct fault *why)
{
	struct imap_client *frontend = NULL;
	char separator = '\0';

	for (size_t i = 0; i < users->count; i++) {
		if (users->at[i].outcome != NEW_USER_NEEDS_CREATE)
			continue;
		if (frontend == NULL &&
		    (frontend = imap_admin_at_frontend(users->config, users->cluster, &separator, why)) == NULL)
			return false;
		create_inbox(users, &users->at[i], frontend, separator);
	}
	imap_client_free(&frontend);
	return true;
}

/* Results. */

static const char *const outcome_names[] = { [NEW_USER_PENDING] = "pending",
	                                     [NEW_USER_CREATED] = "created",
	                                     [NEW_USER_EXISTED] = "existed",
	                                     [NEW_USER_FAILED] = "failed" };

static void explain_failure(const struct new_user *u, struct fault *why)
{
	if (u->outcome == NEW_USER_FAILED)
		(void)fault_set(why, FAULT_CLIENT, "%s: %s", u->name, u->problem);
	else if (u->server[0] == '\0')
		(void)fault_set(why, FAULT_TRANSIENT,
		                "%s: the account exists, and gets its INBOX when a frontend is up; see `roost status`",
		                u->name);
	else
		(void)fault_set(
			why, FAULT_TRANSIENT,
			"%s: the account exists, and gets its INBOX when %s can create it; mail is deferred until "
			"then; see `roost status` and `roost user jobs`",
			u->name, u->server);
}

/* Returns the exit status. */
static int print_results(const struct args *a, const struct new_users *users)
{
	static const struct table_column columns[] = { { .key = "name" },
		                                       { .key = "result" },
		                                       { .key = "id" },
		                                       { .key = "server" },
		                                       { .key = "problem" },
		                                       { .key = "login_added" },
		                                       { 0 } };
	size_t counts[NEW_USER_FAILED + 1] = { 0 };
	struct fault why;

	printer_list(a->out, "users", columns);
	for (const struct new_user *u = users->at; u != NULL && u < users->at + users->count; u++) {
		const bool has_failed = u->outcome == NEW_USER_PENDING || u->outcome == NEW_USER_FAILED;

		counts[u->outcome]++;
		if (u->added_domain)
			user_report_new_domain(a->config, bytes_of(u->name));
		if (has_failed)
			explain_failure(u, &why);
		if (has_failed && counts[NEW_USER_PENDING] + counts[NEW_USER_FAILED] <= MAX_LISTED_FAILURES)
			(void)command_failed(&why);
		PRINTER_ROW(a->out, cell_str(u->name), cell_str(outcome_names[u->outcome]),
		            cell_optional(bytes_of(u->id)), cell_optional(bytes_of(u->server)),
		            cell_str(has_failed ? why.what : NULL), cell_bool(u->got_login));
	}
	if (args_has(a, "--csv"))
		printer_text(a->out, "%zu created, %zu existed already, %zu waiting for their server, %zu failed\n",
		             counts[NEW_USER_CREATED], counts[NEW_USER_EXISTED], counts[NEW_USER_PENDING],
		             counts[NEW_USER_FAILED]);
	return counts[NEW_USER_PENDING] + counts[NEW_USER_FAILED] > 0;
}

static void print_one(const struct args *a, const struct new_user *u)
{
	const char *warning = account_name_warning(a->config, u->name);

	if (u->outcome != NEW_USER_CREATED && u->outcome != NEW_USER_EXISTED)
		return;
	printer_text(a->out, "%s: %s\n", u->name,
	             u->outcome == NEW_USER_CREATED ? "INBOX created" : "has an INBOX already");
	if (warning != NULL)
		printer_text(a->out, "note: %s\n", warning);
}

/* One user's login. */

/* *NAME_R, which the caller frees, is the user's spelling in users_file. It stays NULL if there is no such file. */
static bool find_in_file(const struct config *config, const char *user, char **name_r, bool *exists_r,
                         struct fault *why)
{
	const char *file = config_string(config, "users_file");

	*exists_r = false;
	*name_r = file != NULL ? login_file_spell(file, config, bytes_of(user), why) : NULL;
	return file == NULL || (*name_r != NULL && users_exists(file, bytes_of(*name_r), exists_r, why));
}

static bool create_login_in_file(const struct args *a, const struct cluster *c, const char *name, struct fault *why)
{
	const char *file = config_string(a->config, "users_file");

	if (file == NULL) {
		printer_text(a->out,
		             "login: none is kept here; run `roost user add` on the frontends, unless they use LDAP "
		             "or another external source\n");
		return true;
	}
	if (!account_set_password(a->config, name, true, why))
		return false;
	printer_text(a->out, "%s: added %s%s\n", file, name,
	             c->front_count > 1 ? "; copy the file to frontends that have their own" : "");
	return true;
}

struct login_search {
	const struct config *config;
	const char *name;
	bool has_login;
	struct users_key file_key;
	bool is_imported;
};

static bool search_import(void *arg, struct registry_txn *t, struct fault *why)
{
	struct login_search *s = arg;

	s->is_imported = account_is_imported(t, s->config, bytes_of(s->name),
	                                     bytes_make(s->file_key.stored, sizeof(s->file_key.stored)));
	return true;
}

/* The line of an imported login is void. It may be that of the name's previous owner. */
static bool ignore_imported_line(const struct config *config, struct registry_remote *r, const char *name,
                                 bool *is_in_file, struct fault *why)
{
	struct login_search search = { .config = config, .name = name };

	if (!login_file_lookup(config, name, is_in_file, &search.file_key, why) ||
	    !registry_remote_run(r, search_import, &search, why))
		return false;
	*is_in_file = *is_in_file && !search.is_imported;
	return true;
}

static bool search_login(void *arg, struct registry_txn *t, struct fault *why)
{
	struct login_search *s = arg;
	struct account a;

	s->has_login = registry_remote_account(t, s->config, s->name, &a, NULL) &&
	               (account_login_hash(t, &a)[0] != '\0' || json_get_text(a.record, "source")[0] != '\0');
	return true;
}

static bool read_hash(struct new_users *users, struct new_user *u, bool is_hash, struct fault *why)
{
	struct buffer hash = { 0 };
	const bool ok = password_prompt_hash(users->config, is_hash, BYTES_NONE, &hash, why);

	u->hash = arena_adopt_str(&users->arena, &hash);
	u->adds_login = true;
	return ok;
}

/* Without users_file, releases up to 0.2.0 did not read standard input, so a script may share it with its own `read`.
 * Returns whether it has data, and is not the parent's. */
static bool has_own_input(void)
{
	char *path = must_printf("/proc/%d/fd/0", (int)getppid());
	struct stat own, parents;
	const bool is_own = fstat(STDIN_FILENO, &own) == 0 && stat(path, &parents) == 0 &&
	                    (own.st_dev != parents.st_dev || own.st_ino != parents.st_ino);

	free(path);
	return is_own && ungetc(getchar(), stdin) != EOF;
}

static bool prepare_cluster_login(const struct args *a, struct new_users *users, bool has_login, struct fault *why)
{
	const char *name = users->at->name;

	if (has_login)
		printer_text(a->out, "%s: has a login already; the password is unchanged\n", name);
	else if (!login_name_check_ordinary(a->config, bytes_of(name), why))
		return false;
	else if (args_has(a, "--password-stdin") || isatty(STDIN_FILENO) || config_is_set(a->config, "users_file") ||
	         has_own_input())
		return read_hash(users, users->at, args_has(a, "--hash"), why);
	else
		printer_text(a->out, "login: none is created without --password-stdin; `roost user passwd` sets one\n");
	return true;
}

/* R is NULL while the cluster keeps no accounts. */
static bool prepare_login(const struct args *a, struct new_users *users, struct registry_remote *r, struct fault *why)
{
	struct login_search search = { .config = a->config, .name = users->at->name };
	bool is_in_file, ok;
	char *name;

	if (r != NULL && !registry_remote_run(r, search_login, &search, why))
		return false;
	if (args_has(a, "--no-password") || (args_has(a, "--room") && !args_has(a, "--password-stdin")))
		return true;
	ok = find_in_file(a->config, users->at->name == users->at->given ? a->operands[0] : users->at->name, &name,
	                  &is_in_file, why);
	if (ok && is_in_file && r != NULL)
		ok = ignore_imported_line(a->config, r, name, &is_in_file, why);
	if (ok && is_in_file)
		printer_text(a->out, "%s: has %s already; the password is unchanged\n",
		             config_string(a->config, "users_file"), name);
	else if (ok)
		ok = r != NULL ? prepare_cluster_login(a, users, search.has_login, why)
		               : create_login_in_file(a, users->cluster, name, why);
	free(name);
	return ok;
}

/* The command. */

static bool read_operands(const struct args *a, struct new_users *users, struct fault *why)
{
	struct new_user *u = new_users_add(users, bytes_of(a->operands[0]), why);

	if (u == NULL)
		return false;
	u->where = a->count > 1 ? a->operands[1] : "";
	u->is_room = args_has(a, "--room");
	return new_user_set_display_name(users, u, bytes_of(args_text(a, "--display-name")), why) &&
	       new_user_set_quota(u, bytes_of(args_text(a, "--quota")), why);
}

static bool has_frontend(const struct cluster *c, struct fault *why)
{
	return cluster_connected_frontend(c) != NULL ||
	       fault_set(why, FAULT_TRANSIENT, "no frontend is connected to the mupdate server; see `roost status`");
}

/* An INBOX that was just created may not have its account yet. */
static bool await_account(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct new_users *users = arg;
	struct account a;

	(void)registry_remote_account(t, users->config, users->at->name, &a, NULL);
	return true;
}

/* Runs before the password is read and anything is created. R is NULL while the cluster keeps no accounts. */
static bool check_users(const struct args *a, struct new_users *users, struct registry_remote *r, struct fault *why)
{
	const char *csv = args_text(a, "--csv");
	const struct new_user *refused;

	if (csv == NULL && !user_check_reachable(a->config, bytes_of(a->operands[0]), why))
		return false;
	if (csv == NULL && r != NULL && !registry_remote_run(r, await_account, users, why))
		return false;
	if (new_users_check(users, r, &refused, why))
		return true;
	return csv != NULL && refused != NULL && fault_context(why, "%s: line %u", csv, refused->line);
}

static bool create_users(const struct args *a, struct new_users *users, struct fault *why)
{
	const char *csv = args_text(a, "--csv");
	struct registry_remote *r;
	bool is_old, ok;

	if (!(csv != NULL ? new_users_read_csv(users, csv, why) : read_operands(a, users, why)) ||
	    !has_frontend(users->cluster, why))
		return false;
	r = registry_remote_open(a->config, &is_old, why);
	if (r == NULL && (!is_old || csv != NULL || args_has(a, "--quota") || args_has(a, "--display-name") ||
	                  args_has(a, "--hash") || args_has(a, "--room")))
		return false;
	if (r == NULL)
		users->at->outcome = NEW_USER_NEEDS_CREATE;
	ok = check_users(a, users, r, why) && (csv != NULL || prepare_login(a, users, r, why)) &&
	     (r == NULL || new_users_create(users, r, why)) && create_remaining_inboxes(users, why);
	registry_remote_close(&r);
	if (ok && csv == NULL && users->at->hash[0] != '\0' && users->at->outcome != NEW_USER_FAILED)
		printer_text(a->out, "%s: %s\n", users->at->name,
		             users->at->got_login ? "login created" : "has a login already; the password is unchanged");
	if (ok && csv == NULL)
		print_one(a, users->at);
	return ok;
}

static int run_user_create(const struct args *a)
{
	struct cluster c;
	struct new_users users = { .config = a->config, .cluster = &c, .arena.is_secret = true };
	struct fault why;
	int status;

	if ((a->count > 0) == args_has(a, "--csv")) {
		(void)fault_set(&why, FAULT_CLIENT, "give either a NAME or --csv");
		return command_usage_error(a->command, &why);
	}
	if (!args_has(a, "--allow-hex-passwords"))
		users.refuses_digests = config_switch(a->config, "refuse_digest_passwords");
	status = cluster_read(a->config, &c, &why) && create_users(a, &users, &why) ? print_results(a, &users)
	                                                                            : command_failed(&why);
	cluster_fini(&c);
	arena_fini(&users.arena);
	return status;
}

/* clang-format off */
const struct cli_command roost_user_create = {
	.name = "user create",
	.summary = "Create a user with a login, an INBOX and the default folders",
	.operands = "[NAME] [SERVER]",
	.usage = "NAME [SERVER] [--display-name TEXT] [--quota SIZE] [--room] "
	         "[--password-stdin [--hash] | --no-password] [--json] [-C FILE | --murder DIR]\n"
	         "--csv FILE [--allow-hex-passwords] [--json] [-C FILE | --murder DIR]",
	.description = "Reads the password from standard input, and creates the account and its mailboxes, on SERVER if "
	               "you name one. An existing login or INBOX is kept, so you can repeat the command after a "
	               "failure. If the server is down, the command fails, and the server creates the mailboxes when "
	               "it returns.",
	.example = "roost user create fred\n"
	           "roost user create --csv users.csv",
	.options = OPTIONS(
		{ .name = "--csv", .value = "FILE",
		  .help = "Create the users of this table. Its first row names the columns: name, and any of "
		          "password, hash, display_name, quota and server. A title above it is skipped, and other columns "
		          "are ignored with a warning. A file with one name in each line needs no such row." },
		{ .name = "--allow-hex-passwords", .needs = "--csv",
		  .help = "Accept passwords that look like hexadecimal digests, despite `refuse_digest_passwords`." },
		{ .name = "--display-name", .value = "TEXT", .excludes = "--csv", .help = "The user's full name." },
		{ .name = "--quota", .value = "SIZE", .excludes = "--csv", .help = "Limit the user's mail, as in 2G." },
		{ .name = "--room", .excludes = "--csv",
		  .help = "Create a room, which accepts invitations while it is free. It gets no login without "
		          "--password-stdin." },
		{ .name = "--password-stdin", .excludes = "--csv",
		  .help = "Read the password even if the configuration has no `users_file` and the input is "
		          "shared with the calling program, as with sudo." },
		{ .name = "--hash", .needs = "--password-stdin", .help = "Read a password hash instead of a password." },
		{ .name = "--no-password", .excludes = "--password-stdin",
		  .help = "Create no login, as for a user whom LDAP or OAuth authenticates." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run_with_status = run_user_create,
};
/* clang-format on */
