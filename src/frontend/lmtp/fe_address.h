/* fe_address.h - who gets the mail for an address: a mailbox, or the targets of an alias (docs/addresses.md). The order
 * is the user, the registry's aliases, LDAP or SQL, the alias domain, the postmaster, and the catch-all. On a loop's
 * thread. */
#ifndef ROOST_FRONTEND_LMTP_FE_ADDRESS_H
#define ROOST_FRONTEND_LMTP_FE_ADDRESS_H

#include "address.h"
#include "fe_lmtp.h"
#include "fe_pause.h"
#include "on_demand.h"
#include "sources.h"

enum fe_address_result {
	FE_ADDRESS_FOUND,
	FE_ADDRESS_UNKNOWN,  /* the mail bounces */
	FE_ADDRESS_DEFERRED, /* WHY is set */
	FE_ADDRESS_WAITS,    /* the asker's WAKE follows; then repeat the call */
};

/* Starts with FE, IS_DELIVERY and the asker's WAKE and ARG, and must not move. The results last until the next call. */
struct fe_lookup {
	struct frontend *fe;
	bool is_delivery; /* else an MTA only asks, and no account is created */
	struct source_asker asker;
	struct {
		const struct config *config;
		struct registry_txn *txn;
	} command; /* for fe_address_predict() */

	struct bytes address;           /* without ADDRESS_LOCAL_ONLY */
	struct bytes form;              /* ADDRESS with '+' before its detail (address_forms.h) */
	struct address_targets targets; /* an account's `value` may be its name */
	bool is_catch_all;              /* the targets get the mail, but the address is not theirs */
	bool is_passed_to_postmaster;   /* the address is an undefined abuse@ or root@ */
	bool is_local_only;
	bool has_alias;   /* one of the registry's aliases was followed */
	bool has_owner;   /* the address is that of the first target, a user who also forwards to the others */
	bool is_direct;   /* the address is that of the only target */
	bool is_disputed; /* the address is deferred only because another frontend might know it */
	struct fault why;

	/* Private. */
	struct arena arena;
	struct map visited;
	bool lacks_inbox;     /* the login process has named a recipient who is not in this copy of the list */
	struct fe_pause sync; /* waits for the directory */
	struct on_demand_wait fetch;
	struct timer *retry;
};

/* For a RCPT: call ADD with each mailbox, or with none unless the result is FE_ADDRESS_FOUND. ADD owns the recipient's
 * strings. A target of an alias that cannot receive mail now has its reply already. */
typedef void fe_recipient_fn(void *arg, const struct fe_recipient *r);
enum fe_address_result fe_address_route(struct fe_lookup *l, struct bytes address, fe_recipient_fn *add, void *arg);
/* Set the targets, whose mailboxes need not be ready. Unless IS_DELIVERY, a postmaster may have none. */
enum fe_address_result fe_address_resolve(struct fe_lookup *l, struct bytes address);
/* The same in a command, whose L has COMMAND instead of FE. It never waits. Each account counts as a mailbox, and LDAP
 * and SQL are not asked. *IS_OURS_R is the answer of fe_address_is_ours(). End with fe_lookup_forget(). */
enum fe_address_result fe_address_predict(struct fe_lookup *l, struct bytes address, bool *is_ours_r);
/* Set only FORM, for the ADDRESS of L. The result is not FE_ADDRESS_UNKNOWN. */
enum fe_address_result fe_address_find_form(struct fe_lookup *l);
/* Whether DOMAIN is the default domain, has a record, or is in LDAP or SQL. */
enum fe_address_result fe_address_domain(struct fe_lookup *l, struct bytes domain);
/* Whether ADDRESS is in such a domain, or a record names it with its domain. Otherwise it may be anybody's on the
 * Internet, even if a user or an alias has the same local part. */
enum fe_address_result fe_address_is_ours(struct fe_lookup *l, struct bytes address);
/* RESULT, or what replaces it if the lookup has missed something since MARK (on_demand.h). */
enum fe_address_result fe_lookup_check(struct fe_lookup *l, uint64_t mark, enum fe_address_result result);
/* Call this instead of returning an FE_ADDRESS_UNKNOWN that refuses mail. The lookup is repeated once after a barrier
 * (locations_sync()), because this host may have been cut off a moment ago, and the address created since. */
enum fe_address_result fe_lookup_confirm_unknown(struct fe_lookup *l);
/* Set WHY, which the sender may see, and return FE_ADDRESS_DEFERRED. */
enum fe_address_result fe_address_defer(struct fe_lookup *l, const char *why);
/* Free the results, but keep the answers of LDAP or SQL. */
void fe_lookup_forget(struct fe_lookup *l);
/* Free the results and cancel the wake. L can be used again. */
void fe_lookup_end(struct fe_lookup *l);

#endif
