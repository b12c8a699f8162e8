/* site_entries.c - imports the entries of virtual files and of the database. The entry for a user's address becomes
 * that user's forwarding, and every other one an alias.
 *
 * 1. Each address gets one entry.
 * 2. All names and targets are looked up.
 * 3. If a source seems incomplete, the remaining steps are skipped, because its last entry may be cut off too.
 * 4. The aliases are stored, and then the forwarding.
 * 5. Earlier imports that the sources no longer have are removed. */
#include <string.h>

#include "alias_edit.h"
#include "postfix_settings.h"
#include "site_rules.h"
#include "site_targets.h"

struct entry_import {
	struct site_import *run;
	struct site_list owners; /* struct entry_address, each with its entry */
	struct site_list aliases, forwardings, removed;
	struct map *without_mailbox; /* by name, the users who need one as a target or to forward */
};

static bool check_entry_name(const struct site_entry *e, struct fault *why)
{
	if (e->name[0] == '/')
		return fault_set(why, FAULT_CLIENT, "patterns are not supported");
	return alias_check_name(bytes_of(e->name), why);
}

static bool has_same_targets(const struct site_entry *a, const struct site_entry *b)
{
	for (size_t i = 0; a->targets.count == b->targets.count && i < a->targets.count; i++) {
		if (!bytes_equal_nocase_str(bytes_of(a->targets.at[i]), b->targets.at[i]))
			return false;
	}
	return a->targets.count == b->targets.count;
}

/* In "root@example.org root@localhost", the target is the entry for the name "root", which is the same address in
 * Roost. Replace such a target of COMPLETE by those of BARE. False: there is none. */
static bool insert_bare_entry(struct site_import *run, struct site_entry *complete, const struct site_entry *bare)
{
	const struct virtual_words words = complete->targets;
	bool is_inserted = false;

	complete->targets = (struct virtual_words){ 0 };
	for (size_t i = 0; i < words.count; i++) {
		const bool is_at_host = bare->is_of_aliases || run->postfix->has_origin ||
		                        strchr(words.at[i], '@') != NULL;

		if (!is_at_host ||
		    !bytes_equal_nocase_str(bytes_of(site_target_at_roost(run, words.at[i])), bare->name)) {
			virtual_words_add(&complete->targets, run->arena, bytes_of(words.at[i]));
			continue;
		}
		is_inserted = true;
		for (size_t k = 0; k < bare->targets.count; k++)
			virtual_words_add(&complete->targets, run->arena, bytes_of(bare->targets.at[k]));
	}
	return is_inserted;
}

/* As in Postfix, the first entry of a file counts, the rows of a query add up, and a complete address precedes a name
 * without a domain. */
static void merge_entry(struct entry_address *owner, struct site_entry *e)
{
	struct site_entry *first = owner->entry, *ignored = e;

	if (e->origin.source->is_sql && e->origin.source == first->origin.source) {
		for (size_t i = 0; i < e->targets.count; i++)
			virtual_words_add(&first->targets, owner->run->arena, bytes_of(e->targets.at[i]));
		return;
	}
	if (strchr(first->name, '@') == NULL && strchr(e->name, '@') != NULL) {
		owner->entry = e;
		ignored = first;
	}
	if (strchr(owner->entry->name, '@') != NULL && strchr(ignored->name, '@') == NULL &&
	    insert_bare_entry(owner->run, owner->entry, ignored))
		return;
	if (!has_same_targets(first, e))
		site_report(owner->run, SITE_NOTE, ignored->origin.place, owner->key,
		            "ignored as in Postfix, because %s has the same address", owner->entry->origin.place);
}

static void collect_owners(struct entry_import *im)
{
	for (size_t i = 0; i < im->run->entries.count; i++) {
		struct site_entry *e = im->run->entries.at[i];
		struct entry_address *owner;
		struct fault problem;

		if (!check_entry_name(e, &problem)) {
			site_report(im->run, SITE_FAILED, e->origin.place, e->name, "%s", problem.what);
		} else if ((owner = entry_address_of(im->run, e->name))->entry != NULL) {
			merge_entry(owner, e);
		} else {
			owner->entry = e;
			site_list_add(im->run, &im->owners, owner);
		}
	}
}

