/* lookup_rules.c - compares a frontend's rules for finding users with those in the other frontends' records. A frontend
 * takes its own rules from its configuration, so that it defers mail even before it has published them. */
#include "lookup_rules.h"

#include <string.h>

#include "json_values.h"
#include "on_demand.h"
#include "registry.h"
#include "roster_query.h"
#include "separation.h"
#include "setting_digests.h"

#define LOOKUP_FIELD "lookup"
#define SOURCE_IN_USE_FIELD "source_in_use"
#define NEWCOMER_FIELD "newcomer" /* the frontend has never run a release without these rules */
/* A frontend that is down still counts for this long. It may be the only one that knows the users. */
#define LOOKUP_ABSENCE_MS (3600 * 1000)
#define LOOKUP_RESTART_MS (300 * 1000) /* the same, if nothing suggests that it knows other users */

static atomic_bool do_all_records_agree;

struct lookup_comparison {
	const struct role *role;
	struct registry_txn *txn;
	enum lookup_subject subject;
	bool includes_absent; /* frontends that are removed, or down for a long time */
	json_t *own;
	const char *frontend, *key; /* of the first difference, lent by TXN; NULL: there is none */
};

static json_t *lookup_rules_of(const struct config *config)
{
	json_t *rules = json_object();

	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		if (config_key_has(key, KEY_FINDS_USERS))
			setting_digests_add(rules, config, key);
	}
	return rules;
}

static bool note_bound_account(void *found, struct bytes name, const json_t *record)
{
	(void)name;
	(void)record;
	*(bool *)found = true;
	return false;
}

/* Whether this process reads users from LDAP or SQL, or another one has done so. */
static bool is_source_in_use(struct registry_txn *t, const struct config *config)
{
	bool found = strcmp(config_string(config, "account_source"), "none") != 0;

	if (!found)
		registry_list(t, EXTERNAL_RECORDS, BYTES_NONE, BYTES_NONE, note_bound_account, &found);
	return found;
}

void lookup_rules_write(struct registry_txn *t, json_t *record, const struct config *config)
{
	if (json_object_size(record) == 0)
		registry_set_flag(record, NEWCOMER_FIELD, true);
	registry_set_flag(record, SOURCE_IN_USE_FIELD, is_source_in_use(t, config));
	(void)json_object_set_new(record, LOOKUP_FIELD, lookup_rules_of(config));
}

bool lookup_rules_are_in(struct registry_txn *t, const json_t *record, const struct config *config)
{
	json_t *rules = lookup_rules_of(config);
	const bool are_in = json_equal(rules, json_object_get(record, LOOKUP_FIELD));

	json_decref(rules);
	return are_in && json_get_flag(record, SOURCE_IN_USE_FIELD) == is_source_in_use(t, config);
}

static const json_t *own_naming_record(const struct config *config, struct registry_txn *t)
{
	struct buffer name = { 0 };
	const json_t *record;

	buffer_addf(&name, "/%s", config_string(config, "member"));
	record = registry_peek(t, NAMING_RECORDS, buffer_bytes(&name));
	buffer_fini(&name);
	return record;
}

/* A frontend cannot read the file of its login process, which has published the rules of both. But its own
 * `account_source` decides whether that process is asked at all. */
static json_t *own_lookup_rules(const struct config *config, struct registry_txn *t)
{
	const json_t *published = NULL;
	json_t *rules;

	if (has_login_process(config))
		published = json_object_get(own_naming_record(config, t), LOOKUP_FIELD);
	if (!json_is_object(published))
		return lookup_rules_of(config);
	rules = json_deep_copy(published);
	if (strcmp(json_get_text(rules, "account_source"), SETTING_NOT_COMPARED) == 0)
		return rules;
	(void)json_object_del(rules, "account_source");
	setting_digests_add(rules, config, config_key_of(BYTES_LIT("account_source")));
	return rules;
}

/* RULES without `account_source` have none. */
static bool is_read_by_source(const json_t *rules, const char *key)
{
	const char *source = json_get_text(rules, "account_source");

	if (bytes_starts(bytes_of(key), BYTES_LIT("ldap_")))
		return strcmp(source, "ldap") == 0;
	if (bytes_starts(bytes_of(key), BYTES_LIT("account_sql_")))
		return strcmp(source, "postgresql") == 0 || strcmp(source, "mariadb") == 0;
	return true;
}

/* Postfix looks up the domain of every sender and recipient, so deferring unknown domains stops all mail from and to
 * other sites. That is necessary only if the OTHER frontend reads domains from a database. */
static bool can_hide_domains(const json_t *other, const char *key)
{
	static const char *const keys = "account_source account_sql_database account_sql_domain_query";

	if (json_object_get(other, "account_sql_domain_query") == NULL)
		return false;
	if (!is_read_by_source(other, "account_sql_domain_query"))
		return false;
	return bytes_has_word(bytes_of(keys), bytes_of(key));
}

static bool is_lookup_difference(const struct lookup_comparison *c, const json_t *other, const char *key)
{
	const char *ours = json_get_text(c->own, key), *theirs = json_get_text(other, key);

	if (strcmp(ours, theirs) == 0)
		return false;
	if (strcmp(ours, SETTING_NOT_COMPARED) == 0 || strcmp(theirs, SETTING_NOT_COMPARED) == 0)
		return false;
	if (!is_read_by_source(c->own, key) || !is_read_by_source(other, key))
		return false;
	return c->subject != LOOKUP_OF_DOMAINS || can_hide_domains(other, key);
}

