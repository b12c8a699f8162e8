/* role_settings.h - reports a daemon's settings on its status page, from which the status finds the keys on which the
 * daemons disagree (docs/internals/settings-comparison.md). */
#ifndef ROOST_ROLE_SETTINGS_ROLE_SETTINGS_H
#define ROOST_ROLE_SETTINGS_ROLE_SETTINGS_H

#include "role.h"

extern struct runner_job settings_job;
/* Append "settings" to a JSON object. Any thread. */
void role_settings_json(const struct role *r, struct buffer *to);

#endif
