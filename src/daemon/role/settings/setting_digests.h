/* setting_digests.h - turns a daemon's settings into their published form (config_comparison.h). Values that have the
 * same effect get the same text, and nothing is derived from a secret. Any thread. */
#ifndef ROOST_ROLE_SETTINGS_SETTING_DIGESTS_H
#define ROOST_ROLE_SETTINGS_SETTING_DIGESTS_H

#include "config.h"
#include "config_comparison.h"
#include "json_get.h"

/* Add KEY, or each member of that family, to the object VALUES. Its default is left out. */
void setting_digests_add(json_t *values, const struct config *config, const struct config_key *key);
/* A new string for the content of the file at PATH. It blocks. */
json_t *setting_digest_of_file(const char *path);
/* A new string that changes with the names, defaults and rules of the compared keys. */
json_t *setting_digest_of_table(void);
/* False with WHY: a word of `differing_keys` is no key. */
bool differing_keys_check(const struct config *config, struct fault *why);

#endif
