/* salvage_archived.h - a salvaged copy of a message that the archive could not provide. Its item has a reference in
 * place of the message (docs/internals/formats.md, "Salvage"). */
#ifndef ROOST_STORE_SALVAGE_SALVAGE_ARCHIVED_H
#define ROOST_STORE_SALVAGE_SALVAGE_ARCHIVED_H

#include "store_archived.h"

/* The reference to the body at L, whose place may be empty. It lives in A. */
struct bytes salvage_archived_reference(const struct body_location *l, struct arena *a);
/* Append the message to TO. It waits for the archive, so not on an event loop. False with WHY. */
bool salvage_archived_read(struct store *s, struct bytes reference, struct buffer *to, struct fault *why);
/* Append the MIME structure of that message, for an item that has none. False: S does not have it. */
bool salvage_archived_structure(struct store *s, struct bytes reference, struct buffer *to);

#endif
