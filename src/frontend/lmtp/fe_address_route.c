/* fe_address_route.c - turns the targets of an address into recipients for the backends. */
#include "fe_address.h"

#include <string.h>

#include "alloc.h"
#include "log.h"
#include "trace.h"

/* The address under which a backend finds TARGET. FROM is the one that the sender has used. */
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

/* The caller ends *R with fe_recipient_fini() in any case. */
static enum fe_address_result route_target(struct fe_lookup *l, const struct address_target *target, struct bytes from,
                                           struct fe_recipient *r)
{
	const struct bytes address = l->is_direct ? from : address_of_target(l, target, from);
	enum locations_result place = LOCATIONS_NONE;

	*r = (struct fe_recipient){ .address = bytes_to_str(address),
		                    .alias = l->is_direct ? NULL : bytes_to_str(from) };
	if (target->kind == TARGET_FORWARD)
		return l->is_local_only
		               ? FE_ADDRESS_UNKNOWN
		               : fe_address_defer(l, "this alias forwards to other sites, so the MTA has to look it "
		                                     "up in the socketmap \"aliases\"");
	if (l->is_direct || reaches_target(l, address, target))
		place = fe_lmtp_route(l->fe, address, r);
	else if (target->kind == TARGET_ACCOUNT)
		return fe_address_defer(l, "a target of this alias has a name that cannot receive mail");
	if (target->kind == TARGET_ACCOUNT && strcmp(target->value, target->user) != 0) {
		r->account = must_strdup(target->value);
		r->user = must_strdup(target->user);
	}
	if (place == LOCATIONS_FOUND)
		return FE_ADDRESS_FOUND;
	if (place == LOCATIONS_UNKNOWN)
		return fe_address_defer(l, "that mailbox is not known now, try again later");
	if (place == LOCATIONS_FAILED)
		return fe_address_defer(l, "the mailbox is not ready, try again later");
	log_event(LOG_WARNING, "frontend.alias.no_mailbox", LOG_BYTES("alias", trace_censor(from)),
	          LOG_BYTES("target", trace_censor(address)));
	/* Unlike an account, a folder leaves no record of its deletion, and an IMAP client may only have renamed it. */
	return target->kind == TARGET_FOLDER ? fe_address_defer(l, "a shared folder of this alias does not exist")
	                                     : FE_ADDRESS_UNKNOWN;
}

/* No target gets the message until all can, because the MTA can only repeat the delivery for all of them. */
static enum fe_address_result route_targets(struct fe_lookup *l, struct bytes from, fe_recipient_fn *add, void *arg)
{
	struct fe_recipient *all = arena_array(&l->arena, l->targets.count + 1, sizeof(*all));
	enum fe_address_result result = FE_ADDRESS_FOUND;
	size_t count = 0;

	for (size_t i = 0; i < l->targets.count && result != FE_ADDRESS_DEFERRED; i++) {
		result = route_target(l, &l->targets.at[i], from, &all[count]);
		if (result == FE_ADDRESS_FOUND)
			count++;
		else
			fe_recipient_fini(&all[count]);
	}
	for (size_t i = 0; i < count; i++) {
		if (result == FE_ADDRESS_DEFERRED)
			fe_recipient_fini(&all[i]);
		else
			add(arg, &all[i]);
	}
	return result == FE_ADDRESS_DEFERRED ? result : count > 0 ? FE_ADDRESS_FOUND : FE_ADDRESS_UNKNOWN;
}

enum fe_address_result fe_address_route(struct fe_lookup *l, struct bytes address, fe_recipient_fn *add, void *arg)
{
	struct fe_recipient r = { 0 };
	enum fe_address_result result;

	if (!sources_are_used() && locations_is_ready(l->fe->locations) &&
	    fe_lmtp_route(l->fe, address, &r) == LOCATIONS_FOUND) {
		r.address = bytes_to_str(address);
		add(arg, &r);
		return FE_ADDRESS_FOUND;
	}
	result = fe_address_resolve(l, address);
	/* Both addresses of a target have to fit into one command to its backend. */
	if (result == FE_ADDRESS_FOUND && !l->is_direct && l->address.n > ADDRESS_MAX_LENGTH)
		return FE_ADDRESS_UNKNOWN;
	return result == FE_ADDRESS_FOUND ? route_targets(l, l->address, add, arg) : result;
}
