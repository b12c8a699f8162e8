/* groups_ldap.c - groups, canonical names and lists in LDAP, by Cyrus's keys. The user's entry is searched below
 * `ldap_base`. Either it names the user's groups (`ldap_member_method: attribute`), or the groups name the user
 * (`filter`). */
#include "groups_ldap.h"

#include <stdlib.h>
#include <string.h>

#include "chars.h"
#include "groups_private.h"
#include "ldap_pattern.h"
#include "log.h"
#include "user_name.h"

/* The searches for one user. */
struct user_lookup {
	struct ldap_client *client;
	const struct config *config;
	const char *const *attributes; /* of the user's entry, as in struct ldap_query */
	struct ldap_found found;
	struct arena arena;
	struct fault *why;
};

static struct user_lookup begin_lookup(struct ldap_client *client, struct fault *why)
{
	return (struct user_lookup){ .client = client, .config = client->config, .why = why };
}

static void end_lookup(struct user_lookup *u)
{
	ldap_found_fini(&u->found);
	arena_fini(&u->arena);
}

static int scope_of(const struct config *c, const char *key)
{
	const char *scope = config_string(c, key);

	return strcmp(scope, "one") == 0    ? LDAP_SCOPE_ONELEVEL
	       : strcmp(scope, "base") == 0 ? LDAP_SCOPE_BASE
	                                    : LDAP_SCOPE_SUBTREE;
}

/* The base and the filter of Q are patterns. */
static bool search_for(struct user_lookup *u, struct ldap_query q, struct bytes user, const char *dn)
{
	q.base = ldap_pattern_base(&u->arena, q.base, user, dn);
	q.filter = ldap_pattern_filter(&u->arena, q.filter, user, dn);
	return ldap_client_search(u->client, &q, &u->found, u->why);
}

/* After a failed search: whether only the part of BASE that depends on the user is missing. U has found nothing then.
 */
static bool lacks_only_own_base(struct user_lookup *u, const char *base)
{
	const struct ldap_query q = { ldap_pattern_fixed_suffix(base), LDAP_SCOPE_BASE, "(objectClass=*)",
		                      LDAP_NO_ATTRS, NULL };

	if (!u->found.lacks_base || q.base == base ||
	    (q.base[0] != '\0' && !ldap_client_search(u->client, &q, &u->found, u->why)))
		return false;
	ldap_found_fini(&u->found);
	return true;
}

/* Search USER's entry by FILTER. A user of the default domain may be stored with or without it. */
static bool find_entry(struct user_lookup *u, const char *filter, struct bytes user, const char *attribute)
{
	const struct ldap_query q = { config_string(u->config, "ldap_base"), scope_of(u->config, "ldap_scope"), filter,
		                      attribute, u->attributes };
	struct buffer other = { 0 };
	bool ok = search_for(u, q, user, NULL);

	if (u->found.dn == NULL && (ok || u->found.lacks_base) && user_name_other_form(u->config, user, &other)) {
		const bool has_base = ok;

		ok = search_for(u, q, buffer_bytes(&other), NULL) || (has_base && u->found.lacks_base);
	}
	buffer_fini(&other);
	return ok || (u->why->kind != FAULT_TRANSIENT && fault_context(u->why, "ldap_base"));
}

static const char *canonical_filter(struct user_lookup *u)
{
	return arena_printf(&u->arena, "(%s=%%u)", config_string(u->config, "ldap_user_attribute"));
}

/* ---- groups ---- */

/* Append "staff" for "cn=staff,ou=groups,dc=example". */
static void add_first_value(struct buffer *names, struct bytes text)
{
	char *copy = bytes_to_str(text);
	LDAPDN dn = NULL;

	if (libldap.ldap_str2dn(copy, &dn, LDAP_DN_FORMAT_LDAPV3) == LDAP_SUCCESS && dn != NULL && dn[0] != NULL &&
	    dn[0][0] != NULL) {
		const struct bytes name = bytes_make(dn[0][0]->la_value.bv_val, dn[0][0]->la_value.bv_len);

		if (name.n > 0 && bytes_find(name, '\t') == name.n) {
			buffer_add(names, name);
			buffer_add_u8(names, '\t');
		}
	}
	libldap.ldap_dnfree(dn);
	free(copy);
}

