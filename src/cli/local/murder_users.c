/* murder_users.c - who may use a local murder: the administrator with cli.conf, the users asked for or made up. */
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "murder_private.h"
#include "site_accounts.h"
#include "users.h"

#define MADE_UP_LENGTH 12 /* it will be typed */
#define ADMIN_PASSWORD_FILE "admin-password"

/* The password of admin that was given last, or NULL. */
static const char *given_admin_password(const struct murder *m)
{
	const char *given = NULL;

	for (size_t i = 0; i < m->user_count; i++) {
		if (strcmp(m->users[i].name, "admin") == 0)
			given = m->users[i].password;
	}
	return given;
}

/* Give ACCOUNT the password GIVEN, or a new one if that is NULL. Returns the password, or NULL with WHY. */
static const char *set_account_password(const struct murder *m, const char *account, const char *given,
                                        struct fault *why)
{
	char *made = arena_alloc(m->arena, PASSWORD_SIZE + 1);
	const char *password = given != NULL ? given : made;

	if (given == NULL && !murder_make_password(made, why))
		return NULL;
	if (!users_set_password(murder_path(m, "users"), bytes_of(account), bytes_of(password), USERS_ITERATIONS, why))
		return NULL;
	return password;
}

/* cli.conf lets commands reach this cluster as ACCOUNT. GIVEN is as for set_account_password(). */
static bool write_client(const struct murder *m, const char *account, const char *given, struct fault *why)
{
	const char *password = set_account_password(m, account, given, why);
	struct buffer text = { 0 };

	if (password == NULL)
		return false;
	buffer_addf(&text,
	            "# The administrator's configuration, for `roost status` and other commands.\n"
	            "mupdate_server: 127.0.0.1\nmupdate_port: %s\n",
	            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")));
	buffer_addf(&text, "mupdate_authname: %s\nmupdate_password: %s\nusers_file: %s\n", account, password,
	            murder_path(m, "users"));
	murder_add_login_keys(m, &text);
	return file_replace(murder_path(m, "cli.conf"), arena_adopt(m->arena, &text), 0600, why);
}

static bool read_client(struct murder *m, struct fault *why)
{
	m->client = config_read(murder_path(m, "cli.conf"), why);
	if (m->client == NULL)
		return false;
	return config_string(m->client, "mupdate_password") != NULL ||
	       config_fault(m->client, "mupdate_password", why, "is missing; it must be the administrator's password");
}

static bool prepare_client(struct murder *m, struct fault *why)
{
	const char *given = given_admin_password(m);
	const bool is_outdated = given != NULL || !file_exists_in(m->dir, "cli.conf");

	if (is_outdated && !write_client(m, "admin", given, why))
		return false;
	if (!read_client(m, why))
		return false;
	m->admin_password = config_string(m->client, "mupdate_password");
	return true;
}

/* On a site, admin is a person who logs in only at frontends. The password is kept so that a later start can print it.
 */
static bool prepare_site_admin(struct murder *m, bool is_new, struct fault *why)
{
	const char *path = murder_path(m, ADMIN_PASSWORD_FILE), *given = given_admin_password(m);
	struct buffer text = { 0 };
	bool ok;

	if (given != NULL || is_new) {
		m->admin_password = set_account_password(m, "admin", given, why);
		return m->admin_password != NULL && file_replace(path, bytes_of(m->admin_password), 0600, why);
	}
	if (!file_exists_in(m->dir, ADMIN_PASSWORD_FILE))
		return true;
	ok = file_read_all(path, 65536, &text, NULL, why);
	m->admin_password = arena_adopt_str(m->arena, &text);
	return ok;
}

static bool prepare_site_client(struct murder *m, struct fault *why)
{
	const bool is_new = !file_exists_in(m->dir, "cli.conf");

	if (!prepare_site_admin(m, is_new, why))
		return false;
	if (is_new && !murder_site_forget_accounts(m, why))
		return false;
	if (is_new && !write_client(m, SETUP_COMMAND_ACCOUNT, NULL, why))
		return false;
	return read_client(m, why);
}

bool murder_add_user(struct murder *m, const char *pair, struct fault *why)
{
	const char *colon = strchr(pair, ':');

	if (colon == NULL || colon == pair || colon[1] == '\0')
		return fault_set(why, FAULT_CLIENT,
		                 "--user %.*s: it must be NAME or NAME:PASSWORD, and neither may be empty",
		                 (int)strcspn(pair, ":"), pair);
	if (m->user_count == MURDER_USERS_MAX)
		return fault_set(why, FAULT_LIMIT, "more than %d --user", MURDER_USERS_MAX);
	m->users[m->user_count].name = arena_str(m->arena, bytes_make(pair, (size_t)(colon - pair)));
	m->users[m->user_count++].password = arena_str(m->arena, bytes_of(colon + 1));
	return true;
}

/* The first users of a murder that was given none. */
static bool make_up(const char *path, struct fault *why)
{
	static const char *const names[] = { "fred", "mary" };
	struct buffer text = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < sizeof(names) / sizeof(names[0]); i++) {
		char password[PASSWORD_SIZE + 1];

		ok = murder_make_password(password, why);
		password[MADE_UP_LENGTH] = '\0';
		buffer_addf(&text, "%s:%s\n", names[i], password);
	}
	ok = ok && file_replace(path, buffer_bytes(&text), 0600, why);
	buffer_fini(&text);
	return ok;
}

