/* dir_etcd_private.h - private to dir_etcd*.c. */
#ifndef ROOST_DIRECTORY_DIR_ETCD_PRIVATE_H
#define ROOST_DIRECTORY_DIR_ETCD_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "dir_etcd.h"
#include "dir_mirror.h"
#include "etcd.h"
#include "map.h"

/* The key of frontend_list.h, after the prefix. Earlier versions ignore it. */
#define DIR_ETCD_FRONTENDS "frontends"
/* The heartbeats of the mupdate servers, and the words that may end them. */
#define DIR_ETCD_HEARTBEATS "mupdate/"
#define DIR_ETCD_WAITING "waiting"
#define DIR_ETCD_WALL "wall"
#define DIR_ETCD_COMPARED "compared"

/* The key that a mupdate server writes when it starts or copies all keys. Earlier versions ignore it. */
#define DIR_ETCD_RUN "run"

/* A chain that is decided, and is answered when the copy has come to REVISION. */
struct waiting {
	struct waiting *next;
	int64_t revision;
	struct dir_change *first;
};

/* Presence that is to be written. */
struct saying {
	struct saying *next;
	struct buffer key, value;
	bool is_gone;
};

/* etcd's refusal of the last write of one kind. */
struct etcd_refusal {
	uint64_t at_ms; /* 0: that write was accepted */
	struct fault why;
};

struct dir_etcd {
	const struct config *config;
	struct kv *copy;
	struct loop *loop;
	const struct dir_etcd_events *events;
	void *arg;
	struct bytes prefix; /* lent by the configuration */
	char owner[17];

	struct etcd *writing, *watching, *leasing; /* each of its own thread */
	pthread_t watcher, lease_thread;
	bool has_watcher, has_maintenance;
	atomic_bool is_stopping, awaits_conversion, has_compared;
	atomic_int_fast64_t copied; /* revision that the copy has come to; 0: not whole yet */

	/* The writer's thread only. */
	struct map recent; /* struct recent by key: newer than the copy */
	int64_t grave_lease, grave_lease_time;
	uint64_t grave_lease_ms;

	uint64_t grave_sweep_ms; /* when the next one is due; the lease's thread only */

	/* The watcher's thread only. */
	struct dir_mirror *mirror;
	struct presence *heard, **heard_last;
	uint64_t event_ms;           /* when the last event came, or the watch began */
	bool has_heard;              /* an event came since it began */
	struct etcd_history history; /* of what was copied */
	int64_t revision;            /* of the copy, even while it is not served; 0: all keys must be copied */
	int64_t start_revision;      /* the copy is served once it has reached this one */
	uint64_t registry_digest;    /* dir_etcd_registry_digest() at that revision */
	struct history_mark mark;    /* of the last change of a mailbox */
	bool is_mark_due;            /* the history lacks it so far */
	/* The last event: what the store that was copied had at that revision. */
	struct buffer witness_key, witness_value;
	bool has_witness_value;
	bool is_converted; /* etcd has the key DIR_ETCD_CONVERTED */
	bool has_told_compared;
	struct map servers; /* the lines of PRESENCE_SERVERS, by the keys of the heartbeats */
	bool have_servers_changed;
	bool has_failed; /* the copy could not be written: begin again */

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;  /* of the maintenance thread and the watcher's pauses */
	struct waiting *waiting, **waiting_last;
	struct saying *sayings, **sayings_last;
	struct dir_writer *writer; /* known since the first chain */
	bool is_in_reach;
	bool holds_lease;
	struct etcd_refusal heartbeat_refusal, change_refusal;
};

/* Monotonic milliseconds. */
uint64_t dir_etcd_now_ms(void);
/* Wait MS, or less if the process ends or, for the maintenance thread, something is to be said. */
void dir_etcd_pause(struct dir_etcd *e, unsigned ms, bool until_saying);
/* A copy of the prefix and KEY, the caller's. */
void dir_etcd_key(const struct dir_etcd *e, struct buffer *to, const char *table, struct bytes name);
/* On the loop with all that belongs together: changes of the copy, presence, chains to be answered. */
void dir_etcd_deliver(struct dir_etcd *e, struct dir_change *changes, struct presence *heard, int64_t revision);
/* The store is not the one that was copied: nobody is served until it is copied again. What was made and is not in the
 * copy yet is lost, as whatever else the store has lost, and is answered. */
void dir_etcd_begin_again(struct dir_etcd *e);
/* Tell the loop if being in reach has changed. */
void dir_etcd_check_reach(struct dir_etcd *e);

/* Record in SLOT, which is one of E's, whether etcd has refused a write. */
void dir_etcd_note_write(struct dir_etcd *e, struct etcd_refusal *slot, enum etcd_result result,
                         const struct fault *why);

/* dir_etcd_graves.c. On the writer's thread: today's lease for deleted names, or 0 if etcd grants none; and the key
 * with that lease's date, which is added to TXN. */
int64_t dir_etcd_grave_lease(struct dir_etcd *e);
void dir_etcd_date_graves(const struct dir_etcd *e, struct etcd_txn *txn);
/* On the lease's thread: remove the oldest deleted names, if any are due. */
void dir_etcd_sweep_graves(struct dir_etcd *e);

/* dir_etcd_copy.c. Store the watcher's progress in the open transaction, or load that of the last run. */
bool dir_etcd_save_progress(struct dir_etcd *e, struct fault *why);
void dir_etcd_load_progress(struct dir_etcd *e);
/* Let the next process use the copy if the host keeps running; or, once the watcher has ended, in any case. */
void dir_etcd_keep_copy(struct dir_etcd *e);
void dir_etcd_close_copy(struct dir_etcd *e);

void *dir_etcd_watcher(void *e);
void *dir_etcd_hold_lease(void *e);
/* Forget what is recent and now copied; free all of it where ALL. */
void dir_etcd_forget(struct dir_etcd *e, bool all);

#endif
