/* trace.h - tell what has happened to mail. A thread of its own writes each line to the log and to the daemon's record,
 * so callers never wait for either. Any thread, but for start and stop. */
#ifndef ROOST_TRACE_H
#define ROOST_TRACE_H

#include "config.h"
#include "trace_line.h"

#define TRACE_ID_SIZE 33

/* CONFIG is lent until trace_stop(). The record is in `configdirectory`; without that key, in FALLBACK_DIR. */
bool trace_start(const struct config *config, const char *fallback_dir, struct fault *why);
/* Write what waits. No other thread uses these functions any more. Allowed without a start. */
void trace_stop(void);
bool trace_is_on(void);
/* Otherwise the subject of each line is dropped, so a caller need not decode it. Subjects are never logged. */
bool trace_records_subjects(void);

/* L has happened just now. Only an event of the MTA has a time of its own. */
void trace_tell(const struct trace_line *l);
/* The same in two steps. trace_send() frees LINES. */
void trace_add(struct buffer *lines, const struct trace_line *l);
void trace_send(struct buffer *lines);
/* L is about a client's command. It is neither logged nor sent to webhooks. */
void trace_store_command(const struct trace_line *l);
/* Wait, a second at most, until all that was told is written. Returns how many lines are lost without a gap in the
 * record that says so. */
uint64_t trace_flush(void);
/* The record's directory, lent; NULL: none is kept. */
const char *trace_directory(void);

/* Sixteen bytes as an id. */
void trace_id_write(const uint8_t *raw, char id_r[TRACE_ID_SIZE]);
/* REPLY of LMTP with ID behind it, in A. A script's reason for a rejection stays as it is. */
const char *trace_reply(struct arena *a, const char *reply, struct bytes id);
/* TEXT; nothing if it may hold an address and `log_addresses` is off. */
struct bytes trace_censor(struct bytes text);

#endif
