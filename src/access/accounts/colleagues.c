/* colleagues.c - selects the users and aliases for a domain's address book.
 *
 * An alias is always an entry of its own, because an alias on a user's card would reveal who gets its mail. An alias
 * that reaches only one user is shown only while that user may be, since it often spells their name. */
#include "colleagues.h"

#include <stdlib.h>
#include <string.h>

#include "address.h"
#include "arena_grow.h"
#include "domain.h"
#include "record_labels.h"
#include "user_name.h"

/* The keys that name the accounts of administrators and programs. */
static const char *const service_account_keys[] = { "admins",  "lmtp_admins",   "proxyservers",
	                                            "servers", "submitservers", "frontend_accounts" };
#define SERVICE_ACCOUNT_KEYS (sizeof(service_account_keys) / sizeof(*service_account_keys))

struct listed_colleague {
	struct bytes key, local, name;
	uint64_t created_us;
	bool is_room;
};

struct colleague_list {
	struct listed_colleague *at;
	size_t count, cap;
};

struct colleague_search {
	struct registry_txn *t;
	const struct config *config;
	struct bytes domain;
	bool wants_short_names; /* the records without a domain in their names are being read */
	struct arena arena;
	struct map taken; /* the local parts, in lower case, that a user or an alias has, even a hidden one */
	struct map shown; /* the ids of the listed users */
	struct colleague_list users, aliases;
	struct bytes alias_domains[COLLEAGUE_MAX_ADDRESSES - 1];
	size_t alias_domain_count;
};

struct bytes colleagues_domain_of(struct registry_txn *t, const struct config *config, struct bytes user)
{
	struct buffer domain = { 0 };

	if (!domain_normalize(domain_of_user(config, user), &domain, NULL))
		return BYTES_NONE;
	if (!json_get_flag(registry_peek(t, DOMAIN_RECORDS, buffer_bytes(&domain)), COLLEAGUES_ENABLED))
		buffer_clear(&domain);
	return bytes_of(registry_adopt(t, &domain));
}

void colleagues_add_settings(const struct config *config, struct buffer *to)
{
	buffer_add_bytes32(to, domain_of_user(config, BYTES_NONE));
	for (size_t i = 0; i < SERVICE_ACCOUNT_KEYS; i++)
		buffer_add_bytes32(to, config_words(config, service_account_keys[i]));
}

/* Returns the local part of NAME, in the arena. Empty: NAME is not wanted, or its address is somebody else's. */
static struct bytes claim_local_part(struct colleague_search *s, struct bytes name)
{
	const struct bytes local = bytes_sub(name, 0, bytes_rfind(name, '@'));
	const bool is_wanted = s->wants_short_names ? local.n == name.n : domain_has_name(s->domain, name);
	struct buffer lower = { 0 };
	bool is_free;

	if (!is_wanted)
		return BYTES_NONE;
	user_name_lower(local, &lower);
	is_free = map_put(&s->taken, buffer_bytes(&lower), s) == NULL;
	buffer_fini(&lower);
	return is_free ? arena_copy(&s->arena, local) : BYTES_NONE;
}

static void list_colleague(struct colleague_search *s, struct colleague_list *list, struct listed_colleague entry)
{
	list->at = arena_grow(&s->arena, list->at, list->count, &list->cap, sizeof(*list->at));
	list->at[list->count++] = entry;
}

/* ---- users ---- */

static bool may_show_account(const struct config *config, const struct account *account)
{
	if (account->state != ACCOUNT_ACTIVE && account->state != ACCOUNT_NEW)
		return false;
	if (json_get_flag(account->record, "disabled") || json_get_flag(account->record, COLLEAGUES_HIDDEN))
		return false;
	for (size_t i = 0; i < SERVICE_ACCOUNT_KEYS; i++) {
		if (user_name_is_listed(config, service_account_keys[i], bytes_of(account->name)))
			return false;
	}
	return true;
}

static bool consider_colleague_account(void *arg, struct bytes id, const json_t *record)
{
	struct colleague_search *s = arg;
	struct listed_colleague user = { 0 };
	struct account account;

	account_from_record("", record, &account);
	if (account.state == ACCOUNT_DELETED)
		return true;
	user.local = claim_local_part(s, bytes_of(account.name));
	if (user.local.n == 0 || !may_show_account(s->config, &account))
		return true;
	user.key = arena_copy(&s->arena, id);
	user.name = arena_copy(&s->arena, bytes_of(json_get_text(record, "display_name")));
	user.created_us = account.created_us;
	user.is_room = account_is_room(&account);
	list_colleague(s, &s->users, user);
	(void)map_put(&s->shown, id, s);
	return true;
}

/* ---- aliases ---- */

struct alias_walk {
	const char *withheld; /* the id of a target who is left out of the book; NULL: none so far */
	unsigned budget;      /* of further aliases that may be read */
};

/* An alias of several hidden users is a team's address, and reveals none of them. */
static bool account_justifies_alias(struct colleague_search *s, const char *id, struct alias_walk *w)
{
	const json_t *record;
	struct account account;

	if (map_get(&s->shown, bytes_of(id)) != NULL)
		return true;
	record = registry_peek(s->t, ACCOUNT_RECORDS, bytes_of(id));
	account_from_record(id, record, &account);
	if (record == NULL || account.state == ACCOUNT_DELETED)
		return false;
	if (may_show_account(s->config, &account))
		return true;
	if (w->withheld == NULL)
		w->withheld = id;
	return strcmp(w->withheld, id) != 0;
}

