/* backend_records.c - compares each record that a backend writes with the stored one. A request commits only if the
 * versions are still those that were compared. An offer has no such condition, so only its keys can justify it. */
#include "backend_records.h"

#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "domain_limits.h"
#include "naming.h"
#include "registry_horizon.h"
#include "registry_position.h"
#include "registry_rules.h"
#include "strict_accounts.h"

/* All later versions exceed an offered one, so a backend must not choose it freely. */
#define MAX_OFFER_LEAD_US (UINT64_C(3600) * 1000000)

struct backend_write {
	struct registry_txn *t;
	const struct config *config;
	struct bytes server, request;
	struct registry_line line;
	struct bytes name;        /* the key without its kind */
	const json_t *old, *next; /* either may be NULL */
};

static bool has_member(const json_t *record, const char *member)
{
	return json_object_get(record, member) != NULL;
}

/* Whether B has all members of A, apart from the words in EXCEPT. */
static bool retains_members(const json_t *a, const json_t *b, const char *except)
{
	const char *name;
	json_t *value;

	json_object_foreach ((json_t *)a, name, value) {
		if (json_equal(value, json_object_get(b, name)))
			continue;
		if (!bytes_has_word(bytes_of(except), bytes_of(name)) || json_is_object(value) || json_is_array(value))
			return false;
	}
	return true;
}

static bool changes_only(const struct backend_write *w, const char *members)
{
	return w->next != NULL && retains_members(w->old, w->next, members) &&
	       retains_members(w->next, w->old, members);
}

static bool is_writers_account(const struct backend_write *w, struct account *a_r)
{
	return account_by_id(w->t, w->name, a_r) && a_r->state != ACCOUNT_DELETED &&
	       bytes_equal_str(w->server, a_r->server);
}

/* ---- accounts ---- */

/* Whether the request writes the record NAME of KIND with this MEMBER. */
static bool request_sets(const struct backend_write *w, const char *kind, struct bytes name, const char *member,
                         struct bytes value)
{
	struct registry_line line;

	for (struct bytes rest = w->request; registry_batch_next(&rest, &line);) {
		if (bytes_starts(line.key, bytes_of(kind)) && bytes_equal(bytes_from(line.key, strlen(kind)), name)) {
			json_t *record = json_loadb((const char *)line.value.p, line.value.n, 0, NULL);
			const bool sets = value.n > 0 && bytes_equal(json_get_bytes(record, member), value);

			json_decref(record);
			return sets;
		}
	}
	return false;
}

/* Whether the request claims the name of W, or with IS_DOMAIN a name in that domain. */
static bool request_claims(const struct backend_write *w, bool is_domain)
{
	struct registry_line line;

	for (struct bytes rest = w->request; registry_batch_next(&rest, &line);) {
		const struct bytes name = bytes_from(line.key, strlen(NAME_RECORDS));

		if (bytes_starts(line.key, BYTES_LIT(NAME_RECORDS)) &&
		    !bytes_equal_str(line.value, REGISTRY_UNCHANGED) &&
		    bytes_equal(is_domain ? domain_in_name(w->t, name) : registry_lower(w->t, name), w->name))
			return true;
	}
	return false;
}

static bool is_unused_account_id(struct registry_txn *t, struct bytes id)
{
	for (size_t i = 0; i < id.n; i++) {
		if (ascii_hex_value(id.p[i]) < 0)
			return false;
	}
	return id.n == ACCOUNT_ID_LENGTH && registry_version(t, ACCOUNT_RECORDS, id) == 0 &&
	       registry_version(t, LOGIN_RECORDS, id) == 0;
}

/* private_entries_claim() gives a user of `users_file` an empty account. */
static bool may_claim_name(const struct backend_write *w)
{
	const struct bytes id = json_get_bytes(w->next, "account");
	struct fault why;

	return w->old == NULL && changes_only(w, "account") && is_unused_account_id(w->t, id) &&
	       request_sets(w, ACCOUNT_RECORDS, id, "name", w->name) &&
	       account_check_new(w->t, w->config, w->name, &why);
}

/* Lists search the text of an account's record, so it must have no other spelling, such as a repeated member. */
static bool is_spelled_compactly(const struct backend_write *w)
{
	char *text = json_dumps(w->next, JSON_COMPACT);
	const bool is = bytes_equal(w->line.value, bytes_of(text));

	free(text);
	return is;
}

static bool may_write_account(const struct backend_write *w)
{
	const struct bytes state = json_get_bytes(w->next, "state");
	const bool is_empty = bytes_equal_str(state, account_state_name(ACCOUNT_EMPTY)) &&
	                      !has_member(w->next, "server");
	struct account a;

	if (w->old == NULL)
		return is_empty && changes_only(w, "name state generation") &&
		       request_sets(w, NAME_RECORDS, json_get_bytes(w->next, "name"), "account", w->name);
	if (!is_writers_account(w, &a))
		return false;
	if (a.state == ACCOUNT_NEW && is_empty) /* the INBOX could not be created */
		return changes_only(w, "state quota_kb server partition generation problem");
	if (a.state == ACCOUNT_NEW && bytes_equal_str(state, account_state_name(ACCOUNT_ACTIVE)))
		return changes_only(w, "state quota_kb");
	return changes_only(w, "quota_due");
}

/* ---- all kinds ---- */

