/* backend_records.h - which changes of the registry a server's account may make under `restrict_backends`, by the
 * column `backend_writes` of registry_rules.h. SERVER is in lower case, and batches have passed registry_batch_check().
 * Any thread. */
#ifndef ROOST_DIRECTORY_BACKEND_RECORDS_H
#define ROOST_DIRECTORY_BACKEND_RECORDS_H

#include "config.h"
#include "registry_txn.h"

/* Whether SERVER may commit REQUEST. False with WHY, which is a FAULT_TAKEN if REQUEST expects other versions than T
 * has. */
bool backend_records_allow(struct registry_txn *t, const struct config *config, struct bytes server,
                           struct bytes request, struct fault *why);
/* Append the lines of an OFFER that the directory may merge. Returns the key of a lasting record that is newer than T's
 * and was left out, or an empty one. */
struct bytes backend_records_select(struct registry_txn *t, struct bytes server, struct bytes offer, struct buffer *to);

#endif
