/* rules_view.h - a command's copy of a user's forwarding and out-of-office reply, and how much of them is in force. */
#ifndef ROOST_CLI_RULES_VIEW_H
#define ROOST_CLI_RULES_VIEW_H

#include "printer.h"
#include "rule_pause.h"
#include "rules_support.h"

/* Zero it first. */
struct rules_view {
	json_t *account, *rules;   /* copies of the records */
	const char *user, *server; /* in ACCOUNT */
	struct rule_pause pause;
};

/* Replace V with the state of the account ID in T, including the changes that T has made. */
void rules_view_read(struct rules_view *v, struct registry_txn *t, const char *id);
void rules_view_fini(struct rules_view *v);

/* False with WHY: a daemon would ignore approvals, which is a FAULT_LIMIT, or that is not known. Blocks. */
bool rules_view_check_daemons(const struct config *config, struct fault *why);
/* As the functions of rules_support.h, which these also ask about approvals. They block. */
struct rules_support rules_view_forwarding_support(const struct rules_view *v, const struct config *config);
struct rules_support rules_view_reply_support(const struct rules_view *v, const struct config *config);
/* Whether mail that arrives now is answered. */
bool rules_view_reply_is_active(const struct rules_view *v, const struct rules_support *s);

/* Print the fields "pause" and "pause_code". */
void rules_view_print_pause(const struct rules_view *v, struct printer *out);
/* Print the list "forwarding". */
void rules_view_print_forwarding(const struct rules_view *v, struct printer *out);
/* Print both, and "forwarding_stopped" and "reply". It asks the user's server about what is on, and so blocks. */
void rules_view_print(const struct rules_view *v, const struct config *config, struct printer *out);

#endif
