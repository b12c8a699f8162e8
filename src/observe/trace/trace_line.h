/* trace_line.h - one thing that has happened to mail, as a struct and as a line of the record. Pure.
 * Format: docs/internals/formats.md "Trace record". Fields: docs/reference/trace.md. */
#ifndef ROOST_TRACE_LINE_H
#define ROOST_TRACE_LINE_H

#include "arena.h"
#include "buffer.h"

#define TRACE_VALUE_MAX 4096 /* bytes; more are cut */

enum trace_kind {
	TRACE_RELAYED,
	TRACE_DELIVERED,
	TRACE_DUPLICATE,
	TRACE_REFUSED,
	TRACE_DEFERRED,
	TRACE_FILED,
	TRACE_DISCARDED,
	TRACE_QUEUED,
	TRACE_REDIRECTED,
	TRACE_SUBMITTED,
	TRACE_SENT,
	TRACE_UNSENT,
	TRACE_RETURNED,
	TRACE_APPENDED,
	TRACE_COPIED,
	TRACE_EXPUNGED,
	TRACE_RESTORED,
	TRACE_CREATED,
	TRACE_RENAMED,
	TRACE_DELETED,
	TRACE_PURGED,
	TRACE_DEPARTED,
	TRACE_JUDGED,
	TRACE_GAP,
	/* Of IMAP clients: */
	TRACE_COMMAND_REFUSED,
	TRACE_COMMAND_RECORDED,
	TRACE_COMMANDS_OMITTED,
	/* From Postfix's log (postfix_log.h): */
	TRACE_MTA_OPENED,
	TRACE_MTA_NAMED,
	TRACE_MTA_ACCEPTED,
	TRACE_MTA_REFUSED,
	TRACE_MTA_POSTPONED,
	TRACE_MTA_FILTERED,
	TRACE_MTA_DISCARDED,
	TRACE_MTA_SENT,
	TRACE_MTA_DEFERRED,
	TRACE_MTA_BOUNCED,
	TRACE_MTA_EXPIRED,
	TRACE_MTA_RETURNED,
	TRACE_MTA_HELD,
	TRACE_MTA_RELEASED,
	TRACE_MTA_DELETED,
	TRACE_KINDS,
};

enum trace_text {
	TRACE_ID,
	TRACE_MSGID,
	TRACE_FROM,
	TRACE_TO,
	TRACE_USER,
	TRACE_MBOX,
	TRACE_OLD_MBOX,
	TRACE_UIDS,
	TRACE_OLD_UIDS,
	TRACE_QUEUE,
	TRACE_JOB,
	TRACE_CLIENT,
	TRACE_PROGRAM,
	TRACE_COMMAND,
	TRACE_ACCOUNT, /* its id; only in a recording */
	TRACE_VIA,
	TRACE_SERVER,
	TRACE_WHY,
	TRACE_RCPT_ID,
	TRACE_AUTHOR, /* the address in From */
	TRACE_SUBJECT,
	/* Of TRACE_JUDGED, whose TRACE_WHY is the reason as a sentence: */
	TRACE_OUTCOME,
	TRACE_REASON,
	TRACE_SCOPE,    /* of the rule that has decided: "site", a domain or "user" */
	TRACE_RULE,     /* its sender or kind of attachment */
	TRACE_VERIFIED, /* "yes" or "no": whether SPF or DKIM vouches for the author */
	TRACE_SCORE,
	TRACE_SYMBOLS, /* the spam filter's rules that have matched */
	TRACE_TEXTS,
};

enum trace_number {
	TRACE_UID,
	TRACE_UIDVALIDITY,
	TRACE_OLD_UID,
	TRACE_OLD_UIDVALIDITY,
	TRACE_UIDNEXT,
	TRACE_COUNT,
	TRACE_PART,
	TRACE_SIZE,
	TRACE_DUR, /* microseconds */
	TRACE_NUMBERS,
};

/* Empty texts and zeros are absent. Texts are borrowed. */
struct trace_line {
	uint64_t time_us; /* since 1970 UTC */
	enum trace_kind kind;
	struct bytes text[TRACE_TEXTS];
	uint64_t number[TRACE_NUMBERS];
};

extern const char *const trace_events[TRACE_KINDS], *const trace_text_keys[TRACE_TEXTS],
							    *const trace_number_keys[TRACE_NUMBERS];

/* Append VALUE as it stands in a line. */
void trace_value_write(struct buffer *to, struct bytes value);
/* Append L with its line end. */
void trace_line_write(struct buffer *to, const struct trace_line *l);
/* TEXT has no line end. *L_R borrows from it and from A; with A NULL its texts stay escaped. False: it is torn, or of
 * an unknown kind. */
bool trace_line_read(struct bytes text, struct arena *a, struct trace_line *l_r);

/* The value of FIELD in the line TEXT, still escaped. This is much faster than reading the line. */
struct bytes trace_line_field(struct bytes text, enum trace_text field);

bool trace_is_of_mta(const struct trace_line *l);
/* Whether L is about a mailbox with all its messages. */
bool trace_is_of_mailbox(const struct trace_line *l);
/* The position of UID among those of L, from 1; with IS_OLD among those of the source. 0: it is not there. */
uint64_t trace_uid_position(const struct trace_line *l, bool is_old, uint64_t uid);
/* The UID at that position; 0: there is none. */
uint64_t trace_uid_at(const struct trace_line *l, uint64_t position);

#endif
