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

/* Print the member "send_as", with the NAMES that send_as_names() has returned for OWNER. True: it has some. */
bool account_summary_print_deputies(const char *owner, const json_t *names, struct printer *out);
/* The same for the list "senders" of RULES, which may be NULL. Each line of text begins with LABEL. */
bool account_summary_print_senders(const json_t *rules, const char *label, struct printer *out);

#endif
