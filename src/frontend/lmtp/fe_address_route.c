/* fe_address_route.c - turns the targets of an address into recipients for the backends. */
#include "fe_address.h"

#include <string.h>

#include "alloc.h"
#include "fe_address_target.h"
#include "log.h"
#include "trace.h"

/* The address under which a backend finds TARGET. FROM is the form of the one that the sender has used. */
static struct bytes address_of_target(struct fe_lookup *l, const struct address_target *target, struct bytes from)
{
	const struct config *config = l->fe->config;
	const struct names names = names_of(config, BYTES_NONE, true);
	struct bytes name = bytes_of(target->user), detail = address_split(from).detail, domain;
	struct buffer folder = { 0 };
	const char *address;

	if (target->kind == TARGET_FOLDER) {
		buffer_addf(&folder, "%.*s+", BYTES_FMT(bytes_of(config_string(config, "postuser"))));
		names_to_external(&names, bytes_of(target->value), &folder);
		name = buffer_bytes(&folder);
		detail = BYTES_NONE;
	}
	domain = names.virt ? bytes_of(names.default_domain) : address_split(from).domain;
	if (names.virt && bytes_rfind(name, '@') < name.n) {
		domain = bytes_from(name, bytes_rfind(name, '@') + 1);
		name.n -= domain.n + 1;
	}
	address = arena_printf(&l->arena, "%.*s%.*s%s%.*s", BYTES_FMT(name), BYTES_FMT(detail), domain.n > 0 ? "@" : "",
	                       BYTES_FMT(domain));
	buffer_fini(&folder);
	return bytes_of(address);
}

/* Whether a backend reads ADDRESS as TARGET's. It does not if a user's name contains '+', for example, or if a missing
 * folder resembles another one. */
static bool reaches_target(struct fe_lookup *l, struct bytes address, const struct address_target *target)
{
	struct buffer user = { 0 }, folder = { 0 };
	bool reaches;

	names_recipient(l->fe->config, &l->fe->mailbox_names, address, false, &user, &folder);
	reaches = target->kind == TARGET_FOLDER
	                  ? bytes_equal_str(buffer_bytes(&folder), target->value)
	                  : names_same_user(l->fe->config, buffer_bytes(&user), bytes_of(target->user));
	buffer_fini(&user);
	buffer_fini(&folder);
	return reaches;
}

static const char no_inbox[] = "a user of this alias has no INBOX";

/* NULL: R has its server. */
static const char *find_obstacle(struct fe_lookup *l, const struct address_target *target, struct fe_recipient *r)
{
	enum locations_result place = LOCATIONS_NONE;

	if (l->is_direct || reaches_target(l, bytes_of(r->address), target))
		place = fe_lmtp_route(l->fe, bytes_of(r->address), r);
	else if (target->kind == TARGET_ACCOUNT)
		return "a target of this alias has a name that cannot receive mail";
	if (place == LOCATIONS_FOUND)
		return NULL;
	if (place == LOCATIONS_UNKNOWN)
		return "that mailbox is not known now, try again later";
	if (place == LOCATIONS_FAILED)
		return "the mailbox is not ready, try again later";
	log_event(LOG_WARNING, "frontend.alias.no_mailbox", LOG_BYTES("alias", trace_censor(l->address)),
	          LOG_BYTES("target", trace_censor(bytes_of(r->address))));
	return target->kind == TARGET_FOLDER ? "a shared folder of this alias does not exist" : no_inbox;
}

/* False: the target has no INBOX. *R_R is deferred then. */
static bool route_target(struct fe_lookup *l, const struct address_target *target, struct fe_recipient *r_r)
{
	struct fe_recipient r = { 0 };
	const char *obstacle;

	r.address = bytes_to_str(l->is_direct ? l->address : address_of_target(l, target, l->form));
	if (!l->is_direct)
		r.alias = bytes_to_str(l->address);
	if (target->kind == TARGET_ACCOUNT && strcmp(target->value, target->user) != 0) {
		r.account = must_strdup(target->value);
		r.user = must_strdup(target->user);
	}
	obstacle = find_obstacle(l, target, &r);
	if (obstacle != NULL)
		fe_recipient_defer(&r, obstacle);
	*r_r = r;
	return obstacle != no_inbox;
}

/* IS_OWN_ADDRESS: LDAP or SQL has the address for one user, so it is unknown without an INBOX, as their name is. */
static enum fe_address_result route_targets(struct fe_lookup *l, bool is_own_address, fe_recipient_fn *add, void *arg)
{
	const size_t forwards = address_targets_count(&l->targets, TARGET_FORWARD);

	if (forwards > 0 && !l->is_local_only)
		return fe_address_defer(l, "this alias forwards to other sites, so the MTA has to look it up in the "
		                           "socketmap \"aliases\"");
	if (l->targets.count == 0 && l->targets.discards) {
		struct fe_recipient r = { .address = bytes_to_str(l->address) };

		fe_recipient_discard(&r);
		add(arg, &r);
		return FE_ADDRESS_FOUND;
	}
	for (const struct address_target *t = l->targets.at; t < l->targets.at + l->targets.count; t++) {
		struct fe_recipient r;

		if (t->kind == TARGET_FORWARD)
			continue;
		if (!route_target(l, t, &r) && is_own_address) {
			fe_recipient_fini(&r);
			return FE_ADDRESS_UNKNOWN;
		}
		add(arg, &r);
	}
	return forwards < l->targets.count ? FE_ADDRESS_FOUND : FE_ADDRESS_UNKNOWN;
}

/* False: ADDRESS has to be resolved first. */
static bool route_without_lookup(struct frontend *fe, struct bytes address, fe_recipient_fn *add, void *arg)
{
	struct fe_recipient r = { 0 };

	if (sources_are_used() || !locations_is_ready(fe->locations))
		return false;
	if (fe_lmtp_route(fe, address, &r) != LOCATIONS_FOUND)
		return false;
	r.address = bytes_to_str(address);
	add(arg, &r);
	return true;
}

enum fe_address_result fe_address_route(struct fe_lookup *l, struct bytes address, fe_recipient_fn *add, void *arg)
{
	const bool is_target = target_address_has_prefix(address);
	enum fe_address_result result;

	if (!is_target && route_without_lookup(l->fe, address, add, arg))
		return FE_ADDRESS_FOUND;
	result = is_target ? fe_target_resolve(l, address) : fe_address_resolve(l, address);
	/* Both addresses of a target have to fit into one command to its backend. */
	if (result == FE_ADDRESS_FOUND && !l->is_direct && l->address.n > ADDRESS_MAX_LENGTH)
		return FE_ADDRESS_UNKNOWN;
	if (result != FE_ADDRESS_FOUND)
		return result;
	return route_targets(l, !is_target && l->has_owner && l->targets.count == 1, add, arg);
}
