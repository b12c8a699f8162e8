/* login_private.h - between a login and its service. */
#ifndef ROOST_LOGIN_LOGIN_PRIVATE_H
#define ROOST_LOGIN_LOGIN_PRIVATE_H

#include <stdatomic.h>

#include "conn_relay.h"
#include "groups.h"
#include "login.h"
#include "login_channel.h"
#include "login_oauth.h"
#include "login_workers.h"
#include "sasl.h"

/* Why an attempt was refused: a word in the log and a label of the metrics. */
enum login_reason {
	REASON_CREDENTIALS,   /* wrong name, password, or proof */
	REASON_TOKEN,         /* not one of the issuer's, or for another */
	REASON_EXPIRED,       /* a token that was, or is not yet, right */
	REASON_SCOPE,         /* a token that is not for this */
	REASON_AUTHORIZATION, /* right, but may not act as that, or has no business here */
	REASON_NETWORK,       /* the account may not log in from this address */
	REASON_MALFORMED,
	REASON_COUNT,
};

extern const char *const login_reasons[REASON_COUNT];

#define LOGIN_SOURCE_CLUSTER "cluster"
#define LOGIN_SOURCE_DEVICE "device"
#define LOGIN_SOURCE_FILE "file"

struct login_service {
	const struct config *config;
	struct users *users;
	bool is_for_people;                             /* if not, only users_file is used */
	const struct names_source *mailboxes;           /* NULL: there are none here */
	bool (*is_server)(void *arg, const char *name); /* may be NULL */
	void *servers_arg;
	struct groups *groups; /* NULL: there are none */
	struct throttle *throttle;
	struct shared_outcomes *outcomes; /* NULL: logins are not timed */
	struct guess_table *guesses;      /* NULL unless it is for people */
	struct guess_table *all_guesses;  /* from any address (login_guess.c) */
	bool offers_tokens;
	struct conn_tally *by_address, *by_user;
	atomic_uint_fast64_t user_logins; /* by users themselves, not by daemons or administrators */
	struct oauth *oauth;              /* NULL: no tokens */
	const char *saslauthd;            /* path; NULL: passwords are the users_file's */
	struct workers *workers;          /* NULL: nobody else is asked */
	struct workers *hashers;          /* for the passwords of administrators and daemons */
	struct workers *user_hashers;     /* for all other names; NULL unless it is for people */
	struct login_cache *cache;        /* NULL unless it is for people */
	uint8_t secret[32];               /* of this process, for what stands for what was tried */
	char *oauth_error;                /* owned; see sasl.h */
	atomic_uint max_failures;         /* these are of the configuration; SIGHUP sets them */
	atomic_uint_fast64_t timeout_ms;
	atomic_bool wants_certificates, name_is_email, logs_logins;
	atomic_uint_fast64_t accepted, refused[REASON_COUNT], turned_away, unavailable;
};

/* What came of asking. */
enum check_result {
	CHECK_RIGHT,
	CHECK_WRONG,
	CHECK_EXPIRED,
	CHECK_SCOPE,
	CHECK_UNAVAILABLE,
	CHECK_WAITS,
	CHECK_UNKNOWN, /* only from a source of passwords: it has no such user */
};

/* Whether what Q asks about is right, and whom a token names (NAME_R). CHECK_WAITS: L->check is set, and
 * login_checked() is called on the login's loop, unless login_check_drop() comes first. */
enum check_result login_check(struct login *l, const struct sasl_question *q, struct buffer *name_r, struct fault *why);
void login_checked(struct login *l, enum check_result result, struct bytes name, struct fault *why);
void login_check_drop(struct login *l);
/* As login_check() with the password HASH, which is not empty. */
enum check_result login_check_hash(struct login *l, const struct sasl_question *q, struct bytes hash,
                                   struct fault *why);
/* As login_check() for a name that no source knows: the check fails after the time of a real one. */
enum check_result login_check_unknown_user(struct login *l, const struct sasl_question *q, struct fault *why);
/* For a source that has returned CHECK_WAITS without setting L->check: ask all sources again. */
void login_check_again(struct login *l);
/* As `find_key` of struct sasl_options, for the login ARG. */
bool login_find_key(void *arg, struct bytes name, struct users_key *key_r);
/* Whether NAME is the account of an administrator, a daemon or another server. */
bool login_is_privileged(const struct login_service *s, struct bytes name);
/* The same, or one of `submitservers`. */
bool login_is_special(const struct login_service *s, struct bytes name);

/* login.c */
void login_wipe(struct buffer *b);
void login_end_attempt(struct login *l);
/* Pass RESULT to the session, unless it is LOGIN_WAITS. */
void login_report(struct login *l, enum login_result result);
/* Enter PHASE, and call FN with L after MS. */
void login_wait(struct login *l, enum login_phase phase, loop_fn *fn, uint64_t ms);
const char *login_mechanism_name(const struct login *l);
bool login_uses_token(const struct login *l);
/* Whether the attempt has the credentials that the connection has last proved. */
bool login_is_repeated(const struct login *l);

/* login_accept.c: the exchange has succeeded. */
enum login_result login_accept(struct login *l);

/* login_refuse.c. login_refuse() is login_note_failure(), unless that has been done, and then login_hold_back(). */
void login_note_failure(struct login *l, enum login_reason reason, const struct fault *why);
enum login_result login_hold_back(struct login *l);
enum login_result login_refuse(struct login *l, enum login_reason reason, const struct fault *why);
/* End the attempt and the connection without a check. LIMIT is "address" or "account". */
enum login_result login_turn_away(struct login *l, const char *limit);
enum login_result login_unavailable(struct login *l, const struct fault *why);

/* In a login process, `conn` is the frontend's connection, and this describes the client. */
struct login_client {
	struct conn_client at;
	uint64_t conn_id;
	uint64_t position; /* of the frontend's registry, at the latest step */
	bool ends_tls;
	const struct bytes *tls_facts; /* only during login_start() */
	bool has_used_ticket;
};

static inline const char *login_peer(const struct login *l)
{
	return l->relayed != NULL ? l->relayed->at.peer : conn_peer(l->conn);
}

static inline bool login_is_proxied(const struct login *l)
{
	return l->relayed != NULL ? l->relayed->at.is_proxied : conn_is_proxied(l->conn);
}

static inline uint64_t login_conn_id(const struct login *l)
{
	return l->relayed != NULL ? l->relayed->conn_id : conn_id(l->conn);
}

/* login_accept.c: the identity is proven and set. Apply the rules and limits of the session. */
enum login_result login_begin_session(struct login *l);

/* login_forward.c: pass a step of the attempt to the login process. */
enum login_result login_forward(struct login *l, struct login_message step);
/* The name that the login process has accepted, or nothing. */
struct bytes login_forward_name(const struct login *l);
/* The attempt is over. With IS_FINAL, no other will follow. */
void login_forward_end(struct login *l, bool is_final);

/* login_by_ticket.c */
bool login_has_ticket(const struct login *l, const struct sasl_question *q);
enum check_result login_check_ticket(struct login *l, const struct sasl_question *q, struct fault *why);
/* Whether AUTHCID, which is one of `frontend_accounts`, may log in here as AUTHZID. False with WHY. */
bool login_admit_frontend(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why);

#endif
