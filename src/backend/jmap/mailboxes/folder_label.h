/* folder_label.h - a mailbox's name in JMAP, its *label*, and the last level of its internal name. Pure.
 *
 * Only the site's naming rules in N matter, not its user. Results are in A, or are part of the argument. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_LABEL_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_LABEL_H

#include "arena.h"
#include "names.h"

struct bytes folder_last_level(struct bytes internal);
struct bytes folder_label_of(const struct names *n, struct bytes level, struct arena *a);
/* The level for a new LABEL, which is normalized to NFC. False with WHY, which is for the user. */
bool folder_level_of(const struct names *n, struct bytes label, struct arena *a, struct bytes *level_r,
                     struct fault *why);

#endif
