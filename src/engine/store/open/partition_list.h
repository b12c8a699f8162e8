/* partition_list.h - which partitions belong together (docs/internals/formats.md, "Several partitions").
 *
 * The mupdate server knows the identity of a member's first partition only. That one lists the others in
 * DIR/partitions, so that a disk that is missing, empty or old is noticed. Each of those has its name in DIR/name. */
#ifndef ROOST_STORE_PARTITION_LIST_H
#define ROOST_STORE_PARTITION_LIST_H

#include "store_set.h"

#define PARTITION_NAME_MAX 32

struct partition_list {
	size_t count;
	struct listed_partition {
		char name[PARTITION_NAME_MAX + 1];
		char id[17];  /* of its identity, */
		uint64_t run; /* whose run is at least this */
		bool is_new;  /* it has had no entries since it was added */
	} at[PARTITIONS_MAX];
};

/* Letters, digits, '-', '_' and '.', at most PARTITION_NAME_MAX. */
bool partition_name_is_good(struct bytes name);

/* Without the file the list is empty. False with WHY: unreadable or damaged. */
bool partition_list_read(const char *dir, struct partition_list *list_r, struct fault *why);
bool partition_list_write(const char *dir, const struct partition_list *list, struct fault *why);
/* NULL: NAME is not listed. */
struct listed_partition *partition_list_find(struct partition_list *list, const char *name);

/* NAME_R is empty without the file: it is a first partition, or a new one. False with WHY: unreadable or damaged. */
bool partition_name_read(const char *dir, char name_r[PARTITION_NAME_MAX + 1], struct fault *why);
bool partition_name_write(const char *dir, const char *name, struct fault *why);

#endif
