/* known_damage.h - keeps a backup from counting as complete while its member knows of lost archived mail. */
#ifndef ROOST_CLI_KNOWN_DAMAGE_H
#define ROOST_CLI_KNOWN_DAMAGE_H

#include "archive.h"
#include "store_readers.h"

/* Read the objects that the member has found damaged, because they may have been put back since. False with WHY: one
 * that is in use is still unreadable. ARCHIVE may be NULL. */
bool known_damage_check(const struct partition_options *all, struct archive *archive, struct fault *why);

#endif
