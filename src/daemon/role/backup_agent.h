/* backup_agent.h - this daemon's part in the cluster's backups (docs/internals/backups.md). Every daemon with a
 * backup_url saves its host's files. A master keeps the schedule and assigns runs, and a member carries them out. A
 * holder keeps its copy complete. */
#ifndef ROOST_ROLE_BACKUP_AGENT_H
#define ROOST_ROLE_BACKUP_AGENT_H

#include "role.h"

bool backup_agent_check_config(const struct config *c, struct fault *why);
extern struct runner_job backup_agent_job;
/* Append the age and the problems of the server's backup, if R is a member. Any thread. */
void backup_agent_json(const struct role *r, struct buffer *to);
void backup_agent_metrics(const struct role *r, struct buffer *to);

#endif
