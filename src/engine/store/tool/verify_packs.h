/* verify_packs.h - the part of store_verify() that concerns packs, and naming the mailboxes of damaged messages. */
#ifndef ROOST_STORE_TOOL_VERIFY_PACKS_H
#define ROOST_STORE_TOOL_VERIFY_PACKS_H

#include <stdio.h>

#include "number_set.h"
#include "pace.h"

struct store;

/* Check the catalog, all packs, and that each body of the index is in one of them unless the journal has it. Bodies
 * that cannot be read are added to DAMAGED. Returns the number of findings; they are described on OUT. Damaged
 * summaries count only with COUNTS_CACHES. */
uint64_t verify_packs(struct store *s, bool counts_caches, struct pace *pace, struct number_set *damaged, FILE *out);
/* Print a line for each mailbox that has messages with DAMAGED bodies. */
void print_affected_mailboxes(struct store *s, struct number_set *damaged, FILE *out);

#endif
