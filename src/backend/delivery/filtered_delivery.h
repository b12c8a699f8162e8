/* filtered_delivery.h - a delivery to recipients of whom some have scripts. No script stops mail: where its decision
 * cannot be had or done, the message is kept with the keyword $SieveFailed, and the log says why. */
#ifndef ROOST_BACKEND_SIEVE_FILTERED_DELIVERY_H
#define ROOST_BACKEND_SIEVE_FILTERED_DELIVERY_H

#include "backend_private.h"

struct filtered_recipient {
	struct bytes user; /* whose scripts run; empty: none do */
	struct bytes address;
	struct bytes alias;  /* the address that the sender has used; empty: ADDRESS */
	struct bytes folder; /* on another server: `keep` means it instead of the target; empty: none */
	bool is_spam;

	/* answered: the message is not delivered now, since the user's groups cannot be looked up */
	bool is_deferred;
	/* answered, where the target's result is OK: */
	bool is_rejected;
	struct bytes reason; /* as the script has it */
};

/* As client_submit(), for an INTENT_APPEND. RECIPIENTS has one for each of its targets, and is in its arena, as SENDER
 * is. Each target gets its own result; the answer's is OK. */
void filtered_delivery_submit(struct client *c, struct submission *sub, struct bytes sender,
                              bool are_older_daemons_gone, struct filtered_recipient *recipients,
                              submission_fn *answered);

#endif
