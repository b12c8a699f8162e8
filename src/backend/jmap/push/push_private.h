/* push_private.h - the records of PushSubscription (docs/internals/formats.md), and the work on them. */
#ifndef ROOST_BACKEND_JMAP_PUSH_PRIVATE_H
#define ROOST_BACKEND_JMAP_PUSH_PRIVATE_H

#include "jmap_records.h"
#include "jmap_type.h"

/* A kind of record with the ids of PUSH_SUBSCRIPTIONS. Only rounds and the verification write it. */
#define PUSH_KNOWN_STATES "PushState"

/* ---- push_service.c ---- */

struct push_service {
	struct backend *backend;
	struct shard *shard;
	struct push_sender *sender;
	atomic_bool is_serving, is_stopping;
	atomic_bool is_needed; /* the cluster has a VAPID key, without which no subscription is created */

	/* On the shard's loop. */
	struct map accounts;        /* by root */
	struct list changed, found; /* accounts that wait for a round */
	unsigned rounds;
};

/* Watch the INBOX ROOT of the account ID for as long as it has subscriptions. On the shard's loop. */
void push_service_watch(struct push_service *s, struct bytes root, const char *id);

/* ---- push_search.c; any thread ---- */

/* Have push_service_watch() called for an account. */
void push_search_add(struct push_service *s, struct bytes root, const char *account_id);

/* ---- push_credential.c ---- */

/* A subscription in doubt gets no messages, but is not destroyed. */
enum push_validity { PUSH_VALID, PUSH_DOUBTFUL, PUSH_REVOKED };

/* The strings last as long as the call, and count only if it is valid. */
struct push_credential {
	bool is_current;  /* it is recent enough to end a subscription */
	bool lacks_lines; /* the password is not in the registry, and a restricted backend has no users in users_file */
	enum push_validity validity;
	uint64_t mark;      /* the account's, for subscriptions (account_ending.h) */
	const char *digest; /* of the account's id, the credential's name and the VAPID key */
	const char *secret; /* a digest of the password's hash; NULL: none is known */
	const char *holder; /* of that hash: the registry, or this member */
	/* An encrypted hash has no digest. The time of the password's last change, plus 1, takes its place. */
	uint64_t serial;       /* 0: the registry has no such password */
	uint64_t sealed_since; /* in microseconds; 0: the hash is not encrypted */
};

/* The user's credential NAME (call_wire.h), as it is now. */
struct push_credential push_credential_read(struct call *c, const char *name);
/* Whether it is still the one that created SUBSCRIPTION. */
enum push_validity push_credential_check(const struct push_credential *credential, const json_t *subscription);
/* Add its secret to a new or valid SUBSCRIPTION. False: nothing was added. */
bool push_credential_remember(const struct push_credential *credential, json_t *subscription);
/* Have the frontends look the user up in LDAP or SQL for as long as SUBSCRIPTION lasts. */
void push_credential_request_rechecks(struct call *c, const json_t *subscription);

/* ---- push_round.c ---- */

/* A *round* stores what was delivered, destroys the subscriptions that have ended, and sends a StateChange to each
 * other one that is behind. Its objects have the ids of subscriptions as their keys. */
struct push_round {
	struct call call;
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
bool push_store_current_states(struct call *c, struct call_place place, const json_t *subscription);

#endif
