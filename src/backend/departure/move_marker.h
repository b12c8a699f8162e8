/* move_marker.h - what the two servers of a move store about it in their journals, so that it outlasts both a master
 * and the directory (docs/internals/directory.md, "If the directory is lost"). */
#ifndef ROOST_BACKEND_MOVE_MARKER_H
#define ROOST_BACKEND_MOVE_MARKER_H

#include "backend_private.h"

enum move_marker_kind {
	MOVE_MARKER_DEPARTURE, /* the tree has not changed since ATTEMPT froze it. On the first partition */
	MOVE_MARKER_ARRIVAL,   /* ATTEMPT has committed, and the source may still have its copy */
};

struct move_marker {
	enum move_marker_kind kind;
	size_t partition;
	struct bytes job, root;
	struct bytes server; /* the other one */
	uint64_t attempt;
	bool is_restored; /* it has come from a backup, and proves nothing */
};

/* The job that the markers of LINE name. That is the lost one if LINE results from a report of its commit. */
struct bytes move_marker_job(struct bytes id, struct bytes options);

/* The intent that stores MARKER on its partition. Its texts are allocated in A. Any thread. */
struct intent move_marker_intent(const struct backend *b, const struct move_marker *marker, struct arena *a);
/* Submit the removal of MARKER, which is copied. A failure leaves it to the next master. On a shard's loop. */
void move_marker_remove(struct backend *b, const struct move_marker *marker, uint64_t tenure);

/* MARKER is lent during the call. */
typedef void move_marker_fn(void *arg, const struct move_marker *marker);
/* Call FN for each marker of KIND. False: a partition cannot be read. Any thread. */
bool move_marker_each(const struct backend *b, enum move_marker_kind kind, move_marker_fn *fn, void *arg);

/* Whether it is certain that no mailbox here has a name at or below ROOT. Any thread. */
bool move_tree_is_absent(const struct backend *b, struct bytes root);

#endif
