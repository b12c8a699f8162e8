/* interim_private.h - shared by the files of the interim copy. */
#ifndef ROOST_FRONTEND_INTERIM_PRIVATE_H
#define ROOST_FRONTEND_INTERIM_PRIVATE_H

#include "interim.h"
#include "locations_private.h"
#include "registry_link.h"

/* By key: the record's line (registry_batch.h), also of one that is removed or has never existed. */
#define T_REGISTRY (KNOWN_REGISTRY + 1)
#define INTERIM_TABLES (T_REGISTRY + 1)

struct interim {
	struct loop *home;
	struct mupdate_client_options client_options;
	loop_fn *changed, *wanted;
	void *arg;
	struct registry_stand_in stand_in;
	_Atomic(struct kv *) kv; /* NULL until it is first run */
	atomic_bool is_active, has_awaited;
	atomic_bool is_requested; /* a call of WANTED has been posted */

	/* The home loop's own. */
	struct mupdate_client *client;
	struct kv *failed_kv; /* its predecessor, which other threads may still be reading; or NULL */
	struct kv_txn *txn;
	struct timer *commit;
	bool is_subscribed; /* this connection delivers all changes */
	bool has_failed;    /* something of this connection was not stored */
	size_t unanswered;
	uint64_t progress_ms; /* of the last answer, or of the first question after it */

	pthread_mutex_t lock; /* guards the rest */
	struct map questions; /* struct question by its text, until it is answered */
};

/* interim.c, on the home loop. The turn's transaction; NULL if nothing can be stored now. */
struct kv_txn *interim_writing(struct interim *i);
/* As mupdate_record_fn; ARG is the interim copy. */
void interim_put_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl);

/* interim_questions.c. Ask for one record of the registry, as interim_ask() does. */
void interim_ask_record(struct interim *i, struct bytes key);
void interim_free_questions(struct interim *i);

/* interim_registry.c */
struct registry_stand_in interim_stand_in(struct interim *i);
void interim_put_registry(struct kv_txn *t, struct bytes batch);
/* Whether the snapshot T has the site's records that are read without a mark (on_demand.h). If not, it asks for them.
 */
bool interim_require_site(struct interim *i, struct kv_txn *t);

#endif
