/* master_call.h - sends an administrator's calls (call_wire.h) about one user to a server's master. Blocks. */
#ifndef ROOST_CLI_MASTER_CALL_H
#define ROOST_CLI_MASTER_CALL_H

#include "account.h"
#include "call_wire.h"
#include "masters.h"

#define MAX_KNOWN_MEMBERS 8 /* as many as a server can have */

/* The members of a server, as the directory has last listed them. */
struct known_members {
	struct services at[MAX_KNOWN_MEMBERS];
	size_t count;
	size_t master; /* the one to try first */
};

struct master_call {
	const struct config *config;
	const char *user;     /* as the account is called */
	uint64_t patience_ms; /* for which a call waits for a master; the caller may change it */
	struct buffer reply;  /* the data of the last response */
	bool is_missing;      /* the last call has failed because its object does not exist */
	bool is_too_old;      /* it, or the opening, has failed because a daemon is of an earlier release */
	struct arena arena;   /* the caller may use it too */
	/* A caller that always calls one server may lend this. Calls keep it up to date, and try these members while
	 * no mupdate server accepts a connection. */
	struct known_members *known;

	/* Private. */
	const char *root, *server;
	struct call_head head;
	struct masters masters;
	struct imap_client *client; /* of MASTERS, or KNOWN_CLIENT; NULL if there is no connection */
	struct imap_client *known_client;
};

/* Find the account of USER. The caller closes R in either case. */
bool master_call_open(struct master_call *r, const struct config *config, const char *user, struct fault *why);
/* Instead of that, for calls to SERVER that are about no particular user. SERVER is borrowed. */
void master_call_open_server(struct master_call *r, const struct config *config, const char *server);
void master_call_close(struct master_call *r);
/* The following calls go to SERVER, which is borrowed, and have an empty root. With NULL they go to the user's home, as
 * they do at first. */
void master_call_choose_server(struct master_call *r, const char *server);
/* Send METHOD with ARGUMENTS, which are given. It follows a failover or a move, and takes effect once. Returns the
 * response, which the caller owns, or NULL with WHY. */
json_t *master_call_send(struct master_call *r, const char *method, json_t *arguments, struct bytes data,
                         struct fault *why);

#endif
