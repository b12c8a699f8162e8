/* A transaction on an empty registry. It sees its own changes, so a test can use it as the whole registry. Include this
 * after cmocka.h. */
#ifndef ROOST_UNIT_TXN_LIB_H
#define ROOST_UNIT_TXN_LIB_H

#include "registry.h"
#include "registry_source.h"

static bool is_copy_behind;

static inline bool get_nothing(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	*line_r = (struct registry_line){ .key = key };
	return true;
}

static inline bool scan_nothing(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                                struct fault *why)
{
	return true;
}

static inline bool change_nothing(void *arg, struct registry_txn *t, struct fault *why)
{
	return false;
}

static inline bool copy_suits(void *arg, enum registry_use use)
{
	return !is_copy_behind || use == REGISTRY_TO_READ;
}

static inline struct registry_txn *begin_update(void)
{
	static const struct registry_source empty = { .get = get_nothing, .scan = scan_nothing, .suits = copy_suits };
	struct registry_txn *t = registry_txn_new(&empty, NULL);

	assert_false(registry_txn_decide(t, change_nothing, NULL, &(struct buffer){ 0 }, NULL));
	return t;
}

#endif
