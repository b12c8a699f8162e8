/* Every configuration key: the one table that the parser checks against and docs/reference/configuration.md is made
 * from. */
#include "config_keys.h"

#define NUMBER_MAX UINT64_MAX
#define MS_MAX (24ull * 3600 * 1000)

const struct config_key config_keys[] = {
/* clang-format off */
#include "config_keys_addresses.inc"
#include "config_keys_access.inc"
#include "config_keys_cluster.inc"
#include "config_keys_storage.inc"
#include "config_keys_limits.inc"
	/* clang-format on */
	{ 0 },
};
