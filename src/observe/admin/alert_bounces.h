/* alert_bounces.h - notices the bounces of alerts among the mail that a member delivers, and keeps them for the status.
 * A process has one instance. Any thread, but the functions for the note block. */
#ifndef ROOST_ADMIN_ALERT_BOUNCES_H
#define ROOST_ADMIN_ALERT_BOUNCES_H

#include "arena.h"
#include "config.h"

/* A new Message-ID, without its angle brackets, for a mail to the address with the index RECIPIENT in alert_to. */
const char *alert_message_id(const struct config *c, size_t recipient, bool is_test, struct arena *a);

/* Examine a MESSAGE that is being delivered. SENDER is its envelope sender. */
void alert_bounces_examine(const struct config *c, struct bytes sender, struct bytes message);
/* Append "bounces" and "tested_us" to a JSON object, if there are any. */
void alert_bounces_json(const struct config *c, struct buffer *to);

/* Read and write the note that lets them outlast a restart. A write that fails is repeated by the next call. */
void alert_bounces_load(const struct config *c);
void alert_bounces_save(const struct config *c);

#endif
