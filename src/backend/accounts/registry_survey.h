/* registry_survey.h - the survey (work_survey.h) of the records in which the registry and the journal may differ. It
 * also lists held accounts, and those whose INBOX is in doubt (inbox_audit.h). Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_REGISTRY_SURVEY_H
#define ROOST_BACKEND_ACCOUNTS_REGISTRY_SURVEY_H

#include "work_survey.h"

extern struct background_job registry_survey;

/* The registry has changed a record of a kind that masters journal. */
void registry_survey_note(struct bytes key);
/* CHANGES is NULL if a partition was replaced. */
void registry_survey_note_commit(const struct store_changes *changes);
/* Add the keys to the set TO. False: the survey is not complete, so any record may differ. */
bool registry_survey_list(struct map *to);

#endif