static bool fail_partial(struct user_lookup *u, const char *key)
{
	return fault_set(u->why, FAULT_OPERATOR,
	                 "%s: a part of the subtree is on another server: set ldap_referrals, or use a narrower base",
	                 key);
}

static bool mark_partial(struct user_lookup *u, const char *key, struct buffer *names)
{
	buffer_add_str(names, GROUPS_PARTIAL);
	return fail_partial(u, key);
}

static bool add_groups_by_filter(struct user_lookup *u, struct bytes user, struct buffer *names)
{
	const char *attribute = config_string(u->config, "ldap_member_attribute");
	const struct ldap_query q = { config_string(u->config, "ldap_member_base"),
		                      scope_of(u->config, "ldap_member_scope"),
		                      config_string(u->config, "ldap_member_filter"),
		                      attribute == NULL ? "cn" : attribute, NULL };
	const char *dn = arena_str(&u->arena, bytes_of(u->found.dn));
	struct buffer other = { 0 };
	bool ok = search_for(u, q, user, dn);

	if (!ok && u->found.lacks_base && user_name_other_form(u->config, user, &other))
		ok = search_for(u, q, buffer_bytes(&other), dn);
	buffer_fini(&other);
	if (!ok)
		return u->why->kind != FAULT_TRANSIENT && fault_context(u->why, "ldap_member_base");
	buffer_add(names, buffer_bytes(&u->found.values));
	return !u->found.is_partial || mark_partial(u, "ldap_member_base", names);
}

static bool has_member_filter(const struct config *c)
{
	return strcmp(config_string(c, "ldap_member_method"), "filter") == 0;
}

/* The attribute of a user's entry that names the groups. */
static const char *groups_attribute(const struct config *c)
{
	const char *attribute = has_member_filter(c) ? LDAP_NO_ATTRS : config_string(c, "ldap_member_attribute");

	return attribute == NULL ? "memberOf" : attribute;
}

/* U has searched for USER's entry. */
static bool add_groups_of_entry(struct user_lookup *u, struct bytes user, struct buffer *names)
{
	if (u->found.dn == NULL)
		return !u->found.is_partial || mark_partial(u, "ldap_base", names);
	if (has_member_filter(u->config))
		return add_groups_by_filter(u, user, names);
	for (struct bytes rest = buffer_bytes(&u->found.values); rest.n > 0;)
		add_first_value(names, bytes_cut(&rest, '\t'));
	return true;
}

static bool add_groups(struct user_lookup *u, struct bytes user, struct buffer *names)
{
	const char *attribute = groups_attribute(u->config), *filter = config_string(u->config, "ldap_filter");

	/* ldap_filter is written for login names, and need not match the canonical one. */
	if (config_string(u->config, "ldap_user_attribute") != NULL &&
	    !find_entry(u, canonical_filter(u), user, attribute))
		return false;
	if (u->found.dn == NULL && !find_entry(u, filter, user, attribute))
		return false;
	if (u->found.has_several) {
		log_event(LOG_WARNING, "groups.user.ambiguous", LOG_BYTES("user", user),
		          LOG_STR("filter", ldap_pattern_filter(&u->arena, filter, user, NULL)));
		return fault_set(u->why, FAULT_OPERATOR, "ldap_filter finds more than one entry for a user");
	}
	return add_groups_of_entry(u, user, names);
}

bool groups_ldap_find_groups(void *client, struct bytes user, struct buffer *names, struct fault *why)
{
	struct user_lookup u = begin_lookup(client, why);
	const bool ok = add_groups(&u, user, names);

	end_lookup(&u);
	return ok;
}

/* ---- groups of an account that is bound to an entry ---- */

enum { BOUND_KEY, BOUND_NAME };

/* Empty unless the entry that U has found has exactly one value of attribute number I. */
static struct bytes only_value(const struct user_lookup *u, size_t i)
{
	struct berval **values = u->found.attributes[i];

