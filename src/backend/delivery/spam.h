/* spam.h - which recipients get a message as spam, and the script that files it (docs/reference/spam.md). Any thread.
 */
#ifndef ROOST_BACKEND_DELIVERY_SPAM_H
#define ROOST_BACKEND_DELIVERY_SPAM_H

#include "config.h"
#include "sieve.h"

/* What one message shows to all its recipients. */
struct spam_facts {
	bool is_flagged;       /* by the filter, and spam_to_junk is set */
	struct bytes verified; /* as for sender_lists_judge() */
	struct bytes claimed;
};

/* Whether a filter has marked the message with HEADER as spam. */
bool spam_has_flag(struct bytes header);
/* SENDER is that of the envelope. The result borrows from MESSAGE, and lives in A. */
struct spam_facts spam_facts_of(const struct config *config, struct bytes message, struct bytes sender,
                                struct arena *a);
/* USER may be a FOLDER_USER (outbox_job.h). */
bool spam_is_for(const struct spam_facts *facts, struct bytes user);
/* The script that runs on spam instead of USER's own. It lives as long as A. NULL with WHY. */
const struct sieve_script *spam_script(const struct config *config, struct bytes user, struct arena *a,
                                       struct fault *why);

#endif
