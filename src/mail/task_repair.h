/* task_repair.h - repairs a damaged message for a task. */
#ifndef ROOST_MAIL_TASK_REPAIR_H
#define ROOST_MAIL_TASK_REPAIR_H

#include "mail_task.h"

/* Replace BODY with another member's copy, and wait for that. On the task's thread, with no view open. */
bool task_repair_body(struct mail_task *t, lsn_t body);

#endif