static bool may_show_alias(struct colleague_search *s, const json_t *record, struct alias_walk *w);

/* Groups are not expanded, because they can be large. */
static bool target_justifies_alias(struct colleague_search *s, enum target_kind kind, const char *value,
                                   struct alias_walk *w)
{
	if (kind == TARGET_ACCOUNT)
		return account_justifies_alias(s, value, w);
	if (kind == TARGET_GROUP)
		return target_group(s->t, bytes_of(value)) != NULL;
	if (kind != TARGET_ALIAS)
		return kind != TARGET_DISCARD;
	if (w->budget == 0)
		return false;
	w->budget--;
	return may_show_alias(s, registry_peek(s->t, ALIAS_RECORDS, bytes_of(value)), w);
}

static bool may_show_alias(struct colleague_search *s, const json_t *record, struct alias_walk *w)
{
	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		const char *value;

		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++) {
			if (target_justifies_alias(s, kind, value, w))
				return true;
		}
	}
	return false;
}

static bool consider_colleague_alias(void *arg, struct bytes name, const json_t *record)
{
	struct colleague_search *s = arg;
	struct listed_colleague alias = { .local = claim_local_part(s, name) };
	struct alias_walk walk = { .budget = ADDRESS_MAX_DEPTH };

	/* A catch-all has no local part. */
	if (alias.local.n == 0 || json_get_flag(record, COLLEAGUES_HIDDEN))
		return true;
	if (!may_show_alias(s, record, &walk))
		return true;
	alias.key = bytes_of(arena_printf(&s->arena, "%.*s@%.*s", BYTES_FMT(alias.local), BYTES_FMT(s->domain)));
	list_colleague(s, &s->aliases, alias);
	return true;
}

static bool note_colleagues_alias_domain(void *arg, struct bytes name)
{
	struct colleague_search *s = arg;
	const struct bytes domain = bytes_from(name, 1);

	if (bytes_equal(alias_domain_target(s->t, domain), s->domain))
		s->alias_domains[s->alias_domain_count++] = arena_copy(&s->arena, domain);
	return s->alias_domain_count < COLLEAGUE_MAX_ADDRESSES - 1;
}

/* ---- the book ---- */

/* A name without a domain is in the default domain. Such an alias also works in the others, but it is the site's, and
 * their administrators could not hide it. */
static void read_colleague_records(struct colleague_search *s, const char *kind, const char *list,
                                   registry_list_fn *consider)
{
	const struct registry_query with_domain = query_owned_by(s->t, kind, s->domain);
	const struct registry_query without = { .kind = kind, .label = label_in_domain(s->t, list, BYTES_NONE) };

	s->wants_short_names = false;
	registry_find_sorted(s->t, &with_domain, BYTES_NONE, consider, s);
	s->wants_short_names = true;
	if (domain_is_same(domain_of_user(s->config, BYTES_NONE), s->domain))
		registry_find_sorted(s->t, &without, BYTES_NONE, consider, s);
}

static int compare_colleagues(const void *left, const void *right)
{
	const struct listed_colleague *a = left, *b = right;

	if (a->created_us != b->created_us)
		return a->created_us < b->created_us ? -1 : 1;
	return bytes_compare(a->key, b->key);
}

/* An address in an alias domain can belong to a user or an alias of that domain instead. */
static void add_colleague_addresses(struct colleague_search *s, struct bytes local, struct colleague *c,
                                    struct arena *a)
{
	c->addresses[c->address_count++] = bytes_of(
		arena_printf(a, "%.*s@%.*s", BYTES_FMT(local), BYTES_FMT(s->domain)));
	for (size_t i = 0; i < s->alias_domain_count; i++) {
		const struct bytes twin = bytes_of(
			arena_printf(a, "%.*s@%.*s", BYTES_FMT(local), BYTES_FMT(s->alias_domains[i])));

		if (!bytes_equal(address_follow_domain(s->t, s->config, twin, a), twin))
			c->addresses[c->address_count++] = twin;
	}
}

static void report_colleagues(struct colleague_search *s, struct colleague_list *list, colleague_fn *fn, void *arg)
{
	if (list->count > 1)
		qsort(list->at, list->count, sizeof(*list->at), compare_colleagues);
	for (size_t i = 0; i < list->count && i < COLLEAGUES_MAX; i++) {
		const struct listed_colleague *x = &list->at[i];
		struct colleague c = { .key = x->key, .name = x->name, .is_room = x->is_room };
		struct arena a = { 0 };

		add_colleague_addresses(s, x->local, &c, &a);
		fn(arg, &c);
		arena_fini(&a);
	}
}

void colleagues_each(struct registry_txn *t, const struct config *config, struct bytes domain, colleague_fn *fn,
                     void *arg)
{
	struct colleague_search s = { .t = t, .config = config, .domain = domain };

	read_colleague_records(&s, ACCOUNT_RECORDS, LABEL_USERS, consider_colleague_account);
	read_colleague_records(&s, ALIAS_RECORDS, ALIAS_RECORDS, consider_colleague_alias);
	aliases_of_target(t, TARGET_DOMAIN, domain, note_colleagues_alias_domain, &s);
	report_colleagues(&s, &s.aliases, fn, arg);
	report_colleagues(&s, &s.users, fn, arg);
	map_fini(&s.taken);
	map_fini(&s.shown);
	arena_fini(&s.arena);
}
