/* entry_address.c - looks up the addresses of `roost import-site` in batches. */
#include "entry_address.h"

#include <string.h>

#include "account_login.h"
#include "address.h"
#include "site_item.h"
#include "user_name.h"

struct entry_address *entry_address_of(struct site_import *run, const char *text)
{
	const char *domain = config_string(run->config, "defaultdomain");
	struct entry_address *a;
	struct bytes key;

	if (strchr(text, '@') == NULL && user_names_have_domains(run->config) && bytes_of(domain).n > 0)
		text = arena_printf(run->arena, "%s@%s", text, domain);
	key = address_key(run->config, bytes_of(text), run->arena);
	if ((a = map_get(run->addresses, key)) != NULL)
		return a;
	a = arena_alloc(run->arena, sizeof(*a));
	*a = (struct entry_address){ .run = run, .key = arena_str(run->arena, key) };
	a->domain = a->key + key.n - address_split(key).domain.n;
	(void)map_put(run->addresses, key, a);
	return a;
}

static struct site_user copy_site_user(struct arena *arena, const struct account *user)
{
	return (struct site_user){ arena_str(arena, bytes_of(user->id)), arena_str(arena, bytes_of(user->name)),
		                   arena_str(arena, bytes_of(user->server)) };
}

static bool look_up_entry_address(void *arg, struct registry_txn *t, struct fault *why)
{
	struct entry_address *a = arg;
	struct site_import *run = a->run;
	const struct bytes key = bytes_of(a->key), domain = bytes_of(a->domain);
	const struct bytes name = user_names_have_domains(run->config) ? key : address_split(key).local;
	struct account user;

	a->is_looked_up = true;
	a->is_in_site = domain.n == 0 || map_get(run->new_domains, domain) != NULL ||
	                address_domain_is_ours(t, run->config, domain);
	a->may_be_alias = a->is_in_site || (a->entry != NULL && !user_names_have_domains(run->config) &&
	                                    run->new_domains->n == 0 && !address_has_domain_records(t));
	a->alias = arena_str(run->arena, alias_find(t, key));
	a->real_domain = arena_str(run->arena, alias_domain_target(t, domain));
	a->user = a->renamed_user = (struct site_user){ 0 };
	if (a->key[0] == '@')
		return true;
	if (address_account(t, run->config, key, &user))
		a->user = copy_site_user(run->arena, &user);
	else if (a->is_in_site && login_account_follow(t, run->config, name, &user))
		a->renamed_user = copy_site_user(run->arena, &user);
	return true;
}

bool entry_addresses_look_up(struct site_import *run, struct fault *why)
{
	struct site_list batch = { 0 };

	MAP_EACH (e, run->addresses) {
		if (!((struct entry_address *)e.value)->is_looked_up)
			site_list_add(run, &batch, e.value);
	}
	return site_run_for_each(run, look_up_entry_address, &batch, why);
}

const struct site_user *entry_address_user(const struct entry_address *a)
{
	return a->user.id != NULL ? &a->user : a->renamed_user.id != NULL ? &a->renamed_user : NULL;
}

bool entry_address_is_old_user(const struct entry_address *a)
{
	const struct site_import *run = a->run;
	const struct bytes key = bytes_of(a->key), name = address_split(key).local;

	if (map_get(run->old_users, key) != NULL)
		return true;
	if (run->old_users->n == 0)
		return a->entry != NULL && a->entry->has_itself;
	if (user_names_have_domains(run->config) &&
	    !bytes_equal_nocase_str(bytes_of(config_string(run->config, "defaultdomain")), a->domain))
		return false;
	return map_get(run->old_users, name) != NULL;
}
