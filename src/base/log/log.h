/* log.h - one event, one line on standard error: "2026-11-23T19:00:00.123Z level part.object.outcome key=value ...".
 *
 * An event name is fixed text, never data. Values are escaped here: a text value is quoted where it holds anything but
 * plain characters, control characters and bytes above 126 become \xNN, and a value is cut after LOG_VALUE_MAX bytes.
 * Every event name is listed in docs/reference/events.md. An event that repeats at level warning or error is written at
 * most LOG_BURST times a second; the next line then carries suppressed=N.
 *
 * error: we malfunctioned, or an operator must act. warning: we coped. info: an operator's daily facts. debug: for
 * developers. A malformed request is not an error. Any thread. */
#ifndef ROOST_BASE_LOG_H
#define ROOST_BASE_LOG_H

#include "bytes.h"
#include "fault.h"

enum log_level { LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG };

#define LOG_VALUE_MAX 256
#define LOG_BURST 20

/* One key=value; made by the macros below. */
struct log_field {
	const char *key;
	enum log_field_type { LOG_FIELD_TEXT, LOG_FIELD_U64, LOG_FIELD_I64, LOG_FIELD_SECONDS } type;
	struct bytes text;
	uint64_t u64; /* also a signed number, or nanoseconds */
};

#define LOG_BYTES(k, v) ((struct log_field){ .key = (k), .type = LOG_FIELD_TEXT, .text = (v) })
#define LOG_STR(k, v) LOG_BYTES(k, bytes_of(v))
#define LOG_U64(k, v) ((struct log_field){ .key = (k), .type = LOG_FIELD_U64, .u64 = (v) })
#define LOG_I64(k, v) ((struct log_field){ .key = (k), .type = LOG_FIELD_I64, .u64 = (uint64_t)(int64_t)(v) })
/* A duration in nanoseconds, written as seconds with decimals. */
#define LOG_NS(k, v) ((struct log_field){ .key = (k), .type = LOG_FIELD_SECONDS, .u64 = (v) })
#define LOG_FAULT(f) LOG_STR("why", (f)->what)

/* log_event(LOG_INFO, "lmtp.deliver.committed", LOG_U64("lsn", lsn), LOG_BYTES("mbox", name)); */
#define log_event(level, name, ...) \
	log_fields((level), (name), (const struct log_field[]){ __VA_ARGS__ __VA_OPT__(, ){ .key = NULL } })

void log_fields(enum log_level level, const char *name, const struct log_field *fields);

/* Called on the thread that logs, which may hold any lock: it must neither wait nor log. NAME is fixed text. FIELDS,
 * ended by a NULL key, are borrowed until it returns; their values are neither escaped nor cut. */
typedef void log_listener_fn(enum log_level level, const char *name, const struct log_field *fields);
/* Give LISTENER the events up to and including LEVEL, whatever log_set_level() says, for the life of the process.
 * Repeats over LOG_BURST are left out. Calling it again for the same listener changes nothing. */
void log_listen(enum log_level level, log_listener_fn *listener);

/* log_fields() in two halves, for different threads. The caller of log_write() has asked log_is_on(). */
bool log_is_heard(enum log_level level);
void log_write(enum log_level level, const char *name, const struct log_field *fields);
void log_tell_listeners(enum log_level level, const char *name, const struct log_field *fields);
/* The calling thread logs much, and serves nobody. Its lines leave half of the queue to others, and it waits for the
 * reader only when many have piled up. */
void log_set_bulk(void);
/* While this is on, the calling thread's lines may reach a file a few milliseconds later, so that they cost less. A
 * kill can lose them. */
void log_set_deferred(bool is_on);

/* A line that is no event: what a daemon says when it does not start. */
void log_text(const char *text);

/* What makes a line that is printed to standard error an error in the journal; "" where that is not the reader. */
const char *log_error_prefix(void);
/* Where lines go: checked values of log_target, log_facility and log_socket. Once, right before log_detach(). */
void log_set_target(const char *target, const char *facility, const char *socket_path);
/* From here on no thread waits for who reads standard error: lines wait in memory (log_out.c), and are lost, and
 * counted, if they become too many. For daemons, once, before other threads. A process that has called it does not
 * fork. */
void log_detach(void);
/* Before the process ends: wait until all lines are written, as long as the reader takes any. In a signal handler, too.
 */
void log_drain(void);

/* Write events up to and including LEVEL (LOG_INFO at start). */
void log_set_level(enum log_level level);
bool log_is_on(enum log_level level);
/* Whether events of LEVEL are written or listened to: for those that take work to put together. */
bool log_is_wanted(enum log_level level);
/* How many errors, or warnings, there have been, written or not. */
uint64_t log_count(enum log_level level);
const char *log_level_name(enum log_level level);
/* "error", "warning", "info" or "debug" to a level; false for anything else. */
bool log_level_of(struct bytes word, enum log_level *level_r);
/* Put " name=NAME" (a member's or frontend's) into every line; NAME lives for ever. NULL takes it out. */
void log_set_identity(const char *name);

/* Lines of the calling thread name this partition, which is lent for the thread's life. */
void log_set_partition(const char *name);
/* That name; NULL: none. */
const char *log_partition(void);

#endif
