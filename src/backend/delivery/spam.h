/* spam.h - which recipients get a message as spam, and the script that files it (docs/reference/spam.md). Any thread.
 */
#ifndef ROOST_BACKEND_DELIVERY_SPAM_H
#define ROOST_BACKEND_DELIVERY_SPAM_H

#include "intent.h"
#include "mail_verdict.h"
#include "sieve.h"

/* Judges one delivery. It must not move. */
struct spam_check {
	struct message_facts facts;
	struct mail_judge judge;
	const struct intent_origin *origin;
};

/* Whether a filter has marked the message with HEADER as spam. */
bool spam_has_flag(struct bytes header);
/* SENDER is that of the envelope. *CHECK_R borrows from MESSAGE and ORIGIN, and lives in A. */
void spam_check_init(struct spam_check *check_r, const struct config *config, struct bytes message, struct bytes sender,
                     const struct intent_origin *origin, struct arena *a);
/* USER may be a FOLDER_USER (outbox_job.h). ADDRESS is the one that the sender has used. If a rule or the filter has
 * decided, the trace gets the reason. */
bool spam_is_for(struct spam_check *check, struct bytes user, struct bytes address);
/* The script that runs on spam instead of USER's own. It lives as long as A. NULL with WHY. */
const struct sieve_script *spam_script(const struct config *config, struct bytes user, struct arena *a,
                                       struct fault *why);

#endif
