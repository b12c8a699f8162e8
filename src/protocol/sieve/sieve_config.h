/* sieve_config.h - the `sieve_` keys, with Cyrus's units. */
#ifndef ROOST_SIEVE_SIEVE_CONFIG_H
#define ROOST_SIEVE_SIEVE_CONFIG_H

#include "config.h"
#include "sieve.h"

/* Bytes of the largest script, whatever the configuration says. */
#define SIEVE_SCRIPT_MAX (1u << 20)

struct sieve_config {
	struct sieve_options options; /* borrows from the configuration */
	sieve_extensions_t extensions;
	uint64_t max_script_size; /* of a stored script, bytes */
};

/* False with WHY, which names file, line and key. */
bool sieve_config_read(const struct config *c, struct sieve_config *config_r, struct fault *why);
/* Whether that would succeed. */
bool sieve_config_check(const struct config *c, struct fault *why);

#endif
