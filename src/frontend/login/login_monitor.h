/* login_monitor.h - a frontend watches its login process, and has its tickets renewed. On the home loop, unless noted.
 * They can also be called without a login process. */
#ifndef ROOST_FRONTEND_LOGIN_LOGIN_MONITOR_H
#define ROOST_FRONTEND_LOGIN_LOGIN_MONITOR_H

#include "buffer.h"
#include "config.h"

struct frontend;

enum login_process_state { LOGIN_PROCESS_READY, LOGIN_PROCESS_STARTING, LOGIN_PROCESS_SILENT };

/* False with WHY: the frontend has a login process, and also a secret that only that may have. */
bool login_monitor_check_config(const struct config *c, struct fault *why);
/* When the loops run. */
void login_monitor_start(struct frontend *fe);
/* Remove the copy of the registry from before the frontend had a login process, once no other process serves. */
void login_monitor_discard_hashes(void);
/* The login process reads the frontend's file too. */
void login_monitor_reload(void);
void login_monitor_stop(void);

/* Any thread. The last two wait for half a second at most. */
enum login_process_state login_monitor_state(void);
/* With the next request for its status, the login process tries its own account at the backends. */
void login_monitor_probe(void);
void login_monitor_json(struct buffer *to);
void login_monitor_metrics(struct buffer *to);

#endif
