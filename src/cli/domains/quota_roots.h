/* quota_roots.h - finds the mailboxes that have limits, without asking about all others. Blocks. */
#ifndef ROOST_CLI_DOMAINS_QUOTA_ROOTS_H
#define ROOST_CLI_DOMAINS_QUOTA_ROOTS_H

#include "cluster_pages.h"

/* As cluster_list_page() with MAILBOXES_ALL, but it leaves out mailboxes without limits if every master can name those
 * with limits. A page that is not the last may have fewer than LIMIT. */
bool quota_roots_list(const struct config *config, struct cluster_page *page, mupdate_record_fn *record, void *arg,
                      struct fault *why);

#endif
