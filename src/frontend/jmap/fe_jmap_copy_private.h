/* fe_jmap_copy_private.h - the state of a /copy. Functions that continue or fail it may free it. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_COPY_PRIVATE_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_COPY_PRIVATE_H

#include "fe_jmap_copy.h"

struct account_copy;

/* What differs between emails, cards and blobs. */
struct copy_kind {
	const char *done_list, *refused_list;
	/* The id of the current item's blob. NULL: the item has been refused. */
	json_t *(*blob_of)(struct account_copy *x);
	void (*store)(struct account_copy *x);
	void (*finish)(struct account_copy *x);
	/* Of emails and cards: their methods, and the one that stores a copy, with the argument that lists it. */
	const char *get, *set, *import, *import_list;
};

struct account_copy {
	struct fe_jmap_invocation *invocation;
	const struct copy_kind *kind;
	const char *from;
	struct fe_call_sender *sender;
	json_t *sent;                /* the arguments that SENDER borrows */
	struct buffer data;          /* of the current item */
	struct inflight_share share; /* counts DATA */
	json_t *items;               /* an object; its keys are those of the response's lists */
	void *item;                  /* an iterator over ITEMS; NULL: all are finished */
	json_t *done, *refused;

	/* Of emails and cards. */
	json_t *originals;  /* by id */
	json_t *copied_ids; /* of the originals */
	json_t *old_state, *new_state;
};

struct copy_parameter {
	const char *name;
	json_type type; /* JSON_TRUE stands for a Boolean */
	bool is_required;
};

/* NULL: it is missing or null. */
json_t *copy_argument(const struct account_copy *x, const char *name);
/* Free X, and finish its call. */
void end_account_copy(struct account_copy *x);
/* ARGUMENTS is given. */
void send_for_copy(struct account_copy *x, const char *account, const char *method, json_t *arguments, bool changes,
                   fe_call_reply_fn *fn);
/* A new reference to the arguments of the reply. *ERROR_R is its type if it is an error, and otherwise NULL. */
json_t *receive_for_copy(struct account_copy *x, const struct call_reply *reply, const char **error_r);
/* ERROR is borrowed. */
void fail_account_copy(struct account_copy *x, json_t *error, bool is_of_source);
json_t *copy_response(const struct account_copy *x);
/* Record the result of the current item, which is given, in LIST. */
void finish_copy_item(struct account_copy *x, json_t *list, json_t *result);
/* After a method error, which is borrowed. What has been copied before must still be reported. */
void abandon_copy_items(struct account_copy *x, json_t *error, bool is_of_source);
void refuse_missing_copy_item(struct account_copy *x);
/* Start the download of the next item, or finish. */
void copy_next_item(struct account_copy *x);
/* ITEMS is given. NULL: the call has failed, and is finished. */
struct account_copy *begin_account_copy(struct fe_jmap_invocation *i, const struct copy_kind *kind,
                                        const struct copy_parameter *parameters, json_t *items);

#endif
