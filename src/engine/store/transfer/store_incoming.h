/* store_incoming.h - a snapshot that was received takes the old partition's place; receiving one is in store_copy.h. */
#ifndef ROOST_STORE_TRANSFER_STORE_INCOMING_H
#define ROOST_STORE_TRANSFER_STORE_INCOMING_H

#include "store_state.h"

/* Put a finished copy in the old partition's place, and remove what is left over of one. */
bool store_take_incoming(const char *dir, struct fault *why);
/* Set store_first_complete_lsn(). */
bool store_read_first_complete_lsn(struct store *s, struct fault *why);

#endif
