/* fe_map_addresses.c - the maps of the site's domains and addresses. */
#include <string.h>

#include "fe_address_target.h"
#include "fe_map_private.h"
#include "fe_send_as.h"
#include "fe_srs.h"
#include "folder_senders.h"
#include "mail_path.h"
#include "older_daemons.h"
#include "probe_address.h"
#include "registry.h"

enum fe_address_result fe_map_domains(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	buffer_add(value, key);
	return key.n > 0 && bytes_find(key, '@') == key.n ? fe_address_domain(l, key) : FE_ADDRESS_UNKNOWN;
}

/* Postfix also looks up the addresses of other sites, which must not match a user or an alias by their local part.
 * No catch-all applies to a probe, or to the address of a target. */
static enum fe_address_result resolve_own_address(struct fe_lookup *l, struct bytes address)
{
	enum fe_address_result result;

	if (probe_address_id(address, NULL) || target_address_has_prefix(address))
		return FE_ADDRESS_UNKNOWN;
	result = fe_address_is_ours(l, address);
	return result == FE_ADDRESS_FOUND ? fe_address_resolve(l, address) : result;
}

/* A cluster without domain records leaves it to the MTA to ask only for the site's domains. The local form is valid
 * only where the alias map has it. */
enum fe_address_result fe_map_recipients(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct registry_txn *t = registry_read();
	const bool has_domains = address_has_domain_records(t);
	enum fe_address_result result;
	struct bytes probe;

	registry_end(&t);
	if (probe_address_id(key, &probe)) {
		(void)lmtp_address_write(value, key);
		if (l->fe->mail_path == NULL)
			return FE_ADDRESS_UNKNOWN; /* a login process sends no probes */
		return mail_path_awaits(l->fe->mail_path, probe) ? FE_ADDRESS_FOUND : FE_ADDRESS_UNKNOWN;
	}
	if (fe_srs_is_reserved(l->fe->config, key))
		return FE_ADDRESS_UNKNOWN; /* the alias map has the valid ones */
	if (target_address_has_prefix(key))
		return FE_ADDRESS_UNKNOWN; /* no sender may use it */
	result = has_domains ? resolve_own_address(l, key) : fe_address_resolve(l, key);
	if (!l->is_local_only)
		(void)lmtp_address_write(value, key);
	return result;
}

static void add_to_list(struct buffer *list, const char *item)
{
	buffer_addf(list, "%s%s", list->n > 0 ? "," : "", item);
}

static void add_local_only_address(struct buffer *list, struct bytes address)
{
	const size_t at = bytes_rfind(address, '@');
	struct buffer marked = { 0 };

	buffer_addf(&marked, "%.*s" ADDRESS_LOCAL_ONLY "%.*s", BYTES_FMT(bytes_sub(address, 0, at)),
	            BYTES_FMT(bytes_from(address, at)));
	add_to_list(list, "");
	(void)lmtp_address_write(list, buffer_bytes(&marked));
	buffer_fini(&marked);
}

static void add_outside_addresses(const struct fe_lookup *l, struct buffer *list)
{
	for (size_t i = 0; !l->is_local_only && i < l->targets.count; i++) {
		if (l->targets.at[i].kind == TARGET_FORWARD)
			add_to_list(list, l->targets.at[i].value);
	}
}

/* False: LMTP has to expand the alias. */
static bool add_target_addresses(struct fe_lookup *l, struct buffer *list)
{
	struct registry_txn *t;
	struct srs_site site;
	bool is_added = false;

	if (!config_switch(l->fe->config, "socketmap_splits_aliases"))
		return false;
	older_daemons_prepare();
	if (!older_daemons_are_gone())
		return false;
	t = registry_read();
	site = fe_site_key(t);
	if (site.key.n == 0)
		fe_srs_request_key(t);
	else
		is_added = fe_targets_write(l, &site, list);
	registry_end(&t);
	return is_added;
}

/* The local form is valid only for an alias that forwards. It maps to itself unless it is split, which ends Postfix's
 * recursion before it tries the address without its detail. A single mailbox has its own reply anyway. */
static enum fe_address_result expand_for_mta(struct fe_lookup *l, struct bytes key, bool may_split,
                                             struct buffer *value)
{
	enum fe_address_result result;
	size_t forwards, mailboxes;

	if (fe_srs_is_reserved(l->fe->config, key))
		return fe_srs_resolve(l, key, value);
	result = resolve_own_address(l, key);
	if (result != FE_ADDRESS_FOUND)
		return result;
	forwards = address_targets_count(&l->targets, TARGET_FORWARD);
	add_outside_addresses(l, value);
	mailboxes = l->targets.count - forwards;
	if (mailboxes == 0 || (forwards == 0 && l->is_local_only))
		return FE_ADDRESS_FOUND;
	if (may_split && mailboxes > 1 && add_target_addresses(l, value))
		return FE_ADDRESS_FOUND;
	if (forwards > 0)
		add_local_only_address(value, l->address);
	return FE_ADDRESS_FOUND;
}

enum fe_address_result fe_map_forwards(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	return expand_for_mta(l, key, false, value);
}

/* The address of one target is not found, so Postfix queues it as it is, and refuses it from a sender. */
enum fe_address_result fe_map_aliases(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	if (target_address_has_prefix(key))
		return fe_targets_write_rest(l, key, value);
	return expand_for_mta(l, key, true, value);
}

static enum fe_address_result add_folder_senders(struct fe_lookup *l, const char *folder,
                                                 struct address_targets *senders)
{
	struct registry_txn *t;
	struct place place;
	bool has_failed;

	switch (locations_find(l->fe->locations, bytes_of(folder), senders->arena, &place)) {
	case LOCATIONS_NONE:
		return FE_ADDRESS_FOUND;
	case LOCATIONS_FOUND:
		break;
	default:
		return fe_address_defer(l, "the rights of the shared folder are not known now, try again later");
	}
	t = registry_read();
	folder_senders(t, l->fe->config, place.acl, senders);
	has_failed = registry_has_failed(t, NULL);
	registry_end(&t);
	return has_failed ? fe_address_defer(l, "the accounts cannot be read now, try again later") : FE_ADDRESS_FOUND;
}

/* The filter needs a user to be the first sender of their own address. Postfix would split a name with a space or a
 * comma into the names of other users. */
enum fe_address_result fe_map_senders(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	enum fe_address_result result = resolve_own_address(l, key);
	struct arena a = { 0 };
	struct address_targets senders = { .arena = &a };

	if (l->is_catch_all || l->is_local_only)
		return result;
	for (size_t i = 0; result == FE_ADDRESS_FOUND && i < (l->has_owner ? 1 : l->targets.count); i++) {
		const struct address_target *target = &l->targets.at[i];

		if (target->kind == TARGET_ACCOUNT)
			address_targets_add(&senders, *target);
		else if (target->kind == TARGET_FOLDER && l->has_alias)
			result = add_folder_senders(l, target->value, &senders);
	}
	if (result == FE_ADDRESS_FOUND)
		result = fe_send_as_add_deputies(l, &senders);
	for (size_t i = 0; i < senders.count; i++) {
		if (strpbrk(senders.at[i].user, " ,") == NULL)
			add_to_list(value, senders.at[i].user);
	}
	arena_fini(&a);
	return result;
}
