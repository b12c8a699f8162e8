/* intent_answer.h - the answer to an intent as bytes: an entry carries them, so that whoever is master later can give
 * the same answer again (docs/internals/formats.md, "Operations"). */
#ifndef ROOST_STORE_CHANGES_INTENT_ANSWER_H
#define ROOST_STORE_CHANGES_INTENT_ANSWER_H

#include "intent.h"

/* Append the answer OUT to IN, which will be OK. The messages that were changed or removed are told by their number
 * alone, only those copied by their UIDs; and these are left out where they take more than OPERATION_ANSWER_MAX. False:
 * even so it is longer, and nothing was appended. */
bool intent_answer_write(struct buffer *to, const struct intent *in, const struct intent_answer *out);
/* Set OUT to what B says, with lists in A; of an INTENT_APPEND with one target that one, too. False: malformed. */
bool intent_answer_read(struct bytes b, struct arena *a, struct intent *in, struct intent_answer *out_r);

#endif
