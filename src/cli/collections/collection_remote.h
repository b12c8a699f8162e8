/* collection_remote.h - sends the calls of dav_manage_wire.h to the master of a user's server. Blocks. */
#ifndef ROOST_CLI_COLLECTION_REMOTE_H
#define ROOST_CLI_COLLECTION_REMOTE_H

#include "args.h"
#include "master_call.h"

struct collection_remote {
	const struct args *args; /* NULL after collection_remote_open_user() */
	bool is_calendar;
	const char *noun;   /* "calendar" or "address book" */
	const char *user;   /* as the account is called */
	const char *id;     /* of the collection; NULL if the command names none */
	const char *origin; /* of URLs; empty if the configuration has no public_name */
	struct master_call call;
};

/* For the command A, whose operands begin with the user and the collection. The caller closes R in either case. */
bool collection_remote_open(struct collection_remote *r, const struct args *a, struct fault *why);
/* The same for other commands, which set ID themselves. */
bool collection_remote_open_user(struct collection_remote *r, const struct config *config, const char *user,
                                 bool is_calendar, struct fault *why);
void collection_remote_close(struct collection_remote *r);
/* Send ACTION with the further ARGUMENTS, which are given and may be NULL. It follows a failover or a move, and takes
 * effect once. Returns the response, which the caller owns, or NULL with WHY. */
json_t *collection_remote_call(struct collection_remote *r, const char *action, json_t *arguments, struct bytes data,
                               struct fault *why);
/* The URL for the path in the member FIELD of OBJECT, which belongs to R; NULL if there is none. */
const char *collection_remote_url(struct collection_remote *r, const json_t *object, const char *field);

#endif
