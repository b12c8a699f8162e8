/* store_turn.h - journaling an entry in the present turn. */
#ifndef ROOST_STORE_STORE_TURN_H
#define ROOST_STORE_STORE_TURN_H

#include "entry.h"

struct store;

/* Journal and apply E; its lsn, epoch and committed are filled in. */
enum store_result turn_entry(struct store *s, struct entry *e);

#endif
