/* path_private.h - what the files of frontend/path share. */
#ifndef ROOST_FRONTEND_PATH_PATH_PRIVATE_H
#define ROOST_FRONTEND_PATH_PATH_PRIVATE_H

#include <pthread.h>

#include "client_stream.h"
#include "mail_path.h"

#define PATH_WHY_SIZE FAULT_WHAT_MAX

enum path_state {
	PATH_PASSED,
	PATH_UNKNOWN, /* it was not checked, or it has failed too briefly to be reported */
	PATH_FAILED,
};

/* A program's port, a stage of the probes, or the delivery to one server. The strings are in the round's arena. */
struct path_part {
	const char *name, *title;
	const char *address, *unit; /* of a program; otherwise "" */
	const char *server;         /* of a delivery; otherwise "" */
	uint64_t epoch;             /* of that server */
	enum path_state state;
	char why[PATH_WHY_SIZE]; /* unless it has passed */
	bool is_uninstalled;     /* its unit belongs to a version of the program that is no longer installed */
	bool has_ever_passed;
	uint64_t failing_since_ms; /* 0: its last check has not failed */
};

/* A port at which a program presents another certificate for NAME than the frontend. */
struct path_mismatch {
	const struct path_part *part;
	const char *address, *name;
	uint64_t since_ms;
	bool is_confirmed;
};

/* A public certificate that this host has failed to renew. */
struct path_renewal {
	const char *name, *kind, *why;
};

struct path_round {
	struct arena arena;
	struct path_part *parts;
	size_t count;
	uint64_t began_ms;
	int64_t list_changed_us; /* the modification time of mail_programs_file */
	const char *lost_domain; /* the site's domain, if its MX records have disappeared; otherwise NULL */
	uint64_t mta_size_limit; /* the largest that a port of Postfix offers; 0: unknown; UINT64_MAX: no limit */
	int64_t signatures_s;    /* when those of the virus scanner were published; 0: unknown */
	struct path_mismatch *mismatches;
	struct path_renewal *renewals;
	size_t mismatch_count, renewal_count;
	bool has_lost_probe; /* Postfix has accepted a probe, and has not delivered it */
};

/* What a master has answered to a probe. */
struct path_delivery {
	char server[LOCATIONS_SERVER_MAX];
	uint64_t epoch;
	char why[PATH_WHY_SIZE]; /* empty: it has confirmed the probe */
};

struct path_probe {
	struct list in_path;
	char id[FRONTEND_ID_SIZE];
	atomic_bool has_envelope; /* Postfix has accepted its recipient */
	bool is_trial;            /* only its acceptance is awaited */
	bool is_submitted;        /* Postfix has accepted or refused it */
	bool has_system_fault;    /* with a status 4.3.x, which WHY then has */
	bool is_accepted, has_returned;
	char why[PATH_WHY_SIZE];          /* unless it has returned */
	struct buffer message;            /* as it has returned */
	struct path_delivery *deliveries; /* owned */
	size_t delivery_count, unanswered;
};

struct path_trial {
	pthread_t thread;
	bool has_thread, is_running, greets_ports;
	uint64_t next_ms;
	uint64_t failures; /* since the last success */
	char why[PATH_WHY_SIZE];
	_Atomic uint64_t clients;
};

struct mail_path {
	struct frontend *fe;
	pthread_t thread;
	bool has_thread; /* on the home loop */
	atomic_bool is_stopping;
	atomic_bool has_list; /* without one, setup has started no program on this host, and nothing is reported */
	size_t compared_certificate; /* the index of the one whose turn it is; on the thread of the rounds */

	pthread_mutex_t lock; /* guards what follows, and the probes in the list */
	pthread_cond_t changed;
	bool wants_round;
	uint64_t wanted_ms;       /* since when rounds could have run */
	struct list probes;       /* struct path_probe, under way */
	struct path_round *round; /* the last one; NULL: none has ended */
	struct path_trial trial;
};

/* How long a round waits for a program, for a probe to return, and then for the masters. */
uint64_t path_timeout_ms(const struct mail_path *p);
/* The `is_cancelled` of clients; ARG is the mail_path. */
bool path_is_stopping(void *arg);

