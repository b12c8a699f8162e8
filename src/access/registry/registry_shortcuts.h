/* registry_shortcuts.h - a derived index that keeps the cost of lists independent of the site's history; private to the
 * registry. It leads past tombstones and deleted accounts, and finds the records with a tag (registry_txn.h). */
#ifndef ROOST_REGISTRY_REGISTRY_SHORTCUTS_H
#define ROOST_REGISTRY_REGISTRY_SHORTCUTS_H

#include "registry_store.h"

/* False in a new copy, and after an earlier release has written to it. */
bool registry_shortcuts_are_valid(struct kv_txn *t);
void registry_shortcuts_rebuild(struct kv_txn *t);
/* LINE is about to replace OLD, whose version may be 0. OLD's value is invalid afterwards. */
void registry_shortcuts_update(struct kv_txn *t, const struct registry_line *old, const struct registry_line *line);
/* The index is valid. */
void registry_shortcuts_select(struct kv_txn *t, const struct registry_selection *q, registry_line_fn *fn, void *arg);

#endif
