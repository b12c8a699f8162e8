/* grants_scope.c - the ranges of keys that concern one user: his trees, and what is granted to him, to anyone and to
 * his groups. */
#include "grants_private.h"

#include "arena.h"
#include "kv_cache.h"
#include "user_name.h"

#define GROUP_KEYS GRANTS_MARK "group:"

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

/* Users see no mailboxes of other domains. */
static void add_granted(struct grants_scope *scope, struct bytes grantee)
{
	struct buffer stem = { 0 };
	size_t skip;

	buffer_add_str(&stem, GRANTS_MARK);
	buffer_add(&stem, grantee);
	buffer_add_u8(&stem, '\t');
	skip = stem.n;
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
	add_granted(scope, buffer_bytes(&grantee));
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
	add_granted(scope, GRANTEE_ANYONE);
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

static struct bytes group_stem(struct buffer *to, struct bytes group)
{
	buffer_clear(to);
	buffer_add_str(to, GROUP_KEYS);
	buffer_add(to, group);
	return buffer_bytes(to);
}

/* One seek for each group, however many mailboxes name it. */
void grants_each_group(struct kv_txn *t, size_t table, struct bytes from, grants_group_fn *fn, void *arg)
{
	const struct bytes start = BYTES_LIT(GROUP_KEYS);
	struct buffer next = { 0 };
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, table, group_stem(&next, from), &key, &value);

	for (bool has = c != NULL; has && bytes_starts(key, start);) {
		const struct bytes group = bytes_from(bytes_sub(key, 0, bytes_find(key, '\t')), start.n);

		(void)group_stem(&next, group);
		buffer_add_u8(&next, '\t' + 1);
		has = fn(arg, group) && kv_reseek(c, buffer_bytes(&next), &key, &value);
	}
	kv_cursor_end(&c);
	buffer_fini(&next);
}

/* A key without a TAB is in no range of a scope. */
enum kv_result grants_note_group(struct kv_txn *t, size_t table, struct bytes group)
{
	struct buffer key = { 0 };
	const enum kv_result result = kv_put(t, table, bytes_sub(group_stem(&key, group), 0, KV_KEY_MAX),
	                                     BYTES_LIT(""));

	buffer_fini(&key);
	return result;
}

static bool add_group_of_user(void *arg, struct bytes group)
{
	struct grants_scope *scope = arg;
	const struct acl_groups *groups = scope->names->source->groups;
	struct buffer scratch = { 0 };

	if (groups->has(groups->arg, group, names_decode_user(scope->names->user, &scratch)))
		add_granted(scope, bytes_from(group_stem(&scratch, group), 1));
	buffer_fini(&scratch);
	return true;
}

void grants_scope_add_groups(struct grants_scope *scope, struct kv_txn *t, size_t table)
{
	if (scope->names->source != NULL && scope->names->source->groups != NULL)
		grants_each_group(t, table, BYTES_NONE, add_group_of_user, scope);
}

bool grants_probe_groups(struct kv_txn *t, size_t grants_table, struct kv_misses *misses)
{
	const struct bytes prefix = BYTES_LIT(GROUP_KEYS);

	return kv_probe(t, &(struct kv_range){ .table = grants_table, .from = prefix, .to = prefix }, misses);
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
