/* source_presence.h - records in a bound account whether its entry may still log in. Any thread; nothing waits.
 *
 * `source_login` is a name that has found the entry. The source's filter need not accept the account's own name, so
 * without that field a lookup that finds nothing proves nothing. `source_gone` is set together with the end of the
 * account's access (account_ending.h), so that several frontends end it only once. An entry that has
 * expired gets only `source_disabled` (source_account.h), because a wrong clock must not end anything for good. */
#ifndef ROOST_SOURCES_SOURCE_PRESENCE_H
#define ROOST_SOURCES_SOURCE_PRESENCE_H

#include "account.h"
#include "source_entry.h"

/* Empty if it is not known. */
const char *source_presence_login(const struct account *a);
/* Whether the entry could not log in when it was last looked up. */
bool source_presence_is_lost(const struct account *a);

/* The name LOGIN has found A's entry, which may log in. */
void source_presence_confirm(const struct account *a, struct bytes login);
/* A's ENTRY is disabled. It is NULL if it was deleted or replaced. */
void source_presence_end(const struct account *a, const struct source_entry *entry);

#endif
