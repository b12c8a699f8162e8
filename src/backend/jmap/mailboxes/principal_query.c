/* principal_query.c - Principal/query and /queryChanges. Only the ids and sort keys of the matches are kept. */
#include <stdlib.h>
#include <string.h>

#include "address.h"
#include "arena_grow.h"
#include "jmap_query.h"
#include "mail_mailbox.h"
#include "mime.h"
#include "principal_methods.h"
#include "record_labels.h"
#include "registry.h"
#include "type_private.h"

/* Each condition is tested against each user of the domain. */
#define MAX_PRINCIPAL_CONDITIONS 16

/* ---- the principals that a user can find ---- */

struct candidate_walk {
	struct call *call;
	struct registry_txn *txn;
	principal_fn *fn;
	void *arg;
	struct map reported; /* ids */
};

static void report_candidate(struct candidate_walk *w, struct bytes id)
{
	struct principal p;

	if (principal_find(w->txn, &w->call->task.user, id, &p) && map_put(&w->reported, id, w) == NULL)
		w->fn(w->arg, &p);
}

static void report_candidate_named(struct candidate_walk *w, struct bytes identifier)
{
	report_candidate(w, principal_id_of(w->txn, w->call->task.user.server->cfg, identifier));
}

static void report_listed_candidate(void *arg, const struct principal *p)
{
	const struct candidate_walk *w = arg;

	if (map_get(&w->reported, p->id) == NULL)
		w->fn(w->arg, p);
}

/* A complete name or address finds its user or group, as it would in SETACL. */
static bool report_named_candidates(void *arg, json_t *condition)
{
	static const char *const keys[] = { "email", "name", "text" };
	struct candidate_walk *w = arg;
	struct account account;

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		const struct bytes text = json_get_bytes(condition, keys[i]);

		if (text.n > ADDRESS_MAX_LENGTH || !mail_acl_is_identifier(text))
			continue;
		if (address_account(w->txn, w->call->task.user.server->cfg, text, &account))
			report_candidate_named(w, bytes_of(account.name));
		report_candidate_named(w, text);
		report_candidate_named(w, bytes_of(arena_printf(&w->call->task.arena, "group:%.*s", BYTES_FMT(text))));
	}
	return true;
}

/* A text that every match of FILTER has in its name or address; it may be empty. */
static struct bytes required_principal_text(json_t *filter)
{
	static const char *const keys[] = { "email", "name", "text" };
	const enum jmap_operator kind = jmap_filter_operator(filter);
	json_t *operands = json_object_get(filter, "conditions");
	struct bytes text = BYTES_NONE;

	for (size_t i = 0; kind == JMAP_CONDITION && text.n == 0 && i < sizeof(keys) / sizeof(keys[0]); i++)
		text = json_get_bytes(filter, keys[i]);
	for (size_t i = 0; (kind == JMAP_AND || kind == JMAP_OR) && i < json_array_size(operands); i++) {
		const struct bytes own = required_principal_text(json_array_get(operands, i));

		if (kind == JMAP_OR && i > 0 && !bytes_equal(own, text))
			return BYTES_NONE;
		text = own.n > text.n ? own : text;
	}
	return text;
}

void principal_candidates(struct call *c, json_t *filter, principal_fn *fn, void *arg)
{
	struct candidate_walk w = { .call = c, .txn = registry_read(), .fn = fn, .arg = arg };
	json_t *owners = json_object_get(c->head.arguments, JMAP_OWNED_ACCOUNTS);
	const struct bytes text = query_text(w.txn, required_principal_text(filter),
	                                     bytes_of(config_string(c->task.user.server->cfg, "defaultdomain")));

	report_candidate_named(&w, c->task.user.names.user);
	report_candidate_named(&w, BYTES_LIT("anyone"));
	for (void *it = json_object_iter(owners); it != NULL; it = json_object_iter_next(owners, it))
		report_candidate(&w, jmap_iter_key(it));
	if (principals_are_listed(c->task.user.server->cfg))
		principals_each(w.txn, c->task.user.server->cfg, c->task.user.names.user, text, report_listed_candidate,
		                &w);
	else
		(void)jmap_filter_each(filter, report_named_candidates, &w);
	registry_end(&w.txn);
	map_fini(&w.reported);
}

/* ---- filtering and sorting ---- */

struct principal_search {
	struct call *call;
	struct jmap_query q;
	size_t condition_count;
	json_t *state;
	struct principal_match {
		struct bytes id, key;
	} * matches;
	size_t count, cap;
	const struct principal *tested;
	struct buffer email, key; /* of TESTED */
};

static bool check_principal_condition(void *arg, json_t *condition)
{
	struct principal_search *s = arg;
	const char *key;
	json_t *value;

	if (++s->condition_count > MAX_PRINCIPAL_CONDITIONS)
		return call_fail(s->call, "unsupportedFilter", "a filter has at most %d conditions",
		                 MAX_PRINCIPAL_CONDITIONS);
	json_object_foreach (condition, key, value) {
		if (!bytes_has_word(BYTES_LIT("accountIds email name text type timeZone"), bytes_of(key)))
			return call_fail(s->call, "unsupportedFilter", "principals cannot be filtered by \"%.100s\"",
			                 key);
		if (strcmp(key, "accountIds") == 0 ? !jmap_is_string_list(value) : !json_is_string(value))
			return call_fail(s->call, "invalidArguments", "the condition \"%s\" has the wrong type", key);
		if (json_string_length(value) > ADDRESS_MAX_LENGTH || json_array_size(value) > JMAP_MAX_GET)
			return call_fail(s->call, "unsupportedFilter", "the condition \"%s\" is too long", key);
	}
	return true;
}