static bool may_write_domain(const struct backend_write *w)
{
	if (w->old != NULL)
		return changes_only(w, "quota_kb");
	return changes_only(w, "quota_kb created id after_change") &&
	       strict_check_domain(w->t, w->config, w->name, NULL);
}

/* Whether SERVER may give KEY any value. */
static bool is_backends_key(struct bytes server, struct bytes key)
{
	const struct registry_rules *row = registry_rules_of(key);
	const struct bytes name = bytes_from(key, strlen(row->prefix));
	const size_t slash = bytes_find(name, '/');

	return registry_key_has_row(key) &&
	       (row->backend_writes == BACKEND_WRITES_ANY ||
	        (row->backend_writes == BACKEND_WRITES_OWN && bytes_equal(bytes_sub(name, 0, slash), server)) ||
	        (row->backend_writes == BACKEND_WRITES_OWN_PART && bytes_equal(bytes_from(name, slash + 1), server)) ||
	        (row->backend_writes == BACKEND_WRITES_REQUEST && bytes_equal_str(name, "request")));
}

static bool may_make_change(const struct backend_write *w, enum registry_backend_writes rule)
{
	struct account a;

	switch (rule) {
	case BACKEND_WRITES_ACCOUNT:
		return may_write_account(w) && is_spelled_compactly(w);
	case BACKEND_WRITES_NEW_NAME:
		return may_claim_name(w);
	case BACKEND_WRITES_REUSED_NAME:
		return w->next == NULL && request_claims(w, false);
	case BACKEND_WRITES_USER_COUNT:
		return changes_only(w, "users") && request_claims(w, true) &&
		       json_get_number(w->next, "users") > json_get_number(w->old, "users");
	case BACKEND_WRITES_VACATION:
		return is_writers_account(w, &a) &&
		       changes_only(w, "vacation subject text html generated_text start end");
	case BACKEND_WRITES_DOMAIN:
		return may_write_domain(w);
	case BACKEND_WRITES_NAMING:
		return w->name.n == 0 &&
		       (w->old == NULL || (changes_only(w, NAMING_STRICT) && json_get_flag(w->next, NAMING_STRICT)));
	default:
		return false;
	}
}

static bool may_write_line(struct backend_write *w)
{
	const struct registry_rules *row = registry_rules_of(w->line.key);
	json_t *next = json_loadb((const char *)w->line.value.p, w->line.value.n, 0, NULL);
	bool may;

	w->name = bytes_from(w->line.key, strlen(row->prefix));
	w->old = registry_peek(w->t, "", w->line.key);
	w->next = next;
	may = (next != NULL || w->line.value.n == 0) && may_make_change(w, row->backend_writes);
	json_decref(next);
	return may;
}

/* The sender may still have a tombstone that T has forgotten, or the reverse. */
static bool expects_stored_versions(struct registry_txn *t, struct bytes request)
{
	const uint64_t horizon = registry_horizon_in(t).version;
	struct registry_line line;

	while (registry_batch_next(&request, &line)) {
		if (line.version != registry_version(t, "", line.key) &&
		    (registry_peek(t, "", line.key) != NULL || !registry_horizon_covers(horizon, &line)))
			return false;
	}
	return true;
}

bool backend_records_allow(struct registry_txn *t, const struct config *config, struct bytes server,
                           struct bytes request, struct fault *why)
{
	struct backend_write w = { .t = t, .config = config, .server = server, .request = request };
	bool may = true, has_compared = false;

	for (struct bytes rest = request; may && registry_batch_next(&rest, &w.line);) {
		if (bytes_equal_str(w.line.value, REGISTRY_UNCHANGED) || is_backends_key(server, w.line.key))
			continue;
		has_compared = true;
		may = may_write_line(&w);
	}
	if (has_compared && !expects_stored_versions(t, request))
		return fault_set(why, FAULT_TAKEN, "a record has changed meanwhile");
	return !registry_has_failed(t, why) &&
	       (may || fault_set(why, FAULT_CLIENT, "restrict_backends forbids a server's account this change of %.*s",
	                         BYTES_FMT(w.line.key)));
}

/* ---- offers ---- */

/* Whether LINE, whose key the directory lacks, is a record that it will refute, or the refutation of one. */
static bool concerns_forgotten_record(uint64_t horizon, struct registry_line line)
{
	line.version -= line.value.n == 0;
	return registry_horizon_covers(horizon, &line);
}

struct bytes backend_records_select(struct registry_txn *t, struct bytes server, struct bytes offer, struct buffer *to)
{
	const uint64_t horizon = registry_horizon_in(t).version, highest = registry_position();
	const uint64_t latest = (uint64_t)clock_wall_us() + MAX_OFFER_LEAD_US;
	struct bytes withheld = BYTES_NONE;
	struct registry_line line;

	while (registry_batch_next(&offer, &line)) {
		const uint64_t known = registry_version(t, "", line.key);

		if (line.version <= known)
			continue;
		if ((known == 0 && concerns_forgotten_record(horizon, line)) ||
		    (is_backends_key(server, line.key) && (line.version <= latest || line.version <= highest)))
			registry_batch_add(to, &line);
		else if (registry_rules_of(line.key)->journaling != NOT_JOURNALED &&
		         (line.value.n > 0 || registry_peek(t, "", line.key) != NULL))
			withheld = line.key;
	}
	return withheld;
}
