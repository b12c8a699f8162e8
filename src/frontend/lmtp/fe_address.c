/* fe_address.c - a lookup that has to wait for LDAP or SQL starts from the beginning when the answer has arrived. */
#include "fe_address.h"

#include "address_forms.h"
#include "alias_edit.h"
#include "lookup_rules.h"
#include "naming.h"
#include "registry.h"
#include "user_name.h"

#define MAX_SOURCE_TARGETS 250 /* addresses of one lookup that LDAP or SQL is asked for */

static const struct config *config_of_lookup(const struct fe_lookup *l)
{
	return l->fe != NULL ? l->fe->config : l->command.config;
}

/* A command knows only the users who have an account. */
static enum source_result ask_for_lookup(struct fe_lookup *l, enum source_question question, struct bytes name,
                                         struct source_answer *answer_r)
{
	if (l->fe == NULL)
		return SOURCE_NOT_FOUND;
	return sources_ask(&l->asker, question, name, answer_r, &l->why);
}

enum fe_address_result fe_address_defer(struct fe_lookup *l, const char *why)
{
	(void)fault_set(&l->why, FAULT_TRANSIENT, "%s", why);
	return FE_ADDRESS_DEFERRED;
}

/* A record that is missing or unreadable proves nothing. */
static enum fe_address_result unknown_if_certain(struct fe_lookup *l, struct registry_txn *t)
{
	if (registry_certainty(t, REGISTRY_TO_REFUSE, false) == NOT_KNOWN_YET)
		return fe_address_defer(l, "the addresses are not known here yet, try again later");
	return FE_ADDRESS_UNKNOWN;
}

/* Another frontend may know the address, so it must neither bounce nor go to a catch-all. */
static enum fe_address_result unknown_if_agreed(struct fe_lookup *l, struct registry_txn *t,
                                                enum lookup_subject subject)
{
	if (l->fe == NULL || !lookup_rules_differ(l->fe->role, t, subject))
		return FE_ADDRESS_UNKNOWN;
	l->is_disputed = true;
	if (subject == LOOKUP_BEFORE_REFUSAL && !lookup_rules_differ(l->fe->role, t, LOOKUP_OF_USERS))
		return fe_address_defer(l, "a frontend of an earlier release may know this address, try again later");
	return fe_address_defer(l, "the frontends disagree on how they find users; see roost status");
}

/* The source's own message may name hosts and queries, so it is not passed on to the sender. */
static enum fe_address_result result_of_source(struct fe_lookup *l, enum source_result result)
{
	if (result == SOURCE_UNAVAILABLE)
		return fe_address_defer(
			l, l->why.kind == FAULT_OPERATOR
				   ? "the recipient's name is in conflict with another account, try again later"
				   : "the recipient cannot be looked up now, try again later");
	return result == SOURCE_WAITS   ? FE_ADDRESS_WAITS
	       : result == SOURCE_FOUND ? FE_ADDRESS_FOUND
	                                : FE_ADDRESS_UNKNOWN;
}

/* After the loss of all disks, the registry is empty until a restored master has offered its records, which it does
 * before it reports its mailboxes. A server that is awaited after that must not delay mail to other sites. */
static bool awaits_restore(struct fe_lookup *l, struct registry_txn *t)
{
	struct locations *p;

	if (l->fe == NULL)
		return false;
	p = l->fe->locations;
	return (locations_has_awaited(p) && !accounts_are_kept(t)) ||
	       (!locations_is_complete(p) && locations_count(p) == 0);
}

static enum fe_address_result find_domain(struct fe_lookup *l, struct registry_txn *t, struct bytes domain)
{
	struct source_answer answer;
	enum fe_address_result result;

	if (address_domain_is_ours(t, config_of_lookup(l), domain))
		return FE_ADDRESS_FOUND;
	/* The site's default domain needs no record. */
	if (domain.n > 0 && bytes_equal_nocase(domain, json_get_bytes(naming_of_site(t), "defaultdomain")))
		return fe_address_defer(l, NAMING_DEFERRAL_TEXT);
	result = result_of_source(l, ask_for_lookup(l, SOURCE_DOMAIN, domain, &answer));
	if (result == FE_ADDRESS_UNKNOWN)
		result = unknown_if_agreed(l, t, LOOKUP_OF_DOMAINS);
	if (result != FE_ADDRESS_UNKNOWN)
		return result;
	return awaits_restore(l, t) ? fe_address_defer(l, "the domains are not known here yet, try again later")
	                            : unknown_if_certain(l, t);
}

