/* role.h - what the roles (mupdate, backend, frontend) do alike: open the users, certificates, listeners and admin port
 * that the configuration names, take the file in again on SIGHUP, and stop on SIGTERM or SIGINT in the reverse order.
 *
 * A role is a struct role_class: the keys that it needs, a table of the services that it offers with who accepts their
 * connections, and functions for what it alone does. */
#ifndef ROOST_ROLE_H
#define ROOST_ROLE_H

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "admin.h"
#include "config.h"
#include "listener.h"
#include "login_service.h"
#include "roster.h"
#include "services.h"
#include "tls.h"
#include "traffic.h"
#include "users.h"

struct registry_txn;
struct role;

/* A service is offered where the configuration has its key. */
struct role_service {
	const char *key;               /* such as "imap_listen" */
	bool is_tls;                   /* from the first byte: it needs a certificate */
	bool may_be_tls;               /* the client's first byte decides, if there is a certificate */
	bool is_http;                  /* TLS offers HTTP/2 */
	bool is_local;                 /* the key names a UNIX socket */
	listener_fn *accept;           /* called with the role's ARG */
	const char *too_many;          /* what a connection over max_connections is told */
	bool is_for_users;             /* mail clients connect here, so max_connections_per_address applies */
	const char *login_timeout_key; /* bounds the PROXY header and the TLS handshake; NULL: it has neither */
};

/* The members of a role_service that depend on its protocol alone. */
#define IMAP_SERVICE \
	.too_many = "* BYE [UNAVAILABLE] too many connections, try later\r\n", .is_for_users = true, \
	.login_timeout_key = "imap_login_timeout_s"
#define POP3_SERVICE \
	.too_many = "-ERR [SYS/TEMP] too many connections, try later\r\n", .is_for_users = true, \
	.login_timeout_key = "pop3_login_timeout_s"
#define MANAGESIEVE_SERVICE \
	.too_many = "BYE (TRYLATER) \"too many connections\"\r\n", .is_for_users = true, \
	.login_timeout_key = "sieve_login_timeout_s"
#define HTTP_SERVICE \
	.too_many = \
		"HTTP/1.1 503 Too Many Connections\r\nRetry-After: 5\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", \
	.is_http = true, .is_for_users = true, .login_timeout_key = "http_request_timeout_s"
#define LMTP_SERVICE \
	.too_many = "421 4.3.2 too many connections, try later\r\n", .login_timeout_key = "lmtp_login_timeout_s"

/* What a role wants after SIGTERM. */
enum role_wind {
	ROLE_WIND_WAIT,  /* go on as before */
	ROLE_WIND_DRAIN, /* accept nobody; stop when the last session has ended, or after drain_timeout_s */
	ROLE_WIND_DONE,  /* stop */
};

struct role_backup_state {
	bool is_master;
	bool is_settled;         /* the journal has all renames, deletions, moves and accounts */
	uint64_t applied_change; /* otherwise, the last change that it has */
};

/* All functions get the role's ARG and run on the main thread, in this order. OPEN and BEGIN return false with WHY;
 * then STOP, END and CLOSE follow as after a start that succeeded, and find what was opened until then. */
struct role_class {
	enum roster_kind kind;
	const char *identity;                /* of this process in the log; NULL: the value of `member` */
	const char *name;                    /* of its verb */
	const char *noun;                    /* for messages, such as "a backend" */
	const char *needed_keys;             /* separated by blanks */
	const char *fixed_keys;              /* need a restart in this role and not in others; NULL: none */
	const struct role_service *services; /* ended by a row without a key */
	bool has_loops;     /* connections are spread over `loops` threads; else the main thread's loop has them all */
	bool serves_people; /* and not daemons only */
	/* A new process can take over while the old one serves (role_private.h). `configdirectory` is among the keys.
	 */
	bool has_successors;
	struct admin_source admin; /* without its ARG, which is the role's */
	readiness_fn *conditions;  /* beyond those of every daemon; any thread, from the end of BEGIN on */

	/* What the role wants of its configuration beyond what all do, ended by NULL. Needed keys may be missing. */
	config_check_fn *const *checks;
	/* What it alone needs of this host; changes nothing. NULL: nothing. */
	config_check_fn *check_host;
	/* Open what is on disk. There are users, logins and TLS contexts. */
	bool (*open)(void *arg, struct role *r, struct fault *why);
	/* Begin to work. All addresses are bound, the loops run, and nobody is accepted yet. */
	bool (*begin)(void *arg, struct fault *why);
	/* With HAS_SUCCESSORS. The other process accepts nobody any more, and this one takes over. STARTED follows. */
	void (*succeed)(void *arg);
	/* Another process takes over what this one had alone. Sessions go on; STOP comes later. */
	void (*retire)(void *arg);
	/* Tell about COUNT sessions to go, which have not been told yet. NULL: all go at STOP. */
	void (*dismiss)(void *arg, size_t count);
	/* The role serves from now on: say so in the log. */
	void (*started)(void *arg);
	/* The configuration was read again. TLS_WHY: a certificate was refused; NULL: none. */
	void (*reloaded)(void *arg, const struct fault *tls_why);
	/* For backup_agent.h; NULL unless the role is that of a member. */
	struct role_backup_state (*backup_state)(void *arg, struct registry_txn *t);
	/* Asked again and again from SIGTERM until STOP. NULL: it stops at once. */
	enum role_wind (*wind_down)(void *arg);
	/* No connection is accepted any more: end those that there are, and what lives on the main thread's loop. */
	void (*stop)(void *arg);
	/* That loop has ended; the others still run. End threads. NULL: there are none. */
	void (*end)(void *arg);
	/* No loop is left. Close and free. False with WHY, which may be NULL: the role failed while it ran. */
	bool (*close)(void *arg, struct fault *why);
};

