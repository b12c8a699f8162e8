/* push_private.h - the records of PushSubscription (docs/internals/formats.md), and the work on them. */
#ifndef ROOST_BACKEND_JMAP_PUSH_PRIVATE_H
#define ROOST_BACKEND_JMAP_PUSH_PRIVATE_H

#include "jmap_type.h"

/* Kinds of records. The second has the ids of the first, and only rounds and the verification write it. */
#define PUSH_SUBSCRIPTIONS "PushSubscription"
#define PUSH_KNOWN_STATES "PushState"

/* ---- push_service.c ---- */

struct push_service {
	struct backend *backend;
	struct shard *shard;
	struct push_sender *sender;
	atomic_bool is_serving, is_stopping;

	/* On the shard's loop. */
	struct map accounts;        /* by root */
	struct list changed, found; /* accounts that wait for a round */
	unsigned rounds;
};

/* Watch the INBOX ROOT of the account ID for as long as it has subscriptions. On the shard's loop. */
void push_service_watch(struct push_service *s, struct bytes root, const char *id);

/* ---- push_search.c; any thread ---- */

/* Have push_service_watch() called for all accounts with subscriptions, or for one. */
void push_search_all(struct push_service *s);
void push_search_add(struct push_service *s, struct bytes root, const char *account_id);

/* ---- push_credential.c ---- */

/* A digest of the user's CREDENTIAL (jmap_wire.h) and of the cluster's VAPID key, in the call's arena. It changes when
 * either is replaced, and is empty if the credential is revoked or the account disabled. NULL: the call has failed. */
const char *push_credential_digest(struct jmap_call *c, const char *credential);

/* ---- push_round.c ---- */

/* A *round* stores what was delivered, destroys the subscriptions that have ended, and sends a StateChange to each
 * other one that is behind. Its objects have the ids of subscriptions as their keys. */
struct push_round {
	struct jmap_call call;
	json_t *delivered; /* the text of what each now knows */
	json_t *gone;      /* the push service no longer has these */
	json_t *waiting;   /* nothing may be sent to these now */

	/* Results, unless the call has failed. */
	json_t *messages;    /* { subscription, change, known } for each subscription that is behind */
	json_t *remaining;   /* the subscriptions that still exist */
	int64_t next_expiry; /* of these */
};

/* On the thread of the call's task. ROUND is a struct push_round. */
void push_round_run(void *round);
/* Store that SUBSCRIPTION knows the current states, so that only later changes are pushed. */
bool push_store_current_states(struct jmap_call *c, struct jmap_place place, const json_t *subscription);

#endif