static enum fe_address_result find_ours(struct fe_lookup *l, struct registry_txn *t, struct bytes address)
{
	const struct bytes key = address_key(config_of_lookup(l), address, &l->arena);
	struct account user;

	if (alias_find(t, key).n == key.n || alias_find_catch_all(t, key).n > 0 ||
	    (user_names_have_domains(config_of_lookup(l)) && address_account(t, config_of_lookup(l), address, &user)))
		return FE_ADDRESS_FOUND;
	return find_domain(l, t, address_split(key).domain);
}

static void add_user(struct fe_lookup *l, const char *name)
{
	address_targets_add(&l->targets, (struct address_target){ TARGET_ACCOUNT, name, name });
}

/* ADDRESS leads to a mailbox without any alias. */
static void add_mailbox_of(struct fe_lookup *l, struct bytes address)
{
	const struct config *config = config_of_lookup(l);
	struct buffer user = { 0 }, folder = { 0 };

	names_recipient(config, l->fe != NULL ? &l->fe->mailbox_names : NULL, address, false, &user, &folder);
	if (user.n > 0)
		add_user(l, arena_str(&l->arena, buffer_bytes(&user)));
	else if (folder.n > 0)
		address_targets_add(&l->targets,
		                    (struct address_target){ TARGET_FOLDER, arena_str(&l->arena, buffer_bytes(&folder)),
		                                             "" });
	buffer_fini(&user);
	buffer_fini(&folder);
}

static enum locations_result place_of_address(struct fe_lookup *l, struct bytes address)
{
	struct fe_recipient r = { 0 };
	enum locations_result place;
	struct account user;

	if (l->fe == NULL)
		return address_account(l->command.txn, l->command.config, address, &user) ? LOCATIONS_FOUND
		                                                                          : LOCATIONS_NONE;
	place = fe_lmtp_route(l->fe, address, &r);
	fe_recipient_fini(&r);
	return place;
}

static enum source_question question_of_lookup(const struct fe_lookup *l)
{
	return l->is_delivery ? SOURCE_RECIPIENT : SOURCE_ADDRESS;
}

/* Whether a mailbox, LDAP or SQL has the name of ADDRESS. A disabled entry counts. */
static enum fe_address_result find_unregistered_name(struct fe_lookup *l, struct bytes address)
{
	const struct bytes key = address_key(config_of_lookup(l), address, &l->arena);
	const enum locations_result place = place_of_address(l, address);
	struct source_answer answer;
	enum source_result found;

	if (place == LOCATIONS_UNKNOWN)
		return fe_address_defer(l, "that mailbox is not known now, try again later");
	if (place != LOCATIONS_NONE)
		return FE_ADDRESS_FOUND;
	found = ask_for_lookup(l, question_of_lookup(l), key, &answer);
	return found == SOURCE_REFUSED ? FE_ADDRESS_FOUND : result_of_source(l, found);
}

static enum fe_address_result find_name_of_form(struct fe_lookup *l, struct registry_txn *t, struct bytes form)
{
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct bytes spellings[ADDRESS_MAX_SPELLINGS];
	size_t count;

	if (address_name_is_taken(t, config_of_lookup(l), form))
		return FE_ADDRESS_FOUND;
	count = address_spellings(t, config_of_lookup(l), form, &l->arena, spellings);
	for (size_t i = 0; i < count && result == FE_ADDRESS_UNKNOWN; i++)
		result = find_unregistered_name(l, spellings[i]);
	return result;
}

/* Set *FORM_R to the form of ADDRESS with the longest name that exists, or else to ADDRESS. */
static enum fe_address_result find_form(struct fe_lookup *l, struct registry_txn *t, struct bytes address,
                                        struct bytes *form_r)
{
	const struct subaddress_forms forms = address_forms(config_of_lookup(l), address, &l->arena);

