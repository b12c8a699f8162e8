/* alert_text.h - the subject and the body of an alert. Pure.
 *
 * A mail may leave long after its announcement, so all that it states in the present tense comes from the judgement H
 * of the current round. The list must have observed H, and the results live as long as H. */
#ifndef ROOST_ADMIN_ALERT_TEXT_H
#define ROOST_ADMIN_ALERT_TEXT_H

#include "alert_list.h"

/* The mail that other hosts have taken over since a time. */
struct alert_takeovers {
	int64_t since_s;
	const json_t *counts; /* an object by the frontend that had the mail; may be NULL */
};

struct alert_text {
	const char *subject; /* NULL: there is nothing to announce */
	const char *kinds;   /* of the first announcements, separated by spaces */
	struct buffer body;  /* owned; its lines end with a line feed */
};

/* A's announcement in a few words, such as "Host mx2 is down" or "Host mx2 is back". */
const char *alert_title(const struct alert *a, struct health *h);
/* When the first loss of a mail queue began, of those whose announcement lacks RECIPIENT_BIT. 0: there is none. */
int64_t alert_text_queue_lost_s(const struct alert_list *l, unsigned recipient_bit);
/* The mail with these announcements. */
struct alert_text alert_text_write(const struct alert_list *l, unsigned recipient_bit, struct health *h,
                                   const struct alert_takeovers *takeovers);

#endif
