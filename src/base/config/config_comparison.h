/* config_comparison.h - the form in which daemons publish their settings, so that they can be compared
 * (docs/internals/settings-comparison.md). It is a JSON object with a short text for each key that does not have its
 * default. Switches, choices and numbers appear as such, in one spelling. */
#ifndef ROOST_BASE_CONFIG_COMPARISON_H
#define ROOST_BASE_CONFIG_COMPARISON_H

#include "config_keys.h"

/* The key is in `differing_keys`, or its file cannot be read. This matches every value. */
#define SETTING_NOT_COMPARED "*"
/* All that is published about a secret. */
#define SETTING_IS_SET "set"
/* It precedes the digest of any other text, or of a file's content. */
#define SETTING_DIGEST_MARK "#"

static inline bool config_key_is_compared(const struct config_key *key)
{
	return key != NULL && !config_key_has(key, KEY_OF_DAEMON | KEY_OWN_CHECK);
}

#endif
