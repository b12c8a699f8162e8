/* oauth_discovery.h - the issuer's metadata (OpenID Connect Discovery 1.0), which names its endpoints. Any thread.
 *
 * The last result, good or bad, is used for ten seconds. A browser is therefore rarely sent to an issuer that is down,
 * and strangers cannot make a frontend flood the issuer. */
#ifndef ROOST_LOGIN_OAUTH_DISCOVERY_H
#define ROOST_LOGIN_OAUTH_DISCOVERY_H

#include <jansson.h>

#include "config.h"
#include "login_workers.h"

struct oauth_discovery;

/* CONFIG is lent. */
struct oauth_discovery *oauth_discovery_new(const struct config *config);
void oauth_discovery_free(struct oauth_discovery **d);
/* Whether the caller has to fetch the metadata. Once there is a result, this is true for one caller at a time. */
bool oauth_discovery_claim(struct oauth_discovery *d);
/* Blocks. ON is NULL to give up a claim. */
void oauth_discovery_fetch(struct oauth_discovery *d, struct worker *on);
/* The last result, which the caller releases, or NULL with WHY. Its endpoints can be trusted with secrets. */
json_t *oauth_discovery_get(struct oauth_discovery *d, struct fault *why);

#endif
