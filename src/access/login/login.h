/* login.h - how a client of any protocol becomes somebody: SASL exchanges as lines of base64, names with passwords, who
 * has to be asked about them, and how failures are slowed down, counted and logged.
 *
 * IMAP (RFC 3501 section 6.2.2), POP3 (RFC 5034), LMTP (RFC 4954) and MUPDATE (RFC 3656 section 4.1) carry the same
 * exchange behind different words. Each function below gives its result at once, or LOGIN_WAITS: then it comes later by
 * the class's done(), from the loop, and the session reads nothing until then. What takes long is done elsewhere
 * (login_service.h), and a delay is a timer.
 *
 * A password may have to wait for its check (login_guess.h). A refusal is delayed, longer with each failure on the
 * connection. */
#ifndef ROOST_LOGIN_LOGIN_H
#define ROOST_LOGIN_LOGIN_H

#include "buffer.h"
#include "cause.h"
#include "conn.h"
#include "login_service.h"
#include "login_stay.h"
#include "login_throttle.h"
#include "on_demand.h"

/* Longest line of an exchange, bytes. */
#define LOGIN_LINE_MAX 16384

/* Who a client is. Zero: nobody yet. */
struct identity {
	char *user;              /* owned; the name it acts as; NULL: not authenticated */
	char *authcid;           /* owned; the name whose password was given */
	char *account;           /* owned; at a frontend, the id of USER's account at the login; NULL: none */
	bool is_admin;           /* USER administers the whole cluster (auth_is_admin()) */
	bool is_proxy;           /* AUTHCID is one of `proxyservers`: a frontend speaks for USER */
	bool is_restricted;      /* it is one of `frontend_accounts`, and has no ticket for this service */
	bool lacks_role;         /* USER does not administer their domain here (permit_withholds_role()) */
	bool suits_jmap;         /* the same credentials would open USER's JMAP session */
	struct permit *permit;   /* owned; NULL between daemons, and after login_on_revoked() */
	struct login_stay *stay; /* owned; may be NULL */
};
void identity_fini(struct identity *id);

#define LOGIN_TOO_MANY_TEXT "this user has too many connections (max_connections_per_user)"

enum login_result {
	LOGIN_CONTINUE,    /* send login_challenge(), read a line, login_line() */
	LOGIN_OK,          /* the identity is set */
	LOGIN_REFUSED,     /* wrong, or may not act as whom it wants; it is logged */
	LOGIN_UNAVAILABLE, /* nobody could say, or too many attempts wait: it may be tried again */
	LOGIN_TOO_MANY,    /* the user is at max_connections_per_user; only where the class has mailboxes */
	LOGIN_MALFORMED,   /* not base64 */
	LOGIN_ABORTED,     /* the client sent "*" */
	LOGIN_UNKNOWN,     /* no such mechanism, or not offered on this connection */
	LOGIN_NEEDS_TLS,   /* offered, or allowed to a daemon, under TLS only */
	LOGIN_WAITS,       /* done() tells */
};

/* Which clients of a port are daemons of the murder. Between hosts they have to use TLS (auth_may_link()). */
enum login_daemons { LOGIN_NO_DAEMONS, LOGIN_DAEMONS_ARE_PROXIES, LOGIN_DAEMONS_ARE_ALL };

/* Whom a port serves, which decides about privileged accounts (login_origin.h). */
enum login_audience { LOGIN_FOR_ALL, LOGIN_FOR_CONSOLE, LOGIN_FOR_ACCOUNT_PAGE, LOGIN_FOR_INBOX_OWNERS };

/* What the sessions of one protocol have in common. */
struct login_class {
	const char *protocol; /* as services are called: "imap", "pop", "lmtp", "mupdate" */
	/* The result, after LOGIN_WAITS; not if login_fini() comes first. */
	void (*done)(void *arg, enum login_result result);
	/* The key with the seconds that a client has to log in, and a function that ends the session after them. */
	const char *timeout_key;
	void (*timed_out)(void *arg);
	bool is_for_delivery; /* the deadline ends only for accounts that may deliver; local clients have none */
	/* Whether the identity, which is set, is one for this protocol. NULL: any. False with WHY: it is refused. */
	bool (*may)(void *arg, struct fault *why);
	/* Whether the mailboxes of these unproven names have to be read from the disk first. If so, the owner calls
	 * login_resume() later. May be NULL. */
	bool (*must_wait)(void *arg, struct bytes authcid, struct bytes authzid);
	bool takes_any_authzid; /* what it means is the session's business */
	bool takes_tokens;      /* people come here; no token is taken for a daemon */
	bool has_mailboxes;     /* whoever logs in has mailboxes of his own: his name has to be good for them */
	bool asks_for_factor;   /* the session checks the second factor after the password (login_factor.h) */
	bool has_success_data;  /* the mechanism's last message goes with the OK (RFC 4422 section 3.6) */
	enum login_daemons daemons;
	enum login_audience audience;
};

enum login_phase { LOGIN_IDLE, LOGIN_HELD, LOGIN_EXCHANGE, LOGIN_CHECKING, LOGIN_LOOKING_UP, LOGIN_PENALTY };

#define LOGIN_APP_NAME_MAX 64
#define LOGIN_FACTOR_ID_SIZE 33
#define LOGIN_DEVICE_ID_SIZE 33

