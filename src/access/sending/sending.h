/* sending.h - the hourly limits on the recipients of a user and of a domain (docs/reference/sending.md). Any thread. */
#ifndef ROOST_SENDING_SENDING_H
#define ROOST_SENDING_SENDING_H

#include "domain.h"

/* The field of an account's or a domain's record that overrides the site's default. 0 means no limit. */
#define SENDING_LIMIT_FIELD "max_sent_per_hour"

enum sending_scope { SENDING_USER, SENDING_DOMAIN, SENDING_SCOPES };

/* Recipients that have been counted. */
struct sending_charge {
	char subjects[SENDING_SCOPES][DOMAIN_MAX_LENGTH + 2]; /* as in sent_counts.h; empty: there is no limit */
	uint64_t at_ms;
};

enum sending_cause {
	SENDING_BY_USER,
	/* Forwarding and replies. They leave a tenth of each limit, so that strangers cannot keep a user from sending.
	 */
	SENDING_BY_STRANGER,
};

/* Count COUNT recipients of USER. False with WHY, which the user may see: nothing is counted, and the operator is
 * warned. It is a FAULT_LIMIT if waiting helps, and a FAULT_CLIENT if COUNT alone exceeds a limit. */
bool sending_charge(const struct config *config, struct bytes user, uint32_t count, enum sending_cause cause,
                    struct sending_charge *charge_r, struct fault *why);
/* Take back COUNT of the recipients, which were not sent. */
void sending_refund(const struct sending_charge *charge, uint32_t count);
/* As sending_charge() with SENDING_BY_USER, but it counts nothing. */
bool sending_check(const struct config *config, struct bytes user, uint32_t count, struct fault *why);
/* The most recipients that one message of USER can have. */
uint32_t sending_max_recipients(const struct config *config, struct bytes user);

/* Append "sending_limited", the users and domains that this daemon has refused in the last hour, to a JSON object. */
void sending_status_json(const struct config *config, struct buffer *to);
void sending_metrics(struct buffer *to);

#endif
