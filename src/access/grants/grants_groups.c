/* grants_groups.c - finds the keys of a user's groups, without looking at the other groups.
 *
 * A key spells its group as the ACL does, and case may not matter. The spellings of a name are therefore searched
 * in byte order, and each key that is found rules out those before it. That takes a few seeks for each of the user's
 * groups. */
#include "grants_private.h"

#include "kv_cache.h"
#include "user_name.h"

#define GROUP_KEYS GRANTS_MARK "group:"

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

struct group_search {
	struct kv_txn *txn;
	size_t table;
	const struct names *names;
	struct grants_scope *scope; /* gets the groups; NULL in a probe */
	struct kv_misses *misses;   /* of a probe */
	bool is_present;            /* the probe has missed no page */
	struct bytes user;
};

static bool add_group_if_member(void *arg, struct bytes group)
{
	const struct group_search *s = arg;
	const struct acl_groups *groups = s->names->source->groups;
	struct buffer scratch = { 0 };

	if (s->scope != NULL && groups->has(groups->arg, group, s->user))
		grants_scope_add_granted(s->scope, bytes_from(group_stem(&scratch, group), 1));
	buffer_fini(&scratch);
	return true;
}

static bool take_first_group(void *group_r, struct bytes group)
{
	*(struct bytes *)group_r = group;
	return false;
}

/* The first group from FROM on that has keys. False: there is none, or a probe has to wait for it. */
static bool seek_group(struct group_search *s, struct bytes from, struct bytes *group_r)
{
	struct buffer key = { 0 };
	const struct kv_range range = { .table = s->table,
		                        .from = bytes_sub(group_stem(&key, from), 0, KV_KEY_MAX),
		                        .is_one_key = true,
		                        .keys_after = 1 };

	*group_r = (struct bytes){ NULL, 0 };
	if (s->scope != NULL || kv_probe(s->txn, &range, s->misses))
		grants_each_group(s->txn, s->table, from, take_first_group, group_r);
	else
		s->is_present = false;
	buffer_fini(&key);
	return group_r->p != NULL;
}

/* Change the case of NAME so that it is the first spelling after FOUND. False: there is none. */
static bool advance_spelling(struct buffer *name, struct bytes found)
{
	size_t at = 0;

	/* Only a control character in NAME can order the keys differently, and no group has one. */
	if (bytes_compare(found, buffer_bytes(name)) < 0)
		return false;
	for (; at + 1 < name->n && at < found.n && ascii_lower(name->p[at]) == ascii_lower(found.p[at]); at++)
		name->p[at] = found.p[at];
	while (at < found.n && ascii_lower(name->p[at]) <= found.p[at]) {
		if (at-- == 0)
			return false;
	}
	for (size_t i = at; i < name->n; i++)
		name->p[i] = ascii_upper(name->p[i]);
	if (at < found.n && name->p[at] <= found.p[at])
		name->p[at] = ascii_lower(name->p[at]);
	return true;
}

static void search_spellings(struct group_search *s, struct bytes group)
{
	struct buffer name = { 0 };
	struct bytes found;

	for (size_t i = 0; i < group.n; i++)
		buffer_add_u8(&name, ascii_upper(group.p[i]));
	for (bool has = name.n > 0; has && seek_group(s, buffer_bytes(&name), &found);
	     has = advance_spelling(&name, found)) {
		if (bytes_equal_nocase(found, group))
			(void)add_group_if_member(s, found);
	}
	buffer_fini(&name);
}

static void search_listed_groups(struct group_search *s, struct bytes list)
{
	struct buffer other = { 0 };

	while (list.n > 0) {
		const struct bytes group = bytes_cut(&list, '\t');

		search_spellings(s, group);
		buffer_clear(&other);
		if (s->names->default_domain != NULL && user_name_other_form(s->names->config, group, &other))
			search_spellings(s, buffer_bytes(&other));
	}
	buffer_fini(&other);
}

static void search_groups(struct group_search *s)
{
	const struct acl_groups *groups = s->names->source != NULL ? s->names->source->groups : NULL;
	const struct kv_range all = { .table = s->table, .from = BYTES_LIT(GROUP_KEYS), .to = BYTES_LIT(GROUP_KEYS) };
	struct buffer login = { 0 }, list = { 0 };
	struct bytes first;

	if (groups == NULL || !seek_group(s, BYTES_NONE, &first))
		return;
	s->user = names_decode_user(s->names->user, &login);
	if (groups->list != NULL && groups->list(groups->arg, s->user, &list))
		search_listed_groups(s, buffer_bytes(&list));
	else if (s->scope != NULL)
		grants_each_group(s->txn, s->table, BYTES_NONE, add_group_if_member, s);
	else
		s->is_present = kv_probe(s->txn, &all, s->misses);
	buffer_fini(&login);
	buffer_fini(&list);
}

void grants_scope_add_groups(struct grants_scope *scope, struct kv_txn *t, size_t table)
{
	search_groups(&(struct group_search){ .txn = t, .table = table, .names = scope->names, .scope = scope });
}

bool grants_probe_groups(struct kv_txn *t, size_t grants_table, const struct names *n, struct kv_misses *misses)
{
	struct group_search s = { .txn = t, .table = grants_table, .names = n, .misses = misses, .is_present = true };

	if (!n->is_admin)
		search_groups(&s);
	return s.is_present;
}
