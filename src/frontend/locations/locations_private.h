/* locations_private.h - shared by the files of the mailbox list. */
#ifndef ROOST_FRONTEND_LOCATIONS_PRIVATE_H
#define ROOST_FRONTEND_LOCATIONS_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "kv.h"
#include "map.h"
#include "mupdate_client.h"
#include "locations.h"

enum { T_MAILBOX, T_META, T_COUNT };

struct where {
	struct services at;
	bool is_up;
	bool is_recalled; /* from the copy: the directory has not reported it to this process */
};

struct known_server {
	uint64_t epoch;
	char master[64];
	char *in_sync;      /* names of members, separated by blanks; NULL: none */
	struct map members; /* struct where by name */
	uint64_t down_ms;   /* since when no member is up that could be its master; 0: one is */
	bool is_silent;     /* the directory has lost its master, and it does not answer us, either */
	bool is_recalled;   /* as that of a member */
	uint64_t tried_ms;  /* when a connection was tried while it was down */
};

/* Which of two processes this is, while there are two. */
enum locations_part {
	LOCATIONS_ONLY,
	LOCATIONS_SUCCESSOR, /* the other one is known to the directory, and has the list's place on disk */
	LOCATIONS_RETIRED,   /* the same, and this one ends soon */
};

/* The callers of locations_sync() and locations_refresh(). On the home loop. */
struct locations_sync {
	struct sync_waiter *current; /* they wait for the NOOP that is in flight */
	struct sync_waiter *next;    /* they came after it was sent, and need another one */
	struct timer *patience;
	bool is_asking, is_slow;
	bool asks_stream; /* that NOOP was sent on the connection of the list, not of the interim copy */
	size_t abandoned; /* earlier NOOPs on that connection, whose answers no longer count */
};

struct locations {
	struct locations_options o;
	enum locations_part part; /* on the home loop */
	struct loop *home;
	struct kv *kv;
	char *dir;
	struct mupdate_client *client;
	struct locations_sync sync;
	/* locations_interim.c */
	struct interim *interim;
	struct timer *interim_timer; /* NULL: it is not needed */
	bool is_behind;              /* the list may lack changes that the interim copy has */
	atomic_bool uses_interim;
	/* Writing, on the home loop: changes of one turn share a transaction. */
	struct kv_txn *txn;
	struct timer *commit;
	uint64_t generation;
	bool began_empty;                     /* before this list, so there is nothing to drop at its end */
	bool is_listing, is_skipping;         /* skipping: what comes is of no use until a list begins */
	bool has_failed;                      /* a write, since the list was last current */
	atomic_uint_fast64_t repair_until_ms; /* after the first such failure; else 0 */
	struct buffer position;               /* in the directory's stream, of all that was put so far; empty: none */
	bool are_loads_changed;               /* since they were stored */
	bool are_servers_changed;             /* likewise */
	size_t doubtful;    /* records that the last whole list did not have, of servers that are awaited */
	char last_move[64]; /* the id of the job for which `moved` was called last */
	atomic_bool is_ready, is_connected;
	atomic_bool has_user_jobs;
	_Atomic uint64_t commits;
	atomic_bool is_followed; /* connected, and the whole list was read since */
	atomic_bool has_awaited, lacks_servers;
	bool has_grants; /* false: the index of grants is outdated, and could not be rebuilt */

	pthread_mutex_t lock; /* guards the servers; only the home loop changes what is stored of them */
	struct map servers;   /* struct known_server by lower-cased name */
	struct map loads;     /* likewise: how many users it has (locations_loads.c) */
	struct map settling;  /* roots of locations_is_settling(): a mark that is not NULL */
	struct map awaited;   /* servers that have yet to tell what they have, in lower case: a mark that is not NULL */
};

/* locations.c */
/* A record: u64 generation of the list that had it, u8 active, location, ACL. False: it is none. */
bool locations_decode(struct bytes value, uint64_t *generation_r, bool *active_r, struct bytes *location_r,
                      struct bytes *acl_r);
/* Store a record and its grants. A failure shows at the commit. */
void locations_put(struct kv_txn *t, uint64_t generation, struct bytes name, struct bytes location, bool is_active,
                   struct bytes acl);
