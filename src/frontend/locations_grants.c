/* locations_grants.c - the mailboxes that a user may be allowed to look up, without a walk of the complete list.
 *
 * Each ACL entry that grants 'l' has a key in the meta table: '+', the grantee, TAB, the mailbox's name. An owner's
 * entry has none, since his tree is a range of the list itself. A walk merges the ranges that concern one user.
 *
 * The keys only propose: callers check the ACL. So negative rights need no keys, and a key too many is harmless. An
 * earlier version changes the list without the keys, so they count only when this process has read a complete list.
 *
 * BUGS: to find a user's groups, each group that some ACL names is asked for. */
#include "locations_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "user_name.h"

#define GRANT_MARK "+"
#define GRANT_GROUPS GRANT_MARK "group:"
#define GRANT_OVERHEAD 2 /* the mark and the TAB */
#define GRANT_ANYONE BYTES_NONE

/* The keys of TABLE from LOW up to, and without, HIGH. Behind SKIP bytes each is a mailbox's name. */
struct scope_range {
	struct scope_range *next;
	size_t table, skip;
	struct bytes low, high;
};

struct locations_scope {
	struct scope_range *ranges; /* NULL: the complete list */
	size_t count;
};

/* Where a walk stands in one range. */
struct scope_head {
	const struct scope_range *range;
	struct kv_cursor *cursor; /* NULL: at the end */
	struct bytes name;
};

/* One form for all spellings that acl_rights_of() may take for the same user. */
static void add_grantee(struct buffer *to, struct bytes user)
{
	struct buffer scratch = { 0 };

	user_name_lower(names_decode_user(user, &scratch), to);
	buffer_fini(&scratch);
}

/* Append the key for the entry of WHO in the mailbox NAME to the empty KEY. False: it needs none. */
static bool grant_key(const struct locations *p, struct bytes name, struct bytes who, struct buffer *key)
{
	buffer_add_str(key, GRANT_MARK);
	if (acl_is_group(who)) {
		buffer_add(key, who);
	} else if (!bytes_equal_str(who, "anyone")) {
		add_grantee(key, who);
		if (names_is_owner(&p->names, name, bytes_from(buffer_bytes(key), 1)))
			return false;
	}
	/* What a key cannot hold is proposed to anyone. */
	if (key->n + name.n >= KV_KEY_MAX || bytes_find(buffer_bytes(key), '\t') < key->n)
		key->n = 1;
	buffer_add_u8(key, '\t');
	buffer_add(key, name);
	return true;
}

static void write_grants(struct locations *p, struct bytes name, struct bytes acl, bool is_granted)
{
	struct buffer key = { 0 };
	struct bytes who;
	acl_rights_t rights;

	while (acl_next(&acl, &who, &rights)) {
		buffer_clear(&key);
		if ((rights & ACL_LOOKUP) == 0 || who.p[0] == '-' || !grant_key(p, name, who, &key))
			continue;
		if (key.n > KV_KEY_MAX)
			atomic_store(&p->lacks_grants, true); /* longer than any name that a backend accepts */
		else if (is_granted)
			(void)kv_put(p->txn, T_META, buffer_bytes(&key), BYTES_LIT(""));
		else
			(void)kv_del(p->txn, T_META, buffer_bytes(&key));
	}
	buffer_fini(&key);
}

void locations_set_grants(struct locations *p, struct bytes name, struct bytes acl)
{
	struct bytes value, location, before;
	uint64_t generation;
	bool is_active;

	if (kv_get(p->txn, T_MAILBOX, name, &value) == KV_OK &&
	    locations_decode(value, &generation, &is_active, &location, &before) && !bytes_equal(before, acl)) {
		struct buffer copy = { 0 }; /* a change may move what kv_get() has lent */

		buffer_add(&copy, before);
		write_grants(p, name, buffer_bytes(&copy), false);
		buffer_fini(&copy);
	}
	write_grants(p, name, acl, true);
}

/* Add the keys that begin with STEM and SEPARATOR. STEM is changed. */
static struct scope_range *scope_add(struct locations_scope *r, struct arena *a, struct buffer *stem, uint8_t separator)
{
	struct scope_range *range = arena_zalloc(a, sizeof(*range));

	buffer_add_u8(stem, separator);
	range->low = arena_copy(a, buffer_bytes(stem));
	stem->p[stem->n - 1]++;
	range->high = arena_copy(a, buffer_bytes(stem));
	range->next = r->ranges;
	r->ranges = range;
	r->count++;
	return range;
}

static void scope_add_tree(struct locations_scope *r, struct arena *a, const struct names *n, struct bytes user)
{
	struct buffer inbox = { 0 };
	struct scope_range *range;

	names_inbox(n, user, &inbox);
	range = scope_add(r, a, &inbox, '.');
	range->table = T_MAILBOX;
	range->low.n--; /* the INBOX itself, too */
	buffer_fini(&inbox);
}

static void scope_add_grants(struct locations_scope *r, struct arena *a, struct bytes grantee)
{
	struct buffer stem = { 0 };
	struct scope_range *range;

	buffer_add_str(&stem, GRANT_MARK);
	buffer_add(&stem, grantee);
	range = scope_add(r, a, &stem, '\t');
	range->table = T_META;
	range->skip = grantee.n + GRANT_OVERHEAD;
	buffer_fini(&stem);
}

