/* log_private.h - between log.c, which words a line, and log_out.c, which brings it out. */
#ifndef ROOST_BASE_LOG_PRIVATE_H
#define ROOST_BASE_LOG_PRIVATE_H

#include "buffer.h"
#include "log.h"

/* Add the whole line of an event, with its end, to LINE. */
void log_compose(enum log_level level, const char *name, const struct log_field *fields, struct buffer *line);
/* Write LINE to standard error, or have it written; its memory is taken over. */
void log_out(struct buffer *line);

/* log_target.c */
void log_target_add_prefix(enum log_level level, struct buffer *line);
bool log_target_is_syslog(void);
/* Send LINE, which has its end, to syslog. False: it was not taken. */
bool log_target_send(struct bytes line, bool may_wait);

/* How long an ending process waits for a reader that takes nothing. Only tests change it, whose reader may get no turn.
 */
extern int log_drain_idle_ms;
/* How long who logs waits for his line to be written. Tests change it. */
extern int log_patience_ms;

#endif
