/* site_call.h - a client's change of the site's data in the registry. On the client's loop, unless noted. */
#ifndef ROOST_MAIL_SITE_CALL_H
#define ROOST_MAIL_SITE_CALL_H

#include "account.h"
#include "mail_call.h"

struct site_call;

/* Decides the change, on the registry's thread. It must be safe to repeat after it has been committed. A refusal sets
 * c->error and returns false. MAIL_UNAVAILABLE is retried for some seconds. */
typedef bool site_call_fn(struct site_call *c, struct registry_txn *t);

/* The start of a struct from mail_call_new(). */
struct site_call {
	struct mail_call call;
	char id[ACCOUNT_ID_LENGTH + 1]; /* random */
	struct mail_error error;
	bool has_more; /* set by the function: commit, and call it again */

	/* private: */
	site_call_fn *decide;
	struct timer *retry, *patience;
	uint64_t deadline_ms;
};

/* Commit what DECIDE writes, and end the call. After a success this daemon's copy has the change. */
void site_call_run(struct site_call *c, site_call_fn *decide);

#endif
