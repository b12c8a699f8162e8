/* role_crashes.h - shares a daemon's crashes with the site, applies those of the site, and looks for hangs. The main
 * thread, unless stated otherwise. */
#ifndef ROOST_DAEMON_ROLE_ROLE_CRASHES_H
#define ROOST_DAEMON_ROLE_ROLE_CRASHES_H

#include "buffer.h"

struct role;

/* Before any store is opened, including the registry. */
void role_crashes_install(struct role *r);
/* After the registry is opened, and before any input is processed. */
void role_crashes_load(void);
extern struct runner_job crashes_job;
/* Append "crashes" and "exits" to a JSON object, if there are any. Any thread. */
void role_crashes_json(struct buffer *to);

#endif
