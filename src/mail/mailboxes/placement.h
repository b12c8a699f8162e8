/* placement.h - on which partition a new mailbox is made. Any thread. */
#ifndef ROOST_MAIL_MAILBOXES_PLACEMENT_H
#define ROOST_MAIL_MAILBOXES_PLACEMENT_H

#include "mail_server.h"

/* Whether C's partitions, `defaultpartition` and `placement-` rows fit together. False with WHY. */
bool placement_check(const struct config *c, struct fault *why);
/* The partition that NAME is on, or shall be: with the mailboxes near it, else as the configuration says. */
size_t placement_of(const struct mail_server *s, struct bytes name);
/* Where the user or shared tree ROOT goes that is meant for PARTITION: there, but the first partition stands for those
 * of all `writers`. PARTITION_NONE: there is no such partition. */
size_t placement_on_disk(const struct mail_server *s, struct bytes partition, struct bytes root);
/* Whether WHERE, as CREATE, RENAME and XFER have it ("", "server", "partition" or "server!partition"), is on this
 * server. *PARTITION_R is PARTITION_NONE where it names none. */
bool placement_is_here(const struct mail_server *s, struct bytes where, size_t *partition_r);

#endif
