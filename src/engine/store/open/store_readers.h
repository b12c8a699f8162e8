/* store_readers.h - all partitions of a member, opened for reading only, beside whoever has them open. */
#ifndef ROOST_STORE_TOOL_STORE_READERS_H
#define ROOST_STORE_TOOL_STORE_READERS_H

#include "store.h"
#include "store_set.h"

/* In the order of the configuration, which lends the texts. */
struct partition_options {
	size_t count;
	const char *names[PARTITIONS_MAX];
	struct store_options at[PARTITIONS_MAX];
};

/* *SET_R has no configuration, so its views do not find subscriptions. False with WHY: none is open. */
bool store_readers_open(struct store_set *set_r, const struct partition_options *all, struct fault *why);
void store_readers_close(struct store_set *set);
/* The number of the partition that has the mailbox NAME; 0 if none has. False with WHY: one cannot be read. */
bool store_readers_find(const struct partition_options *all, struct bytes name, size_t *number_r, struct fault *why);

#endif
