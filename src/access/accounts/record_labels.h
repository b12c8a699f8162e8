/* record_labels.h - the labels and texts by which registry_find.h finds accounts, aliases and groups. Commands send
 * them to the directory, so a label keeps its meaning in later releases. Any thread. */
#ifndef ROOST_ACCOUNTS_RECORD_LABELS_H
#define ROOST_ACCOUNTS_RECORD_LABELS_H

#include "registry_find.h"

/* Lists in the order of names, without deleted accounts. Each also exists for every domain. Those of aliases and
 * groups are named like their kinds. */
#define LABEL_USERS "users"
#define LABEL_BLOCKED "blocked" /* disabled, locked or held */
#define LABEL_ROOMS "rooms"

#define LABEL_ADMINS "admins"
#define LABEL_INDIRECT_ALIASES "indirect" /* with a folder, an alias or a domain among the targets */

extern const struct record_labeller site_labeller;

/* The results below belong to T. */

/* The part of LIST whose names end with '@' and DOMAIN, in any case. An empty DOMAIN selects the names without '@'. */
struct bytes label_in_domain(struct registry_txn *t, const char *list, struct bytes domain);
/* The accounts, aliases or groups for which domain_has_name() is true. It includes deleted accounts. */
struct registry_query query_owned_by(struct registry_txn *t, const char *kind, struct bytes domain);
/* The text of a query for names or display names that contain PART, whether they are compared letter by letter in
 * any case, or with mime_casemap(). Names without '@' are taken to end with SHORT_DOMAIN, which may be empty. */
struct bytes query_text(struct registry_txn *t, struct bytes part, struct bytes short_domain);

#endif
