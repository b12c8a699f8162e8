/* admission_conf.c - reads a Cyrus backend's imapd.conf, and the backends that the command line names. */
#include <string.h>

#include "cyrus_admission.h"
#include "chars.h"
#include "config_lines.h"

const char *admission_conf_value(const struct admission *a, const char *key)
{
	for (const struct config_line *l = config_first_line(a->conf); l != NULL; l = l->next) {
		const char *colon = l->written_name != NULL ? strchr(l->text, ':') : NULL;

		if (colon != NULL && strcasecmp(l->written_name, key) == 0)
			return arena_str(a->arena, bytes_trim(bytes_of(colon + 1)));
	}
	return NULL;
}

const char *admission_key_prefix(const struct admission *a, const char *host)
{
	return arena_printf(a->arena, "%.*s", (int)strcspn(host, "."), host);
}

struct cyrus_server *admission_add_server(struct admission *a, struct bytes name, struct fault *why)
{
	const char *lower;

	for (size_t i = 0; i < a->server_count; i++) {
		if (bytes_equal_nocase_str(name, a->servers[i].name))
			return &a->servers[i];
	}
	lower = arena_str(a->arena, chars_lower(a->arena, name));
	if (!setup_is_name(lower)) {
		(void)fault_set(why, FAULT_CLIENT, "the name of each Cyrus backend must be a host name");
		return NULL;
	}
	if (a->server_count == MAX_CYRUS_SERVERS) {
		(void)fault_set(why, FAULT_LIMIT, "a site admits at most %d Cyrus backends", MAX_CYRUS_SERVERS);
		return NULL;
	}
	a->servers[a->server_count] = (struct cyrus_server){ .name = lower };
	return &a->servers[a->server_count++];
}

static bool add_given_servers(struct admission *a, struct fault *why)
{
	size_t position = 0;

	for (const char *given; (given = args_next(a->args, "--backend", &position)) != NULL;) {
		const size_t length = strcspn(given, "=");
		struct cyrus_server *server = admission_add_server(a, bytes_make(given, length), why);

		if (server == NULL)
			return false;
		server->hosts = given[length] == '=' ? given + length + 1 : server->name;
	}
	return true;
}

static bool check_conf_is_complete(const struct admission *a, struct fault *why)
{
	static const char *const needed[] = { "proxyservers",     "mupdate_server", "mupdate_authname",
		                              "mupdate_password", "proxy_authname", "proxy_password" };
	const char *path = config_path(a->conf);

	for (const struct config_line *l = config_first_line(a->conf); l != NULL; l = l->next) {
		if (l->verdict == CONFIG_REFUSED && bytes_starts(bytes_trim(bytes_of(l->text)), BYTES_LIT("@include")))
			return fault_set(
				why, FAULT_CLIENT,
				"%s: line %u includes a file that cannot be read here; put its lines in that place",
				l->path, l->number);
	}
	for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
		if (bytes_of(admission_conf_value(a, needed[i])).n > 0)
			continue;
		if (bytes_starts(bytes_of(needed[i]), BYTES_LIT("proxy_")))
			return fault_set(why, FAULT_CLIENT, "%s has no %s; add that line from a Cyrus frontend's file",
			                 path, needed[i]);
		return fault_set(why, FAULT_CLIENT,
		                 "%s has no %s; give the imapd.conf of a backend that is in the murder", path,
		                 needed[i]);
	}
	return true;
}

static void release_cyrus_conf(void *config)
{
	struct config *c = config;

	config_free(&c);
}

bool admission_read_conf(struct admission *a, struct fault *why)
{
	struct config *conf = config_examine(a->args->operands[0], why);
	const char *own_name;

	if (conf == NULL)
		return false;
	arena_on_free(a->arena, release_cyrus_conf, conf);
	a->conf = conf;
	if (!check_conf_is_complete(a, why))
		return false;
	a->account = admission_conf_value(a, "proxy_authname");
	a->password = admission_conf_value(a, "proxy_password");
	if (!chars_are_alnum_or(bytes_of(a->account), "_-."))
		return fault_set(why, FAULT_CLIENT, "proxy_authname may have only letters, digits and the signs _-.");
	own_name = admission_conf_value(a, "servername");
	if (own_name != NULL && admission_add_server(a, bytes_of(own_name), why) == NULL)
		return false;
	return add_given_servers(a, why);
}
