/* reply_outcome.h - whether a backend's reply is a success, a fault of the site, or the client's own mistake. Pure.
 *
 * REPORT is the backend's report on the reply (cause_line.h). */
#ifndef ROOST_FRONTEND_REPLY_OUTCOME_H
#define ROOST_FRONTEND_REPLY_OUTCOME_H

#include "cause_line.h"
#include "imap_response.h"
#include "lmtp_reply.h"
#include "outcome_row.h"
#include "pop3_reply.h"

/* R is a tagged response. */
enum outcome outcome_of_imap(const struct cause_report *report, const struct imap_response *r);
/* R is a recipient's final reply. */
enum outcome outcome_of_lmtp(const struct cause_report *report, const struct lmtp_reply *r);
/* LINE begins with "-ERR". */
enum outcome outcome_of_pop3(const struct cause_report *report, struct bytes line);
/* For a temporary error in any protocol. TEXT is the part of the reply after its codes. */
enum outcome outcome_of_temporary_error(const struct cause_report *report, struct bytes text);
enum outcome outcome_of_scope(enum cause_scope scope);

/* The part of a reply after its codes. */
struct bytes lmtp_reply_explanation(const struct lmtp_reply *r);
struct bytes pop3_reply_explanation(const struct pop3_reply *r);
struct bytes managesieve_reply_explanation(struct bytes line);

#endif
