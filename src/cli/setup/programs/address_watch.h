/* address_watch.h - what the files of `roost setup watch-address` share. It works in rounds, and the memory of each is
 * the arena of its struct setup. */
#ifndef ROOST_CLI_SETUP_ADDRESS_WATCH_H
#define ROOST_CLI_SETUP_ADDRESS_WATCH_H

#include "site_address.h"

#define ADDRESS_RUN_DIR "/run/roost-address"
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
/* Ask them all, for at most half a second. */
void address_probe_peers(struct address_round *r);

struct address_health {
	bool has_frontend;        /* it is ready, and so is its login process */
	struct setup_list faults; /* other things that do not work */
};
void address_probe_host(struct address_round *r, struct address_health *health_r);

/* address_keepalived.c */

/* Whether an interface has the first service address. */
bool address_is_held(const struct address_round *r);
/* Write the configuration of keepalived, and reload it after a change. */
bool address_write_keepalived(struct address_round *r, struct fault *why);
/* Replace the file PATH in ADDRESS_RUN_DIR, unless it has TEXT already. */
bool address_write_file(struct setup *s, const char *path, const char *text, bool *has_changed_r, struct fault *why);

#endif