/* Take NAME:PASSWORD lines as if they had been given. Made-up passwords are kept so that what a later start prints can
 * be pasted, too. */
static bool take_made_up(struct murder *m, const char *path, struct fault *why)
{
	struct buffer text = { 0 };
	struct bytes rest;
	bool ok = file_read_all(path, 65536, &text, NULL, why);

	rest = buffer_bytes(&text);
	while (ok && rest.n > 0) {
		char *line = arena_str(m->arena, bytes_trim(bytes_cut(&rest, '\n')));

		if (line[0] != '\0')
			ok = murder_add_user(m, line, why);
	}
	buffer_fini(&text);
	return ok;
}

/* A message to try things with. */
static bool write_hello(const struct murder *m, struct fault *why)
{
	const char *path = murder_path(m, "hello.eml");

	return access(path, F_OK) == 0 ||
	       file_replace(path,
	                    BYTES_LIT("From: Roost <roost@localhost>\r\nTo: you@localhost\r\nSubject: Hello\r\n"
	                              "MIME-Version: 1.0\r\nContent-Type: text/plain; charset=us-ascii\r\n\r\n"
	                              "If you can read this, two machines had it on disk before it was accepted.\r\n"),
	                    0644, why);
}

bool murder_prepare_users(struct murder *m, struct fault *why)
{
	const char *file = murder_path(m, "users"), *kept = murder_path(m, "made-up-passwords");
	size_t given = 0;
	bool ok = m->is_site ? prepare_site_client(m, why) : prepare_client(m, why);

	ok = ok && write_hello(m, why);
	for (size_t i = 0; i < m->user_count; i++)
		given += strcmp(m->users[i].name, "admin") != 0;
	if (ok && given == 0) {
		if (access(kept, F_OK) != 0 && !m->is_old)
			ok = make_up(kept, why);
		ok = ok && (access(kept, F_OK) != 0 || take_made_up(m, kept, why));
	}
	for (size_t i = 0; ok && i < m->user_count; i++) {
		const struct murder_user *u = &m->users[i];

		if (strcmp(u->name, "admin") == 0)
			continue;
		for (size_t k = 0; ok && k < m->count; k++) {
			if (strcmp(u->name, "proxy") == 0 ||
			    (m->is_site && strcmp(u->name, SETUP_COMMAND_ACCOUNT) == 0) ||
			    (m->is_separated && strcmp(u->name, ROLES_FRONTEND_LOGIN) == 0) ||
			    (m->daemons[k].server != NULL && strcmp(u->name, m->daemons[k].server) == 0))
				ok = fault_set(why, FAULT_CLIENT, "--user %s: that name is reserved for a daemon",
				               u->name);
		}
		ok = ok && users_set_password(file, bytes_of(u->name), bytes_of(u->password), USERS_ITERATIONS, why);
	}
	return ok;
}