	*form_r = address;
	if (forms.count == 1)
		return FE_ADDRESS_FOUND;
	for (size_t i = 0; i < forms.count; i++) {
		const enum fe_address_result result = find_name_of_form(l, t, forms.at[i]);

		if (result == FE_ADDRESS_FOUND)
			*form_r = forms.at[i];
		if (result != FE_ADDRESS_UNKNOWN)
			return result;
	}
	return FE_ADDRESS_FOUND;
}

/* A shorter name gets the mail only if the longer ones are as certainly unknown as an address that is refused. */
static enum fe_address_result find_certain_form(struct fe_lookup *l, struct registry_txn *t, struct bytes address,
                                                struct bytes *form_r)
{
	enum fe_address_result result = find_form(l, t, address, form_r);

	if (result != FE_ADDRESS_FOUND || bytes_equal(*form_r, address))
		return result;
	result = unknown_if_certain(l, t);
	if (result == FE_ADDRESS_UNKNOWN)
		result = unknown_if_agreed(l, t, LOOKUP_OF_USERS);
	if (result == FE_ADDRESS_UNKNOWN)
		result = fe_lookup_confirm_unknown(l);
	return result == FE_ADDRESS_UNKNOWN ? FE_ADDRESS_FOUND : result;
}

static enum fe_address_result resolve_address(struct fe_lookup *l, struct registry_txn *t, struct bytes address,
                                              unsigned depth);

/* A target of the source's entry for KEY. One that does not exist is left out, like a deleted account. */
static enum fe_address_result follow_source_target(struct fe_lookup *l, struct registry_txn *t, struct bytes key,
                                                   const char *target, unsigned depth)
{
	const struct bytes domain = address_split(bytes_of(target)).domain;
	enum fe_address_result result = FE_ADDRESS_FOUND;
	struct bytes form;

	if (domain.n > 0 && !bytes_equal_nocase(domain, address_split(key).domain))
		result = find_ours(l, t, bytes_of(target));
	if (result == FE_ADDRESS_FOUND)
		result = find_certain_form(l, t, bytes_of(target), &form);
	if (result == FE_ADDRESS_FOUND)
		result = resolve_address(l, t, form, depth + 1);
	else if (result == FE_ADDRESS_UNKNOWN && !alias_check_forward(bytes_of(target), NULL))
		return fe_address_defer(l, "the user database has an invalid target for this address");
	else if (result == FE_ADDRESS_UNKNOWN)
		address_targets_add(&l->targets, (struct address_target){ TARGET_FORWARD, target, "" });
	return result == FE_ADDRESS_UNKNOWN ? FE_ADDRESS_FOUND : result;
}

/* *IS_REFUSED_R: the result is FE_ADDRESS_UNKNOWN, and no other rule may find the address. */
static enum fe_address_result ask_source(struct fe_lookup *l, struct registry_txn *t, struct bytes key, unsigned depth,
                                         bool *is_refused_r)
{
	struct source_answer answer;
	const enum source_result found = ask_for_lookup(l, question_of_lookup(l), key, &answer);
	enum fe_address_result result = result_of_source(l, found);

	*is_refused_r = found == SOURCE_REFUSED;
	if (result == FE_ADDRESS_FOUND && answer.user[0] != '\0') {
		l->has_owner = l->has_owner || depth == 1;
		l->lacks_inbox = l->lacks_inbox || answer.lacks_inbox;
		add_user(l, answer.user);
	}
	for (size_t i = 0; result == FE_ADDRESS_FOUND && i < answer.target_count; i++)
		result = follow_source_target(l, t, key, answer.targets[i], depth);
	return result;
}

static enum fe_address_result expand_alias(struct fe_lookup *l, struct registry_txn *t, struct bytes name)
{
	l->has_alias = true;
	if (!alias_expand(t, name, &l->targets, &l->why))
		return FE_ADDRESS_DEFERRED;
	return l->targets.count > 0 || l->targets.discards ? FE_ADDRESS_FOUND : FE_ADDRESS_UNKNOWN;
}

