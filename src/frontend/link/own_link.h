/* own_link.h - an IMAP connection for the frontend's own commands at a server's master, as opposed to a client's.
 *
 * The link (fe_link.h) dials and logs in, lets its owner write a command, and passes complete responses on. The
 * response with OWN_LINK_TAG ends the ownership. The link then waits in its shard's pool for the next command to the
 * same master, for up to a minute. An owner that uses other tags keeps the link, and may write to it whenever it is
 * ready. */
#ifndef ROOST_FRONTEND_LINK_OWN_LINK_H
#define ROOST_FRONTEND_LINK_OWN_LINK_H

#include "fe_link.h"
#include "imap_reader.h"
#include "imap_response.h"

#define OWN_LINK_TAG "J"

struct own_link {
	struct fe_link base;

	/* Private. */
	const struct own_link_events *events; /* NULL: it is idle */
	void *arg;
	uint64_t epoch;
	struct imap_login login;
	struct imap_collector collector;
	size_t received; /* bytes, since the command was sent */
};

/* The owner must forget the link in ANSWERED and in LOST. */
struct own_link_events {
	/* Write the command. It may be called from within own_link_start(). */
	void (*write)(void *arg, struct conn *c);
	/* The command's untagged responses have grown to SIZE bytes. The owner may drop the link. May be NULL. */
	void (*grown)(void *arg, size_t size);
	/* R is the first line of a response with a literal. *LITERAL may be moved out. May be NULL. */
	void (*received)(void *arg, const struct imap_response *r, struct buffer *literal);
	/* R is any other response without OWN_LINK_TAG, except BYE. May be NULL. */
	void (*other)(void *arg, const struct imap_response *r);
	/* May be NULL if the owner never uses OWN_LINK_TAG. */
	void (*answered)(void *arg, const struct imap_response *r);
	/* EPOCH is the master's when the link was made. */
	void (*lost)(void *arg, const char *why, enum master_end end, uint64_t epoch);
};

/* Run a command at SERVER for USER. Only the links of the frontend itself ("") are kept. NULL: the server has no master
 * that can be tried now. */
struct own_link *own_link_start(struct fe_shard *shard, const char *server, const char *user,
                                const struct own_link_events *events, void *arg);
/* The same on a new connection, even if the server is considered down. */
struct own_link *own_link_dial(struct fe_shard *shard, const char *server, const char *user,
                               const struct own_link_events *events, void *arg);
/* Abandon the command. Sets *LINK to NULL; NULL is allowed. */
void own_link_drop(struct own_link **link);
void own_links_close_idle(struct fe_shard *shard);

#endif
