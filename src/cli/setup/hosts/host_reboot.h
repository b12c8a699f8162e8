/* host_reboot.h - an orderly shutdown of one of several hosts, and its return. The rules of site_hosts.h apply. */
#ifndef ROOST_CLI_SETUP_HOST_REBOOT_H
#define ROOST_CLI_SETUP_HOST_REBOOT_H

#include "site_hosts.h"

/* If the system is shutting down, notify the other hosts and pass on this one's work. Failures are only printed. */
void host_reboot_begin(void);
/* Withdraw the notice if this host, which must be in the plan, serves again. False: call this again later. */
bool host_reboot_end(struct setup *s);

/* The following concern the *right* of one of two hosts to hold the service address without reaching the other. */

/* Whether this host has the directory, but its partner may still have the right. */
bool host_reboot_has_given_right(void);
bool host_reboot_has_received_right(void);
/* The partner is known not to use the right. */
void host_reboot_reclaim_right(void);

struct reboot_watch {
	int64_t since;    /* earlier notices are ignored; each one that is accepted advances this time */
	uint64_t answers; /* of the partner's frontend since then */
};
/* Receive or lose the right, by the STATUS of this host's frontend, which may be NULL. Call it every second, with
 * whether the frontend of PARTNER HAS_ANSWERED. */
void host_reboot_follow_partner(struct setup *s, struct reboot_watch *w, const json_t *status, const char *partner,
                                bool has_answered);

#endif
