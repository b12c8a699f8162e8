/* factors.c - a rule is the field `factor_rule` of a domain's record or of site/factors. The fields that end in
 * `_since` have the time at which a factor last became necessary, and stay when it is not necessary any more. */
#include "factors.h"

#include <string.h>

#include "account_login.h"
#include "admin_role.h"
#include "clock.h"
#include "domain.h"
#include "user_name.h"
#include "utf8.h"

#define SITE_FACTORS BYTES_LIT(SITE_FACTOR_RECORD)

struct factor_owner factor_owner_admin(struct registry_txn *t, const struct config *config, struct bytes user)
{
	return (struct factor_owner){ t, config, user, ADMIN_FACTOR_RECORDS,
		                      registry_lower(t, user_name_short(config, user)) };
}

struct factor_owner factor_owner_of(struct registry_txn *t, const struct config *config, struct bytes user)
{
	struct account a;

	if (user_name_is_listed(config, "admins", user) && user_name_domain(config, user).n == 0)
		return factor_owner_admin(t, config, user);
	return (struct factor_owner){ t, config, user, LOGIN_RECORDS,
		                      login_account_find(t, config, user, &a) ? bytes_of(a.id) : BYTES_NONE };
}

static const json_t *record_with_factors(const struct factor_owner *o)
{
	return o->key.n > 0 ? registry_get(o->t, o->records, o->key) : NULL;
}

const json_t *factors_of(const struct factor_owner *o)
{
	return json_object_get(record_with_factors(o), "factors");
}

/* Returns the size of LIST if there is no such factor. */
static size_t factor_index(const json_t *list, const char *field, struct bytes value)
{
	size_t i = 0;

	while (i < json_array_size(list) &&
	       (value.n == 0 || !bytes_equal(json_get_bytes(json_array_get(list, i), field), value)))
		i++;
	return i;
}

const json_t *factor_find(const struct factor_owner *o, const char *field, struct bytes value)
{
	const json_t *list = factors_of(o);

	return json_array_get(list, factor_index(list, field, value));
}

bool factor_is(const json_t *factor, const char *kind)
{
	return strcmp(json_get_text(factor, "kind"), kind) == 0;
}

/* ---- rules ---- */

static const json_t *record_with_rule(struct registry_txn *t, struct bytes domain)
{
	return domain.n > 0 ? domain_find(t, domain) : registry_peek(t, SITE_RECORDS, SITE_FACTORS);
}

const char *factor_rule(struct registry_txn *t, struct bytes domain)
{
	const char *rule = json_get_text(record_with_rule(t, domain), "factor_rule");

	return rule[0] != '\0' ? rule : "nobody";
}

void factor_set_rule(struct registry_txn *t, struct bytes domain, const char *rule)
{
	json_t *record = domain.n > 0 ? registry_edit(t, DOMAIN_RECORDS, domain)
	                              : registry_edit(t, SITE_RECORDS, SITE_FACTORS);

	registry_set_text(record, "factor_rule", bytes_of(rule));
	if (strcmp(rule, "nobody") != 0)
		registry_set_number(record, strcmp(rule, "admins") == 0 ? "admin_factors_since" : "factors_since",
		                    (uint64_t)clock_wall_us());
}

static bool owner_is_admin(const struct factor_owner *o)
{
	return user_name_is_listed(o->config, "admins", o->user) || domain_has_admin(o->t, o->config, o->user) ||
	       admin_role_has(o->t, o->config, o->user);
}

static bool rule_covers_owner(const struct factor_owner *o, struct bytes domain)
{
	const char *rule = factor_rule(o->t, domain);

	return strcmp(rule, "everybody") == 0 || (strcmp(rule, "admins") == 0 && owner_is_admin(o));
}

/* The administrators in `admins` belong to the site, and not to its default domain. */
static struct bytes domain_of_factor_owner(const struct factor_owner *o)
{
	return strcmp(o->records, ADMIN_FACTOR_RECORDS) == 0 ? BYTES_NONE : domain_of_user(o->config, o->user);
}

bool factors_are_required(const struct factor_owner *o)
{
	const struct bytes domain = domain_of_factor_owner(o);

	return rule_covers_owner(o, BYTES_NONE) || (domain.n > 0 && rule_covers_owner(o, domain));
}

