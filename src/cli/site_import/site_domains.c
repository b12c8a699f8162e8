/* site_domains.c - adds the domains of `roost import-site`. It never removes one. */
#include "domain_edit.h"
#include "site_item.h"

static void describe_site_domain(const struct site_item *item, struct registry_txn *t, struct buffer *to)
{
	if (registry_get(t, DOMAIN_RECORDS, bytes_of(item->name)) != NULL)
		buffer_add_str(to, item->name);
}

static bool store_site_domain(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	domain_edit_create(t, bytes_of(item->name));
	return true;
}

static const struct site_kind site_domain_kind = { .noun = "domain",
	                                           .tag = "domain",
	                                           .records = DOMAIN_RECORDS,
	                                           .decides_delivery = true,
	                                           .describe = describe_site_domain,
	                                           .store = store_site_domain };

bool site_import_domains(struct site_import *run, struct fault *why)
{
	struct map *seen = site_map_new(run);
	struct site_list items = { 0 };

	for (size_t i = 0; i < run->domains.count; i++) {
		const struct site_entry *e = run->domains.at[i];
		struct fault problem;
		struct bytes domain;

		if (!domain_operand(e->name, run->arena, &domain, &problem)) {
			site_report(run, SITE_FAILED, e->origin.place, e->name, "%s", problem.what);
		} else if (map_put(seen, domain, run) == NULL) {
			struct site_item *item = site_item_new(run, &site_domain_kind, e->origin,
			                                       arena_str(run->arena, domain));

			item->wanted = domain;
			site_list_add(run, &items, item);
		}
	}
	if (!site_items_store(run, &items, why))
		return false;
	for (size_t i = 0; i < items.count; i++) {
		struct site_item *item = items.at[i];

		if (item->outcome == SITE_ADDED)
			(void)map_put(run->new_domains, item->wanted, item);
	}
	return true;
}
