/* locations_grants.c - the list's index of grants (grants.h), which is in the meta table. It changes in the same
 * transaction as the records. */
#include "locations_private.h"

#include "grants.h"
#include "log.h"

/* The kv_series() that the keys belong to. An earlier version may change the records without them. */
#define SERIES_KEY BYTES_LIT("grants")
#define REBUILD_BATCH 100000 /* records in one transaction */

void locations_set_grants(struct kv_txn *t, struct bytes name, struct bytes acl)
{
	struct bytes value, location, before;
	uint64_t generation;
	bool is_active;

	if (kv_get(t, T_MAILBOX, name, &value) == KV_OK &&
	    locations_decode(value, &generation, &is_active, &location, &before)) {
		struct buffer copy = { 0 }; /* a change may move what kv_get() has lent */

		if (bytes_equal(before, acl))
			return;
		buffer_add(&copy, before);
		(void)grants_remove(t, T_META, name, buffer_bytes(&copy));
		buffer_fini(&copy);
	}
	(void)grants_add(t, T_META, name, acl); /* a failure shows at the commit */
}

/* A key too many is harmless, so none is removed. */
static bool add_all_grants(struct kv *kv, struct kv_txn *snapshot, struct fault *why)
{
	struct bytes name, value, location, acl;
	struct kv_txn *t = kv_write(kv, why);
	struct kv_cursor *c = kv_seek(snapshot, T_MAILBOX, BYTES_NONE, &name, &value);
	uint64_t generation, series, count = 0;
	bool is_active;

	for (bool has = c != NULL; has && t != NULL; has = kv_next(c, &name, &value)) {
		if (locations_decode(value, &generation, &is_active, &location, &acl))
			(void)grants_add(t, T_META, name, acl);
		if (++count % REBUILD_BATCH == 0 && kv_commit(&t, why))
			t = kv_write(kv, why);
	}
	kv_cursor_end(&c);
	if (t == NULL)
		return false;
	series = kv_series(t);
	(void)kv_put(t, T_META, SERIES_KEY, bytes_make(&series, sizeof(series)));
	if (count > 0)
		log_event(LOG_INFO, "frontend.list.indexed", LOG_U64("mailboxes", count));
	return kv_commit(&t, why);
}

static bool complete_grants(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_read(kv, why);
	struct bytes stored;
	uint64_t series;
	bool ok;

	if (t == NULL)
		return false;
	series = kv_series(t);
	ok = (kv_get(t, T_META, SERIES_KEY, &stored) == KV_OK &&
	      bytes_equal(stored, bytes_make(&series, sizeof(series)))) ||
	     add_all_grants(kv, t, why);
	kv_end(&t);
	return ok;
}

/* On a full disk the frontend serves nevertheless. */
void locations_open_grants(struct locations *p)
{
	struct fault why;

	p->has_grants = complete_grants(p->kv, &why);
	if (!p->has_grants)
		log_event(LOG_ERROR, "frontend.list.unwritable", LOG_FAULT(&why));
}

const struct grants_scope *locations_scope_of(struct locations *p, const struct names *n, struct arena *a)
{
	struct grants_scope *scope;
	struct fault why;
	struct kv_txn *t;

	if (n->is_admin || !p->has_grants)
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
