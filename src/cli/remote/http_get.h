/* http_get.h - one HTTP GET, for reading what a daemon's admin_listen says. Blocks for at most the time given. */
#ifndef ROOST_VERBS_HTTP_GET_H
#define ROOST_VERBS_HTTP_GET_H

#include <jansson.h>

/* GET http://ADDRESS PATH. Returns the status code, or 0 if there was no answer within TIMEOUT_MS. */
long http_get(const char *address, const char *path, long timeout_ms);
/* Read the daemon's status.json, which the caller releases. NULL: ADDRESS is empty, or the daemon has not sent it. */
json_t *http_get_status_page(const char *address, long timeout_ms);

#endif
