/* intent_prefetch.h - what the writer will read for an intent. */
#ifndef ROOST_MEMBER_INTENT_PREFETCH_H
#define ROOST_MEMBER_INTENT_PREFETCH_H

#include "intent.h"
#include "prefetch.h"

/* P's view is of the intent's partition alone. */
void intent_prefetch(struct prefetch *p, struct intent *in);

#endif
