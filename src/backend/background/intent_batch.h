/* intent_batch.h - intents and commands to the directory that are submitted together, so that they share the writer's
 * turns and the directory's commits. Each succeeds or fails separately. */
#ifndef ROOST_BACKEND_BACKGROUND_INTENT_BATCH_H
#define ROOST_BACKEND_BACKGROUND_INTENT_BATCH_H

#include "backend_private.h"

/* After the submission, COMMAND or REQUEST has the item's result. */
struct batch_item {
	struct intent_batch *batch;
	struct batch_item *next; /* in the order in which they were added */
	size_t partition;
	struct member_directory_request *command; /* NULL: it is an intent */
	struct intent intent;
	struct member_request request;
	struct arena answer;
};

/* Zero-initialize. It may be filled on any thread. */
struct intent_batch {
	struct arena arena;       /* for the data that the intents point to */
	enum store_result result; /* of the first failure; a refusal by the directory is STORE_EXISTS */
	size_t count;

	/* The caller may set these. */
	uint64_t tenure; /* as in struct member_request */
	bool is_of_move; /* the intents concern what has moved away, as for backend_submit_moved() */

	struct batch_item *first, *last;
	size_t open;
	loop_fn *done;
	void *arg;
};

/* Add an intent, which the caller completes. Its ids have tags only if PARTITION is PARTITION_NONE, which routes
 * it. A partition runs its intents in this order. */
struct intent *intent_batch_add(struct intent_batch *batch, size_t partition, enum intent_op op);
/* Add an intent with one CHANGE of an attribute of MAILBOX, or of the server if that is 0. */
void intent_batch_add_attribute(struct intent_batch *batch, size_t partition, mailbox_id_t mailbox,
                                struct attribute_change change);
/* Add a command about the mailbox NAME. NAME and ACL are copied. */
void intent_batch_add_command(struct intent_batch *batch, size_t partition, enum member_directory_verb verb,
                              struct bytes name, struct bytes acl);
/* On a shard's loop. DONE follows there exactly once, never from within this call. */
void intent_batch_submit(struct intent_batch *batch, struct backend *b, loop_fn *done, void *arg);
/* BATCH is empty afterwards, and can be used again. */
void intent_batch_fini(struct intent_batch *batch);

#endif
