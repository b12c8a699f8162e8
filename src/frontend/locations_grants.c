/* locations_grants.c - the list's index of grants (grants.h), which is in the meta table.
 *
 * An earlier version changes the list without the keys, so they count only when this process has read a complete list.
 */
#include "locations_private.h"

#include "grants.h"

void locations_set_grants(struct locations *p, struct bytes name, struct bytes acl)
{
	struct bytes value, location, before;
	uint64_t generation;
	bool is_active;

	if (name.n > GRANTS_NAME_MAX) { /* longer than any name that a backend accepts */
		if (acl.n > 0)
			atomic_store(&p->lacks_grants, true);
		return;
	}
	if (kv_get(p->txn, T_MAILBOX, name, &value) == KV_OK &&
	    locations_decode(value, &generation, &is_active, &location, &before) && !bytes_equal(before, acl)) {
		struct buffer copy = { 0 }; /* a change may move what kv_get() has lent */

		buffer_add(&copy, before);
		(void)grants_remove(p->txn, T_META, name, buffer_bytes(&copy));
		buffer_fini(&copy);
	}
	(void)grants_add(p->txn, T_META, name, acl); /* a failure shows at the commit */
}

const struct grants_scope *locations_scope_of(struct locations *p, const struct names *n, struct arena *a)
{
	struct grants_scope *scope;
	struct fault why;
	struct kv_txn *t;

	if (n->is_admin || !atomic_load(&p->has_grants) || atomic_load(&p->lacks_grants))
		return NULL;
	t = kv_read(p->kv, &why);
	if (t == NULL)
		return NULL;
	scope = grants_scope_new(n, a);
	grants_scope_add_groups(scope, t, T_META);
	kv_end(&t);
	return scope;
}

void locations_each_within(struct locations *p, const struct grants_scope *scope, struct bytes prefix,
                           struct bytes from, locations_each_fn *fn, void *arg)
{
	struct grants_walk *w;
	struct bytes name, value;
	struct fault why;
	struct kv_txn *t;

	if (scope == NULL) {
		locations_each_from(p, prefix, from, fn, arg);
		return;
	}
	t = kv_read(p->kv, &why);
	if (t == NULL)
		return;
	w = grants_walk_open(t, T_MAILBOX, T_META, scope, bytes_compare(from, prefix) > 0 ? from : prefix);
	while (grants_walk_next(w, &name, &value) && bytes_starts(name, prefix) &&
	       locations_visit(p, name, value, fn, arg))
		;
	grants_walk_close(&w);
	kv_end(&t);
}
