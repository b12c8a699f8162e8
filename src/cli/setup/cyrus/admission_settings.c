/* admission_settings.c - chooses the settings of a site that admits a Cyrus cluster. */
#include <arpa/inet.h>
#include <netdb.h>
#include <string.h>

#include "cyrus_admission.h"
#include "config_keys.h"
#include "words.h"

#define MAX_HOST_ADDRESSES 4

/* Frontends pass names and rights on unchanged, so both sides must agree on these keys. */
static const char *const agreed_keys[] = { "altnamespace",     "unixhierarchysep",
	                                   "crossdomains",     "crossdomains_onlyother",
	                                   "username_tolower", "postuser",
	                                   "deleteright" };

/* Append each address of HOST, after a space and PREFIX. */
static void add_host_addresses(struct admission *a, const char *host, const char *prefix, struct buffer *to)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *all;
	size_t count = 0;

	if (!setup_is_name(host) && !setup_is_address(host)) {
		admission_problem(a, "--backend and --frontend take host names or addresses, separated by commas.");
		return;
	}
	if (getaddrinfo(host, NULL, &hints, &all) != 0) {
		admission_problem(a, "The name %s has no address on this host.", host);
		return;
	}
	for (const struct addrinfo *at = all; at != NULL && count++ < MAX_HOST_ADDRESSES; at = at->ai_next) {
		char address[INET6_ADDRSTRLEN];
		const char *word;

		if (getnameinfo(at->ai_addr, at->ai_addrlen, address, sizeof(address), NULL, 0, NI_NUMERICHOST) != 0)
			continue;
		word = arena_printf(a->arena, "%s%s", prefix, address);
		if (!bytes_has_word(buffer_bytes(to), bytes_of(word)))
			buffer_addf(to, "%s%s", to->n > 0 ? " " : "", word);
	}
	freeaddrinfo(all);
}

static bool has_replica(const struct admission *a, const struct cyrus_server *server)
{
	const char *own = admission_conf_value(a, "servername");

	if (admission_conf_value(a, "sync_host") == NULL)
		return false;
	return own != NULL ? strcasecmp(own, server->name) == 0 : a->server_count == 1;
}

/* The account works only from these addresses, except that Cyrus's frontends can read with it. */
static void choose_members(struct admission *a, struct setup *s, const struct cyrus_server *server)
{
	const char *key = arena_printf(a->arena, MEMBERS_KEY_PREFIX "%s", server->name);
	struct bytes hosts = bytes_of(server->hosts != NULL ? server->hosts : server->name);
	struct buffer row = { 0 };

	if (server->hosts == NULL && site_settings_value(s, key) != NULL)
		return;
	if (server->hosts == NULL && has_replica(a, server))
		admission_problem(a, "The backend %s has a replica. Name both hosts with --backend %s=MASTER,REPLICA.",
		                  server->name, server->name);
	do {
		const char *host = arena_str(a->arena, bytes_cut(&hosts, ','));

		add_host_addresses(a, host, arena_printf(a->arena, "%s=%s@", host, server->name), &row);
	} while (hosts.n > 0);
	cyrus_add_change(a->arena, &a->changes, key, arena_str(a->arena, buffer_bytes(&row)));
	buffer_fini(&row);
}

static void choose_frontends(struct admission *a)
{
	struct buffer addresses = { 0 };
	size_t position = 0;

	for (const char *given; (given = args_next(a->args, "--frontend", &position)) != NULL;) {
		for (struct bytes hosts = bytes_of(given); hosts.n > 0;)
			add_host_addresses(a, arena_str(a->arena, bytes_cut(&hosts, ',')), "", &addresses);
	}
	if (addresses.n > 0)
		cyrus_add_change(a->arena, &a->changes, "cyrus_hosts", arena_str(a->arena, buffer_bytes(&addresses)));
	buffer_fini(&addresses);
}

/* Without the key, Cyrus has deleteright c. */
static const char *comparable_value(const struct config *c, const char *key, bool is_cyrus)
{
	if (config_key_of(bytes_of(key))->type == CONFIG_SWITCH)
		return config_switch(c, key) ? "yes" : "no";
	if (config_string(c, key) != NULL)
		return config_string(c, key);
	return is_cyrus && strcmp(key, "deleteright") == 0 ? "c" : "";
}

static const char *value_at_site(struct setup *s, const char *key)
{
	const char *value = site_settings_value(s, key);
	const char *line = value != NULL ? arena_printf(&s->arena, "%s: %s\n", key, value) : "";
	const struct config *c;

	if (value == NULL && strcmp(key, "deleteright") == 0 && s->has_delete_right)
		return "c";
	c = setup_parse_config(s, bytes_of(line), SITE_SETTINGS_FILE, &(struct fault){ 0 });
	return c != NULL ? comparable_value(c, key, false) : "";
}

/* These keys change the folders' names in clients. A site that has only its first user is not in use yet. */
static void choose_agreed_keys(struct admission *a, struct setup *s)
{
	const char *command = "";

	for (size_t i = 0; i < sizeof(agreed_keys) / sizeof(agreed_keys[0]); i++) {
		const char *key = agreed_keys[i], *value = comparable_value(a->conf, key, true);

		if (strcmp(value, value_at_site(s, key)) == 0)
			continue;
		cyrus_add_change(a->arena, &a->changes, key, value[0] != '\0' ? value : NULL);
		command = arena_printf(a->arena, "%s %s %s", command, key, value[0] != '\0' ? value : "''");
	}
	if (command[0] != '\0' && a->site_users > 1)
		admission_problem(
			a,
			"The site must name mailboxes as Cyrus does, which its %zu users may notice. If you accept that, run: roost config set%s",
			a->site_users, command);
}

void admission_choose_settings(struct admission *a, struct setup *s)
{
	choose_agreed_keys(a, s);
	if (config_is_set(a->conf, "uidl_format"))
		cyrus_add_change(a->arena, &a->changes, "uidl_format", config_string(a->conf, "uidl_format"));
	choose_frontends(a);
	for (size_t i = 0; i < a->server_count; i++)
		choose_members(a, s, &a->servers[i]);
	if (args_has(a->args, "--ca-file") || site_settings_value(s, "cyrus_ca_file") == NULL)
		cyrus_add_change(a->arena, &a->changes, "cyrus_ca_file", a->ca_file);
	cyrus_add_change(a->arena, &a->changes, "cyrus_secret", setting_written_value(s, "cyrus_secret", a->password));
	cyrus_add_change(a->arena, &a->changes, "cyrus_account", a->account);
}
