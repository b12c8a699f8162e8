/* cyrus_rules.h - refusals of DELETE and RENAME that a site selects with `cyrus_behaviour` and `specialuse_protect`.
 *
 * They prevent accidents, and are no access control: ENABLE XSTANDARD turns them off. They refuse only what the user
 * has the rights for, so that a refusal reveals no mailbox. Names are internal. False: the tagged answer is set. */
#ifndef ROOST_BACKEND_IMAP_CYRUS_RULES_H
#define ROOST_BACKEND_IMAP_CYRUS_RULES_H

#include "imap_session.h"

bool cyrus_rules_allow_delete(struct session *s, struct command *cmd, struct bytes name);
bool cyrus_rules_allow_rename(struct session *s, struct command *cmd, struct bytes from, struct bytes to);

#endif
