/* site_cyrus.c - derives the accounts and networks of an admitted Cyrus cluster from the site's settings. */
#include "site_cyrus.h"

#include <string.h>

#include "server_key.h"
#include "site_settings.h"
#include "words.h"

static const char *cyrus_file_path(struct setup *s, const char *name)
{
	return arena_printf(&s->arena, "%s/%s", s->dir, name);
}

/* An operator who sets the key by hand has no passwords for Cyrus, and gets no accounts. */
const char *site_cyrus_account(struct setup *s)
{
	if (!setup_exists(cyrus_file_path(s, CYRUS_BACKEND_PASSWORD)))
		return NULL;
	return site_settings_value(s, "cyrus_account");
}

static bool is_members_setting(const struct site_setting *x)
{
	return bytes_starts(bytes_of(x->key), BYTES_LIT(MEMBERS_KEY_PREFIX));
}

const struct setup_list *site_cyrus_servers(struct setup *s)
{
	struct setup_list *servers = arena_zalloc(&s->arena, sizeof(*servers));

	if (site_cyrus_account(s) == NULL)
		return servers;
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		const char *name = x->key + strlen(MEMBERS_KEY_PREFIX);

		if (is_members_setting(x) && servers->count < SETUP_LIST_MAX && !setup_list_has(servers, name))
			servers->at[servers->count++] = name;
	}
	return servers;
}

/* ROW has words such as MEMBER=ACCOUNT@ADDRESS. */
static void add_member_addresses(struct bytes row, struct buffer *to)
{
	struct bytes word;

	while (words_next(&row, &word)) {
		const size_t at = bytes_rfind(word, '@');

		if (at < word.n)
			buffer_addf(to, " %.*s", BYTES_FMT(bytes_from(word, at + 1)));
	}
}

const char *site_cyrus_addresses(struct setup *s, enum site_file file)
{
	struct buffer text = { 0 };
	const char *frontends;

	if (file == SITE_FILE_FRONTEND || site_cyrus_account(s) == NULL)
		return "";
	for (const struct site_setting *x = s->settings->first; x != NULL; x = x->next) {
		if (is_members_setting(x))
			add_member_addresses(bytes_of(x->value), &text);
	}
	frontends = site_settings_value(s, "cyrus_hosts");
	if (file == SITE_FILE_MUPDATE && frontends != NULL)
		buffer_addf(&text, " %s", frontends);
	return arena_str(&s->arena, arena_adopt(&s->arena, &text));
}

const char *site_cyrus_password(struct setup *s, const char *name, struct fault *why)
{
	struct bytes text;

	if (!setup_read(s, cyrus_file_path(s, name), &text, why))
		return NULL;
	return arena_str(&s->arena, bytes_trim(text));
}

void site_cyrus_add_serverlist(struct setup *s, struct buffer *text)
{
	if (site_cyrus_account(s) == NULL)
		return;
	buffer_add_str(text, "# New users are not placed on Cyrus.\nserverlist:");
	for (size_t i = 0; i < s->servers.count; i++)
		buffer_addf(text, " %s", s->servers.at[i]);
	buffer_add_str(text, "\n\n");
}

/* The line is the same on every host and in every run, because SERVER decides its salt. */
static bool add_cyrus_account(struct setup *s, const char *server, const char *account, const char *file,
                              struct buffer *text, struct fault *why)
{
	const char *password = site_cyrus_password(s, file, why);

	if (password == NULL)
		return false;
	return server_file_add_line(text, server, bytes_of(account), bytes_of(password), BYTES_NONE, why);
}

bool site_cyrus_add_directory_accounts(struct setup *s, struct buffer *text, struct fault *why)
{
	const struct setup_list *servers = site_cyrus_servers(s);

	for (size_t i = 0; i < servers->count; i++) {
		if (!add_cyrus_account(s, servers->at[i], servers->at[i], CYRUS_DIRECTORY_PASSWORD, text, why))
			return false;
	}
	return true;
}

bool site_cyrus_add_backend_account(struct setup *s, const char *server, struct buffer *text, struct fault *why)
{
	const char *account = site_cyrus_account(s);

	return account == NULL || add_cyrus_account(s, server, account, CYRUS_BACKEND_PASSWORD, text, why);
}
