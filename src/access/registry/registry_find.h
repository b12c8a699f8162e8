/* registry_find.h - finds records without reading all of their kind (docs/internals/lists.md).
 *
 * A record has labels, and a text whose parts can be searched. record_labels.h defines both. */
#ifndef ROOST_REGISTRY_REGISTRY_FIND_H
#define ROOST_REGISTRY_REGISTRY_FIND_H

#include "registry_txn.h"

/* Each of the first three members has one value on each line. */
struct record_labels {
	struct buffer labels;
	struct buffer lists; /* labels whose records are also counted, and kept in the order of ORDER */
	struct buffer text;
	struct buffer order;
	uint64_t digest; /* each list has the sum of these */
};

struct record_labeller {
	uint8_t version; /* an index of another version is rebuilt */
	/* The result must depend only on the arguments. */
	void (*label)(struct bytes key, struct bytes record, struct record_labels *to);
};
/* Call it before the copy is opened. Without it, the process neither maintains nor uses an index. */
void registry_set_labeller(const struct record_labeller *labeller);

#define REGISTRY_MIN_TEXT 3 /* bytes; a shorter line of a query has no effect */

struct registry_query {
	const char *kind;
	struct bytes label;
	struct bytes text; /* each of its lines is a part of the record's text */
};

/* Call FN for the records that match Q, in any order. FN must test them, because it also gets others: a few with an
 * index, and all of the kind without one. As with registry_list(), an update does not depend on the result. */
void registry_find(struct registry_txn *t, const struct registry_query *q, registry_raw_fn *fn, void *arg);
/* The same in the order of the records' names, for those after AFTER. It keeps all matches in memory. */
void registry_find_sorted(struct registry_txn *t, const struct registry_query *q, struct bytes after,
                          registry_list_fn *fn, void *arg);

struct registry_page {
	const char *kind;
	struct bytes list;
	struct bytes after; /* a value of ORDER; empty: from the beginning */
	bool is_reversed;
	uint64_t total, digest; /* are set for the complete list */
};
/* Call FN for the records of a list, in its order. False: T has no index of its own, and FN was not called. */
bool registry_page(struct registry_txn *t, struct registry_page *page, registry_raw_fn *fn, void *arg);

/* For the directory. Append about MAX bytes of Q's records to BATCH. *POSITION is 0 at first, and again after the last
 * record. False: there is no index. */
bool registry_export_found(struct registry_txn *t, const struct registry_query *q, uint64_t *position, size_t max,
                           struct buffer *batch);

#endif