/* The alias that gets the targets of OWNER's entry if OWNER is a user. NULL: the forwarding has room for them. */
static struct entry_address *alias_for_forwarding(const struct entry_address *owner)
{
	const struct bytes name = address_split(bytes_of(owner->key)).local;

	if (owner->entry->targets.count - owner->entry->has_itself <= MAX_FORWARD_ADDRESSES)
		return NULL;
	return entry_address_of(owner->run, arena_printf(owner->run->arena, "%.*s" FORWARDING_ALIAS "%s",
	                                                 BYTES_FMT(name), owner->key + name.n));
}

static bool look_up_entries(struct entry_import *im, struct fault *why)
{
	for (size_t i = 0; i < im->owners.count; i++) {
		site_targets_prepare(im->owners.at[i]);
		(void)alias_for_forwarding(im->owners.at[i]);
	}
	if (!entry_addresses_look_up(im->run, why))
		return false;
	for (size_t i = 0; i < im->owners.count; i++)
		site_targets_follow_domains(im->owners.at[i]);
	return entry_addresses_look_up(im->run, why);
}

/* Whether the address has a mailbox at the old site. An alias would prevent the creation of that user. */
static bool is_old_user(const struct entry_address *owner)
{
	return owner->entry->has_itself || entry_address_is_old_user(owner);
}

static const struct site_user *user_of_entry(const struct entry_address *owner)
{
	return owner->may_be_alias && (owner->user.id != NULL || is_old_user(owner)) ? entry_address_user(owner) : NULL;
}

/* A user can forward to only a few addresses, so the targets of a longer entry become an alias. */
static void shorten_forwarding(struct entry_import *im, struct entry_address *owner)
{
	struct site_import *run = im->run;
	struct site_entry *e = owner->entry;
	const struct virtual_words words = e->targets;
	struct entry_address *alias = alias_for_forwarding(owner);

	if (alias == NULL || user_of_entry(owner) == NULL)
		return;
	if (alias->entry != NULL || alias->user.id != NULL)
		return;
	alias->may_be_alias = true;
	alias->entry = arena_alloc(run->arena, sizeof(*alias->entry));
	*alias->entry = (struct site_entry){ .origin = e->origin, .name = alias->key, .is_generated = true };
	site_list_add(run, &im->owners, alias);
	e->targets = (struct virtual_words){ 0 };
	virtual_words_add(&e->targets, run->arena, bytes_of(alias->key));
	for (size_t i = 0; i < words.count; i++) {
		struct site_entry *to = entry_address_of(run, words.at[i]) == owner ? e : alias->entry;

		virtual_words_add(&to->targets, run->arena, bytes_of(words.at[i]));
	}
}

static void plan_alias(struct entry_import *im, struct entry_address *owner)
{
	struct site_import *run = im->run;
	const struct site_origin origin = owner->entry->origin;
	struct site_item *item = site_item_new(run, &site_alias_kind, origin, owner->key);

	if (!owner->may_be_alias) {
		site_report(run, SITE_FAILED, origin.place, owner->key,
		            "the cluster has no domain %s; list it in --domains", owner->domain);
	} else if (is_old_user(owner)) {
		site_report(run, SITE_FAILED, origin.place, owner->key,
		            "Roost does not have this user; " SITE_USER_HINT);
	} else {
		item->value = owner->import = arena_alloc(run->arena, sizeof(*owner->import));
		*owner->import = (struct site_alias){ .item = item,
			                              .exists = strcmp(owner->alias, owner->key) == 0,
			                              .starts_hidden = owner->entry->is_generated };
		site_list_add(run, &im->aliases, owner->import);
	}
}

