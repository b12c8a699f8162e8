/* mailbox_survey.h - the survey (work_survey.h) of the mailboxes for which the `has_work` of a background job is true.
 *
 * Its WHAT has the bits of enum store_change_bit of all changes since the mailbox was last found without work, and
 * MAILBOX_UNSEEN if it never was. The pass over all mailboxes uses a third of a core. It begins with those that have
 * attributes, because the others hold no urgent work. Any thread. */
#ifndef ROOST_BACKEND_BACKGROUND_MAILBOX_SURVEY_H
#define ROOST_BACKEND_BACKGROUND_MAILBOX_SURVEY_H

#include "work_survey.h"

#define MAILBOX_UNSEEN (1u << 31)

extern struct background_job mailbox_survey;

/* ID is tagged. With 0 and STORE_CHANGE_SCRIPTS, each job's `work_basis` is read again. */
void mailbox_survey_note(mailbox_id_t id, uint32_t what);
/* CHANGES is NULL if the partition was replaced. */
void mailbox_survey_note_commit(size_t partition, const struct store_changes *changes);
/* The listed mailboxes, in no order. The caller calls store_changes_fini(). Returns whether the survey is complete. */
bool mailbox_survey_list(struct store_changes *list_r);
bool mailbox_survey_is_complete(void);

#endif
