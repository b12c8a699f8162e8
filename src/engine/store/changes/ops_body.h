/* ops_body.h - the APPEND entry of a message, for all intents that bring messages. */
#ifndef ROOST_STORE_CHANGES_OPS_BODY_H
#define ROOST_STORE_CHANGES_OPS_BODY_H

#include "entry.h"
#include "intent.h"

struct store_turn;

/* As turn_entry(), for an APPEND. The hashes of its body are added here. */
enum store_result turn_message(struct store_turn *turn, const struct entry *e);

#endif
