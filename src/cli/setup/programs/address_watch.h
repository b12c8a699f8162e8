/* address_watch.h - what the files of `roost setup watch-address` share. It works in rounds, and the memory of each is
 * the arena of its struct setup. */
#ifndef ROOST_CLI_SETUP_ADDRESS_WATCH_H
#define ROOST_CLI_SETUP_ADDRESS_WATCH_H

#include <limits.h>

#include "site_address.h"

#define ADDRESS_PRIORITY_PATH ADDRESS_RUN_DIR "/priority"
/* keepalived creates it when another host has claimed the address that this one keeps. */
#define ADDRESS_CONTESTED_PATH ADDRESS_RUN_DIR "/contested"

/* Another host of the site. */
struct address_peer {
	const char *name;
	const char *address; /* numeric; NULL: the name does not resolve */
	bool has_family;     /* ADDRESS is of the same family as the first service address */
	bool is_frontend, is_mupdate, is_in_maintenance;
	bool is_reached;      /* it has accepted or refused a connection */
	bool admits, rejects; /* its status port has answered so, which shows whether its plan has this host */
};

struct address_round {
	struct setup *s;
	bool is_first;
	struct bytes settings;
	struct bytes addresses; /* words */
	const char *host;
	struct address_peer *peers;
	size_t peer_count;
};

/* address_probes.c */

/* Fill in the peers, with the addresses that are known by now. The first round waits for the lookups. */
void address_find_peers(struct address_round *r);
/* Ask them all, for at most half a second. With ASKS_FOR_TRIAL, their frontends also check their mail path. */
void address_probe_peers(struct address_round *r, bool asks_for_trial);

/* Whether users can send mail at a host, from best to worst. */
enum address_refusal {
	ADDRESS_ACCEPTS,
	ADDRESS_IS_DOUBTFUL,   /* one probe has failed */
	ADDRESS_FAILS_PROBES,  /* repeatedly, which a high load can also cause */
	ADDRESS_CANNOT_ACCEPT, /* by a certain sign */
};

struct address_health {
	const json_t *status; /* of the frontend, or NULL */
	bool has_frontend;    /* it is ready, and so is its login process */
	bool has_certificate;
	enum address_refusal refusal;
	struct setup_list faults; /* all that does not work, besides the frontend */
	size_t minor_faults;      /* those of them that leave users able to send */
	bool has_backlog;         /* connections wait at a port through which mail is accepted */
	bool has_failed_trial;
	uint64_t clients; /* that have connected to send mail, since the frontend's start */
};
/* QUERY is NULL, or requests a trial from the frontend. */
void address_probe_host(struct address_round *r, const char *query, struct address_health *health_r);
/* NAME must last as long as R. With ADDRESS_ACCEPTS, it is a minor fault. */
void address_add_fault(struct address_health *h, const char *name, enum address_refusal refusal);

/* address_acceptance.c */

/* It lasts from round to round, and begins as zeros. */
struct address_acceptance {
	const char *trial_query; /* for the next address_probe_host(); may be NULL */
	bool asks_peers;         /* for the next address_probe_peers() */

	char spool[PATH_MAX]; /* empty: Postfix has not been found */
	uint64_t needed_space, settings_version;
	bool is_spool_full, has_held, has_failed_trial, shares_fault;
	enum address_refusal last_seen;
	unsigned backlog_rounds;
	uint64_t clients, next_trial_ms;
	uint64_t unable_until_ms, distrusted_until_ms, distrust_ms;
};
/* Add the state of the spool to H, and change H->refusal to the one that counts for the priority. */
void address_judge_acceptance(struct address_acceptance *a, struct address_health *h, bool holds);

/* address_keepalived.c */

/* Whether an interface has the first service address. */
bool address_is_held(const struct address_round *r);
/* Write the configuration of keepalived, and reload it after a change. */
bool address_write_keepalived(struct address_round *r, struct fault *why);
/* Replace the file PATH in ADDRESS_RUN_DIR, unless it has TEXT already. */
bool address_write_file(struct setup *s, const char *path, const char *text, bool *has_changed_r, struct fault *why);

#endif