/* path_round.c: check everything once. Each part is passed or failed, or unknown if another part is the cause. */
struct path_round *path_round_run(struct mail_path *p, const char *list);
/* Check only whether Postfix accepts a message from this site, and with GREETS_PORTS, a user's connection. */
bool path_round_try(struct mail_path *p, const char *list, bool greets_ports, struct fault *why);
/* Sets *R to NULL; NULL is allowed. */
void path_round_free(struct path_round **r);

/* path_trial.c: append "trial" to a JSON object, with the lock held; wait for the last trial's thread. */
void path_trial_json(const struct mail_path *p, struct buffer *to);
void path_trial_join(struct mail_path *p);

/* path_comparison.c: fill the mismatches of R, before it replaces the last round. This blocks for up to one timeout. */
void path_compare_certificates(struct mail_path *p, struct path_round *r);
/* Append the confirmed ones to a JSON object. */
void path_mismatches_json(const struct path_round *r, struct buffer *to);

/* path_renewals.c: the same for its renewals. */
void path_read_renewals(const struct mail_path *p, struct path_round *r);
void path_renewals_json(const struct path_round *r, struct buffer *to);

/* path_programs.c: the checks block, and run concurrently. */

enum path_way { PATH_NO_PROBE, PATH_INCOMING, PATH_OUTGOING };

struct path_check {
	struct mail_path *path;
	const struct path_program *program;
	const char *address, *unit;
	uint64_t timeout_ms;
	const struct path_check *leader; /* the check of the program that it `follows`, or NULL */
	bool has_ended;                  /* guarded by the lock of PATH */
	char why[PATH_WHY_SIZE];         /* empty: the program has answered */
	bool is_listening;               /* although it has failed: it accepts connections */
	uint64_t size_limit;             /* as `mta_size_limit` of a round */
	int64_t signatures_s;            /* likewise */
	struct path_probe probe;         /* if the program has a way */
};

struct path_program {
	const char *name, *title;
	void (*check)(struct path_check *c);
	const char
		*field; /* instead of CHECK: only the filter can reach it, and writes "ok" into this field of a probe */
	enum path_way way;       /* of the probe that is sent to this port */
	const char *waits_on[2]; /* the names of programs without which this one cannot answer; may be NULL */
	/* Postfix mails the postmaster about each session that meets a fault of the system. A program is therefore not
	 * asked further while this other one, whose check causes no mail, shows such a fault. May be NULL. */
	const char *follows;
	bool carries_probes;
};
/* Whether UNIT is that of a version of PHP that is no longer installed. */
bool path_unit_is_uninstalled(const char *unit);
/* NULL: NAME is not known. */
const struct path_program *path_program_find(struct bytes name);

/* path_probe.c: send PROBE over SMTP, which has been greeted, and wait for its return and for the masters. */
void path_probe_send(struct mail_path *p, struct client_stream *smtp, struct path_probe *probe);
void path_probe_fini(struct path_probe *probe);

/* path_size.c: the size of the messages that Postfix accepts. */

/* LINE is one of the replies to the greeting. */
void path_size_note_line(struct path_check *c, struct bytes line);
/* Whether Postfix accepts messages that Roost would bounce. R may be NULL. */
bool path_size_is_mismatched(const struct mail_path *p, const struct path_round *r);
/* If so, append "size_mismatch" to a JSON object. With the lock held. */
void path_size_json(const struct mail_path *p, struct buffer *to);

/* path_viruses.c: the virus scanner. */

bool path_scans_for_viruses(const struct config *c);
config_check_fn path_check_scanner_config;
void path_check_clamav(struct path_check *c);
/* Append "virus_signatures_age_s" to a JSON object, if it is known. */
void path_signatures_json(const struct path_round *r, struct buffer *to);

/* path_domain.c: ask RESOLVER for the MX records of the site's domain, and set R->lost_domain. */
void path_check_domain(const struct mail_path *p, const struct path_check *resolver, struct path_round *r);

/* path_signature.c: whether MESSAGE has a valid DKIM signature of DOMAIN, by the key SELECTOR. PUBLIC_KEY is
 * in base64. Any thread. */
bool path_signature_check(struct bytes message, const char *domain, const char *selector, const char *public_key,
                          struct fault *why);

#endif
