/* permit.h - decides whether access that was once granted still holds (docs/internals/revocation.md). Any thread.
 *
 * A *permit* records who has logged in, with which credential and for whom, together with the facts on which that
 * rested. permit_judge() compares these facts with the present ones. A session keeps its permit in memory. A cookie,
 * token, subscription or feed stores its facts in a format of its own, from which each use builds a permit. */
#ifndef ROOST_TOKENS_PERMIT_H
#define ROOST_TOKENS_PERMIT_H

#include "account.h"
#include "credential.h"
#include "users.h"

/* The reason of a verdict on a disabled account. Callers recognize it by its address. */
extern const char permit_disabled_reason[];

enum permit_form {
	PERMIT_SESSION, /* a connection, a stream or a job */
	PERMIT_COOKIE,
	PERMIT_TOKEN,
	PERMIT_SUBSCRIPTION,
	PERMIT_FEED,
};

struct permit_party {
	const char *name;                    /* as in the INBOX's name */
	uint64_t mark;                       /* account_ending.h */
	char account[ACCOUNT_ID_LENGTH + 1]; /* empty: the account is found by NAME, if there is one */
	uint8_t roles;                       /* only of a session */
	uint32_t suspensions;                /* only of a session: domain_suspensions() */
};

struct permit {
	enum permit_form form;
	enum credential_kind kind;
	bool precedes_factor; /* it is that of a login form, which has yet to ask for the second factor */
	bool is_masked;       /* SECRET is a mask (ticket_key.h) */
	bool is_foreign;      /* another daemon has issued it, with another users_file and other lists of roles */
	bool sends_serial; /* hashes are encrypted, so its wire form has SERIAL, and its ticket has a blinded SECRET */
	bool is_blinded;   /* SECRET is from login_secret_blind() */
	/* The id of the token or factor, or the name of the application password. Never NULL. */
	const char *id;
	const char *login;          /* only of a session: the holder's name in users_file */
	uint64_t secret;            /* only of a session: identifies the stored password; 0 if Roost has none */
	uint64_t serial;            /* only of a session: replaces SECRET where the hash is encrypted; 0: not known */
	uint64_t issued_us;         /* only from a ticket: a time at which its password was still current */
	uint64_t ticket_us;         /* only of a session: when its first ticket was issued; 0 if it has none */
	uint64_t token_ends_s;      /* only for tickets: when the OAuth token expires; 0: never */
	uint64_t stored_ticket;     /* its id in ticket_store.h, or 0 */
	struct permit_party holder; /* who has logged in */
	struct permit_party user;   /* for whom; the name is NULL if that is the holder */
};

struct permit_context {
	struct registry_txn *registry;
	const struct config *config;
	struct users *users; /* only for sessions; may be NULL */
};

enum permit_state {
	PERMIT_VALID,
	PERMIT_UNKNOWN, /* the registry cannot answer now, which revokes nothing */
	PERMIT_PAUSED,  /* it is refused and its session ends, but nothing that is stored may be destroyed */
	PERMIT_REVOKED,
};

struct permit_verdict {
	enum permit_state state;
	const char *reason; /* a fixed text; NULL if it is valid */
};

/* The permit of a session that begins now. LOGIN has its kind, id and names. The caller frees the result. */
struct permit *permit_issue(const struct permit_context *c, const struct permit *login);
/* The caller frees the result. */
struct permit *permit_copy(const struct permit *p);
/* The form of a session's permit within a ticket. The caller frees the result, which is NULL if TEXT is malformed. */
void permit_write(const struct permit *p, struct buffer *to);
struct permit *permit_read(struct bytes text);
/* The `secret` of a login with the line of users_file for LOGIN. */
uint64_t permit_file_secret(struct users *users, struct bytes login);
/* Whether new tickets need `sends_serial`. */
bool permit_needs_serial(const struct permit_context *c);
/* Bind a party of a stored permit to the account ID, which may be empty. */
void permit_set_account(struct permit_party *party, struct bytes id);

/* The party that must be allowed to log in: the user if the holder is webmail, and otherwise the holder. An
 * administrator can act as a user who is not. */
const struct permit_party *permit_person(const struct config *config, const struct permit *p);
/* Whether the holder administers a domain, but not in this session, which an application password has opened under
 * `strict_logins`. The issuer decides that for all daemons. P may be NULL. */
bool permit_withholds_role(const struct permit *p);
/* A session whose user has got their first account is bound to it here. */
struct permit_verdict permit_judge(const struct permit_context *c, struct permit *p);
/* Whether it is paused or revoked. */
bool permit_is_refused(struct permit_verdict v);

/* In a daemon. If A belongs to LDAP or SQL, have its entry checked until UNTIL_S, for a cookie or a subscription. */
void permit_request_rechecks(struct registry_txn *t, const struct account *a, uint64_t until_s);

#endif