	return values != NULL && libldap.ldap_count_values_len(values) == 1
	               ? bytes_make(values[0]->bv_val, values[0]->bv_len)
	               : BYTES_NONE;
}

/* The registry has a binary key in hexadecimal digits. Returns KEY itself if it has other characters. */
static struct bytes binary_key(struct arena *a, struct bytes key)
{
	uint8_t *binary = arena_alloc(a, key.n);

	return key.n % 2 == 0 && bytes_read_hex(key, binary, key.n / 2) ? bytes_make(binary, key.n / 2) : key;
}

static const char *escape_all(struct arena *a, struct bytes value)
{
	struct buffer escaped = { 0 };

	for (size_t i = 0; i < value.n; i++)
		buffer_addf(&escaped, "\\%02x", value.p[i]);
	return arena_adopt_str(a, &escaped);
}

/* The name is tried first, because servers often have no index of the key. */
static bool find_bound_entry(struct user_lookup *u, struct bytes user, struct bytes key)
{
	const char *attribute = groups_attribute(u->config), *key_name = u->attributes[BOUND_KEY];
	const struct bytes binary = binary_key(&u->arena, key);

	if (!find_entry(u, config_string(u->config, "ldap_filter"), user, attribute))
		return false;
	if (u->found.dn != NULL && only_value(u, BOUND_KEY).n == 0)
		return fault_set(u->why, FAULT_OPERATOR,
		                 "%s has no readable %s: set ldap_key_attribute as on the frontends", u->found.dn,
		                 key_name);
	if (!u->found.has_several &&
	    (bytes_equal(only_value(u, BOUND_KEY), key) || bytes_equal(only_value(u, BOUND_KEY), binary)))
		return true;
	return find_entry(u,
	                  arena_printf(&u->arena, "(|(%s=%s)(%s=%s))", key_name, escape_all(&u->arena, key), key_name,
	                               escape_all(&u->arena, binary)),
	                  user, attribute) &&
	       (!u->found.has_several ||
	        fault_set(u->why, FAULT_OPERATOR, "several entries have the same %s", key_name));
}

/* The entry may have been renamed, and another one may have the account's name. */
static bool find_bound_groups(void *client, struct bytes user, struct bytes key, struct buffer *names,
                              struct fault *why)
{
	struct user_lookup u = begin_lookup(client, why);
	const char *const attributes[LDAP_MAX_ATTRIBUTES] = {
		[BOUND_KEY] = config_string(u.config, "ldap_key_attribute"),
		[BOUND_NAME] = config_string(u.config, "ldap_name_attribute"),
	};
	bool ok;

	u.attributes = attributes;
	ok = find_bound_entry(&u, user, key);
	if (only_value(&u, BOUND_NAME).n > 0 && !user_name_same(u.config, only_value(&u, BOUND_NAME), user))
		user = arena_copy(&u.arena, only_value(&u, BOUND_NAME));
	ok = ok && add_groups_of_entry(&u, user, names);
	end_lookup(&u);
	return ok;
}

/* ---- canonical names ---- */

/* Set *IS_TAKEN if an entry other than DN has NAME, with or without the default domain, as its canonical name. */
static bool find_other_holder(struct user_lookup *u, struct bytes name, const char *dn, bool *is_taken)
{
	const struct ldap_query q = { config_string(u->config, "ldap_base"), scope_of(u->config, "ldap_scope"),
		                      canonical_filter(u), LDAP_NO_ATTRS, NULL };
	struct buffer other = { 0 };
	const int forms = user_name_other_form(u->config, name, &other) ? 2 : 1;
	bool ok = true;

	for (int i = 0; ok && !*is_taken && i < forms; i++) {
		ok = search_for(u, q, i == 0 ? name : buffer_bytes(&other), NULL) || lacks_only_own_base(u, q.base);
		*is_taken = u->found.has_several || (u->found.dn != NULL && strcmp(u->found.dn, dn) != 0);
	}
	buffer_fini(&other);
	return ok;
}

