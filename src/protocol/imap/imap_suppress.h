/* imap_suppress.h - decides which capabilities a list such as `suppress_capabilities` hides. Pure.
 *
 * A name without "=" also hides NAME=VALUE. An extension is hidden with each one that it requires or includes, because
 * announcing it would announce that one too. Case does not matter. */
#ifndef ROOST_IMAP_SUPPRESS_H
#define ROOST_IMAP_SUPPRESS_H

#include "bytes.h"

/* Whether the words SUPPRESSED hide CAPABILITY. */
bool imap_is_suppressed(struct bytes suppressed, struct bytes capability);
/* Why NAME must not be in such a list, or NULL if it may. */
const char *imap_suppress_refusal(struct bytes name);

#endif
