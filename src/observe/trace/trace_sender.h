/* trace_sender.h - compares the senders in the trace with the addresses and domains that people search for. Pure. */
#ifndef ROOST_TRACE_SENDER_H
#define ROOST_TRACE_SENDER_H

#include "buffer.h"

/* Append SENDER, which is an address, a domain or "@domain", in a form that depends neither on the case of its letters
 * nor on the spelling of an international domain. */
void trace_sender_fold(struct bytes sender, struct buffer *to);
/* The next wider sender that includes FOLDED: the domain of an address, or the parent of a domain. It is part of
 * FOLDED, and empty if there is none. */
struct bytes trace_sender_widen(struct bytes folded);
/* Whether ADDRESS, in any spelling, is the folded SENDER or is included in it. */
bool trace_sender_includes(struct bytes sender, struct bytes address);

#endif
