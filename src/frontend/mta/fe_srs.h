/* fe_srs.h - rewritten envelope senders (srs.h), in the default domain and with the site's key from the registry. */
#ifndef ROOST_FRONTEND_MTA_FE_SRS_H
#define ROOST_FRONTEND_MTA_FE_SRS_H

#include "fe_address.h"

/* Whether ADDRESS is reserved for rewritten senders. No user, alias or catch-all receives its mail. */
bool fe_srs_is_reserved(const struct config *config, struct bytes address);
/* Append, quoted as in SMTP, the sender who gets a bounce to the reserved ADDRESS. A forged or expired address is
 * FE_ADDRESS_UNKNOWN. */
enum fe_address_result fe_srs_resolve(struct fe_lookup *l, struct bytes address, struct buffer *value);
/* Append the original sender if this site has rewritten SENDER, and otherwise SENDER. Any thread. */
void fe_srs_restore_sender(const struct config *config, struct bytes sender, struct buffer *to);
/* Have the missing key created, if that is possible now. The current lookup is then repeated for a few seconds, until
 * the key has arrived. */
void fe_srs_request_key(struct registry_txn *t);
/* Creates the key (runner.h). */
extern struct runner_job fe_srs_job;

#endif
