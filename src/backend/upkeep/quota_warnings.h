/* quota_warnings.h - puts a message into a user's INBOX when their usage reaches a percentage of quota_warnings. */
#ifndef ROOST_BACKEND_UPKEEP_QUOTA_WARNINGS_H
#define ROOST_BACKEND_UPKEEP_QUOTA_WARNINGS_H

#include "upkeep.h"

extern struct upkeep quota_warnings;

bool quota_warnings_check_config(const struct config *c, struct fault *why);
/* The member's events of these names. On the writer's thread. */
void quota_warnings_set_serving(bool may_serve);
void quota_warnings_changed(size_t partition, const struct store_changes *changes);

#endif
