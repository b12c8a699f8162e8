/* registry_journal.h - the master writes the registry's records to its journal in the background (registry_backup.h),
 * and stamps the INBOXes of its accounts (account_stamp.h). It works on the first shard's loop, and only while all
 * changes are applied, because until then an INBOX may belong to a name's earlier owner. */
#ifndef ROOST_BACKEND_ACCOUNTS_REGISTRY_JOURNAL_H
#define ROOST_BACKEND_ACCOUNTS_REGISTRY_JOURNAL_H

#include "backend_private.h"

struct registry_journal;

struct registry_journal *registry_journal_new(struct backend *b);
/* When the loops have ended. Sets *J to NULL; NULL is allowed. */
void registry_journal_free(struct registry_journal **j);

/* This member has begun or ceased to serve. A new master compares all records once. */
void registry_journal_set_serving(struct registry_journal *j, bool serves);
/* All changes are applied. */
void registry_journal_resume(struct registry_journal *j);
/* The timer is freed, and nothing new is begun. */
void registry_journal_stop(struct registry_journal *j);

/* Append the members of a JSON object that report this server's held accounts, and whether all records are in the
 * journal. Any thread. */
void registry_journal_status_json(struct registry_journal *j, struct buffer *to);
/* Whether all records are in the journal. Any thread. */
bool registry_journal_is_complete(struct registry_journal *j);

#endif
