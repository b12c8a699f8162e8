/* dir_etcd_scan.h - reading all keys below a prefix, page by page. */
#ifndef ROOST_DIRECTORY_DIR_ETCD_SCAN_H
#define ROOST_DIRECTORY_DIR_ETCD_SCAN_H

#include "etcd.h"

/* The caller sets the first four members, and zeros the rest. */
struct etcd_scan {
	struct bytes prefix;
	etcd_pair_fn *fn;
	void *arg;
	int64_t revision; /* as in etcd_range() */

	bool is_done;
	struct buffer next; /* the lowest key that may still come */
	size_t depth;       /* the next page has the keys that share this many bytes with NEXT */
};

/* Give FN the next page, which may be empty. After a failure it may be called again, and repeats no key. */
enum etcd_result etcd_scan_page(struct etcd *e, struct etcd_scan *scan, struct fault *why);
void etcd_scan_fini(struct etcd_scan *scan);

/* The key after all that begin with PREFIX. */
void dir_prefix_end(struct bytes prefix, struct buffer *to);

#endif
