/* sender_evidence.h - finds out from the frontends' trace whether SPF or DKIM has vouched for a sender's recent mail.
 * Blocks. */
#ifndef ROOST_CLI_SENDER_EVIDENCE_H
#define ROOST_CLI_SENDER_EVIDENCE_H

#include "cluster.h"

#define SENDER_EVIDENCE_MAX 200 /* senders in one search */

struct sender_evidence {
	/* Set by the caller. */
	struct bytes sender; /* an address, or a domain with its subdomains, in any spelling */
	struct bytes user;   /* if it is set, only mail for the account with this name counts */
	struct bytes domain; /* likewise for this normalized domain */

	/* Messages with this author that were judged at the port. One with several recipients counts once. */
	uint64_t verified, unverified;
	char last_unverified_client[64]; /* an IP address, or empty */
};

/* Fill in the results, which are zero, of the COUNT items of EVIDENCE with one search. It omits items beyond
 * SENDER_EVIDENCE_MAX.
 *
 * Each frontend of C reports its newest 4 MB of matching events. One that fails, is too old or needs more than two
 * seconds for a response contributes nothing. */
void sender_evidence_collect(const struct config *config, const struct cluster *c, struct sender_evidence *evidence,
                             size_t count);

#endif
