/* site_naming.c - reads the rules from the registry before a command runs. */
#include "site_naming.h"

#include <stdio.h>
#include <stdlib.h>

#include "client_stream.h"
#include "naming.h"
#include "net_address.h"
#include "registry_remote.h"
#include "user_name.h"

#define PROBE_MS 1000

/* These must stay quick while the directory hangs, and need no rules. */
#define COMMANDS_WITHOUT_NAMES "backup failover frontend promote status top wait"

static bool is_mail_daemon(const struct config *config)
{
	return config_is_set(config, "imap_listen") || config_is_set(config, "imaps_listen") ||
	       config_is_set(config, "lmtp_listen");
}

/* A connection to the registry is retried for seconds, which a command that works offline must not wait for. */
static bool directory_accepts(const struct config *config)
{
	struct bytes word;
	bool accepts = false;

	for (size_t i = 0; !accepts && config_word(config, "mupdate_server", i, &word); i++) {
		char *address = net_address_with_port(word, config_number(config, "mupdate_port"));
		struct client_stream *s = client_stream_new(&(struct client_stream_options){
			.scheme = "http", .address = address, .is_plain = true, .open_timeout_ms = PROBE_MS });

		accepts = client_stream_open(s, NULL);
		client_stream_free(&s);
		free(address);
	}
	return accepts;
}

static bool inherit_site_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct config *config = arg;
	const json_t *site = naming_of_site(t);
	struct buffer rules = { 0 };

	(void)why;
	if (site == NULL)
		return true;
	naming_inherit(config, site);
	if (naming_differs(site, config, &rules))
		(void)fprintf(stderr, "warning: %s contradicts the site's naming rules (%.*s)\n", config_path(config),
		              BYTES_FMT(buffer_bytes(&rules)));
	buffer_fini(&rules);
	return true;
}

void site_naming_load(const struct config *config, const char *name)
{
	const struct bytes verb = bytes_sub(bytes_of(name), 0, bytes_find(bytes_of(name), ' '));

	if (!bytes_has_word(BYTES_LIT(COMMANDS_WITHOUT_NAMES), verb) && !is_mail_daemon(config) &&
	    directory_accepts(config))
		registry_remote_try(config, inherit_site_rules, (void *)(uintptr_t)config);
}

static bool remove_rules(void *t, struct bytes name, const json_t *record)
{
	(void)record;
	registry_remove(t, NAMING_RECORDS, name);
	return true;
}

static bool remove_rules_of_server(void *prefix, struct registry_txn *t, struct fault *why)
{
	(void)why;
	registry_list(t, NAMING_RECORDS, buffer_bytes(prefix), BYTES_NONE, remove_rules, t);
	return true;
}

void site_naming_forget_server(const struct config *config, struct bytes server)
{
	struct buffer prefix = { 0 };

	user_name_lower(server, &prefix);
	buffer_add_u8(&prefix, '/');
	registry_remote_try(config, remove_rules_of_server, &prefix);
	buffer_fini(&prefix);
}