/* The first key of the object KEYS in which OTHER differs, or NULL. */
static const char *first_lookup_difference(const struct lookup_comparison *c, const json_t *other, const json_t *keys)
{
	const json_t *value;
	const char *key;

	json_object_foreach ((json_t *)keys, key, value) {
		if (is_lookup_difference(c, other, key))
			return key;
	}
	return NULL;
}

/* A frontend that is added before an upgrade is complete may lack a source of the released one, OTHER, that nobody has
 * used yet. That is likely in a site, where it inherits no edits. Elsewhere the operator has written its file, so it
 * only leaves refusals to OTHER while that runs, which delays no deliverable mail. */
static bool doubts_as_newcomer(const struct lookup_comparison *c, const json_t *own_record, struct bytes other)
{
	if (own_record != NULL && !json_get_flag(own_record, NEWCOMER_FIELD))
		return false;
	if (registry_peek(c->txn, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD)) != NULL)
		return true;
	if (c->subject != LOOKUP_BEFORE_REFUSAL)
		return false;
	return c->includes_absent || roster_frontend_may_return(c->role->roster, other, LOOKUP_RESTART_MS);
}

/* Frontends up to 0.5.0 publish no rules. Accounts from LDAP or SQL show that they may have a source which this one
 * lacks. Only the login process may read those bindings, so its frontend assumes the worse until it has published. */
static bool may_lack_released_source(const struct lookup_comparison *c, struct bytes other)
{
	const struct config *config = c->role->config;
	const json_t *record;

	if (c->subject == LOOKUP_OF_DOMAINS || json_object_get(c->own, "account_source") != NULL)
		return false;
	record = own_naming_record(config, c->txn);
	if (doubts_as_newcomer(c, record, other))
		return true;
	if (!has_login_process(config))
		return is_source_in_use(c->txn, config);
	return record == NULL || json_get_flag(record, SOURCE_IN_USE_FIELD);
}

/* The key in which the FRONTEND with RECORD differs, or NULL. */
static const char *differing_lookup_key(const struct lookup_comparison *c, struct bytes frontend, const json_t *record)
{
	const json_t *other = json_object_get(record, LOOKUP_FIELD);
	const char *key;

	if (other == NULL)
		return may_lack_released_source(c, frontend) ? "account_source" : NULL;
	key = first_lookup_difference(c, other, other);
	return key != NULL ? key : first_lookup_difference(c, other, c->own);
}

static bool compare_lookup_record(void *arg, struct bytes name, const json_t *record)
{
	struct lookup_comparison *c = arg;
	const struct bytes frontend = bytes_from(name, 1);
	const char *key;

	if (bytes_equal_str(frontend, config_string(c->role->config, "member")))
		return true;
	key = differing_lookup_key(c, frontend, record);
	if (key == NULL)
		return true;
	if (!c->includes_absent && !roster_frontend_may_return(c->role->roster, frontend, LOOKUP_ABSENCE_MS))
		return true;
	c->frontend = registry_copy(c->txn, frontend);
	c->key = registry_copy(c->txn, bytes_of(key));
	return false;
}

static bool find_lookup_difference(struct lookup_comparison *c)
{
	c->own = own_lookup_rules(c->role->config, c->txn);
	registry_list(c->txn, NAMING_RECORDS, BYTES_LIT("/"), BYTES_NONE, compare_lookup_record, c);
	json_decref(c->own);
	return c->key != NULL;
}

/* A frontend returns without a change of its record, so those of absent frontends count here. */
void lookup_rules_refresh(const struct role *r, struct registry_txn *t)
{
	struct lookup_comparison c = { .role = r, .txn = t, .subject = LOOKUP_BEFORE_REFUSAL, .includes_absent = true };

	if (on_demand_is_active())
		do_all_records_agree = false;
	else
		do_all_records_agree = !find_lookup_difference(&c) && registry_is_certain(t, REGISTRY_TO_READ);
}

bool lookup_rules_differ(const struct role *r, struct registry_txn *t, enum lookup_subject subject)
{
	struct lookup_comparison c = { .role = r, .txn = t, .subject = subject };

	return !do_all_records_agree && find_lookup_difference(&c);
}

void lookup_rules_report(const struct role *r, json_t *settings)
{
	struct lookup_comparison c = { .role = r, .subject = LOOKUP_OF_USERS };

	if (do_all_records_agree || on_demand_is_active())
		return;
	c.txn = registry_read();
	if (find_lookup_difference(&c))
		(void)json_object_set_new(settings, "defers",
		                          json_pack("{s:o,s:o}", "frontend", jmap_string(bytes_of(c.frontend)), "key",
		                                    jmap_string(bytes_of(c.key))));
	registry_end(&c.txn);
}

struct source_search {
	struct roster *roster;
	bool is_found;
};

/* A frontend up to 0.5.0 does not publish whether it has a source. */
static bool note_frontend_with_source(void *arg, struct bytes name, const json_t *record)
{
	struct source_search *s = arg;

	if (json_object_get(record, LOOKUP_FIELD) != NULL && !json_get_flag(record, SOURCE_IN_USE_FIELD))
		return true;
	s->is_found = roster_frontend_may_return(s->roster, bytes_from(name, 1), LOOKUP_ABSENCE_MS);
	return !s->is_found;
}

bool lookup_rules_may_use_source(const struct role *r, struct registry_txn *t)
{
	struct source_search s = { .roster = r->roster };

	registry_list(t, NAMING_RECORDS, BYTES_LIT("/"), BYTES_NONE, note_frontend_with_source, &s);
	return s.is_found;
}
