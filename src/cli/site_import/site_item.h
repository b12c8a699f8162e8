/* site_item.h - makes one item of the registry, such as an alias, follow its source.
 *
 * Three values decide: the source's, the present one, and the one that the last run has stored. A record of the kind
 * SITE_IMPORT_RECORDS, the item's "mark", has the hash of the third. An item is written only if its present value is
 * that one, so a change in Roost stays. The functions block, and return false with WHY if the registry fails. */
#ifndef ROOST_CLI_SITE_ITEM_H
#define ROOST_CLI_SITE_ITEM_H

#include "registry_remote.h"
#include "site_import.h"

struct site_item;

#define FORWARDING_ALIAS ".forwarding" /* follows the name of a user whose forwarding has no room for all targets */

struct site_kind {
	const char *noun;      /* in the report */
	const char *tag;       /* in the names of marks; it must never change */
	const char *records;   /* the registry's kind, which has the item's name as its key */
	bool is_of_account;    /* that name is an account's id */
	bool decides_delivery; /* the proof reads its records */

	/* Optional. It is called in each update before anything is read. ENDS_BATCH: no other update follows it. */
	void (*begin)(struct registry_txn *t, bool ends_batch);
	/* Append the present value, in the form of the item's WANTED. */
	void (*describe)(const struct site_item *item, struct registry_txn *t, struct buffer *to);
	/* Optional. It is called before a value is added or changed, outside of an update. */
	bool (*check)(const struct site_item *item, struct fault *why);
	/* Store the wanted value, or take a step towards it. False with WHY: the item is refused. */
	bool (*store)(const struct site_item *item, struct registry_txn *t, struct fault *why);
};

struct site_item {
	struct site_import *run;
	const struct site_kind *kind;
	struct site_origin origin;
	const char *name;    /* NULL: only the mark is left */
	const char *label;   /* the name for the report */
	struct bytes wanted; /* the source's value as a text; empty if the item should not exist */
	void *value;         /* the same for the kind's functions; NULL for a removal */

	/* Results. */
	bool is_marked;
	enum site_outcome outcome;
	const char *reason; /* for SITE_KEPT and SITE_FAILED */

	/* For site_item.c. */
	const char *mark;
	bool needs_write, ends_batch, is_stopped;
};

/* A new item without a value. No earlier import of NAME is removed after this call. */
struct site_item *site_item_new(struct site_import *run, const struct site_kind *kind, struct site_origin origin,
                                const char *name);
/* Store and report the ITEMS, which must not depend on each other. */
bool site_items_store(struct site_import *run, const struct site_list *items, struct fault *why);
/* Append an item for each earlier import of KIND that its source no longer has. */
bool site_items_find_removed(struct site_import *run, const struct site_kind *kind, struct site_list *items,
                             struct fault *why);
/* Report each source that seems incomplete because it has lost the ITEMS. *IS_SAFE_R: there is none. */
bool site_items_check_removed(struct site_import *run, const struct site_list *items, bool *is_safe_r,
                              struct fault *why);
/* Remove and report those ITEMS, except for the ones of a source that has no usable target. */
bool site_items_remove(struct site_import *run, const struct site_list *items, struct fault *why);

/* registry_remote_run_all() for any number of ARGS. */
bool site_run_for_each(struct site_import *run, registry_update_fn *fn, const struct site_list *args,
                       struct fault *why);

#endif