/* As locations_each() in the snapshot T, from the name FROM up to TO (empty: no end). False: FN has ended it. */
bool locations_walk(struct locations *p, struct kv_txn *t, struct bytes prefix, struct bytes from, struct bytes to,
                    locations_each_fn *fn, void *arg);
/* Give the record VALUE of NAME to FN, unless locations_each() leaves it out. Whether to go on. */
bool locations_visit(struct locations *p, struct bytes name, struct bytes value, locations_each_fn *fn, void *arg);
/* The server of that name, under the lock; NULL: it is not known, and CREATE is not set. */
struct known_server *locations_server_of(struct locations *p, struct bytes name, bool create);
/* S has members, and none of them serves anywhere that the directory knows of: they are another mail server's. Under
 * the lock. */
bool locations_is_foreign(const struct known_server *s);
/* TEXT as a string, cut to SIZE. */
void locations_copy_text(char *to, size_t size, struct bytes text);

/* locations_loads.c, on the home loop: the mailbox NAME is at LOCATION from now on; empty: nowhere. To be called in the
 * turn's transaction, before that is written. */
void locations_count_mailbox(struct locations *p, struct bytes name, struct bytes location);
/* A list of all mailboxes begins, or IS_COMPLETE. */
void locations_count_list(struct locations *p, bool is_complete);
/* The list is current. Report the servers that have mailboxes, and those that have lost them and have no members. */
void locations_announce_servers(struct locations *p);
/* SERVER is in lower case. Any thread, under the lock. */
uint64_t locations_inboxes_of(const struct locations *p, struct bytes server);
/* SERVER is in lower case. */
bool locations_has_mailboxes(const struct locations *p, struct bytes server);
/* Store the counts in the turn's transaction, or read them at the start. */
void locations_store_loads(struct locations *p);
void locations_read_loads(struct locations *p, struct kv_txn *t);

/* locations_servers.c, on the home loop. Read the stored servers at the start. */
void locations_recall_servers(struct locations *p);
/* The directory has reported all its servers: drop those that are only recalled, unless it awaits them. */
void locations_drop_recalled(struct locations *p);
/* An epoch, a master or an address has changed. The next commit stores them with the second function. */
void locations_servers_changed(struct locations *p);
void locations_store_servers(struct locations *p);
void locations_free_server(void *value);

/* locations_grants.c. The mailbox NAME has ACL from now on; empty: it is deleted. Call it before the record changes in
 * T. Neither argument may be lent by T. */
void locations_set_grants(struct kv_txn *t, struct bytes name, struct bytes acl);
/* Remove the record NAME, which T must not have lent, with its keys. */
void locations_remove(struct kv_txn *t, struct bytes name);
/* Rebuild the index of grants if an earlier version has written the copy. */
void locations_open_grants(struct locations *p);

/* locations_interim.c, on the home loop. Start it whenever a copy may be behind; it stops when both
 * copies are current. */
void locations_open_interim(struct locations *p);
void locations_start_interim(struct locations *p);
void locations_stop_interim(struct locations *p);
/* A NOOP was answered after the list. */
void locations_caught_up(struct locations *p);
/* Any thread: a snapshot of the interim copy if that answers now, else NULL. The second function also returns NULL if
 * the copy has yet to fetch NAME. */
struct kv_txn *locations_read_interim(struct locations *p);
struct kv_txn *locations_read_interim_at(struct locations *p, struct bytes name);

/* locations_sync.c, on the home loop: those who wait behind the list are served by the interim copy instead. */
void locations_sync_again(struct locations *p);

/* locations_update.c */
extern const struct mupdate_client_events locations_events; /* ARG is the struct places */
/* The turn's transaction; NULL where the list cannot be written. */
struct kv_txn *locations_writing(struct locations *p);
/* End it; ARG is the struct places. */
void locations_commit(void *arg);
/* Continue from the position that is stored in T. */
void locations_read_position(struct locations *p, struct kv_txn *t);
/* Tell the directory that this process is the frontend, and where it serves. */
void locations_introduce(struct locations *p);

#endif
