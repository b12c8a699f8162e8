/* login_monitor.h - a frontend watches its login process, and has its tickets renewed. */
#ifndef ROOST_FRONTEND_LOGIN_LOGIN_MONITOR_H
#define ROOST_FRONTEND_LOGIN_LOGIN_MONITOR_H

#include "buffer.h"

enum login_process_state { LOGIN_PROCESS_READY, LOGIN_PROCESS_STARTING, LOGIN_PROCESS_SILENT };

extern const struct fe_part login_monitor_part;

/* Any thread, also without a login process. The last one waits for half a second at most. */
enum login_process_state login_monitor_state(void);
/* Whether it refuses logins, because it cannot fetch changes of the accounts that the frontend has. */
bool login_monitor_is_cut_off(void);
/* With the next request for its status, the login process tries its own account at the backends. */
void login_monitor_probe(void);
void login_monitor_metrics(struct buffer *to);

#endif
