/* account_summary.h - the part of `roost user show` that comes from the registry. */
#ifndef ROOST_CLI_ACCOUNT_SUMMARY_H
#define ROOST_CLI_ACCOUNT_SUMMARY_H

#include "account.h"
#include "printer.h"

/* Prints nothing if the cluster keeps no accounts, or none for USER. False with WHY: the registry cannot be read. */
bool account_summary_print(const struct config *config, struct bytes user, struct printer *out, struct fault *why);

/* The set of recovery codes counts as one factor, as in `roost factor list`. */
size_t account_summary_count_factors(struct registry_txn *t, const struct config *config, const struct account *a);
void account_summary_print_factors(size_t count, struct printer *out);

size_t account_summary_count_app_passwords(struct registry_txn *t, const struct account *a);

/* A's record of account_rules.h, which the caller owns; NULL if there is none. */
json_t *account_summary_copy_rules(struct registry_txn *t, const struct account *a);
/* Print the list "forwarding" of RULES, which may be NULL. Returns whether it has an address. */
bool account_summary_print_forwarding(const json_t *rules, struct printer *out);
/* The same for the member "send_as", with the NAMES that send_as_names() has returned for OWNER. */
bool account_summary_print_deputies(const char *owner, const json_t *names, struct printer *out);
/* The same for the list "senders". Each line of text begins with LABEL. */
bool account_summary_print_senders(const json_t *rules, const char *label, struct printer *out);

#endif
