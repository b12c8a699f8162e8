/* grantee.h - looks up the user or group that is about to get rights. Blocks. */
#ifndef ROOST_CLI_SHARING_GRANTEE_H
#define ROOST_CLI_SHARING_GRANTEE_H

#include "command.h"

enum grantee_state {
	GRANTEE_KNOWN,
	GRANTEE_UNKNOWN,   /* a group may still come from another source, which only the backends know */
	GRANTEE_UNCHECKED, /* the cluster keeps no accounts */
};

/* Whether WHO is written as a group. */
bool grantee_is_group(const char *who);
/* *WHO is a user, `group:NAME` or `anyone`. A known user's name is replaced with that of their account. */
bool grantee_look_up(const struct args *a, const char **who, enum grantee_state *state_r, struct fault *why);

#endif