static bool add_canonical_name(struct user_lookup *u, struct bytes login, struct buffer *to)
{
	const char *filter = config_string(u->config, "ldap_filter");
	struct bytes name;
	bool is_ambiguous;

	/* Anybody can type a domain that does not exist. */
	if (!find_entry(u, filter, login, config_string(u->config, "ldap_user_attribute")))
		return lacks_only_own_base(u, config_string(u->config, "ldap_base"));
	name = arena_copy(&u->arena, buffer_bytes(&u->found.values));
	name.n -= name.n > 0;
	is_ambiguous = u->found.has_several || bytes_find(name, '\t') < name.n;
	/* An alias must not hide another user's canonical name, nor may an entry claim one: a token proves only LOGIN.
	 */
	if (!is_ambiguous && name.n > 0 && !user_name_same(u->config, name, login)) {
		const char *dn = arena_str(&u->arena, bytes_of(u->found.dn));

		if (!find_other_holder(u, login, dn, &is_ambiguous) || !find_other_holder(u, name, dn, &is_ambiguous))
			return false;
	}
	if (is_ambiguous)
		log_event(LOG_WARNING, "groups.user.ambiguous", LOG_BYTES("user", login),
		          LOG_STR("filter", ldap_pattern_filter(&u->arena, filter, login, NULL)));
	if (is_ambiguous || name.n > 0)
		buffer_add(to, is_ambiguous ? BYTES_LIT(GROUPS_AMBIGUOUS) : name);
	return true;
}

static bool find_canonical_name(void *client, struct bytes login, struct buffer *to, struct fault *why)
{
	struct user_lookup u = begin_lookup(client, why);
	const bool ok = add_canonical_name(&u, login, to);

	end_lookup(&u);
	return ok;
}

/* ---- connections and lists ---- */

static bool client_is_up(void *client)
{
	struct fault why;

	return ldap_client_is_up(client, &why);
}

bool groups_search(const struct config *config, const struct groups_search *what, struct bytes user,
                   struct buffer *values, struct fault *why)
{
	const struct ldap_query q = { what->base, LDAP_SCOPE_SUBTREE, what->filter, what->attribute, NULL };
	struct ldap_client client = { .config = config };
	struct user_lookup u = begin_lookup(&client, why);
	const bool ok = search_for(&u, q, user, NULL) || lacks_only_own_base(&u, what->base);

	if (ok)
		buffer_add(values, buffer_bytes(&u.found.values));
	end_lookup(&u);
	ldap_client_close(&client);
	return ok;
}

bool groups_ldap_find_entry(struct ldap_client *client, const char *filter, struct bytes name,
                            const char *const *attributes, struct ldap_found *found, struct fault *why)
{
	struct user_lookup u = begin_lookup(client, why);
	bool ok;

	u.attributes = attributes;
	ok = find_entry(&u, filter, name, LDAP_NO_ATTRS) ||
	     lacks_only_own_base(&u, config_string(u.config, "ldap_base"));
	if (ok && u.found.dn == NULL && u.found.is_partial)
		ok = fail_partial(&u, "ldap_base");
	*found = u.found;
	arena_fini(&u.arena);
	return ok;
}

/* ---- the configuration ---- */

#define SAMPLE_USER BYTES_LIT("user@i.h.g.f.e.d.c.b.a")
#define SAMPLE_DN "uid=user"

static bool check_base(struct arena *a, const char *pattern, bool has_dn, struct fault *why)
{
	LDAPDN dn = NULL;
	const int rc = libldap.ldap_str2dn(ldap_pattern_base(a, pattern, SAMPLE_USER, SAMPLE_DN), &dn,
	                                   LDAP_DN_FORMAT_LDAP);

	libldap.ldap_dnfree(dn);
	return ldap_pattern_check(pattern, has_dn, why) &&
	       (rc == LDAP_SUCCESS || fault_set(why, FAULT_OPERATOR, "expected a DN such as ou=people,dc=example"));
}

