/* entry_placeholder.h - an APPEND entry that stands for a message without a good copy.
 *
 * A placeholder has the form of a compressed entry, so every member from STORE_LEVEL_COMPRESSED on can store and
 * replicate it. It has the size and the hash of the original message, which its body can never match. That body holds
 * the damaged bytes as they were found (docs/internals/formats.md, "Placeholders"). */
#ifndef ROOST_STORE_ENTRIES_ENTRY_PLACEHOLDER_H
#define ROOST_STORE_ENTRIES_ENTRY_PLACEHOLDER_H

#include "entry.h"

/* Make the APPEND E, which has its hash and its structure, the placeholder of a message of SIZE bytes. FOUND are the
 * stored bytes that could be read, and may be empty. E then points into A. False: no placeholder is that small. */
bool entry_make_placeholder(struct entry *e, uint32_t size, struct bytes found, struct arena *a);
/* E was read with its body. */
bool entry_is_placeholder(const struct entry *e);
/* The damaged bytes in the placeholder E. */
struct bytes entry_placeholder_bytes(const struct entry *e);

#endif
