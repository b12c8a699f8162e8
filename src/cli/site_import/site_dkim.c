/* site_dkim.c - stores the DKIM keys of `roost import-site`. It never removes one.
 *
 * A domain often has a key already, because Roost creates one with the domain. The imported key replaces that one only
 * when its record is in the DNS, as with `roost dkim activate`. */
#include "site_dkim.h"

#include <string.h>
#include <strings.h>

#include "dkim_material.h"
#include "domain_edit.h"
#include "site_item.h"

static void add_key_text(struct buffer *to, const struct dkim_key *key)
{
	if (key != NULL)
		buffer_addf(to, "%s %s", key->selector, key->public_key);
}

static const struct dkim_key *find_imported_key(const struct dkim_keys *keys, const struct site_item *item)
{
	const struct dkim_key *wanted = item->value;

	for (const struct dkim_key *k = keys->at; k < keys->at + keys->count; k++) {
		if (strcmp(k->selector, wanted->selector) == 0 && strcmp(k->public_key, wanted->public_key) == 0)
			return k;
	}
	return NULL;
}

/* The value is the domain's newest key. A key that signs does not prevent the first import. */
static void describe_site_key(const struct site_item *item, struct registry_txn *t, struct buffer *to)
{
	const struct dkim_keys keys = dkim_keys_read(t, bytes_of(item->name));
	const struct dkim_key *waiting = dkim_keys_find(&keys, DKIM_WAITING);

	(void)registry_get(t, DKIM_RECORDS, bytes_of(item->name));
	if (waiting != NULL)
		add_key_text(to, waiting);
	else if (item->is_marked || find_imported_key(&keys, item) != NULL)
		add_key_text(to, dkim_keys_find(&keys, DKIM_ACTIVE));
}

static bool store_site_key(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	const struct bytes domain = bytes_of(item->name);

	if (item->run->is_dry_run && map_get(item->run->new_domains, domain) != NULL)
		domain_ensure(t, domain);
	return domain_check_exists(t, domain, why) &&
	       dkim_material_store(t, item->run->config, domain, item->value, why);
}

static const struct site_kind site_key_kind = { .noun = "DKIM key of",
	                                        .tag = "dkim",
	                                        .records = DKIM_RECORDS,
	                                        .describe = describe_site_key,
	                                        .store = store_site_key };

/* NULL: KEYS, which are of one domain, leave a choice. */
static struct site_key *choose_site_key(struct site_import *run, const struct site_list *keys)
{
	const char *selector = args_text(run->args, "--selector");
	struct site_key *chosen = keys->count == 1 ? keys->at[0] : NULL;

	for (size_t i = 0; chosen == NULL && selector != NULL && i < keys->count; i++) {
		if (strcasecmp(((struct site_key *)keys->at[i])->key.selector, selector) == 0)
			chosen = keys->at[i];
	}
	for (size_t i = 0; i < keys->count; i++) {
		const struct site_key *k = keys->at[i];

		if (chosen == NULL)
			site_report(run, SITE_FAILED, k->path, k->domain,
			            "the domain has several keys; choose one with --selector");
		else if (k != chosen)
			site_report(run, SITE_NOTE, k->path, k->domain, "skipped, because %s is used", chosen->path);
	}
	return chosen;
}

/* Returns a struct site_list of keys for each domain, and reports the unusable files. */
static struct site_list group_site_keys(struct site_import *run)
{
	struct map *by_domain = site_map_new(run);
	struct site_list groups = { 0 };

	for (size_t i = 0; i < run->keys.count; i++) {
		struct site_key *k = run->keys.at[i];
		struct site_list *group;

		if (k->domain == NULL) {
			site_report(run, SITE_FAILED, k->path, "DKIM key", "%s", k->problem);
			continue;
		}
		if ((group = map_get(by_domain, bytes_of(k->domain))) == NULL) {
			group = arena_zalloc(run->arena, sizeof(*group));
			(void)map_put(by_domain, bytes_of(k->domain), group);
			site_list_add(run, &groups, group);
		}
		site_list_add(run, group, k);
	}
	return groups;
}

struct key_activation {
	const struct site_item *item;
	bool is_waiting;
};

static bool find_waiting_key(void *arg, struct registry_txn *t, struct fault *why)
{
	struct key_activation *a = arg;
	const struct dkim_keys keys = dkim_keys_read(t, bytes_of(a->item->name));
	const struct dkim_key *key = find_imported_key(&keys, a->item);

	a->is_waiting = key != NULL && key->state == DKIM_WAITING;
	return true;
}

static bool activate_site_key(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct site_item *item = arg;

	return dkim_keys_activate(t, bytes_of(item->name), item->value, why);
}

static bool activate_if_published(struct site_import *run, struct site_item *item, struct fault *why)
{
	const char *subject = arena_printf(run->arena, "%s %s", item->kind->noun, item->name);
	struct key_activation a = { .item = item };
	struct fault problem;

	if (!registry_remote_run(run->registry, find_waiting_key, &a, why))
		return false;
	if (!a.is_waiting)
		return true;
	if (dkim_material_check_published(run->arena, run->config, bytes_of(item->name), item->value, &problem) &&
	    (run->is_dry_run || registry_remote_run(run->registry, activate_site_key, item, &problem)))
		site_report(run, SITE_CHANGED, item->origin.place, subject,
		            "it signs in place of the domain's previous key");
	else
		site_report(run, SITE_FAILED, item->origin.place, subject, "%s", problem.what);
	return true;
}

static bool provide_site_key(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct site_item *domain = arg;

	return dkim_material_provide(t, domain->run->config, bytes_of(domain->name), why);
}

static void report_unused_selector(struct site_import *run)
{
	const char *selector = args_text(run->args, "--selector");

	if (selector == NULL)
		return;
	for (size_t i = 0; i < run->keys.count; i++) {
		const struct site_key *k = run->keys.at[i];

		if (k->domain != NULL && strcasecmp(k->key.selector, selector) == 0)
			return;
	}
	site_decide(run, SITE_CHECK, "", "--selector", "no key has the selector %s", selector);
}

bool site_import_keys(struct site_import *run, struct fault *why)
{
	const struct site_list groups = group_site_keys(run);
	struct site_list items = { 0 };
	bool ok;

	report_unused_selector(run);
	for (size_t i = 0; i < groups.count; i++) {
		struct site_key *k = choose_site_key(run, groups.at[i]);
		struct buffer text = { 0 };
		struct site_item *item;

		if (k == NULL)
			continue;
		item = site_item_new(run, &site_key_kind, (struct site_origin){ .place = k->path }, k->domain);
		add_key_text(&text, &k->key);
		item->wanted = arena_adopt(run->arena, &text);
		item->value = &k->key;
		site_list_add(run, &items, item);
	}
	ok = site_items_store(run, &items, why);
	for (size_t i = 0; ok && i < items.count; i++)
		ok = activate_if_published(run, items.at[i], why);
	MAP_EACH (domain, run->new_domains)
		ok = ok && (run->is_dry_run || registry_remote_run(run->registry, provide_site_key, domain.value, why));
	return ok;
}
