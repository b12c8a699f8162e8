/* domain_count.h - the bytes of mail that each domain has on this server. The mailboxes are scanned once, and each
 * commit then updates those that it has changed. Deleted and arriving mailboxes do not count. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_DOMAIN_COUNT_H
#define ROOST_BACKEND_ACCOUNTS_DOMAIN_COUNT_H

#include "domain_usage.h"
#include "task.h"

struct domain_count;

/* CONFIG and STORES are lent. Nothing is counted before the first scan. */
struct domain_count *domain_count_new(const struct config *config, struct store_set *stores);
/* Sets *C to NULL; NULL is allowed. */
void domain_count_free(struct domain_count **c);

/* Count all mailboxes, unless the count is complete. Only one task may do that. */
void domain_count_scan(struct domain_count *c, const struct task *t);
/* Call this on the writer's thread after each commit. */
void domain_count_changed(struct domain_count *c, size_t partition, const struct store_changes *changes);
/* A partition was replaced: the scan starts again. */
void domain_count_reset(struct domain_count *c);

/* False, and *BYTES_R is unchanged, until the scan is complete. */
bool domain_count_bytes(struct domain_count *c, struct bytes domain, struct domain_bytes *bytes_r);
/* Append a domain that has users here, and has gained one since it was last returned. False: there is none. */
bool domain_count_take_new(struct domain_count *c, struct buffer *to);
/* Have DOMAIN returned again. */
void domain_count_put_back(struct domain_count *c, struct bytes domain);

#endif
