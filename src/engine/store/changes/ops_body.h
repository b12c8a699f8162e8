/* ops_body.h - the APPEND entry of a message, for all intents that bring messages. */
#ifndef ROOST_STORE_CHANGES_OPS_BODY_H
#define ROOST_STORE_CHANGES_OPS_BODY_H

#include "entry.h"
#include "intent.h"

struct store_turn;

/* As turn_entry(), for an APPEND whose body is message NUMBER of IN, from 0, or empty. Hashes are added here, and the
 * compressed form takes the body's place where intent_compress() has made one. */
enum store_result turn_message(struct store_turn *turn, const struct entry *e, const struct intent *in, size_t number);

#endif
