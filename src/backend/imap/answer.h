/* answer.h - the tagged answer of a command. Free text is a literal of ours or a fault's; codes are ours. The last one
 * set counts. */
#ifndef ROOST_BACKEND_IMAP_ANSWER_H
#define ROOST_BACKEND_IMAP_ANSWER_H

#include "imap_session.h"

/* "OK text" / "STATUS [code] text"; CODE may be NULL. Returns CMD_DONE, for the handler to return. */
enum cmd_step answer_ok(struct command *cmd, const char *text);
enum cmd_step answer_no(struct command *cmd, const char *code, const char *text);
/* answer_no() for a temporary error. */
enum cmd_step answer_later(struct command *cmd, enum cause cause, const char *code, const char *text);
/* Give the answer that is set its CAUSE, which a frontend receives (cause_line.h). */
enum cmd_step answer_cause(struct command *cmd, enum cause cause);
enum cmd_step answer_bad(struct command *cmd, const char *text);
/* NO: nothing was done, as messages that the command names by their numbers are gone (RFC 2180 section 4). UIDs that
 * are gone are no error. */
enum cmd_step answer_expunged(struct command *cmd);
/* The words of WHY by its kind: a client's or a limit's as NO (with [LIMIT]), else [UNAVAILABLE] or [SERVERBUG] without
 * detail, logged. */
enum cmd_step answer_fault(struct session *s, struct command *cmd, const struct fault *why);
/* The answer for E; "OK done" for MAIL_OK. If the outcome is unknown, the session ends without an answer. */
enum cmd_step answer_error(struct session *s, struct command *cmd, const struct mail_error *e);
/* The same for a function that returns false when the answer is set. */
bool answer_refused(struct session *s, struct command *cmd, const struct mail_error *e);
/* A mail_done_fn that ends the current command with answer_error(). */
void answer_change(struct client *c, const struct mail_result *r);
/* answer_error() for the outcome of SUB, and for the RESULT of something that certainly had no other effect. */
enum cmd_step answer_result(struct session *s, struct command *cmd, const struct submission *sub);
enum cmd_step answer_store_result(struct session *s, struct command *cmd, enum store_result result);
/* Put CODE before the text of the answer set; the buffer may be filled further. */
struct buffer *answer_code(struct command *cmd);
/* Write "TAG STATUS [code] text". */
void answer_send(struct session *s, struct command *cmd);

#endif