static enum fe_address_result find_catch_all(struct fe_lookup *l, struct registry_txn *t, struct bytes key,
                                             unsigned depth)
{
	const struct bytes name = bytes_from(key, bytes_rfind(key, '@'));
	bool is_refused;

	if (unknown_if_agreed(l, t, LOOKUP_OF_USERS) == FE_ADDRESS_DEFERRED)
		return FE_ADDRESS_DEFERRED;
	if (name.n == 0 || name.n == key.n)
		return FE_ADDRESS_UNKNOWN;
	l->is_catch_all = true;
	return alias_find_catch_all(t, key).n > 0 ? expand_alias(l, t, name)
	                                          : ask_source(l, t, name, depth, &is_refused);
}

/* RFC 5321 section 4.5.1 requires this address in every domain. */
static enum fe_address_result find_postmaster(struct fe_lookup *l, struct registry_txn *t, struct bytes key,
                                              unsigned depth)
{
	const struct bytes domain = address_split(key).domain;
	enum fe_address_result result;

	if (!address_postmasters(t, domain, &l->targets, &l->why))
		return FE_ADDRESS_DEFERRED;
	if (l->targets.count > 0)
		return FE_ADDRESS_FOUND;
	if (l->is_passed_to_postmaster)
		return FE_ADDRESS_UNKNOWN;
	if ((result = find_catch_all(l, t, key, depth)) != FE_ADDRESS_UNKNOWN || !address_has_domain_records(t))
		return result;
	if (domain.n > 0 && (result = find_domain(l, t, domain)) != FE_ADDRESS_FOUND)
		return result;
	return l->is_delivery
	               ? fe_address_defer(l, "nobody receives this mail yet; see `roost alias add postmaster USER`")
	               : FE_ADDRESS_FOUND;
}

/* For abuse@, which RFC 2142 asks for, and root@, to which the programs of a host write. A catch-all keeps their
 * mail, and without any recipient they are unknown, so that the MTA does not accept what it would bounce later. */
static enum fe_address_result pass_to_postmaster(struct fe_lookup *l, struct registry_txn *t, struct bytes key,
                                                 unsigned depth)
{
	const struct bytes suffix = bytes_from(key, bytes_rfind(key, '@'));
	const enum fe_address_result result = find_catch_all(l, t, key, depth);

	if (result != FE_ADDRESS_UNKNOWN || depth > 1)
		return result;
	l->is_catch_all = l->is_passed_to_postmaster = true;
	return resolve_address(l, t, bytes_of(arena_printf(&l->arena, "postmaster%.*s", BYTES_FMT(suffix))), depth + 1);
}

/* Neither an alias nor the source has the address. PLACE is the result of its route. ACCOUNT may be NULL. */
static enum fe_address_result resolve_without_alias(struct fe_lookup *l, struct registry_txn *t, struct bytes address,
                                                    enum locations_result place, const struct account *account,
                                                    unsigned depth)
{
	const struct bytes key = address_key(config_of_lookup(l), address, &l->arena);
	struct bytes real;

	if (place == LOCATIONS_FOUND || (account != NULL && account->state != ACCOUNT_EMPTY)) {
		l->is_direct = depth == 1;
		add_mailbox_of(l, address);
		return FE_ADDRESS_FOUND;
	}
	if (place == LOCATIONS_FAILED)
		return fe_address_defer(l, "the mailbox is not ready, try again later");
	real = address_follow_domain(t, config_of_lookup(l), address, &l->arena);
	/* Postfix folds the case beyond ASCII when it decides whether to accept a recipient, but not afterwards. */
	if (bytes_equal(real, address) && place == LOCATIONS_NONE && account == NULL)
		real = address_fold_case(address, &l->arena);
	if (!bytes_equal(real, address)) {
		const enum fe_address_result result = resolve_address(l, t, real, depth);

		l->is_direct = false; /* backends know neither rule */
		return result;
	}
	if (place == LOCATIONS_UNKNOWN)
		return fe_address_defer(l, "that mailbox is not known now, try again later");
	if (account != NULL)
		return unknown_if_agreed(l, t, LOOKUP_OF_USERS);
	if (bytes_equal_str(address_split(key).local, "abuse") || bytes_equal_str(address_split(key).local, "root"))
		return pass_to_postmaster(l, t, key, depth);
	return bytes_equal_str(address_split(key).local, "postmaster") ? find_postmaster(l, t, key, depth)
	                                                               : find_catch_all(l, t, key, depth);
}

