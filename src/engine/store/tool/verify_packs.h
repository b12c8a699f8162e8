/* verify_packs.h - the part of store_verify() that concerns packs. */
#ifndef ROOST_STORE_TOOL_VERIFY_PACKS_H
#define ROOST_STORE_TOOL_VERIFY_PACKS_H

#include <stdio.h>

#include "damage_report.h"
#include "pace.h"

struct store;

/* Check the catalog, all packs, and that each body of the index is in one of them unless the journal has it. Bodies
 * that cannot be read are added to FOUND, and so are damaged packs. Returns the number of findings; they are described
 * on OUT. Damaged summaries count only with COUNTS_CACHES. */
uint64_t verify_packs(struct store *s, bool counts_caches, struct pace *pace, struct damage_report *found, FILE *out);

#endif
