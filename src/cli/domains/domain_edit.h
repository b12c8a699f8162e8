/* domain_edit.h - what the commands share about domains. T is a transaction of registry_remote_run(). */
#ifndef ROOST_CLI_DOMAINS_DOMAIN_EDIT_H
#define ROOST_CLI_DOMAINS_DOMAIN_EDIT_H

#include "arena.h"
#include "args.h"
#include "domain_usage.h"
#include "printer.h"

/* The normalized form of WORD, in A. WORD may begin with '@'. False with WHY. */
bool domain_operand(const char *word, struct arena *a, struct bytes *domain_r, struct fault *why);
/* False: the account ID, which DOMAIN's record lists, was deleted or has left the domain. ID may be NULL. */
bool domain_listed_admin(struct registry_txn *t, const struct config *config, struct bytes domain, const char *id,
                         struct account *account_r);
/* The warning for an appointment, or NULL if all frontends and backends keep such a user's mail private. It asks
 * the directory. */
const char *domain_appointment_warning(const struct config *config);
/* False with WHY: there is no such domain. An update depends on the record. */
bool domain_check_exists(struct registry_txn *t, struct bytes domain, struct fault *why);
/* False with WHY: users do not belong to domains, so WHAT would have no effect. */
bool domain_check_virtual(const struct config *config, const char *what, struct fault *why);
/* Create DOMAIN, which does not exist, without the keys and limits of an earlier domain of that name. */
void domain_edit_create(struct registry_txn *t, struct bytes domain);
/* KB may be QUOTA_NONE. False with WHY. */
bool domain_edit_quota(struct registry_txn *t, const struct config *config, struct bytes domain, uint64_t kb,
                       struct fault *why);
/* Both are QUOTA_NONE if the domain has no quota. */
void domain_quota_figures(struct registry_txn *t, struct bytes domain, uint64_t *used_kb_r, uint64_t *limit_kb_r);
/* False with WHY: a user of DOMAIN is an appointed administrator of the cluster. A suspension or purge would lock them
 * out, which needs more rights, and would stop their own job halfway. */
bool domain_check_no_appointee(struct registry_txn *t, struct bytes domain, struct fault *why);
/* Print the result of a change, such as "created". */
void domain_print_outcome(struct printer *out, struct bytes domain, const char *outcome);
/* Print a hint to standard error if DOMAIN has no postmaster. It opens its own connection. */
void domain_warn_without_postmaster(const struct args *a, struct bytes domain);
/* Stop counting the mail of SERVER, which is lost. It opens its own connection. False with WHY. */
bool domains_forget_server(const struct config *config, struct bytes server, struct fault *why);

#endif
