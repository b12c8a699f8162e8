/* sieve_link.h - a connection to a backend's ManageSieve port, logged in for one user. It takes one command at a time.
 * Its owner is called from the loop, never from within. */
#ifndef ROOST_FRONTEND_MANAGESIEVE_SIEVE_LINK_H
#define ROOST_FRONTEND_MANAGESIEVE_SIEVE_LINK_H

#include "fe_link.h"
#include "frontend_private.h"
#include "managesieve_front.h"

struct sieve_link;

struct sieve_request {
	const char *account; /* as in struct identity; borrowed */
	struct buffer line;
	char session[FRONTEND_ID_SIZE]; /* with NUMBER the id of a change */
	uint32_t number;
	bool changes;
	unsigned losses; /* backends that have vanished while they had it; the link counts */
};

struct sieve_link_events {
	/* LINES are the complete answer, LAST the OK or NO at its end; both are lent during the call. */
	void (*answered)(void *arg, struct bytes lines, const struct managesieve_response *last);
	/* The link is gone. MAY_REPEAT: sending the request again, if there is one, is safe and may help. */
	void (*lost)(void *arg, const char *why, bool may_repeat);
};

/* The strings are copied; OWNER lives for ever. */
struct sieve_link *sieve_link_dial(struct fe_shard *shard, const char *server, const char *address, const char *user,
                                   uint64_t ticket, const struct sieve_link_events *owner, void *arg);
const struct fe_link *sieve_link_base(const struct sieve_link *l);
/* R is borrowed until an event, or until the link is dropped. */
void sieve_link_ask(struct sieve_link *l, struct sieve_request *r);
/* No event comes after. Sets *L to NULL; NULL is allowed. */
void sieve_link_drop(struct sieve_link **l);

#endif
