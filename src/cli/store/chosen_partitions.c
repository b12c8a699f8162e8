/* chosen_partitions.c - a member's partitions, by its configuration. */
#include "chosen_partitions.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#include "alloc.h"
#include "cyrus_spool.h"
#include "file.h"

bool chosen_partitions_read(const struct config *c, const char *partition, struct chosen_partitions *p_r,
                            struct fault *why)
{
	struct store_options o = { .map_size = config_number(c, "index_map_size"),
		                   .segment_size = config_number(c, "journal_segment_size"),
		                   .keywords_max = (unsigned)config_number(c, "imap_max_keywords") };
	const char *name;

	*p_r = (struct chosen_partitions){ 0 };
	for (size_t i = 0; config_family(c, "partition-", i, &name, &o.dir); i++) {
		if (i == PARTITIONS_MAX)
			return config_fault(c, "partition-", why, "more than %d partitions are given", PARTITIONS_MAX);
		p_r->all.names[i] = name;
		p_r->all.at[i] = o;
		p_r->end = ++p_r->all.count;
	}
	if (p_r->end == 0)
		return config_fault(c, "partition-", why,
		                    "no partition-NAME is given; use the configuration of a backend");
	if (!cyrus_spool_check(c, why))
		return false;
	return partition == NULL || chosen_partitions_narrow(p_r, partition, why);
}

bool chosen_partitions_narrow(struct chosen_partitions *p, const char *name, struct fault *why)
{
	for (size_t i = 0; i < p->all.count; i++) {
		if (strcmp(p->all.names[i], name) == 0) {
			p->first = i;
			p->end = i + 1;
			return true;
		}
	}
	return fault_set(why, FAULT_CLIENT, "the configuration has no partition-%s", name);
}

bool chosen_partitions_each(const struct chosen_partitions *p, const struct args *a, chosen_partition_fn *fn,
                            struct fault *why)
{
	bool ok = true;

	for (size_t i = p->first; i < p->end; i++) {
		struct fault one;

		if (p->end - p->first > 1)
			printer_text(a->out, "partition %s\n", p->all.names[i]);
		if (fn(a, p->all.names[i], &p->all.at[i], &one))
			continue;
		if (!ok)
			(void)command_failed(why);
		*why = one;
		ok = false;
	}
	return ok;
}

bool partition_is_in_use(const char *dir)
{
	char *path = must_printf("%s/lock", dir);
	int fd = file_open(path, O_RDONLY, 0, NULL);
	bool is = fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) != 0;

	file_close(&fd);
	free(path);
	return is;
}
