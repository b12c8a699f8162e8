/* user_search.c - a plain list follows the claims of names, which are in order. A search reads the accounts, which are
 * stored by id, and collects the smallest names that match. */
#include "user_search.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "domain.h"
#include "text_pattern.h"

struct user_scan {
	struct registry_txn *t;
	const struct user_query *query;
	struct arena *arena;
	struct text_pattern pattern;
	bool wants_short_names; /* the domain is the default one, which names omit */
	struct bytes bound;     /* LIMIT smaller names have been found; empty until then */
	struct buffer name, display_name;
	struct found_user *users;
	size_t count, capacity;
};

static int compare_found_users(const void *a, const void *b)
{
	return strcmp(((const struct found_user *)a)->name, ((const struct found_user *)b)->name);
}

static void keep_first_users(struct user_scan *s)
{
	if (s->count > 1)
		qsort(s->users, s->count, sizeof(*s->users), compare_found_users);
	if (s->query->limit > 0 && s->count > s->query->limit) {
		s->count = s->query->limit;
		s->bound = bytes_of(s->users[s->count].name);
	}
}

static bool is_wanted_name(const struct user_scan *s, struct bytes name)
{
	const struct user_query *q = s->query;
	size_t at;

	if ((s->bound.n > 0 && bytes_compare(name, s->bound) >= 0) || bytes_compare(name, q->after) <= 0)
		return false;
	if (q->domain.n == 0)
		return true;
	at = bytes_rfind(name, '@');
	return at == name.n ? s->wants_short_names : bytes_equal_nocase(bytes_from(name, at + 1), q->domain);
}

static bool is_wanted_account(struct user_scan *s, struct bytes name, struct bytes record)
{
	if (s->query->only_blocked && !REGISTRY_RAW_HAS(record, "disabled", "true") &&
	    !REGISTRY_RAW_HAS(record, "held", "true"))
		return false;
	if (s->query->only_rooms && !REGISTRY_RAW_HAS(record, "room", "true"))
		return false;
	return (text_pattern_is_in(&s->pattern, name) ||
	        text_pattern_is_in(&s->pattern, REGISTRY_RAW_TEXT(record, "display_name", &s->display_name))) &&
	       !REGISTRY_RAW_HAS(record, "state", "\"deleted\"");
}

static void add_found_user(struct user_scan *s, struct bytes name, struct bytes id)
{
	s->users = arena_grow(s->arena, s->users, s->count, &s->capacity, sizeof(*s->users));
	s->users[s->count++] = (struct found_user){ arena_str(s->arena, name), arena_str(s->arena, id) };
}

static bool consider_claim(void *arg, struct bytes name, struct bytes record)
{
	struct user_scan *s = arg;
	struct account a;

	if (is_wanted_name(s, name) && account_by_exact_name(s->t, name, &a))
		add_found_user(s, name, bytes_of(a.id));
	return s->count < s->query->limit;
}

static bool consider_account(void *arg, struct bytes id, struct bytes record)
{
	struct user_scan *s = arg;
	const struct bytes name = REGISTRY_RAW_TEXT(record, "name", &s->name);

	if (!is_wanted_name(s, name) || !is_wanted_account(s, name, record))
		return true;
	add_found_user(s, name, id);
	if (s->count == 2 * s->query->limit)
		keep_first_users(s);
	return true;
}

size_t user_search(struct registry_txn *t, const struct config *config, const struct user_query *query, struct arena *a,
                   struct found_user **users_r)
{
	struct user_scan s = { .t = t, .query = query, .arena = a, .pattern = text_pattern_make(query->text, a) };
	struct buffer domain = { 0 };

	s.wants_short_names = domain_normalize(bytes_of(config_string(config, "defaultdomain")), &domain, NULL) &&
	                      bytes_equal(buffer_bytes(&domain), query->domain);
	if (query->limit > 0 && query->text.n == 0 && !query->only_blocked && !query->only_rooms)
		registry_list_raw(t, NAME_RECORDS, BYTES_NONE, query->after, consider_claim, &s);
	else
		registry_list_raw(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, consider_account, &s);
	keep_first_users(&s);
	buffer_fini(&domain);
	buffer_fini(&s.name);
	buffer_fini(&s.display_name);
	*users_r = s.users;
	return s.count;
}
