/* filter_sender.c - which sender addresses a user's scripts may use (the key sieve_senders). An address belongs to the
 * user that Roost would deliver it to. */
#include "filter_private.h"
#include "lmtp_route.h"
#include "own_address.h"

/* "a\b"@c and ab@c are the same address. */
static struct bytes unquoted_address(struct arena *a, struct bytes address)
{
	uint8_t *plain = arena_alloc(a, address.n);
	size_t n = 0;

	for (size_t i = 0; i < address.n; i++) {
		if (address.p[i] != '"' && address.p[i] != '\\')
			plain[n++] = address.p[i];
	}
	return bytes_make(plain, n);
}

static struct bytes domain_of_address(struct bytes address)
{
	return bytes_from(address, bytes_rfind(address, '@'));
}

/* The internal name of the INBOX to which ADDRESS would lead; empty: none. */
static struct bytes inbox_of_address(struct filter *f, struct bytes address, bool in_lower_case)
{
	struct buffer user = { 0 }, inbox = { 0 };
	struct bytes name;

	/* Users without a domain share the one under which this user has received the message. */
	if (domain_of_address(f->user).n == 0 &&
	    bytes_equal_nocase(domain_of_address(address), domain_of_address(f->input.address)))
		address.n -= domain_of_address(address).n;
	lmtp_route_user(f->backend, address, in_lower_case, &user);
	if (user.n > 0)
		names_inbox(&f->as.names, buffer_bytes(&user), &inbox);
	name = inbox.n <= NAMES_MAX ? arena_copy(&f->scratch, buffer_bytes(&inbox)) : BYTES_NONE;
	buffer_fini(&user);
	buffer_fini(&inbox);
	return name;
}

static bool may_have_inbox_at(void *filter, struct bytes address)
{
	return filter_may_exist(filter, inbox_of_address(filter, address, false)) ||
	       filter_may_exist(filter, inbox_of_address(filter, address, true));
}

static bool is_listed_sender(struct filter *f, struct bytes address)
{
	f->wants_pool = f->wants_pool || !f->may_block;
	return f->may_block && own_address_is_listed(f->backend, f->user, address, &f->scratch);
}

bool filter_forbids_sender(void *filter, struct bytes address)
{
	struct filter *f = filter;
	const struct bytes policy = bytes_of(config_string(f->backend->cfg, "sieve_senders"));
	struct bytes plain, exact, lower;
	enum alias_owner alias;

	if (bytes_equal_str(policy, "any") || bytes_equal_nocase(address, f->input.address) ||
	    bytes_equal_nocase(address, f->input.recipient))
		return false;
	plain = own_address_form(f->backend, unquoted_address(&f->scratch, address), may_have_inbox_at, f, &f->scratch);
	exact = inbox_of_address(f, plain, false);
	lower = inbox_of_address(f, plain, true);
	alias = own_address_alias(f->backend->cfg, f->user, plain, &f->scratch);
	if (alias != NOT_AN_ALIAS) {
		if (alias == ALIAS_OF_USER ||
		    own_address_is_shared(f->backend->cfg, f->user, plain, filter_find_acl, f, &f->scratch))
			return false;
	} else if (bytes_equal_str(policy, "own")) {
		if (bytes_equal(exact, f->decision.inbox) &&
		    bytes_equal_nocase(domain_of_address(address), domain_of_address(f->input.address)))
			return false;
	} else if (bytes_equal(exact, f->decision.inbox) ||
	           (!filter_may_exist(f, exact) &&
	            (bytes_equal(lower, f->decision.inbox) || !filter_may_exist(f, lower)))) {
		return false;
	}
	/* The script runs again when the directory has answered. */
	if (filter_wanted(f) != NULL)
		return true;
	if (is_listed_sender(f, address))
		return false;
	f->refused_sender = arena_copy(&f->arena, address);
	return true;
}