/* False: it was visited before. The addresses of shared folders differ only in their details. */
static bool visit_address(struct fe_lookup *l, struct bytes key, struct bytes address)
{
	const char *name = arena_printf(&l->arena, "%.*s%.*s", BYTES_FMT(key),
	                                BYTES_FMT(address_split(address).detail));

	return map_put(&l->visited, bytes_of(name), l) == NULL;
}

static enum fe_address_result resolve_address(struct fe_lookup *l, struct registry_txn *t, struct bytes address,
                                              unsigned depth)
{
	const struct bytes key = address_key(config_of_lookup(l), address, &l->arena);
	const enum locations_result place = place_of_address(l, address);
	enum fe_address_result result;
	struct account account;
	bool has_account = false, is_refused = false;

	if (!visit_address(l, key, address))
		return FE_ADDRESS_FOUND;
	if (depth > ADDRESS_MAX_DEPTH || l->visited.n > MAX_SOURCE_TARGETS || l->targets.count > ADDRESS_MAX_TARGETS)
		return fe_address_defer(l, "the alias has too many targets or levels");
	if (place != LOCATIONS_FOUND) {
		const struct bytes alias = alias_find(t, key);

		has_account = address_account(t, config_of_lookup(l), address, &account);
		if (!has_account && unknown_if_certain(l, t) == FE_ADDRESS_DEFERRED)
			return FE_ADDRESS_DEFERRED;
		if (!has_account && place != LOCATIONS_FAILED && alias.n > 0 &&
		    (result = expand_alias(l, t, alias)) != FE_ADDRESS_UNKNOWN)
			return result;
	}
	if (address_split(key).local.n > 0 &&
	    ((result = ask_source(l, t, key, depth, &is_refused)) != FE_ADDRESS_UNKNOWN || is_refused))
		return result;
	return resolve_without_alias(l, t, address, place, has_account ? &account : NULL, depth);
}

void fe_lookup_forget(struct fe_lookup *l)
{
	map_fini(&l->visited);
	arena_fini(&l->arena);
	l->targets = (struct address_targets){ .arena = &l->arena };
	l->is_catch_all = l->is_local_only = l->is_direct = l->has_owner = l->has_alias = false;
	l->is_passed_to_postmaster = l->lacks_inbox = l->is_disputed = false;
}

/* ADDRESS without ADDRESS_LOCAL_ONLY. */
static struct bytes unmarked_address(struct fe_lookup *l, struct bytes address)
{
	const struct bytes mark = BYTES_LIT(ADDRESS_LOCAL_ONLY),
			   local = bytes_sub(address, 0, bytes_rfind(address, '@'));

	l->is_local_only = local.n > mark.n && bytes_equal_nocase(bytes_from(local, local.n - mark.n), mark);
	if (!l->is_local_only)
		return address;
	return bytes_of(arena_printf(&l->arena, "%.*s%.*s", BYTES_FMT(bytes_sub(local, 0, local.n - mark.n)),
	                             BYTES_FMT(bytes_from(address, local.n))));
}

static enum fe_address_result await_lookup_barrier(struct fe_lookup *l)
{
	if (!l->sync.is_pending) {
		l->sync = (struct fe_pause){ .fe = l->fe, .fn = l->asker.wake, .arg = l->asker.arg };
		fe_pause_to_sync(&l->sync);
	}
	return FE_ADDRESS_WAITS;
}

enum fe_address_result fe_lookup_confirm_unknown(struct fe_lookup *l)
{
	if (l->fe == NULL || !locations_is_complete(l->fe->locations))
		return FE_ADDRESS_UNKNOWN;
	/* The directory may serve its list but not its registry. */
	if (!registry_suits(REGISTRY_TO_DESTROY))
		on_demand_count_miss();
	return l->sync.has_passed_barrier ? FE_ADDRESS_UNKNOWN : await_lookup_barrier(l);
}

