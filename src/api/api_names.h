/* api_names.h - resolvers for the names that many routes take (api_resolve_fn). For a domain's administrator, a name in
 * another domain is refused with 403, whether it exists or not. */
#ifndef ROOST_API_NAMES_H
#define ROOST_API_NAMES_H

#include "api.h"

/* An existing user; otherwise 404. A domain's administrator cannot name a user with rights outside the domain. */
const char *api_user(struct api_call *call, const char *text);
/* The same for a user who need not exist. */
const char *api_any_user(struct api_call *call, const char *text);
/* An existing domain; otherwise 404. */
const char *api_domain(struct api_call *call, const char *text);

#endif
