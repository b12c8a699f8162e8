/* alerts.h - notifies the operator of lasting problems, by mail and by events, and sends the request to alert_ping_url
 * (docs/reference/status.md). A process has one instance. On the main thread, except for the JSON functions. */
#ifndef ROOST_ADMIN_ALERTS_H
#define ROOST_ADMIN_ALERTS_H

#include "config.h"
#include "overview.h"

#define ALERTS_PATH "/alerts.json"

bool alerts_check_config(const struct config *c, struct fault *why);
/* For a member or a mupdate server. C and O are lent until alerts_stop(). Nothing runs until `alerts` is on. */
void alerts_start(const struct config *c, struct overview *o, bool is_mupdate);
/* These two do nothing without alerts_start(). */
void alerts_reload(void);
void alerts_stop(void);

/* Append the page at ALERTS_PATH. False: this daemon is not available as a sender. */
bool alerts_page_json(struct buffer *to);
/* Append "alerts" to a JSON object, if they are on. */
void alerts_status_json(struct buffer *to);

#endif
