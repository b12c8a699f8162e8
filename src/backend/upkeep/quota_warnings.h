/* quota_warnings.h - puts a message into a user's INBOX when their usage reaches a percentage of quota_warnings. */
#ifndef ROOST_BACKEND_UPKEEP_QUOTA_WARNINGS_H
#define ROOST_BACKEND_UPKEEP_QUOTA_WARNINGS_H

#include "background.h"

extern struct background_job quota_warnings;

bool quota_warnings_check_config(const struct config *c, struct fault *why);

#endif
