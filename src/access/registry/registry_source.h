/* registry_source.h - where a transaction reads from. For the registry's own code and its transports. */
#ifndef ROOST_REGISTRY_REGISTRY_SOURCE_H
#define ROOST_REGISTRY_REGISTRY_SOURCE_H

#include "registry_batch.h"
#include "registry_find.h"

/* LINE is lent for the call. Return false to stop. */
typedef bool registry_line_fn(void *arg, const struct registry_line *line);

/* A question to the index of a source. */
struct index_lookup {
	const struct registry_query *query; /* one of these two is set */
	struct registry_page *page;
	uint64_t position; /* where a query begins; afterwards, where it would continue if FN has stopped it, or 0 */
	registry_line_fn *fn;
	void *arg;
	bool is_answered; /* otherwise the source has no index, and has not called FN */
};

/* The records of registry_list(), or with a TAG those of registry_list_tagged(). AFTER is a complete key. */
struct registry_selection {
	struct bytes tag, prefix, after;
};

struct registry_source {
	/* Set *LINE_R, which is lent until the next call; its version is 0 if there never was such a record. */
	bool (*get)(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why);
	/* Give FN the records whose keys begin with PREFIX and are greater than AFTER, removed ones included. */
	bool (*scan)(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
	             struct fault *why);
	bool (*look_up)(void *arg, struct index_lookup *l, struct fault *why); /* may be NULL */
	/* Like SCAN, but it may omit the records that Q does not ask for. May be NULL. */
	bool (*select)(void *arg, const struct registry_selection *q, registry_line_fn *fn, void *fn_arg,
	               struct fault *why);
	bool (*has_tags)(void *arg); /* may be NULL */
	void (*end)(void *arg);      /* may be NULL */
	/* Whether the answers so far are recent enough for USE. NULL: they always are. */
	bool (*suits)(void *arg, enum registry_use use);
};

struct registry_txn *registry_txn_new(const struct registry_source *source, void *arg);
/* The ARG of registry_txn_new(). */
void *registry_txn_source(const struct registry_txn *t);
/* Returns whether L is answered. A failure marks T. */
bool registry_txn_look_up(struct registry_txn *t, struct index_lookup *l);
/* Like registry_export(), for the records of Q. */
bool registry_export_selected(struct registry_txn *t, const struct registry_selection *q, size_t max,
                              struct buffer *batch, struct buffer *last);
/* Run FN on T, and append the request that commits its changes; nothing if there are none. False with WHY. */
bool registry_txn_decide(struct registry_txn *t, registry_update_fn *fn, void *arg, struct buffer *request,
                         struct fault *why);

#endif
