/* naming.c - a record has one field for each key, with its value as a file would have it. Equivalent values have one
 * spelling, and `defaultdomain` counts only with `virtdomains`. */
#include "naming.h"

#include <stdatomic.h>
#include <string.h>

#include "config_inherit.h"
#include "domain.h"
#include "registry.h"
#include "user_name.h"

#define SITE_NAMING BYTES_LIT(SITE_NAMING_RECORD)

static const char *const naming_keys[] = { "virtdomains", "defaultdomain", "username_tolower", "unixhierarchysep",
	                                   NULL };

static atomic_bool is_known_to_agree;

static struct bytes rule_of(const struct config *config, const char *key)
{
	const bool has_domains = user_names_have_domains(config);

	if (strcmp(key, "virtdomains") == 0)
		return bytes_of(has_domains ? "userid" : "off");
	if (strcmp(key, "defaultdomain") == 0)
		return has_domains ? bytes_of(config_string(config, key)) : BYTES_NONE;
	return bytes_of(config_switch(config, key) ? "yes" : "no");
}

const json_t *naming_of_site(struct registry_txn *t)
{
	return registry_get(t, SITE_RECORDS, SITE_NAMING);
}

void naming_write(json_t *record, const struct config *config)
{
	for (const char *const *key = naming_keys; *key != NULL; key++)
		registry_set_text(record, *key, rule_of(config, *key));
}

void naming_adopt(struct registry_txn *t, const struct config *config)
{
	naming_write(registry_edit(t, SITE_RECORDS, SITE_NAMING), config);
}

void naming_set_strict(struct registry_txn *t, bool is_strict)
{
	registry_set_flag(registry_edit(t, SITE_RECORDS, SITE_NAMING), NAMING_STRICT, is_strict);
}

bool naming_differs(const json_t *record, const struct config *config, struct buffer *rules)
{
	bool differs = false;

	for (const char *const *key = naming_keys; *key != NULL; key++) {
		const char *value = json_get_text(record, *key);

		if (bytes_equal_nocase_str(rule_of(config, *key), value))
			continue;
		if (rules != NULL)
			buffer_addf(rules, "%s%s: %s", differs ? ", " : "", *key, value[0] != '\0' ? value : "(none)");
		differs = true;
	}
	return differs;
}

static bool changes_rule(const json_t *old, const json_t *new, const char *key)
{
	return !bytes_equal_nocase(json_get_bytes(old, key), json_get_bytes(new, key));
}

bool naming_describe_change(const json_t *old, const json_t *new, struct buffer *to)
{
	const size_t start = to->n;

	for (const char *const *key = naming_keys; *key != NULL; key++) {
		const char *before = json_get_text(old, *key), *after = json_get_text(new, *key);

		if (changes_rule(old, new, *key))
			buffer_addf(to, "%s%s: %s -> %s", to->n > start ? ", " : "", *key,
			            before[0] != '\0' ? before : "(none)", after[0] != '\0' ? after : "(none)");
	}
	return to->n > start;
}

/* The kinds of names that new rules would orphan. `unixhierarchysep` changes no account's name or INBOX. */
struct naming_change {
	struct registry_txn *txn;
	struct bytes new_default; /* names that end in this domain would mean the account without it */
	bool orphans_short_names, orphans_long_names, orphans_upper_case;
	struct bytes orphan;
};

static bool find_abandoned_domain(void *arg, struct bytes domain, const json_t *record)
{
	struct naming_change *c = arg;

	c->orphans_short_names = !domain_is_same(c->new_default, domain);
	return !c->orphans_short_names;
}

static struct naming_change examine_naming_change(struct registry_txn *t, const json_t *new)
{
	const json_t *old = naming_of_site(t);
	struct naming_change c = { .txn = t };

	if (old == NULL)
		return c;
	if (changes_rule(old, new, "defaultdomain")) {
		c.new_default = json_get_bytes(new, "defaultdomain");
		c.orphans_short_names = json_get_bytes(old, "defaultdomain").n > 0;
	}
	c.orphans_long_names = changes_rule(old, new, "virtdomains");
	/* Without virtual domains, an account has had an address in every domain. */
	if (c.orphans_long_names && strcmp(json_get_text(old, "virtdomains"), "off") == 0) {
		c.orphans_short_names = c.new_default.n == 0;
		registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, find_abandoned_domain, &c);
	}
	c.orphans_upper_case = changes_rule(old, new, "username_tolower") &&
	                       strcmp(json_get_text(new, "username_tolower"), "no") == 0;
	return c;
}

