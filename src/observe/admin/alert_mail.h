/* alert_mail.h - writes the mail of alerts, and submits it to smtp_host. The functions that send block. */
#ifndef ROOST_ADMIN_ALERT_MAIL_H
#define ROOST_ADMIN_ALERT_MAIL_H

#include "alert_list.h"
#include "config.h"

#define MAX_ALERT_ADDRESS 254
#define MAX_ALERT_RECIPIENTS 4
#define ALERT_MAIL_TIMEOUT_MS 20000

/* All is borrowed. */
struct alert_envelope {
	const struct config *config;
	size_t recipient; /* the index of an address in alert_to */
	bool is_test;
	const _Atomic bool *is_cancelled; /* may be NULL */
};

/* Whether TEXT has the form NAME@DOMAIN, and needs neither quotes nor UTF-8. */
bool alert_mail_is_address(struct bytes text);
/* Check alert_to, and the keys that it needs. */
bool alert_mail_check_config(const struct config *c, struct fault *why);
/* Send the announcements of L that the recipient lacks, with the status H (alert_text.h). */
bool alert_mail_send(const struct alert_envelope *e, const struct alert_list *l, struct health *h, struct fault *why);
bool alert_mail_send_test(const struct alert_envelope *e, struct fault *why);

#endif
