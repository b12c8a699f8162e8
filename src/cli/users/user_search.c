/* user_search.c - a plain page comes from a list of the registry's index, which is in order and has a count. A search
 * tests the accounts that the index proposes, and collects the first names that match. */
#include "user_search.h"

#include <stdlib.h>
#include <string.h>

#include "account_address.h"
#include "address_forms.h"
#include "arena_grow.h"
#include "domain.h"
#include "record_labels.h"
#include "text_pattern.h"
#include "utf8.h"

struct user_scan {
	struct registry_txn *t;
	const struct user_query *query;
	struct arena *arena;
	struct text_pattern pattern;
	bool wants_short_names;      /* the domain is the default one, which names omit */
	struct bytes bound;          /* LIMIT earlier names have been found; empty until then */
	struct bytes default_domain; /* to complete short names; empty unless the text has an '@' */
	struct map addressees;       /* the ids of the users that the text reaches as an address */
	size_t aliases;              /* that were followed */
	struct bytes listed_domain;  /* of the names that are being read, if the query has a domain */
	size_t total, room;          /* ROOM: for the users of the list that is being read */
	struct buffer name, display_name, address;
	struct found_user *users;
	size_t count, capacity;
};

static int compare_found_users(const void *a, const void *b)
{
	return strcmp(((const struct found_user *)a)->name, ((const struct found_user *)b)->name);
}

static int compare_found_users_reversed(const void *a, const void *b)
{
	return compare_found_users(b, a);
}

static void keep_first_users(struct user_scan *s)
{
	if (s->count > 1)
		qsort(s->users, s->count, sizeof(*s->users),
		      s->query->is_reversed ? compare_found_users_reversed : compare_found_users);
	if (s->query->limit > 0 && s->count > s->query->limit) {
		s->count = s->query->limit;
		s->bound = bytes_of(s->users[s->count].name);
	}
}

static bool may_be_on_page(const struct user_scan *s, struct bytes name)
{
	const struct bytes low = s->query->is_reversed ? s->bound : s->query->after;
	const struct bytes high = s->query->is_reversed ? s->query->after : s->bound;

	return (high.n == 0 || bytes_compare(name, high) < 0) && bytes_compare(name, low) > 0;
}

static bool is_in_wanted_domain(const struct user_scan *s, struct bytes name)
{
	const struct user_query *q = s->query;
	size_t at;

	if (q->domain.n == 0)
		return true;
	at = bytes_rfind(name, '@');
	return at == name.n ? s->wants_short_names : bytes_equal_nocase(bytes_from(name, at + 1), q->domain);
}

static void note_addressees(struct user_scan *s, const struct address_targets *targets)
{
	for (size_t i = 0; i < targets->count; i++) {
		if (targets->at[i].kind == TARGET_ACCOUNT)
			(void)map_put(&s->addressees, bytes_of(targets->at[i].value), s);
	}
}

/* The administrator of a domain must not learn the aliases of others. */
static bool follow_found_alias(void *arg, struct bytes name, struct bytes record)
{
	struct user_scan *s = arg;
	struct arena a = { 0 };
	struct address_targets targets = { .arena = &a };

	(void)record;
	if (!is_in_wanted_domain(s, name))
		return true;
	(void)alias_expand(s->t, name, &targets, NULL);
	note_addressees(s, &targets);
	arena_fini(&a);
	return ++s->aliases < USER_SEARCH_MAX_ALIASES;
}

static void find_addressees(struct user_scan *s, const struct config *config, struct bytes text)
{
	const struct bytes form = address_registered_form(s->t, config, text, s->arena);
	const struct bytes key = address_key(config, text, s->arena);
	const struct address parts = address_split(key);
	struct address_targets *targets = arena_zalloc(s->arena, sizeof(*targets));
	struct account user;

	targets->arena = s->arena;
	if (parts.local.n == 0 || key.n > ADDRESS_MAX_LENGTH || !utf8_is_printable(text))
		return;
	if (parts.domain.n > 0 && address_account(s->t, config, form, &user))
		address_targets_add(targets, (struct address_target){ TARGET_ACCOUNT, user.id, user.name });
	else if (is_in_wanted_domain(s, key))
		(void)account_alias_targets(s->t, config, form, targets);
	note_addressees(s, targets);
	registry_list_raw(s->t, ALIAS_RECORDS,
	                  parts.domain.n > 0 ? key : bytes_of(arena_printf(s->arena, "%.*s@", BYTES_FMT(key))),
	                  BYTES_NONE, follow_found_alias, s);
}

/* An address that was copied from a message may have the form "Name <address>". */
static struct bytes searched_text(struct bytes text)
{
	const size_t open = bytes_rfind(text, '<');

	if (open == text.n || !bytes_ends(text, BYTES_LIT(">")) ||
	    bytes_find(bytes_from(text, open), '@') == text.n - open)
		return text;
	return bytes_sub(text, open + 1, text.n - open - 2);
}

