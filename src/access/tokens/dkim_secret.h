/* dkim_secret.h - encrypts the private DKIM keys with `dkim_secret`, because every daemon has a copy of the registry.
 * Any thread. */
#ifndef ROOST_ACCESS_TOKENS_DKIM_SECRET_H
#define ROOST_ACCESS_TOKENS_DKIM_SECRET_H

#include "config.h"
#include "dkim_keys.h"

bool dkim_secret_check_config(const struct config *c, struct fault *why);
/* Append the form in which the private half of KEY is stored. Without dkim_secret, that is its PEM. */
void dkim_secret_seal(const struct config *c, const struct dkim_key *key, struct buffer *to);
/* Append the PEM of a stored KEY, unless the result is DKIM_UNKNOWN_SECRET. */
enum dkim_encryption dkim_secret_open(const struct config *c, const struct dkim_key *key, struct buffer *to);
enum dkim_encryption dkim_secret_examine(const struct config *c, const struct dkim_key *key);

#endif
