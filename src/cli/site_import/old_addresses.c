/* old_addresses.c - derives the old site's addresses from its entries and its users. */
#include "old_addresses.h"

#include <string.h>

#include "alias_edit.h"
#include "entry_address.h"
#include "postfix_settings.h"
#include "registry_remote.h"
#include "user_name.h"

#define MAX_OLD_ADDRESSES 1000000
#define UNKNOWN_NAME "anyothername"

struct address_listing {
	const struct postfix_table *table;
	struct site_import *run;
	struct site_list *all;
	struct map *seen;
	struct map *by_domain;             /* a struct site_list of them */
	struct virtual_words name_domains; /* in which a name without a domain was or is valid */
	bool is_cut;
};

static void add_old_address(struct address_listing *l, struct bytes local, const char *domain, struct old_address a)
{
	struct site_import *run = l->run;
	struct old_address *copy;
	struct site_list *list;

	l->is_cut |= l->all->count == MAX_OLD_ADDRESSES;
	if (l->is_cut)
		return;
	a.text = postfix_fold(run->arena, bytes_of(arena_printf(run->arena, "%.*s@%s", BYTES_FMT(local), domain)));
	if (!alias_check_forward(bytes_of(a.text), NULL) || map_put(l->seen, bytes_of(a.text), l) != NULL)
		return;
	copy = arena_alloc(run->arena, sizeof(*copy));
	*copy = a;
	site_list_add(run, l->all, copy);
	if ((list = map_get(l->by_domain, bytes_of(domain))) == NULL) {
		list = arena_zalloc(run->arena, sizeof(*list));
		(void)map_put(l->by_domain, bytes_of(domain), list);
	}
	site_list_add(run, list, copy);
}

static void add_old_name(struct address_listing *l, struct bytes name, const char *place)
{
	const struct bytes local = bytes_sub(name, 0, bytes_rfind(name, '@'));
	const char *domain = postfix_fold(l->run->arena, bytes_from(name, local.n + 1));

	if (domain[0] != '\0') {
		add_old_address(l, local.n > 0 ? local : BYTES_LIT(UNKNOWN_NAME), domain,
		                (struct old_address){ .place = place });
		return;
	}
	for (size_t i = 0; i < l->name_domains.count; i++)
		add_old_address(l, name, l->name_domains.at[i],
		                (struct old_address){ .place = place, .is_of_name = place[0] != '\0' });
}

static void add_site_domain(struct address_listing *l, const char *domain, bool has_names)
{
	if (map_put(l->run->site_domains, bytes_of(domain), l->run) == NULL && has_names)
		virtual_words_add(&l->name_domains, l->run->arena, bytes_of(domain));
}

/* Returns "@DOMAIN" if ROW makes an alias domain of DOMAIN, and otherwise NULL. */
static const char *real_domain_of_row(struct site_import *run, const struct postfix_row *row)
{
	if (row->name[0] != '@' || row->targets.count == 0 || row->targets.at[0][0] != '@')
		return NULL;
	return postfix_fold(run->arena, bytes_of(row->targets.at[0]));
}

static void find_site_domains(struct address_listing *l)
{
	struct site_import *run = l->run;
	const struct bytes main = bytes_of(config_string(run->config, "defaultdomain"));

	if (main.n > 0)
		add_site_domain(l, postfix_fold(run->arena, main), true);
	MAP_EACH (e, run->postfix->local_domains) {
		const struct local_domain *d = e.value;

		if (d->is_clusters)
			add_site_domain(l, d->name, true);
	}
	for (size_t i = 0; i < l->table->rows.count; i++) {
		const struct postfix_row *row = l->table->rows.at[i];
		const char *at = strrchr(row->name, '@'), *real = real_domain_of_row(run, row);

		if (at != NULL && entry_address_of(run, row->name)->may_be_alias)
			add_site_domain(l, at + 1, !user_names_have_domains(run->config));
		if (real != NULL && entry_address_of(run, real)->is_in_site)
			add_site_domain(l, real + 1, !user_names_have_domains(run->config));
	}
	if (l->name_domains.count == 0)
		add_site_domain(l, "localhost", true);
}

/* Otherwise a user without an entry gets exactly their own mail on both sides, and need not be listed. */
static bool may_divert_users(const struct address_listing *l)
{
	if (l->name_domains.count > 1 && user_names_have_domains(l->run->config))
		return true;
	if (strcmp(l->run->postfix->delimiters, "+") != 0)
		return true;
	for (size_t i = 0; i < l->table->rows.count; i++) {
		if (((const struct postfix_row *)l->table->rows.at[i])->name[0] == '@')
			return true;
	}
	return false;
}

static bool add_listed_account(void *arg, struct bytes id, const json_t *record)
{
	struct address_listing *l = arg;
	struct account user;
	struct bytes domain;

	account_from_record("", record, &user);
	domain = address_split(bytes_of(user.name)).domain;
	if (user.state == ACCOUNT_DELETED)
		return true;
	if (domain.n == 0 || map_get(l->run->site_domains, domain) != NULL)
		add_old_name(l, bytes_of(user.name), "");
	return true;
}

static bool add_all_accounts(void *arg, struct registry_txn *t, struct fault *why)
{
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, add_listed_account, arg);
	return true;
}

static void add_alias_domain_twins(struct address_listing *l, const struct postfix_row *row)
{
	const char *domain = real_domain_of_row(l->run, row);
	const struct site_list *real = domain != NULL ? map_get(l->by_domain, bytes_of(domain + 1)) : NULL;

	for (size_t i = 0; real != NULL && i < real->count; i++) {
		const struct old_address *a = real->at[i];
		const struct bytes text = bytes_of(a->text);

		add_old_address(l, bytes_sub(text, 0, bytes_rfind(text, '@')), row->name + 1,
		                (struct old_address){ .place = row->origin.place, .is_of_name = a->is_of_name });
	}
}

bool old_addresses_list(const struct postfix_table *table, struct site_list *to, struct fault *why)
{
	struct site_import *run = table->run;
	struct address_listing l = { table, run, to, .seen = site_map_new(run), .by_domain = site_map_new(run) };

	find_site_domains(&l);
	for (size_t i = 0; i < table->rows.count; i++) {
		const struct postfix_row *row = table->rows.at[i];

		add_old_name(&l, bytes_of(row->name), row->origin.place);
	}
	MAP_EACH (user, run->old_users)
		add_old_name(&l, user.key, "");
	if (run->old_users->n == 0 && may_divert_users(&l) &&
	    !registry_remote_run(run->registry, add_all_accounts, &l, why))
		return false;
	for (size_t i = 0; i < table->rows.count; i++)
		add_alias_domain_twins(&l, table->rows.at[i]);
	if (l.is_cut)
		site_decide(run, SITE_CHECK, "", "the comparison", "it covers only the first %d addresses",
		            MAX_OLD_ADDRESSES);
	return true;
}
