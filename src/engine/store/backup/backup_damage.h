/* backup_damage.h - the file "damaged" of a base that was made from a damaged partition. It lists the bodies that could
 * not be copied. */
#ifndef ROOST_STORE_BACKUP_BACKUP_DAMAGE_H
#define ROOST_STORE_BACKUP_BACKUP_DAMAGE_H

#include "number_set.h"
#include "store_types.h"

struct store;

/* BASE is a directory. BODIES may be empty. False with WHY. */
bool backup_damage_write(const char *base, struct number_set *bodies, struct fault *why);
bool backup_damage_exists(const char *base);
/* Whether a new base of S would have the same damage as BASE: some of the listed bodies are still unreadable, and none
 * has been repaired. The unreadable ones are added to BODIES. */
bool backup_damage_remains(const char *base, struct store *s, struct number_set *bodies);

#endif