/* One seek for each group, however many mailboxes name it. */
static void scope_add_groups(struct locations_scope *r, struct arena *a, struct kv_txn *t, const struct names *n)
{
	const struct acl_groups *groups = n->source->groups;
	struct buffer behind = { 0 }, scratch = { 0 };
	struct bytes key, value, login = names_decode_user(n->user, &scratch), start = BYTES_LIT(GRANT_GROUPS);
	struct kv_cursor *c = kv_seek(t, T_META, start, &key, &value);

	for (bool has = c != NULL; has && bytes_starts(key, start);) {
		struct bytes stem = bytes_sub(key, 0, bytes_find(key, '\t'));

		if (groups->has(groups->arg, bytes_from(stem, start.n), login))
			scope_add_grants(r, a, bytes_from(stem, 1));
		buffer_clear(&behind);
		buffer_add(&behind, stem);
		buffer_add_u8(&behind, '\t' + 1);
		has = kv_reseek(c, buffer_bytes(&behind), &key, &value);
	}
	kv_cursor_end(&c);
	buffer_fini(&behind);
	buffer_fini(&scratch);
}

const struct locations_scope *locations_scope_of(struct locations *p, const struct names *n, struct arena *a)
{
	struct locations_scope *r = arena_zalloc(a, sizeof(*r));
	struct buffer grantee = { 0 };
	struct fault why;
	struct kv_txn *t;

	if (n->is_admin || !atomic_load(&p->has_grants) || atomic_load(&p->lacks_grants))
		return r;
	t = kv_read(p->kv, &why);
	if (t == NULL)
		return r;
	add_grantee(&grantee, n->user);
	scope_add_tree(r, a, n, n->user);
	/* Entries that grant_key() has taken for an owner's may be for this user, too. */
	if (!bytes_equal(n->user, buffer_bytes(&grantee)))
		scope_add_tree(r, a, n, buffer_bytes(&grantee));
	scope_add_grants(r, a, buffer_bytes(&grantee));
	scope_add_grants(r, a, GRANT_ANYONE);
	if (n->source != NULL && n->source->groups != NULL)
		scope_add_groups(r, a, t, n);
	kv_end(&t);
	buffer_fini(&grantee);
	return r;
}

/* H stands at KEY, if it HAS one. */
static void head_stand(struct scope_head *h, bool has, struct bytes key)
{
	if (has && bytes_compare(key, h->range->high) < 0)
		h->name = bytes_from(key, h->range->skip);
	else
		kv_cursor_end(&h->cursor);
}

static void head_advance(struct scope_head *h)
{
	struct bytes key = BYTES_NONE, value;
	bool has = kv_next(h->cursor, &key, &value);

	head_stand(h, has, key);
}

static void head_open(struct scope_head *h, struct kv_txn *t, const struct scope_range *range, struct bytes from)
{
	struct buffer wanted = { 0 };
	struct bytes start, key = BYTES_NONE, value;

	buffer_add(&wanted, bytes_sub(range->low, 0, range->skip));
	buffer_add(&wanted, from);
	start = bytes_compare(buffer_bytes(&wanted), range->low) > 0 ? buffer_bytes(&wanted) : range->low;
	h->range = range;
	h->cursor = kv_seek(t, range->table, start, &key, &value);
	head_stand(h, h->cursor != NULL, key);
	buffer_fini(&wanted);
}

/* The least name of all HEADS, which then stand behind it. Empty: all are at their end. */
static struct bytes heads_take(struct scope_head *heads, size_t count)
{
	struct bytes least = BYTES_NONE;

	for (size_t i = 0; i < count; i++) {
		if (heads[i].cursor != NULL && (least.n == 0 || bytes_compare(heads[i].name, least) < 0))
			least = heads[i].name;
	}
	for (size_t i = 0; i < count; i++) {
		if (heads[i].cursor != NULL && bytes_equal(heads[i].name, least))
			head_advance(&heads[i]);
	}
	return least;
}

void locations_each_within(struct locations *p, const struct locations_scope *scope, struct bytes prefix,
                           struct bytes from, locations_each_fn *fn, void *arg)
{
	struct scope_head *heads;
	struct bytes name, value;
	struct fault why;
	struct kv_txn *t;
	size_t count = 0;

	if (scope->ranges == NULL) {
		locations_each_from(p, prefix, from, fn, arg);
		return;
	}
	t = kv_read(p->kv, &why);
	if (t == NULL)
		return;
	heads = must_calloc(scope->count, sizeof(*heads));
	for (const struct scope_range *range = scope->ranges; range != NULL; range = range->next)
		head_open(&heads[count++], t, range, bytes_compare(from, prefix) > 0 ? from : prefix);
	while ((name = heads_take(heads, count)).n > 0 && bytes_starts(name, prefix)) {
		if (kv_get(t, T_MAILBOX, name, &value) == KV_OK && !locations_visit(p, name, value, fn, arg))
			break;
	}
	for (size_t i = 0; i < count; i++)
		kv_cursor_end(&heads[i].cursor);
	free(heads);
	kv_end(&t);
}