#define ROLE_SERVICES_MAX 20

struct takeover;
struct successor;
struct drain;

struct role {
	const struct role_class *class;
	void *arg;
	const struct config *config;
	struct loop *home;  /* the main thread's */
	struct loops loops; /* for connections */
	struct users *users;
	struct login_service *login_service;
	struct tls_context *tls_server; /* NULL without a certificate */
	struct tls_context *tls_client;
	struct tls_context *tls_cyrus; /* for Cyrus backends; NULL: TLS_CLIENT is */
	bool has_started;
	struct roster *roster;  /* the role keeps it up to date, */
	struct traffic traffic; /* and counts its deliveries here */

	/* role_facts.c's: */
	struct timer *sampler;
	uint64_t began_ms;
	bool needs_certificate;

	/* role.c's: */
	pthread_mutex_t lock; /* guards which listeners there are, for the admin port's threads */
	struct listener *listeners[ROLE_SERVICES_MAX]; /* by row of class->services; NULL: not offered */
	struct admin *admin;
	struct admin_source source;
	atomic_uint_fast64_t opened_ms; /* when OPEN returned */
	atomic_bool is_accepting;       /* on its ports, or about to; it stays true during a stop */
	atomic_bool is_stopping;
	struct timer *watchdog;      /* NULL: the supervisor expects no signs of life */
	struct takeover *takeover;   /* of another process's place, which this one has yet to take; NULL: none */
	struct successor *successor; /* waits for a process that takes over; NULL: none could */
	struct drain *drain;         /* no connection is accepted any more, and those that there are go on; or NULL */
	atomic_bool is_draining;     /* role_is_draining() */
	struct timer *winding;       /* for class->wind_down; NULL before SIGTERM */
	uint64_t signal_ms;          /* when that came */
	bool has_lent_sockets;       /* another process may have the listening sockets, too */
	bool has_retired;            /* a successor has taken over */
	pid_t heir;                  /* a child of this process that serves in its place; 0: none */
};

/* Append all that keeps the role from running with C. Opens no port and writes nothing. */
void role_examine(const struct role_class *class, const struct config *c, struct fault_list *to);
/* The same for the files, directories and addresses of this host, once role_examine() has found nothing. The daemon
 * may be running, so ports are not tried and stores are not opened. May wait for DNS. */
void role_examine_host(const struct role_class *class, const struct config *c, struct fault_list *to);

/* Run the role on this thread until SIGTERM or SIGINT. CONFIG lives until this returns. False with WHY where it could
 * not start (nothing is left open), or CLOSE tells of a failure; true after any other end. */
bool role_run(const struct role_class *class, void *arg, const struct config *config, struct fault *why);

/* The address where the service of KEY listens, with its real port; "": it is not offered. Lent until the role stops.
 * On the main thread. */
const char *role_address(const struct role *r, const char *key);
/* What other daemons are told of it: where each service is offered without TLS from the first byte. On the main thread.
 */
struct services role_services(const struct role *r);
/* How many connections the service of KEY has. Any thread. */
uint64_t role_connections(struct role *r, const char *key);
/* Append what all roles tell alike: to the object of /status.json, and to /metrics. Any thread. */
void role_facts_json(struct role *r, struct buffer *to);
void role_facts_metrics(const struct role *r, struct buffer *to);
/* A snapshot of all conditions of the daemon. Any thread. */
struct readiness role_readiness(struct role *r);
/* For CONDITIONS: whether the process is still making its first attempt to bring the registry up to date. */
bool role_awaits_registry(const struct role *r);
/* Whether it is a frontend that has a login process. */
bool role_is_separated(const struct role *r);
/* Another process still serves with this configuration. From OPEN until SUCCEED. */
bool role_is_successor(const struct role *r);
/* For WIND_DOWN: with drain_at_stop, give balancers time to notice /readyz, then drain. */
enum role_wind role_wait_for_balancers(const struct role *r);
/* The process is on its way out: it was told to stop, or has a successor. Any thread. */
bool role_is_draining(const struct role *r);

#endif