/* libldap parses a filter without a connection only to put it into a control. */
static bool check_filter(struct arena *a, const char *pattern, bool has_dn, struct fault *why)
{
	char *filter = arena_str(a, bytes_of(ldap_pattern_filter(a, pattern, SAMPLE_USER, SAMPLE_DN)));
	struct berval encoded = { 0 };
	LDAP *ld = NULL;
	int rc = libldap.ldap_initialize(&ld, NULL);

	if (rc == LDAP_SUCCESS) {
		rc = libldap.ldap_create_assertion_control_value(ld, filter, &encoded);
		libldap.ber_memfree(encoded.bv_val);
		(void)libldap.ldap_unbind_ext(ld, NULL, NULL);
	}
	return ldap_pattern_check(pattern, has_dn, why) &&
	       (rc == LDAP_SUCCESS || fault_set(why, FAULT_OPERATOR, "expected a filter such as (uid=%%u)"));
}

static bool check_attribute(struct arena *a, const char *name, bool has_dn, struct fault *why)
{
	(void)a, (void)has_dn;
	return (name[0] != '\0' && chars_are_alnum_or(bytes_of(name), "-_.;:")) ||
	       fault_set(why, FAULT_OPERATOR, "expected the name of one attribute");
}

bool groups_ldap_check_filter(const struct config *c, const char *key, struct fault *why)
{
	struct arena a = { 0 };
	struct fault cause;
	const bool ok = ldap_library_load(&cause) && check_filter(&a, config_string(c, key), false, &cause);

	arena_fini(&a);
	return ok || config_fault(c, key, why, "%s", cause.what);
}

bool groups_ldap_check_attribute(const struct config *c, const char *key, struct fault *why)
{
	struct fault cause;

	return check_attribute(NULL, config_string(c, key), false, &cause) ||
	       config_fault(c, key, why, "%s", cause.what);
}

bool groups_ldap_check_keys(const struct config *c, struct fault *why)
{
	static const struct {
		const char *key;
		bool (*check)(struct arena *a, const char *value, bool has_dn, struct fault *why);
		bool has_dn;
	} rows[] = {
		{ "ldap_base", check_base, false },
		{ "ldap_filter", check_filter, false },
		{ "ldap_member_base", check_base, true },
		{ "ldap_member_filter", check_filter, true },
		{ "ldap_member_attribute", check_attribute, false },
		{ "ldap_user_attribute", check_attribute, false },
		{ "ldap_name_attribute", check_attribute, false },
		{ "ldap_key_attribute", check_attribute, false },
	};
	struct arena a = { 0 };
	struct fault cause;
	bool ok = ldap_client_check(c, why);

	for (size_t i = 0; ok && i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *value = config_string(c, rows[i].key);

		/* The keys that may contain %D are used by one method only. */
		if (value != NULL && (has_member_filter(c) || !rows[i].has_dn) &&
		    !rows[i].check(&a, value, rows[i].has_dn, &cause))
			ok = config_fault(c, rows[i].key, why, "%s", cause.what);
	}
	arena_fini(&a);
	return ok;
}

bool groups_search_check(const struct config *c, const char *key, const struct groups_search *what, struct fault *why)
{
	struct arena a = { 0 };
	struct fault cause;
	const bool ok = ldap_library_load(&cause) && check_base(&a, what->base, false, &cause) &&
	                check_attribute(&a, what->attribute, false, &cause) &&
	                check_filter(&a, what->filter, false, &cause);

	arena_fini(&a);
	return ok ? ldap_client_check(c, why) : config_fault(c, key, why, "%s", cause.what);
}

static const struct groups_source canonical_names = {
	.name = "LDAP (logins)",
	.open = ldap_client_new,
	.find = find_canonical_name,
	.close = ldap_client_free,
	.is_up = client_is_up,
	.is_for_logins = true,
};

const struct groups_source groups_ldap = {
	.name = "LDAP",
	.open = ldap_client_new,
	.find = groups_ldap_find_groups,
	.find_bound = find_bound_groups,
	.close = ldap_client_free,
	.is_up = client_is_up,
	.check = groups_ldap_check_keys,
	.names = &canonical_names,
};
