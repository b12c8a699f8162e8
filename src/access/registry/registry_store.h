/* registry_store.h - the copy's tables in LMDB; private to the registry. A function that writes leaves a failure in its
 * transaction, whose commit then fails. */
#ifndef ROOST_REGISTRY_REGISTRY_STORE_H
#define ROOST_REGISTRY_REGISTRY_STORE_H

#include <stdatomic.h>

#include "kv.h"
#include "registry_link.h"
#include "registry_source.h"

/* The argument of registry_store_source. A read transaction begins at the first access unless TXN is set. */
struct registry_view {
	struct kv *kv; /* NULL: the registry is empty */
	struct kv_txn *txn;
	/* Only of registry_snapshot_source. */
	const struct registry_stand_in *stand_in; /* may be NULL */
	struct buffer line;                       /* its last answer */
	bool is_complete, is_behind, is_current;  /* of the copy, when the transaction began */
	bool awaits_stand_in;                     /* it is behind, and each read counts a miss */
	bool has_missed;                          /* the stand-in lacked an answer */
};
extern const struct registry_source registry_store_source;
/* The same for a view that the transaction owns. */
extern const struct registry_source registry_snapshot_source;

/* The tables of a transaction with one of these sources. NULL: there is no copy, or it cannot be read. */
struct kv_txn *registry_view_tables(struct registry_txn *snapshot);

/* registry_age.c. The stand-in, if this thread can use it now; else NULL. */
const struct registry_stand_in *registry_available_stand_in(void);
/* Fill in how recent V is, before it reads. */
void registry_describe_age(struct registry_view *v);

/* A damaged copy is set aside. NULL with WHY. */
struct kv *registry_store_open(const char *dir, size_t map_size, struct fault *why);
struct kv *registry_store_open_reader(const char *dir, struct fault *why);
/* A copy without files, which ends with the process. */
struct kv *registry_store_open_temporary(size_t map_size, struct fault *why);
/* The same without any use of a disk. */
struct kv *registry_store_open_in_memory(size_t map_size, struct fault *why);

/* Store the lines of BATCH that are newer. Append to CURRENT those that the copy has afterwards, or with ONLY_NEW those
 * that it did not have before. CURRENT also gets the tombstones that refute lines; returns whether there are any. */
bool registry_store_merge(struct kv_txn *t, struct bytes batch, bool only_new, struct buffer *current);
/* Whether the versions in REQUEST are the copy's. If so, append its changes to BATCH with a new version. */
bool registry_store_stamp(struct kv_txn *t, struct bytes request, struct buffer *batch);

struct registry_horizon registry_store_horizon(struct kv_txn *t);
/* See registry_raise_horizon(). */
void registry_store_raise_horizon(struct kv_txn *t, struct registry_horizon h);
/* Whether the sweep that follows a new horizon has yet to end. */
bool registry_store_needs_sweep(struct kv_txn *t);
/* Continue it with COUNT records, and append the tombstones that it drops to DROPPED, which is empty. */
void registry_store_sweep(struct kv_txn *t, size_t count, struct buffer *dropped);

/* The highest version of a record. */
uint64_t registry_store_highest(struct kv_txn *t);
bool registry_store_is_complete(struct kv_txn *t);
void registry_store_set_complete(struct kv_txn *t);
/* Whether the file can grow, and a commit that changes no value succeeds. No transaction of this thread is open. */
bool registry_store_try_write(struct kv *kv);
/* The version of REGISTRY_ERASURE_KEY, and the one for which the file was erased last. */
uint64_t registry_store_wanted_erasure(struct kv_txn *t);
uint64_t registry_store_last_erasure(struct kv_txn *t);
/* Erase the file for VERSION. No transaction of this thread is open. False with WHY. */
bool registry_store_erase(struct kv *kv, uint64_t version, const atomic_bool *is_stopping, struct fault *why);
size_t registry_store_count(struct kv_txn *t);

#endif