bool factors_are_needed(const struct factor_owner *o)
{
	return factors_of(o) != NULL || factors_are_required(o);
}

/* A time in the future is from a wrong clock, and would end every new session until then. */
static bool has_passed_since(const json_t *record, const char *field, uint64_t began_us)
{
	const uint64_t at_us = json_get_number(record, field);

	return began_us < at_us && at_us <= (uint64_t)clock_wall_us();
}

static bool rule_has_ended_session(const struct factor_owner *o, struct bytes domain, uint64_t began_us)
{
	const json_t *record = record_with_rule(o->t, domain);

	return has_passed_since(record, "factors_since", began_us) ||
	       (has_passed_since(record, "admin_factors_since", began_us) && owner_is_admin(o));
}

bool factors_allow_session(const struct factor_owner *o, const char *id, uint64_t began_us)
{
	const bool is_enrolling = strcmp(id, FACTOR_ENROLLING) == 0;

	if (id[0] != '\0' && !is_enrolling)
		return factor_find(o, "id", bytes_of(id)) != NULL;
	if (factors_of(o) != NULL || has_passed_since(record_with_factors(o), "factors_since", began_us))
		return false;
	return is_enrolling || (!factors_are_required(o) && !rule_has_ended_session(o, BYTES_NONE, began_us) &&
	                        !rule_has_ended_session(o, domain_of_factor_owner(o), began_us));
}

/* ---- changes ---- */

static bool check_new_factor(const struct factor_owner *o, const json_t *factor, struct fault *why)
{
	const struct bytes name = json_get_bytes(factor, "name");

	if (name.n == 0 || name.n > FACTOR_NAME_MAX || !utf8_is_printable(name))
		return fault_set(why, FAULT_CLIENT, "the name must be 1 to %d bytes without control characters",
		                 FACTOR_NAME_MAX);
	if (factor_is(factor, FACTOR_RECOVERY) && factors_of(o) == NULL)
		return fault_set(why, FAULT_CLIENT, "you need a passkey or an authenticator app before recovery codes");
	if (factor_find(o, "credential", json_get_bytes(factor, "credential")) != NULL ||
	    factor_find(o, "secret", json_get_bytes(factor, "secret")) != NULL)
		return fault_set(why, FAULT_LIMIT, "this factor has already been added");
	return true;
}

bool factor_add(const struct factor_owner *o, const json_t *factor, struct fault *why)
{
	json_t *record, *list;

	if (!check_new_factor(o, factor, why))
		return false;
	record = registry_edit(o->t, o->records, o->key);
	list = json_object_get(record, "factors");
	if (list == NULL) {
		(void)json_object_set_new(record, "factors", list = json_array());
		registry_set_number(record, "factors_since", (uint64_t)clock_wall_us());
	}
	if (factor_is(factor, FACTOR_RECOVERY))
		(void)json_array_remove(list, factor_index(list, "kind", BYTES_LIT(FACTOR_RECOVERY)));
	(void)json_array_append_new(list, json_deep_copy(factor));
	return json_array_size(list) <= MAX_FACTORS ||
	       fault_set(why, FAULT_LIMIT, "there are too many factors (limit: %d); remove one", MAX_FACTORS);
}

json_t *factor_edit(const struct factor_owner *o, const char *id)
{
	const json_t *list = json_object_get(registry_edit(o->t, o->records, o->key), "factors");

	return json_array_get(list, factor_index(list, "id", bytes_of(id)));
}

size_t factors_remove(const struct factor_owner *o, const char *id)
{
	const size_t count = json_array_size(factors_of(o));
	json_t *record, *list;

	if (count == 0)
		return 0;
	record = registry_edit(o->t, o->records, o->key);
	list = json_object_get(record, "factors");
	if (id != NULL && json_array_remove(list, factor_index(list, "id", bytes_of(id))) != 0)
		return 0;
	if (id != NULL && (count > 2 || (count == 2 && !factor_is(json_array_get(list, 0), FACTOR_RECOVERY))))
		return 1;
	(void)json_object_del(record, "factors");
	factors_forget_use(o->t, o->key);
	return count;
}

void factors_forget_use(struct registry_txn *t, struct bytes key)
{
	if (registry_get(t, FACTOR_USE_RECORDS, key) != NULL)
		registry_remove(t, FACTOR_USE_RECORDS, key);
}
