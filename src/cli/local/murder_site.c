/* murder_site.c - `roost murder --site`: gives a local cluster the rules and the accounts of a new site.
 *
 * The users_file of the first server marks such a directory. It is created empty before any configuration, so an
 * interrupted start keeps its layout, and a restore brings it back. */
#include <string.h>
#include <sys/stat.h>

#include "file.h"
#include "http_get.h"
#include "json_get.h"
#include "murder_private.h"
#include "server_key.h"
#include "site_accounts.h"

#define FIRST_SERVER "backenda"
#define LOCAL_DOMAIN "example.org"
#define PAGE_MS 1000

const char *murder_server_file(const struct murder *m, const char *server)
{
	return arena_printf(m->arena, "%s/%s.users", m->dir, server);
}

bool murder_site_forget_accounts(const struct murder *m, struct fault *why)
{
	return !m->is_site || file_replace(murder_server_file(m, FIRST_SERVER), BYTES_NONE, 0600, why);
}

bool murder_site_choose(struct murder *m, bool is_new, struct fault *why)
{
	m->is_site = file_exists_in(m->dir, FIRST_SERVER ".users");
	if (m->is_site || !m->wants_site || !is_new)
		return true;
	m->is_site = true;
	return murder_site_forget_accounts(m, why);
}

void murder_site_add_keys(enum site_file file, struct buffer *to)
{
	if (file != SITE_FILE_LOGIN)
		buffer_add_str(to, "admins: admin " SETUP_COMMAND_ACCOUNT "\nproxyservers: proxy\n");
	if (file != SITE_FILE_LOGIN && file != SITE_FILE_COMMANDS)
		buffer_add_str(to, "command_accounts: " SETUP_COMMAND_ACCOUNT "\nprivileged_networks: 127.0.0.1\n"
		                   "admin_networks: 127.0.0.1\n");
	if (file == SITE_FILE_BACKEND || file == SITE_FILE_FRONTEND)
		buffer_add_str(to, "defaultdomain: " LOCAL_DOMAIN "\nmetadata_server: " FIRST_SERVER "\n");
	new_site_rules_add(to, RULES_ALL, file);
}

/* Append the account with which C logs in at the mupdate server. */
static bool add_server_file_line(struct buffer *to, const char *server, const struct config *c, struct fault *why)
{
	const char *account = config_string(c, "mupdate_authname"), *password = config_string(c, "mupdate_password");

	if (account == NULL || password == NULL)
		return fault_set(why, FAULT_CLIENT, "%s needs mupdate_authname and mupdate_password", config_path(c));
	return server_file_add_line(to, server, bytes_of(account), bytes_of(password), BYTES_NONE, why);
}

/* The members of a server share an account, and so do all frontends, and all login processes. */
static bool shares_account(const struct daemon *d, const struct daemon *previous)
{
	if (d->kind != previous->kind)
		return false;
	return d->kind != DAEMON_BACKEND || strcmp(d->server, previous->server) == 0;
}

static bool write_server_file(const struct murder *m, const char *server, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = add_server_file_line(&text, server, m->client, why);

	for (size_t i = 1; ok && i < m->count; i++) {
		if (!shares_account(&m->daemons[i], &m->daemons[i - 1]))
			ok = add_server_file_line(&text, server, m->daemons[i].config, why);
	}
	ok = ok && file_replace(murder_server_file(m, server), buffer_bytes(&text), 0600, why);
	buffer_fini(&text);
	return ok;
}

static bool has_content(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && st.st_size > 0;
}

bool murder_site_write_accounts(const struct murder *m, struct fault *why)
{
	const bool are_outdated = !has_content(murder_server_file(m, FIRST_SERVER));

	/* The first server's file is written last, because it shows that the others are current. */
	for (size_t pair = m->pairs; pair-- > 0;) {
		const char *server = m->daemons[1 + pair * MURDER_MEMBERS].server;

		if (!are_outdated && has_content(murder_server_file(m, server)))
			continue;
		if (!write_server_file(m, server, why))
			return false;
	}
	return true;
}

bool murder_site_awaits_restriction(const struct murder *m)
{
	const struct daemon *front = &m->daemons[m->count - 1];
	const json_t *sealing;
	json_t *page;
	bool is_awaited;

	if (!m->is_site || !config_switch(m->mupdate->config, "restrict_backends"))
		return false;
	page = http_get_status_page(daemon_address(front, "admin_listen"), PAGE_MS);
	sealing = json_object_get(json_object_get(page, "login_process"), "sealing");
	is_awaited = json_get_number(sealing, "converted") == 0;
	json_decref(page);
	return is_awaited;
}
