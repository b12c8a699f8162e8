/* backend_wall.c - reads the record in which the directory notes that backends are restricted. */
#include "backend_wall.h"

#include "account.h"
#include "clock.h"
#include "json_get.h"
#include "registry.h"

#define SERVER_TRUST_S 600

bool backend_wall_is_up(struct registry_txn *t)
{
	return json_get_flag(registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_WALL_RECORD)), "up");
}

bool backend_wall_is_up_here(const struct config *config)
{
	struct registry_txn *t = registry_read();
	const bool is_up = backend_wall_is_up(t) ||
	                   (registry_has_failed(t, NULL) && config_switch(config, "restrict_backends"));

	registry_end(&t);
	return is_up;
}

bool backend_wall_restricts(struct registry_txn *t, const struct config *config)
{
	const char *name, *path;

	return config_family(config, "partition-", 0, &name, &path) && backend_wall_is_up(t);
}

bool backend_wall_trusts(struct registry_txn *t, struct bytes server)
{
	const json_t *wall = registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_WALL_RECORD));

	return bytes_equal_nocase(json_get_bytes(wall, "trusted"), server) &&
	       (uint64_t)clock_wall_s() < json_get_number(wall, "trusted_until");
}

void backend_wall_trust(struct registry_txn *t, struct bytes server)
{
	json_t *wall = registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_WALL_RECORD));

	registry_set_text(wall, "trusted", server);
	registry_set_number(wall, "trusted_until", (uint64_t)clock_wall_s() + SERVER_TRUST_S);
}
