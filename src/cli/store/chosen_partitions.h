/* chosen_partitions.h - the partitions of a member that a command works on: all, or the one of --partition. */
#ifndef ROOST_VERBS_CHOSEN_PARTITIONS_H
#define ROOST_VERBS_CHOSEN_PARTITIONS_H

#include "command.h"
#include "store_readers.h"

struct chosen_partitions {
	struct partition_options all;
	size_t first, end; /* the chosen numbers; END is not one */
};

/* Choose PARTITION, or all if it is NULL. False with WHY: the configuration is not that of a backend, or has no such
 * partition. */
bool chosen_partitions_read(const struct config *c, const char *partition, struct chosen_partitions *p_r,
                            struct fault *why);
/* Choose only NAME. False with WHY: there is none. */
bool chosen_partitions_narrow(struct chosen_partitions *p, const char *name, struct fault *why);

/* Call FN for each; if they are several, below a line "partition NAME". One that fails does not keep the others from
 * their turn. False with WHY of the last that failed; earlier ones are printed. */
typedef bool chosen_partition_fn(const struct args *a, const char *name, const struct store_options *o,
                                 struct fault *why);
bool chosen_partitions_each(const struct chosen_partitions *p, const struct args *a, chosen_partition_fn *fn,
                            struct fault *why);

/* Whether a daemon has the partition in DIR open. */
bool partition_is_in_use(const char *dir);

#endif
