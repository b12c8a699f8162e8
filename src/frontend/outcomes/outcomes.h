/* outcomes.h - the frontend's table of what its clients got, for each server and for logins.
 *
 * The status reports it, a failing master is replaced because of it, and requests do not wait for a server that it
 * shows to be hopeless. Probes fill in while there is no traffic, and examine a server whose requests have trouble.
 * docs/reference/status.md has the rules. */
#ifndef ROOST_FRONTEND_OUTCOMES_H
#define ROOST_FRONTEND_OUTCOMES_H

#include "frontend_private.h"
#include "timed_request.h"

/* The rows of a server. The first two have probes. */
enum traffic_kind { TRAFFIC_IMAP, TRAFFIC_LMTP, TRAFFIC_POP3, TRAFFIC_SIEVE, TRAFFIC_HTTP, TRAFFIC_KINDS };

struct probe_result {
	const char *why; /* NULL: it has succeeded */
	bool is_shed;    /* a limit on the load has refused it */
	bool is_silent;  /* the master has sent nothing */
	bool is_refused; /* it has rejected the frontend's account */
};

/* The links and protocols, which are in higher layers. */
struct outcomes_hooks {
	/* Begin a probe that ends in outcomes_note_login(). On the home loop. */
	void (*probe_login)(struct capabilities *c, struct bytes server);
	/* Begin one that ends in outcomes_note_delivery(). On SHARD's loop. */
	void (*probe_delivery)(struct fe_shard *shard, const char *server, uint64_t began_ms);
	/* The master of a server has become silent, or answers again. */
	fe_shard_fn *check_links;
};

/* On the home loop. Free it when all loops have ended. */
struct outcomes *outcomes_new(struct frontend *fe);
void outcomes_start(struct outcomes *o, const struct outcomes_hooks *hooks);
void outcomes_stop(struct outcomes *o);
void outcomes_free(struct outcomes **o);
/* SERVER has a new term, or is gone unless it EXISTS. */
void outcomes_reset(struct outcomes *o, struct bytes server, bool exists);
/* The login that learns a server's capabilities is the probe of IMAP. */
void outcomes_begin_login(struct outcomes *o, const char *server);
void outcomes_note_login(struct outcomes *o, const char *server, const char *address, struct probe_result result);
/* A frontend has complained. This one examines that master too, and may abstain or object. */
void outcomes_note_complaint(struct outcomes *o, const struct complaint *c);

/* Any thread: */

/* For timed_request_begin(). Rows last as long as O. */
struct shared_outcomes *outcomes_row(struct outcomes *o, const char *server, enum traffic_kind kind);
/* BEGAN_MS identifies the probe, so that the result from a former master is ignored. */
void outcomes_note_delivery(struct outcomes *o, const char *server, uint64_t began_ms, struct probe_result result);
/* SERVER's master has accepted a step of a login or a probe that has lasted for ELAPSED_MS. */
void outcomes_note_step(struct outcomes *o, const char *server, uint64_t elapsed_ms);
/* There is a reason to probe SERVER soon. */
void outcomes_doubt(struct outcomes *o, struct bytes server);
/* Somebody asks for the status, so old probes are repeated. */
void outcomes_refresh(struct outcomes *o);

/* Whether SERVER is down, or has failed for longer than a failover takes, so that a failed attempt is not repeated. */
bool outcomes_is_hopeless(struct outcomes *o, const char *server, enum traffic_kind kind);
/* Whether to make even one attempt, which may hang. USER is as in struct outcome_event. */
bool outcomes_is_worth_trying(struct outcomes *o, const char *server, enum traffic_kind kind, uint64_t user);
/* Whether repeated probes have reached no server, although one should be up. */
bool outcomes_is_cut_off(const struct outcomes *o);

/* Append "outcomes", "reaches" and "probing" to a JSON object. */
void outcomes_json(struct outcomes *o, struct buffer *to);
void outcomes_metrics(struct outcomes *o, struct buffer *to);
/* All requests since the start. */
struct outcome_counts outcomes_totals(struct outcomes *o);

#endif
