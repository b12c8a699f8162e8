/* reply_outcome.h - whether a backend's reply is a success, a fault of the site, or the client's own mistake. Pure. */
#ifndef ROOST_FRONTEND_REPLY_OUTCOME_H
#define ROOST_FRONTEND_REPLY_OUTCOME_H

#include "imap_response.h"
#include "outcome_row.h"

/* R is a tagged response. */
enum outcome outcome_of_imap(const struct imap_response *r);
/* REPLY is a recipient's final one, with its code. */
enum outcome outcome_of_lmtp(struct bytes reply);
/* TEXT begins with "-ERR". */
enum outcome outcome_of_pop3(struct bytes text);
/* TEXT is that of a temporary error in any protocol. Their codes do not distinguish a limit from a fault, but all
 * releases name the limit's key. */
enum outcome outcome_of_temporary_error(struct bytes text);

#endif
