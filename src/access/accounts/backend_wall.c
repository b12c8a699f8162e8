/* backend_wall.c - reads the record in which the directory notes that backends are restricted. */
#include "backend_wall.h"

#include "account.h"
#include "json_get.h"
#include "registry.h"

bool backend_wall_is_up(struct registry_txn *t)
{
	return json_get_flag(registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_WALL_RECORD)), "up");
}

bool backend_wall_is_up_here(void)
{
	struct registry_txn *t = registry_read();
	const bool is_up = backend_wall_is_up(t);

	registry_end(&t);
	return is_up;
}