/* Without `virtdomains`, a user has the same name in all domains, and so may have several entries. */
static void plan_forwarding(struct entry_import *im, struct entry_address *owner, const struct site_user *user)
{
	const struct site_origin origin = owner->entry->origin;
	struct site_item *item = site_forwarding_new(im->run, origin, user);
	const struct site_item *first = map_get(im->run->forwarders, bytes_of(user->id));
	struct forwarding f;

	if (!site_targets_of_user(owner, user, &f))
		return;
	origin.source->has_target = true;
	site_forwarding_set(item, &f);
	if (f.count > 0 && user->server[0] == '\0')
		(void)map_put(im->without_mailbox, bytes_of(user->name), owner);
	if (first == NULL) {
		(void)map_put(im->run->forwarders, bytes_of(user->id), item);
		site_list_add(im->run, &im->forwardings, item);
	} else if (!bytes_equal(first->wanted, item->wanted)) {
		site_report(im->run, SITE_FAILED, origin.place, owner->key,
		            "this is the user %s, for whom %s has other targets", user->name, first->origin.place);
	}
}

static bool find_removed_aliases(struct entry_import *im, struct fault *why)
{
	if (!site_items_find_removed(im->run, &site_alias_kind, &im->removed, why))
		return false;
	for (size_t i = 0; i < im->removed.count; i++) {
		struct entry_address *a = map_get(im->run->addresses,
		                                  bytes_of(((struct site_item *)im->removed.at[i])->name));

		if (a != NULL)
			a->is_removed = true;
	}
	return true;
}

static void plan_targets(struct entry_import *im)
{
	for (size_t i = 0; i < im->owners.count; i++) {
		struct entry_address *owner = im->owners.at[i];

		if (owner->import != NULL)
			site_targets_of_alias(owner, im->without_mailbox);
		else if (user_of_entry(owner) != NULL)
			plan_forwarding(im, owner, user_of_entry(owner));
	}
}

/* The items are stored, and work as soon as the mailbox exists. Until then mail is lost, so the run has failed. */
static void report_missing_mailboxes(struct entry_import *im)
{
	MAP_EACH (e, im->without_mailbox)
		site_report(im->run, SITE_FAILED, "", arena_printf(im->run->arena, "user %.*s", BYTES_FMT(e.key)),
		            "aliases skip this user, and nothing is forwarded, until `roost import` or `roost user "
		            "create` has created the mailbox");
}

/* Without a list of the old users, a user who only forwards looks like an alias. */
static void report_possible_user(const struct entry_address *owner)
{
	const struct site_alias *alias = owner->import;

	if (alias == NULL || alias->item->wanted.n == 0 || alias->item->outcome != SITE_ADDED)
		return;
	if (owner->run->old_users->n > 0 || owner->key[0] == '@' || owner->entry->is_generated)
		return;
	for (size_t i = 0; i < alias->count; i++) {
		if (alias->targets[i].to.value != NULL && alias->targets[i].to.kind != TARGET_FORWARD)
			return;
	}
	site_decide(owner->run, SITE_CHECK, owner->entry->origin.place, owner->key,
	            "it only forwards, and is an alias because Roost has no such user; if it had a mailbox, delete the "
	            "alias, create the user and import again");
}

bool site_import_addresses(struct site_import *run, struct fault *why)
{
	struct entry_import im = { .run = run, .without_mailbox = site_map_new(run) };
	bool is_safe;

	collect_owners(&im);
	if (!look_up_entries(&im, why))
		return false;
	for (size_t i = 0, count = im.owners.count; i < count; i++)
		shorten_forwarding(&im, im.owners.at[i]);
	for (size_t i = 0; i < im.owners.count; i++) {
		if (user_of_entry(im.owners.at[i]) == NULL)
			plan_alias(&im, im.owners.at[i]);
	}
	if (!find_removed_aliases(&im, why))
		return false;
	plan_targets(&im);
	if (!site_items_find_removed(run, &site_forwarding_kind, &im.removed, why) ||
	    !site_items_check_removed(run, &im.removed, &is_safe, why))
		return false;
	run->is_incomplete = !is_safe;
	if (!is_safe)
		return true;
	report_missing_mailboxes(&im);
	if (!site_aliases_store(run, &im.aliases, why) || !site_items_store(run, &im.forwardings, why))
		return false;
	for (size_t i = 0; i < im.owners.count; i++)
		report_possible_user(im.owners.at[i]);
	return site_items_remove(run, &im.removed, why);
}