/* The login process answers from its own copies. It is ahead if it has just created the INBOX, and may be behind after
 * a rename. In neither case may the recipient be refused, or left out of an alias. */
static enum fe_address_result await_promised_inboxes(struct fe_lookup *l)
{
	return l->sync.has_passed_barrier ? fe_address_defer(l, "the mailbox is not ready, try again later")
	                                  : await_lookup_barrier(l);
}

static enum fe_address_result resolve_in_any_form(struct fe_lookup *l, struct registry_txn *t, struct bytes address)
{
	enum fe_address_result result;

	fe_lookup_forget(l);
	l->address = unmarked_address(l, address);
	result = find_certain_form(l, t, l->address, &l->form);
	if (result == FE_ADDRESS_FOUND)
		result = resolve_address(l, t, l->form, 1);
	if (!bytes_equal(l->form, l->address))
		l->is_direct = false; /* backends know only '+' */
	return result;
}

enum fe_address_result fe_address_predict(struct fe_lookup *l, struct bytes address, bool *is_ours_r)
{
	const enum fe_address_result result = find_ours(l, l->command.txn, address);

	*is_ours_r = result != FE_ADDRESS_UNKNOWN;
	return result == FE_ADDRESS_DEFERRED ? result : resolve_in_any_form(l, l->command.txn, address);
}

enum fe_address_result fe_address_resolve(struct fe_lookup *l, struct bytes address)
{
	struct registry_txn *t;
	enum fe_address_result result;

	if (!frontend_allows(l->fe, GATE_CLIENTS))
		return fe_address_defer(l, "the mailbox list is not there yet");
	if (naming_misreads(config_of_lookup(l), address))
		return fe_address_defer(l, NAMING_DEFERRAL_TEXT);
	t = registry_read();
	result = resolve_in_any_form(l, t, address);
	if (result == FE_ADDRESS_UNKNOWN)
		result = unknown_if_agreed(l, t, LOOKUP_BEFORE_REFUSAL);
	if (result != FE_ADDRESS_WAITS && registry_has_failed(t, NULL))
		result = unknown_if_certain(l, t);
	registry_end(&t);
	if (result == FE_ADDRESS_FOUND && l->lacks_inbox)
		return await_promised_inboxes(l);
	return result == FE_ADDRESS_UNKNOWN ? fe_lookup_confirm_unknown(l) : result;
}

enum fe_address_result fe_address_find_form(struct fe_lookup *l)
{
	struct registry_txn *t = registry_read();
	const enum fe_address_result result = find_form(l, t, l->address, &l->form);

	registry_end(&t);
	return result;
}

enum fe_address_result fe_address_domain(struct fe_lookup *l, struct bytes domain)
{
	struct registry_txn *t = registry_read();
	const enum fe_address_result result = find_domain(l, t, domain);

	registry_end(&t);
	return result;
}

enum fe_address_result fe_address_is_ours(struct fe_lookup *l, struct bytes address)
{
	struct registry_txn *t = registry_read();
	const enum fe_address_result result = find_ours(l, t, unmarked_address(l, address));

	registry_end(&t);
	return result;
}

enum fe_address_result fe_lookup_check(struct fe_lookup *l, uint64_t mark, enum fe_address_result result)
{
	timer_free(&l->retry);
	if (result == FE_ADDRESS_WAITS)
		return result;
	switch (on_demand_check(&l->fetch, mark)) {
	case ON_DEMAND_COMPLETE:
		return result;
	case ON_DEMAND_LATE:
		return fe_address_defer(l, ON_DEMAND_LATE_TEXT);
	case ON_DEMAND_RETRY:
		break;
	}
	l->retry = timer_new(loop_current(), l->asker.wake, l->asker.arg);
	timer_start(l->retry, l->fetch.delay_ms, 0);
	return FE_ADDRESS_WAITS;
}

void fe_lookup_end(struct fe_lookup *l)
{
	fe_pause_cancel(&l->sync);
	timer_free(&l->retry);
	l->fetch = (struct on_demand_wait){ 0 };
	sources_end(&l->asker);
	fe_lookup_forget(l);
}
