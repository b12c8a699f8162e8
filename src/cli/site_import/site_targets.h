/* site_targets.h - translates the targets of an entry of `roost import-site`. Each function reports the targets that
 * Roost cannot serve, and leaves them out. */
#ifndef ROOST_CLI_SITE_TARGETS_H
#define ROOST_CLI_SITE_TARGETS_H

#include "account_rules.h"
#include "entry_address.h"
#include "site_aliases.h"

/* The target WORD with the domain that Postfix has added, but without one that has meant the old host. */
const char *site_target_at_roost(struct site_import *run, const char *word);
/* Check the form of the targets of OWNER's entry, and make their addresses known. It precedes the lookups. */
void site_targets_prepare(struct entry_address *owner);
/* Make the addresses known that the targets stand for by an alias domain or without a detail. More lookups follow. */
void site_targets_follow_domains(struct entry_address *owner);

/* Fill the targets of OWNER's import. The users among them who have no mailbox are added to WITHOUT_MAILBOX. */
void site_targets_of_alias(struct entry_address *owner, struct map *without_mailbox);
/* The forwarding of USER, whose address OWNER is. False: the entry is unusable. */
bool site_targets_of_user(struct entry_address *owner, const struct site_user *user, struct forwarding *f_r);

#endif
