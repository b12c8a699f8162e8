/* fe_push_private.h - the parts of push at a frontend. All of it belongs to one loop.
 *
 * A *client* is a stream to a user, and has a *listener* while it wants changes. The listeners of one user share a
 * push_user, which has a push_account for each account that the user can see. The accounts on one server share a
 * push_server, whose link reports that an account may have changed. Its states are then fetched with JMAP_STATES. */
#ifndef ROOST_FRONTEND_JMAP_PUSH_FE_PUSH_PRIVATE_H
#define ROOST_FRONTEND_JMAP_PUSH_FE_PUSH_PRIVATE_H

#include <pthread.h>

#include "backoff.h"
#include "fe_push.h"
#include "http_stream.h"

struct push_shard {
	struct fe_shard *shard;
	struct map users;   /* struct push_user, by the id of the user's account */
	struct map servers; /* struct push_server, by name */
	uint64_t last_watch;
	json_t *all_types; /* the arguments of JMAP_STATES */

	/* The users' lists of accounts are read again in turn. */
	struct list sweep_order;
	struct timer *sweep;   /* NULL while there are no users */
	size_t sweep_left;     /* users */
	uint64_t swept_ms;     /* when the last round began */
	uint64_t swept_commit; /* locations_commits() at that time */
};

struct fe_push {
	struct frontend *fe;
	pthread_mutex_t lock;     /* guards the next */
	struct map client_counts; /* by the id of a user's account */
	struct push_shard shards[];
};

struct push_shard *push_shard_of(const struct fe_shard *shard);

/* ---- fe_push.c ---- */

/* It is listed and ended like the user's other sessions. */
struct push_client {
	struct fe_session session;
	char *name;
	struct permit_watch *watch;
	uint64_t ticket; /* held */
	char id[FE_CALL_ID_SIZE];
	struct http_exchange *exchange; /* until the stream begins; else NULL */
	struct http_stream *stream;
	/* The session must end, and need not wait for anything if IS_URGENT. This must not free the client. */
	void (*dismiss)(struct push_client *c, bool is_urgent);
};

/* C is zeroed, except for DISMISS. False: the user has too many streams, and X has its response. */
bool push_client_init(struct push_client *c, struct http_exchange *x, const struct fe_caller *user);
void push_client_fini(struct push_client *c);

/* ---- fe_push_user.c ---- */

struct push_listener;

struct push_listener_class {
	/* Called once, when the current states are known or have been awaited for a few seconds. The client misses no
	 * change that follows. */
	void (*ready)(struct push_listener *l);
	/* After READY: push_listener_take() may have something. Neither function may stop a listener. */
	void (*changed)(struct push_listener *l);
};

struct push_listener {
	struct list in_user;
	struct push_user *user; /* NULL: it is stopped */
	const struct push_listener_class *class;
	uint64_t ticket;     /* its client's */
	char *types;         /* as in push_state.h */
	struct buffer known; /* likewise */
	uint64_t version;    /* of the user's states that KNOWN describes */
	struct timer *wait;  /* NULL once it is ready */
	bool is_resumed;
};

struct push_user {
	struct list in_sweep;
	struct push_shard *shard;
	struct list listeners, accounts;
	uint64_t version; /* rises with each change of the states */
	bool has_accounts;
	char id[FE_CALL_ID_SIZE];
	char name[];
};

/* L is zeroed or stopped. TYPES is given. LAST_STATE is from push_state_write(); if it is empty, only later changes are
 * reported. No function of CLASS is called from within. */
void push_listener_start(struct push_listener *l, const struct push_listener_class *class, const struct push_client *c,
                         char *types, struct bytes last_state);
/* It may be stopped already. */
void push_listener_stop(struct push_listener *l);
/* A new StateChange, which the caller must send; NULL if nothing is new. */
json_t *push_listener_take(struct push_listener *l);

void push_user_identify(const struct push_user *u, struct fe_caller *user_r);
/* Read U's list of accounts again, which may free any of them. */
void push_user_refresh(struct push_user *u);
/* The same if ROOT is one of them. An empty ROOT stands for any tree. */
void push_user_note_move(struct push_shard *s, const char *id, struct bytes root);
/* A fetch of one of U's accounts has ended. */
void push_user_publish(struct push_user *u);

/* ---- fe_push_account.c ---- */

struct push_account {
	struct list in_user;
	struct list in_queue; /* of its server, while it waits for its turn to fetch */
	struct push_user *user;
	struct push_server *server;
	uint64_t watch;   /* its number on the link */
	char *states;     /* a TypeState as JSON; NULL: not known */
	uint64_t version; /* of the user's states when these changed */
	struct fe_call_sender *sender;
	struct timer *pause; /* after a fetch; NULL: it is over */
	bool is_stale;       /* it may have changed since the last fetch began */
	bool awaits_retry;   /* PAUSE is the long one after a failure */
	bool was_fetched;    /* with or without success */
	bool has_mail, has_contacts;
	char id[FE_CALL_ID_SIZE];
	char root[];
};

/* Add it to U, and begin to watch it. */
struct push_account *push_account_new(struct push_user *u, const struct fe_call_account *account);
void push_account_free(struct push_account *a);
/* Watch it on SERVER from now on. */
void push_account_place(struct push_account *a, const char *server);
void push_account_note_change(struct push_account *a);

/* ---- fe_push_link.c ---- */

struct push_server {
	struct push_shard *shard;
	struct map accounts; /* struct push_account, by its watch */
	struct list queue;
	unsigned fetching;
	struct own_link *link; /* NULL: TIMER will dial */
	struct timer *timer;
	struct backoff backoff;
	char name[];
};

/* Set A's server, which reports a change as soon as it watches A, and again after each new connection. */
void push_server_watch(struct push_account *a, const char *server);
void push_server_unwatch(struct push_account *a);
/* Close the links that watch nothing. */
void push_servers_end_idle(struct push_shard *s);

#endif