static bool owns_any_account(const json_t *accounts, const json_t *ids)
{
	for (size_t i = 0; accounts != NULL && i < json_array_size(ids); i++) {
		if (jmap_get_member(accounts, jmap_bytes(json_array_get(ids, i))) != NULL)
			return true;
	}
	return false;
}

static bool matches_principal_member(const struct principal_search *s, const char *key, const json_t *value)
{
	const struct principal *p = s->tested;
	const struct bytes text = jmap_bytes(value);
	const bool is_text = strcmp(key, "text") == 0;

	if (strcmp(key, "accountIds") == 0)
		return owns_any_account(principal_accounts(s->call, p), value);
	if (strcmp(key, "type") == 0)
		return bytes_equal_str(text, principal_type(p));
	return ((is_text || strcmp(key, "name") == 0) && mime_casemap_contains(p->name, text)) ||
	       ((is_text || strcmp(key, "email") == 0) && s->email.n > 0 &&
	        mime_casemap_contains(buffer_bytes(&s->email), text));
}

static bool matches_principal(void *arg, json_t *condition)
{
	const char *key;
	json_t *value;

	json_object_foreach (condition, key, value) {
		if (!matches_principal_member(arg, key, value))
			return false;
	}
	return true;
}

static void keep_matching_principal(void *arg, const struct principal *p)
{
	struct principal_search *s = arg;
	struct arena *a = &s->call->task.arena;

	s->tested = p;
	buffer_clear(&s->email);
	(void)principal_email(s->call->task.user.server->cfg, p, &s->email);
	if (!jmap_filter_matches(s->q.filter, matches_principal, s))
		return;
	buffer_clear(&s->key);
	jmap_collation_key(s->q.sort_count > 0 ? s->q.sort[0].collation : JMAP_UNICODE_CASEMAP, p->name, &s->key);
	s->matches = arena_grow(a, s->matches, s->count, &s->cap, sizeof(*s->matches));
	s->matches[s->count++] = (struct principal_match){ arena_copy(a, p->id), arena_copy(a, buffer_bytes(&s->key)) };
}

static int compare_principals(const void *left, const void *right)
{
	const struct principal_match *a = left, *b = right;
	const int order = bytes_compare(a->key, b->key);

	return order != 0 ? order : bytes_compare(a->id, b->id);
}

static int compare_principals_descending(const void *left, const void *right)
{
	return compare_principals(right, left);
}

static bool search_principals(struct principal_search *s)
{
	const bool is_ascending = s->q.sort_count == 0 || s->q.sort[0].is_ascending;

	if (s->q.sort_count > 1 || (s->q.sort_count == 1 && !bytes_equal_str(s->q.sort[0].property, "name")))
		return call_fail(s->call, "unsupportedSort", "principals can be sorted only by name");
	if (!jmap_filter_each(s->q.filter, check_principal_condition, s) ||
	    (s->state = principal_state(s->call)) == NULL)
		return false;
	principal_candidates(s->call, s->q.filter, keep_matching_principal, s);
	buffer_fini(&s->email);
	buffer_fini(&s->key);
	if (s->count > 0)
		qsort(s->matches, s->count, sizeof(*s->matches),
		      is_ascending ? compare_principals : compare_principals_descending);
	return true;
}

/* ---- methods ---- */

bool principal_query(struct call *c)
{
	struct principal_search s = { .call = c };
	struct jmap_query_error e;
	struct jmap_window w;
	size_t anchor = 0;
	json_t *ids;

	if (!type_read_query(c, JMAP_OWNED_ACCOUNTS, &s.q) || !search_principals(&s))
		return false;
	while (anchor < s.count && !bytes_equal(s.matches[anchor].id, s.q.anchor))
		anchor++;
	if (!jmap_query_window(&s.q, s.count, anchor, &w, &e))
		return call_fail(c, e.type, "%s", e.text);
	ids = json_array();
	for (size_t i = 0; i < w.count; i++)
		(void)json_array_append_new(ids, jmap_string(s.matches[w.position + i].id));
	return call_respond(c, NULL, jmap_query_response(&s.q, json_incref(s.state), false, w.position, ids, s.count));
}

bool principal_query_changes(struct call *c)
{
	struct principal_search s = { .call = c };
	struct jmap_query_error e;

	if (!type_read_query_changes(c, JMAP_OWNED_ACCOUNTS, &s.q) || !search_principals(&s))
		return false;
	if (!bytes_equal(s.q.since, jmap_bytes(s.state)))
		return call_fail(c, "cannotCalculateChanges", "principals have no history");
	return call_respond(c, NULL,
	                    jmap_query_changes_response(&s.q, json_incref(s.state), json_array(), json_array(), s.count,
	                                                &e));
}
