/* murder_users.c - who may use a local murder: the administrator with cli.conf, the users asked for or made up. */
#include <string.h>
#include <unistd.h>

#include "file.h"
#include "murder_private.h"
#include "site_accounts.h"
#include "users.h"

#define MADE_UP_LENGTH 12 /* it will be typed */

/* cli.conf: how the command line's verbs reach this murder as its administrator. */
static bool prepare_client(struct murder *m, struct fault *why)
{
	const char *path = murder_path(m, "cli.conf"), *users = murder_path(m, "users");
	char password[PASSWORD_SIZE + 1];
	const char *given = NULL;
	struct buffer text = { 0 };
	bool ok = true;

	for (size_t i = 0; i < m->user_count; i++) {
		if (strcmp(m->users[i].name, "admin") == 0)
			given = m->users[i].password;
	}
	if (given != NULL || access(path, F_OK) != 0) {
		ok = given != NULL || murder_make_password(password, why);
		if (ok && given == NULL)
			given = password;
		ok = ok && users_set_password(users, BYTES_LIT("admin"), bytes_of(given), USERS_ITERATIONS, why);
		if (ok) {
			buffer_addf(&text,
			            "# The administrator's configuration, for `roost status` and other commands.\n"
			            "mupdate_server: 127.0.0.1\nmupdate_port: %s\n",
			            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")));
			buffer_addf(&text, "mupdate_authname: admin\nmupdate_password: %s\nusers_file: %s\n", given,
			            users);
			murder_add_login_keys(m, &text);
			ok = file_replace(path, buffer_bytes(&text), 0600, why);
		}
		explicit_bzero(password, sizeof(password));
		buffer_fini(&text);
	}
	if (ok)
		m->client = config_read(path, why);
	if (m->client != NULL && config_string(m->client, "mupdate_password") != NULL)
		m->admin_password = arena_str(m->arena, bytes_of(config_string(m->client, "mupdate_password")));
	return m->client != NULL &&
	       (m->admin_password != NULL || config_fault(m->client, "mupdate_password", why,
	                                                  "is missing; it must be the administrator's password"));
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
	bool ok = prepare_client(m, why) && write_hello(m, why);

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
			    (m->is_separated && strcmp(u->name, ROLES_FRONTEND_LOGIN) == 0) ||
			    (m->daemons[k].server != NULL && strcmp(u->name, m->daemons[k].server) == 0))
				ok = fault_set(why, FAULT_CLIENT, "--user %s: that name is reserved for a daemon",
				               u->name);
		}
		ok = ok && users_set_password(file, bytes_of(u->name), bytes_of(u->password), USERS_ITERATIONS, why);
	}
	return ok;
}
