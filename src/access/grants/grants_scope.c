/* grants_scope.c - the ranges of keys that concern one user: his trees, and what is granted to him, to anyone and to
 * his groups. */
#include "grants_private.h"

#include "arena.h"
#include "kv_cache.h"
#include "user_name.h"

/* Add the keys from the first LOW_BYTES of STEM on, up to the last that begins with STEM. STEM is changed. */
static void add_range(struct grants_scope *scope, struct buffer *stem, size_t low_bytes, size_t skip)
{
	struct bytes low = bytes_sub(buffer_bytes(stem), 0, low_bytes);
	struct scope_range *range;

	for (range = scope->ranges; range != NULL; range = range->next) {
		if (range->skip == skip && bytes_equal(range->low, low))
			return;
	}
	range = arena_zalloc(scope->arena, sizeof(*range));
	range->skip = skip;
	range->low = arena_copy(scope->arena, low);
	stem->p[stem->n - 1]++;
	range->high = arena_copy(scope->arena, buffer_bytes(stem));
	range->next = scope->ranges;
	scope->ranges = range;
	scope->count++;
}

static void add_tree(struct grants_scope *scope, const struct names *n, struct bytes user)
{
	struct buffer stem = { 0 };

	names_inbox(n, user, &stem);
	buffer_add_u8(&stem, '.');
	add_range(scope, &stem, stem.n - 1, 0); /* the INBOX itself, too */
	buffer_fini(&stem);
}

/* Append what the names in the domain of N's user begin with; nothing for the default domain. */
static void add_domain_prefix(const struct names *n, struct buffer *to)
{
	const size_t start = to->n;
	size_t length;

	names_inbox(n, n->user, to);
	length = bytes_find(bytes_from(buffer_bytes(to), start), '!') + 1;
	to->n = n->virt && start + length <= to->n ? start + length : start;
}

/* Without `crossdomains`, users see no mailboxes of other domains. */
void grants_scope_add_granted(struct grants_scope *scope, struct bytes grantee)
{
	struct buffer stem = { 0 };
	size_t skip;

	buffer_add_str(&stem, GRANTS_MARK);
	buffer_add(&stem, grantee);
	buffer_add_u8(&stem, '\t');
	skip = stem.n;
	if (!names_cross_domains(scope->names))
		add_domain_prefix(scope->names, &stem);
	add_range(scope, &stem, stem.n, skip);
	buffer_fini(&stem);
}

static void add_user(struct grants_scope *scope, struct bytes user)
{
	struct buffer grantee = { 0 };

	grants_add_grantee(&grantee, user);
	/* Entries that were taken for an owner's may be for this user, too. */
	for (size_t i = 0; i < GRANTS_NAMINGS; i++)
		add_tree(scope, &grants_namings[i], buffer_bytes(&grantee));
	grants_scope_add_granted(scope, buffer_bytes(&grantee));
	buffer_fini(&grantee);
}

/* All mailboxes of the domain of N's user. */
static void add_own_domain(struct grants_scope *scope, const struct names *n)
{
	struct buffer stem = { 0 };

	names_inbox(n, n->user, &stem);
	stem.n = bytes_find(buffer_bytes(&stem), '!') + 1;
	add_range(scope, &stem, stem.n, 0);
	buffer_fini(&stem);
}

struct grants_scope *grants_scope_new(const struct names *n, struct arena *a)
{
	struct grants_scope *scope = arena_zalloc(a, sizeof(*scope));
	struct buffer other = { 0 };

	scope->names = n;
	scope->arena = a;
	add_tree(scope, n, n->user);
	add_user(scope, n->user);
	if (n->default_domain != NULL && user_name_other_form(n->config, n->user, &other))
		add_user(scope, buffer_bytes(&other));
	if (n->is_domain_admin)
		add_own_domain(scope, n);
	grants_scope_add_granted(scope, GRANTEE_ANYONE);
	buffer_fini(&other);
	return scope;
}

bool grants_scope_each_range(const struct grants_scope *scope, grants_range_fn *fn, void *arg)
{
	bool are_all_true = true;

	for (const struct scope_range *r = scope->ranges; r != NULL; r = r->next)
		are_all_true = fn(arg, r->skip > 0, r->low, r->high) && are_all_true;
	return are_all_true;
}

static bool probe_granted(struct kv_txn *t, size_t names_table, size_t grants_table, const struct scope_range *range,
                          size_t max_names, struct kv_misses *misses)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, grants_table, range->low, &key, &value);
	bool is_present = true;

	for (bool has = c != NULL; has && max_names-- > 0 && bytes_compare(key, range->high) < 0;
	     has = kv_next(c, &key, &value)) {
		const struct kv_range name = { .table = names_table,
			                       .from = bytes_from(key, range->skip),
			                       .is_one_key = true };

		is_present = kv_probe(t, &name, misses) && is_present;
	}
	kv_cursor_end(&c);
	return is_present;
}

bool grants_probe_walk(struct kv_txn *t, size_t names_table, size_t grants_table, const struct grants_scope *scope,
                       size_t max_names, struct kv_misses *misses)
{
	bool is_present = true;

	for (const struct scope_range *r = scope->ranges; r != NULL; r = r->next) {
		const struct kv_range keys = { .table = r->skip == 0 ? names_table : grants_table,
			                       .from = r->low,
			                       .to = r->high };

		if (!kv_probe(t, &keys, misses) ||
		    (r->skip > 0 && !probe_granted(t, names_table, grants_table, r, max_names, misses)))
			is_present = false;
	}
	return is_present;
}