static bool matches_name_or_address(struct user_scan *s, struct bytes name)
{
	if (s->default_domain.n == 0 || bytes_find(name, '@') < name.n)
		return text_pattern_is_in(&s->pattern, name);
	buffer_clear(&s->address);
	buffer_add(&s->address, name);
	buffer_add_u8(&s->address, '@');
	buffer_add(&s->address, s->default_domain);
	return text_pattern_is_in(&s->pattern, buffer_bytes(&s->address));
}

static bool is_wanted_account(struct user_scan *s, struct bytes id, struct bytes name, struct bytes record)
{
	if (s->query->only_blocked && !REGISTRY_RAW_HAS(record, "disabled", "true") &&
	    !REGISTRY_RAW_HAS(record, "held", "true"))
		return false;
	if (s->query->only_rooms && !REGISTRY_RAW_HAS(record, "room", "true"))
		return false;
	return (matches_name_or_address(s, name) || (s->addressees.n > 0 && map_get(&s->addressees, id) != NULL) ||
	        text_pattern_is_in(&s->pattern, REGISTRY_RAW_TEXT(record, "display_name", &s->display_name))) &&
	       !REGISTRY_RAW_HAS(record, "state", "\"deleted\"");
}

static void add_found_user(struct user_scan *s, struct bytes name, struct bytes id, struct bytes record)
{
	s->users = arena_grow(s->arena, s->users, s->count, &s->capacity, sizeof(*s->users));
	s->users[s->count++] = (struct found_user){
		.name = arena_str(s->arena, name),
		.id = arena_str(s->arena, id),
		.server = arena_str(s->arena, REGISTRY_RAW_TEXT(record, "server", &s->address)),
		.display_name = arena_str(s->arena, REGISTRY_RAW_TEXT(record, "display_name", &s->display_name)),
	};
}

static bool consider_account(void *arg, struct bytes id, struct bytes record)
{
	struct user_scan *s = arg;
	const struct bytes name = REGISTRY_RAW_TEXT(record, "name", &s->name);

	if (!is_in_wanted_domain(s, name) || !is_wanted_account(s, id, name, record))
		return true;
	s->total++;
	if (!may_be_on_page(s, name))
		return true;
	add_found_user(s, name, id, record);
	if (s->count == 2 * s->query->limit)
		keep_first_users(s);
	return true;
}

/* Addressees are read separately, and so is each spelling of the default domain. */
static bool consider_proposed(void *arg, struct bytes id, struct bytes record)
{
	struct user_scan *s = arg;
	const struct bytes name = REGISTRY_RAW_TEXT(record, "name", &s->name);

	if (map_get(&s->addressees, id) != NULL ||
	    (s->wants_short_names && (s->listed_domain.n > 0) != (bytes_find(name, '@') < name.n)))
		return true;
	return consider_account(s, id, record);
}

static bool consider_listed(void *arg, struct bytes id, struct bytes record)
{
	struct user_scan *s = arg;

	(void)consider_account(s, id, record);
	return --s->room > 0;
}

static void search_in_domain(struct user_scan *s, struct bytes domain, struct bytes text)
{
	const struct user_query *q = s->query;
	const char *list = q->only_rooms ? LABEL_ROOMS : q->only_blocked ? LABEL_BLOCKED : LABEL_USERS;
	const struct bytes label = q->domain.n > 0 ? label_in_domain(s->t, list, domain) : bytes_of(list);
	const struct registry_query query = { ACCOUNT_RECORDS, label, query_text(s->t, text, s->default_domain) };
	const bool is_plain_page = q->limit > 0 && text.n == 0 && !(q->only_rooms && q->only_blocked);
	struct registry_page page = { ACCOUNT_RECORDS, label, q->after, q->is_reversed, 0, 0 };
	const size_t earlier_total = s->total;

	s->listed_domain = domain;
	s->room = q->limit;
	if (is_plain_page && registry_page(s->t, &page, consider_listed, s))
		s->total = earlier_total + page.total;
	else
		registry_find(s->t, &query, consider_proposed, s);
}

size_t user_search(struct registry_txn *t, const struct config *config, const struct user_query *query, struct arena *a,
                   struct found_user **users_r, size_t *total_r)
{
	const struct bytes text = searched_text(query->text);
	struct user_scan s = { .t = t, .query = query, .arena = a, .pattern = text_pattern_make(text, a) };
	struct buffer domain = { 0 };

	s.wants_short_names = domain_normalize(bytes_of(config_string(config, "defaultdomain")), &domain, NULL) &&
	                      bytes_equal(buffer_bytes(&domain), query->domain);
	if (bytes_find(text, '@') < text.n)
		s.default_domain = buffer_bytes(&domain);
	find_addressees(&s, config, text);
	MAP_EACH (addressee, &s.addressees)
		registry_list_raw(t, ACCOUNT_RECORDS, addressee.key, BYTES_NONE, consider_account, &s);
	search_in_domain(&s, query->domain, text);
	if (s.wants_short_names)
		search_in_domain(&s, BYTES_NONE, text);
	keep_first_users(&s);
	buffer_fini(&domain);
	buffer_fini(&s.name);
	buffer_fini(&s.display_name);
	buffer_fini(&s.address);
	map_fini(&s.addressees);
	*users_r = s.users;
	*total_r = s.total;
	return s.count;
}
