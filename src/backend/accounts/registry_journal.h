/* registry_journal.h - the master writes the registry's records to its journal in the background (registry_backup.h),
 * and stamps the INBOXes of its accounts (account_stamp.h). It works only while all
 * changes are applied, because until then an INBOX may belong to a name's earlier owner. */
#ifndef ROOST_BACKEND_ACCOUNTS_REGISTRY_JOURNAL_H
#define ROOST_BACKEND_ACCOUNTS_REGISTRY_JOURNAL_H

#include "background.h"

/* A new master compares the records of registry_survey.h, or all of them if that is not complete. */
extern struct background_job registry_journal;

/* Whether a new master would have to write, report or audit something because of the record KEY. Any thread. */
bool registry_journal_has_work(const struct survey_reader *reader, struct bytes key);
/* All changes are applied. Any thread. */
void registry_journal_resume(void);
/* Append the members of a JSON object that report this server's held accounts, and whether all records are in the
 * journal. Any thread. */
void registry_journal_status_json(struct buffer *to);
/* Whether all records are in the journal. Any thread. */
bool registry_journal_is_complete(void);

#endif