static bool orphans_name(const struct naming_change *c, struct bytes name)
{
	const struct bytes domain = bytes_from(name, bytes_rfind(name, '@') + 1);

	for (size_t i = 0; c->orphans_upper_case && i < name.n; i++) {
		if (ascii_lower(name.p[i]) != name.p[i])
			return true;
	}
	return domain.n == 0 ? c->orphans_short_names
	                     : c->orphans_long_names || bytes_equal_nocase(domain, c->new_default);
}

static bool find_orphaned_name(void *arg, struct bytes name, struct bytes record)
{
	struct naming_change *c = arg;

	if (orphans_name(c, name))
		c->orphan = json_get_bytes(registry_peek(c->txn, NAME_RECORDS, name), "account");
	return c->orphan.n == 0;
}

struct bytes naming_find_orphan(struct registry_txn *t, const json_t *record)
{
	struct naming_change c = examine_naming_change(t, record);

	if (c.orphans_short_names || c.orphans_long_names || c.orphans_upper_case || c.new_default.n > 0)
		registry_list_raw(t, NAME_RECORDS, BYTES_NONE, BYTES_NONE, find_orphaned_name, &c);
	return c.orphan;
}

bool naming_needs_confirmation(struct registry_txn *t, const json_t *record, struct account *orphan_r)
{
	const struct bytes id = json_get_bytes(record, NAMING_ORPHAN);
	struct naming_change c;

	if (id.n == 0 || json_get_flag(record, NAMING_CONFIRMED) || !account_by_id(t, id, orphan_r) ||
	    orphan_r->state == ACCOUNT_DELETED)
		return false;
	c = examine_naming_change(t, record);
	return orphans_name(&c, bytes_of(orphan_r->name));
}

void naming_inherit(const struct config *config, const json_t *record)
{
	struct buffer text = { 0 };
	struct config *rules;
	struct fault why;

	for (const char *const *key = naming_keys; *key != NULL; key++) {
		if (json_get_text(record, *key)[0] != '\0')
			buffer_addf(&text, "%s: %s\n", *key, json_get_text(record, *key));
	}
	if (json_get_flag(record, NAMING_STRICT))
		buffer_add_str(&text, "strict_accounts: yes\n");
	rules = config_parse(buffer_bytes(&text), "the site's naming rules", &why);
	if (rules != NULL)
		config_inherit(config, rules);
	config_free(&rules);
	buffer_fini(&text);
}

bool naming_disagrees(const struct config *config, struct buffer *rules)
{
	struct registry_txn *t = registry_read();
	const json_t *site = naming_of_site(t);
	const bool disagrees = site != NULL && accounts_are_kept(t) && naming_differs(site, config, rules);

	registry_end(&t);
	return disagrees;
}

static bool is_other_domain(struct bytes domain, struct bytes virtdomains, struct bytes defaultdomain)
{
	return !bytes_equal_str(virtdomains, "off") && domain.n > 0 && !bytes_equal_nocase(domain, defaultdomain);
}

static void compare_with_site(void *config, struct bytes name)
{
	(void)name;
	atomic_store(&is_known_to_agree, registry_suits(REGISTRY_TO_READ) && !naming_disagrees(config, NULL));
}

void naming_watch(const struct config *config)
{
	registry_watch(SITE_RECORDS, compare_with_site, (void *)config);
}

bool naming_misreads(const struct config *config, struct bytes address)
{
	const struct bytes domain = bytes_from(address, bytes_rfind(address, '@') + 1);
	struct registry_txn *t;
	const json_t *site;
	bool misreads;

	if (atomic_load(&is_known_to_agree))
		return false;
	t = registry_read();
	site = naming_of_site(t);
	misreads = site != NULL &&
	           is_other_domain(domain, bytes_of(json_get_text(site, "virtdomains")),
	                           bytes_of(json_get_text(site, "defaultdomain"))) !=
	                   is_other_domain(domain, rule_of(config, "virtdomains"), rule_of(config, "defaultdomain")) &&
	           accounts_are_kept(t);
	registry_end(&t);
	return misreads;
}

const char *naming_guard_reply(const struct config *config, const char *reply)
{
	return bytes_starts(bytes_of(reply), BYTES_LIT("550 5.1.")) && naming_disagrees(config, NULL) ? NAMING_DEFERRAL
	                                                                                              : reply;
}
