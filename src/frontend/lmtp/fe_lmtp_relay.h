/* fe_lmtp_relay.h - takes a probe to one server's master, over the links that deliveries use. Nothing is stored. */
#ifndef ROOST_FRONTEND_LMTP_FE_LMTP_RELAY_H
#define ROOST_FRONTEND_LMTP_FE_LMTP_RELAY_H

#include "fe_link.h"

struct lmtp_relay {
	char id[FRONTEND_ID_SIZE], server[LOCATIONS_SERVER_MAX];
	uint64_t number; /* for the caller */
	uint64_t timeout_ms;
	/* Called once, from the shard's loop. WHY is NULL after a success. */
	void (*done)(struct frontend *fe, const struct lmtp_relay *relay, const char *why);

	/* Results. */
	uint64_t epoch;
	bool is_shed;    /* a limit on the load has refused it */
	bool is_refused; /* the backend has rejected the frontend's account */
};

/* The arguments are copied. */
void lmtp_relay_begin(struct fe_shard *sh, const struct lmtp_relay *relay, struct bytes message);
/* The `probe_delivery` of struct outcomes_hooks. */
void lmtp_relay_probe(struct fe_shard *sh, const char *server, uint64_t began_ms);

#endif
