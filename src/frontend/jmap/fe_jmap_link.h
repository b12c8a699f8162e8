/* fe_jmap_link.h - one IMAP command at a server's master, over a link (fe_link.h) that is kept for the next one. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_LINK_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_LINK_H

#include "frontend_private.h"
#include "imap_reader.h"
#include "imap_response.h"

#define JMAP_LINK_TAG "J"

struct jmap_link;

/* The owner must forget the link in ANSWERED and in LOST. */
struct jmap_link_events {
	/* Write the command, with JMAP_LINK_TAG. It may be called from within jmap_link_start(). */
	void (*write)(void *arg, struct conn *c);
	/* The command's untagged responses have grown to SIZE bytes. The owner may drop the link. May be NULL. */
	void (*grown)(void *arg, size_t size);
	/* R is the first line of a response with a literal. *LITERAL may be moved out. May be NULL. */
	void (*received)(void *arg, const struct imap_response *r, struct buffer *literal);
	void (*answered)(void *arg, const struct imap_response *r);
	/* EPOCH is the master's when the link was made. */
	void (*lost)(void *arg, const char *why, enum master_end end, uint64_t epoch);
};

/* Run a command at SERVER for USER. Only the links of the frontend itself ("") are kept. NULL: the server has no master
 * that can be tried now. */
struct jmap_link *jmap_link_start(struct fe_shard *shard, const char *server, const char *user,
                                  const struct jmap_link_events *events, void *arg);
/* Abandon the command. Sets *LINK to NULL; NULL is allowed. */
void jmap_link_drop(struct jmap_link **link);

#endif
