/* locations_grants.c - the list's index of grants (grants.h), which is in the meta table. It changes in the same
 * transaction as the records. */
#include "locations_private.h"

#include "grants.h"
#include "interim.h"
#include "log.h"
#include "on_demand.h"

/* It ends with the series of commits, since an earlier version may change the records without the keys. */
#define COMPLETE_KEY BYTES_LIT("grants+domains")
/* A version that continues the series but notes no domains writes this key when it finds none. */
#define EARLIER_COMPLETE_KEY BYTES_LIT("grants")
#define REBUILD_BATCH 100000 /* records in one transaction */

/* One key for each domain that has a mailbox. */
#define DOMAIN_KEYS GRANTS_MARK "\x01"

static bool has_name_with(struct kv_txn *t, struct bytes prefix)
{
	struct bytes name, unused;

	return kv_get_from(t, T_MAILBOX, prefix, &name, &unused) == KV_OK && bytes_starts(name, prefix);
}

static void note_domain_of(struct kv_txn *t, struct bytes name, bool is_removed)
{
	const size_t end = bytes_find(name, '!');
	const struct bytes domain = bytes_sub(name, 0, end + 1);
	struct buffer key = { 0 };
	struct bytes unused;

	if (end == name.n || end >= GRANTS_NAME_MAX || (is_removed && has_name_with(t, domain)))
		return;
	buffer_add_str(&key, DOMAIN_KEYS);
	buffer_add(&key, domain);
	if (is_removed)
		(void)kv_del(t, T_META, buffer_bytes(&key));
	else if (kv_get(t, T_META, buffer_bytes(&key), &unused) == KV_NOT_FOUND)
		(void)kv_put(t, T_META, buffer_bytes(&key), BYTES_LIT(""));
	buffer_fini(&key);
}

void locations_remove(struct kv_txn *t, struct bytes name)
{
	locations_set_grants(t, name, BYTES_NONE);
	(void)kv_del(t, T_MAILBOX, name);
	note_domain_of(t, name, true);
}

bool locations_find_domains(void *locations, struct buffer *to)
{
	const struct bytes prefix = BYTES_LIT(DOMAIN_KEYS);
	struct locations *p = locations;
	struct kv_txn *t = p->has_grants && locations_has_copy(p) ? kv_read(p->kv, NULL) : NULL;
	struct bytes key, unused;
	struct kv_cursor *c;
	bool ok;

	if (t == NULL)
		return false;
	c = kv_seek(t, T_META, prefix, &key, &unused);
	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &unused))
		buffer_add(to, bytes_from(key, prefix.n));
	kv_cursor_end(&c);
	ok = !kv_has_failed(t);
	kv_end(&t);
	return ok;
}

void locations_set_grants(struct kv_txn *t, struct bytes name, struct bytes acl)
{
	struct bytes value, location, before;
	uint64_t generation;
	bool is_active;

	note_domain_of(t, name, false);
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
	uint64_t generation, count = 0;
	bool is_active;

	for (bool has = c != NULL; has && t != NULL; has = kv_next(c, &name, &value)) {
		note_domain_of(t, name, false);
		if (locations_decode(value, &generation, &is_active, &location, &acl))
			(void)grants_add(t, T_META, name, acl);
		if (++count % REBUILD_BATCH == 0 && kv_commit(&t, why))
			t = kv_write(kv, why);
	}
	kv_cursor_end(&c);
	if (t == NULL)
		return false;
	kv_put_in_series(t, T_META, EARLIER_COMPLETE_KEY, BYTES_NONE);
	kv_put_in_series(t, T_META, COMPLETE_KEY, BYTES_LIT("1"));
	if (count > 0)
		log_event(LOG_INFO, "frontend.list.indexed", LOG_U64("mailboxes", count));
	return kv_commit(&t, why);
}

static bool complete_grants(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_read(kv, why);
	const bool ok = t != NULL && ((kv_get_in_series(t, T_META, COMPLETE_KEY).n > 0 &&
	                               kv_get_in_series(t, T_META, EARLIER_COMPLETE_KEY).n == 0) ||
	                              add_all_grants(kv, t, why));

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
	struct kv_txn *t;

	if (n->is_admin || !p->has_grants)
		return NULL;
	t = locations_read_interim(p);
	if (t != NULL && !interim_require(p->interim, t, KNOWN_GROUPS, BYTES_NONE, BYTES_NONE))
		kv_end(&t);
	if (t == NULL && (t = kv_read(p->kv, NULL)) == NULL)
		return NULL;
	scope = grants_scope_new(n, a);
	grants_scope_add_groups(scope, t, T_META);
	kv_end(&t);
	return scope;
}

struct range_check {
	struct interim *interim;
	struct kv_txn *txn;
};

static bool require_range(void *arg, bool are_grants, struct bytes low, struct bytes high)
{
	const struct range_check *c = arg;

	return interim_require(c->interim, c->txn, are_grants ? KNOWN_GRANTS : KNOWN_NAMES, low, high);
}

/* A snapshot of the interim copy if that has all of SCOPE, else NULL. It never fetches the complete list. */
static struct kv_txn *read_interim_within(struct locations *p, const struct grants_scope *scope)
{
	struct range_check c = { p->interim, locations_read_interim(p) };

	if (c.txn != NULL && scope == NULL)
		on_demand_count_miss();
	if (c.txn != NULL &&
	    (scope == NULL || !interim_require(p->interim, c.txn, KNOWN_GROUPS, BYTES_NONE, BYTES_NONE) ||
	     !grants_scope_each_range(scope, require_range, &c)))
		kv_end(&c.txn);
	return c.txn;
}

bool locations_has_scope(struct locations *p, const struct grants_scope *scope)
{
	struct kv_txn *t = read_interim_within(p, scope);
	const bool has = t != NULL || locations_has_copy(p);

	kv_end(&t);
	return has;
}

void locations_each_within(struct locations *p, const struct grants_scope *scope, struct bytes prefix,
                           struct bytes from, locations_each_fn *fn, void *arg)
{
	struct grants_walk *w;
	struct bytes name, value;
	struct kv_txn *t;

	if (scope == NULL) {
		locations_each_from(p, prefix, from, fn, arg);
		return;
	}
	t = read_interim_within(p, scope);
	if (t == NULL && (t = kv_read(p->kv, NULL)) == NULL)
		return;
	w = grants_walk_open(t, T_MAILBOX, T_META, scope, bytes_compare(from, prefix) > 0 ? from : prefix);
	while (grants_walk_next(w, &name, &value) && bytes_starts(name, prefix) &&
	       locations_visit(p, name, value, fn, arg))
		;
	grants_walk_close(&w);
	kv_end(&t);
}
