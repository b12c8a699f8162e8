/* jmap_dispatch.h - runs a call that a frontend has sent (jmap_wire.h). */
#ifndef ROOST_BACKEND_JMAP_DISPATCH_H
#define ROOST_BACKEND_JMAP_DISPATCH_H

#include "jmap_call.h"

/* Run the handler of C, on the thread of its task. Afterwards either c->interruption is set, or c->responses has the
 * untagged responses. */
void jmap_dispatch(struct jmap_call *c);
/* Free what C owns. */
void jmap_call_fini(struct jmap_call *c);

/* Add the error of C to its responses, if it has one. */
void jmap_respond_error(struct jmap_call *c);
/* { NAME: state } of TYPES, or of all if that is NULL, for as long as the call lasts. NULL: the call has failed. */
json_t *jmap_read_states(struct jmap_call *c, const json_t *types);
/* The handler of JMAP_STATES. */
bool jmap_states(struct jmap_call *c, const struct jmap_type *unused);

#endif