/* Where an attempt's password is checked. */
struct login_proof {
	const char *source;                         /* fixed text; NULL: no password is used */
	uint64_t credential;                        /* identifies the account and its hash in the cluster; else 0 */
	char app_password[LOGIN_APP_NAME_MAX + 1];  /* the name of the application password that was sent */
	bool excludes_jmap;                         /* that application password is not valid for JMAP */
	char factor[LOGIN_FACTOR_ID_SIZE];          /* the second factor that webmail's ticket proves, or empty */
	char device_password[LOGIN_DEVICE_ID_SIZE]; /* the id of the device's password that is checked, or empty */
	bool is_ticket;
	bool withholds_role;     /* as the ticket's permit does */
	bool only_creates_inbox; /* the ticket is for calls, and the session is for XAUTOCREATE */
	bool is_undecided;       /* SCRAM: it is not known whether the user exists */
};

/* Embedded in a session. Its fields are login.c's. */
struct login {
	const struct login_class *class;
	void *arg;
	struct login_service *service;
	struct conn *conn;         /* lent */
	struct identity *identity; /* the session's, set with LOGIN_OK */
	enum login_phase phase;
	struct sasl_server *sasl;
	bool is_bare;             /* a name with a password, no mechanism */
	bool has_spoken_last;     /* the server's last words are out, the client has to answer with an empty line */
	struct buffer challenge;  /* base64 */
	struct buffer success;    /* base64; it outlives the attempt */
	struct buffer *tls_facts; /* owned; by enum login_tls_fact, during an exchange */
	struct login_forward *forward; /* owned; NULL unless a login process is asked */
	struct login_client *relayed;  /* borrowed; in a login process, the frontend's client */
	uint64_t ticket;        /* holds the ticket of the login in force (ticket_store.h); sessions may read it */
	struct buffer response; /* while HELD; wiped */
	bool has_response;
	bool waits_for_owner; /* HELD by must_wait() */
	bool is_from_webmail; /* the session sets it when one of `trusted_proxies` names its client */
	struct timer *timer;
	uint64_t groups_until_ms;          /* while LOOKING_UP the user's groups, who is in otherwise */
	struct login_canonical *canonical; /* owned; NULL unless this attempt has looked a name up in LDAP */
	struct login_check *check;         /* while CHECKING; the service's, which is told if we go */
	struct login_source *external;     /* owned; NULL unless this attempt has asked `account_source` */
	struct fault *sign_on_problem;     /* lent; NULL unless this attempt is by login_sign_on() */
	struct on_demand_wait fetch;
	struct login_proof proof;
	uint64_t file_secret;       /* permit_file_secret() when the password was looked up */
	int64_t token_ends_s;       /* of an OAuth token that is right, as from oauth_check() */
	struct permit_watch *watch; /* owned; of the login in force */
	void (*revoked)(void *arg, const char *reason);
	void *revoked_arg;
	struct registry_txn *registry; /* owned; while a check and its verdict share their reads */
	struct throttle_address address;
	struct login_turn *turn;   /* owned; while a password waits for its check, or is being checked */
	struct timed_login *timed; /* owned; during an attempt at a frontend */
	uint64_t what;             /* stands for what is tried */
	bool is_counted;           /* it has failed already */
	unsigned failures;         /* on this connection */
	enum cause cause;          /* of the last LOGIN_UNAVAILABLE or LOGIN_TOO_MANY */
	bool is_spent;
	bool is_no_device; /* this attempt's password is not that of the device with its name */
	bool is_guess, is_counted_guess;
	bool has_passed_ceiling, counts_for_ceiling; /* login_guess.c */
	uint64_t given, accepted; /* login_password_of_request(): keyed hashes of credentials; 0: none */
	struct timer *deadline;   /* login_limits.c; NULL: none is running */
	bool is_overdue;
};

/* Zero-initialised before; IDENTITY is the session's. CLASS lives for ever. */
void login_init(struct login *l, const struct login_class *class, struct login_service *service, struct conn *conn,
                struct identity *identity, void *arg);
/* Call FN, which must end the session, if a login on this connection is revoked later (permit_watch.h). */
void login_on_revoked(struct login *l, void (*fn)(void *arg, const char *reason), void *arg);
/* The connection is gone, or nobody wants to know any more. */
void login_fini(struct login *l);
/* The session has dropped its identity and awaits a login again, with a new deadline unless one is running. */
void login_logged_out(struct login *l);

/* Append the mechanisms that are offered now, separated by blanks. */
void login_mechanisms(const struct login *l, struct buffer *to);
/* Whether a bare name and password are taken on this connection. */
bool login_takes_passwords(const struct login *l);

/* Begin with MECHANISM. INITIAL is the base64 initial response ("=" or nothing: an empty one), used if HAS_INITIAL. The
 * exchange is over unless LOGIN_CONTINUE or LOGIN_WAITS. */
enum login_result login_start(struct login *l, struct bytes mechanism, bool has_initial, struct bytes initial);
/* LINE is the client's answer without its line end. */
enum login_result login_line(struct login *l, struct bytes line);
/* A bare name and its password. */
enum login_result login_password(struct login *l, struct bytes name, struct bytes password);
/* The same where every request carries the password. It is checked each time, but the credentials that were last
 * accepted on this connection are neither throttled nor logged and counted again. */
enum login_result login_password_of_request(struct login *l, struct bytes name, struct bytes password);
/* The same for an OAuth token. It continues as an exchange of OAUTHBEARER. */
enum login_result login_token_of_request(struct login *l, struct bytes token);
/* For a connection that carries several protocols; between attempts. */
void login_set_class(struct login *l, const struct login_class *class);
/* With LOGIN_CONTINUE: base64 for the client, lent until the next call. */
struct bytes login_challenge(const struct login *l);
/* After LOGIN_OK: base64 that goes with the OK, or nothing. The caller owns it, and gets it once. */
struct buffer login_take_success_data(struct login *l);
/* Whether the client has failed too often: the session ends once it has its answer. */
bool login_is_spent(const struct login *l);
/* Continue an attempt that must_wait() has held. False: there is none. */
bool login_resume(struct login *l);

#endif
