/* locations_site.c - a server uses the registry for the site's data once it has migrated its scripts. Cyrus and
 * earlier releases never do. */
#include "locations_site.h"

#include <stdio.h>

#include "registry.h"
#include "site_table.h"

static bool uses_registry(const char *server)
{
	struct registry_txn *t = registry_read();
	const bool uses = site_scripts_are_migrated(t, server);

	registry_end(&t);
	return uses;
}

/* A Cyrus server always counts as up. */
static bool is_up(struct locations *p, const char *server, enum service service)
{
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	return locations_master(p, server, service, address, &epoch) && !locations_lost_master(p, server, address);
}

bool locations_site_server(struct locations *p, enum service service, char server_r[LOCATIONS_SERVER_MAX])
{
	char server[LOCATIONS_SERVER_MAX] = "";

	while (locations_next_server(p, server, server)) {
		if (uses_registry(server) && is_up(p, server, service)) {
			(void)snprintf(server_r, LOCATIONS_SERVER_MAX, "%s", server);
			return true;
		}
	}
	return false;
}

bool locations_share_metadata(struct locations *p, const struct config *config)
{
	char first[LOCATIONS_SERVER_MAX];

	/* Backends know no Cyrus servers, so the first of them migrates even if one of those comes before it. */
	return site_metadata_is_migrated() &&
	       (config_string(config, "metadata_server") != NULL || !locations_first_server(p, first) ||
	        locations_is_roost_server(p, bytes_of(first)) || uses_registry(first));
}

bool locations_next_with_own_scripts(struct locations *p, const char *after, char server_r[LOCATIONS_SERVER_MAX])
{
	bool has = locations_next_server(p, after, server_r);

	while (has && (uses_registry(server_r) || !is_up(p, server_r, SERVICE_SIEVE)))
		has = locations_next_server(p, server_r, server_r);
	return has;
}
