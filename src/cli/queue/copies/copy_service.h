/* copy_service.h - the parts of `roost queue serve-copies`, which keeps a copy of each message of Postfix's queue in
 * the replicated store (docs/internals/queue-copies.md).
 *
 * Each connection has a thread. Those of the milter store the first copies, and one further thread, the *keeper*, does
 * all other work. The process runs as the queue's owner in the queue's directory, so paths are relative to that. */
#ifndef ROOST_CLI_QUEUE_COPY_SERVICE_H
#define ROOST_CLI_QUEUE_COPY_SERVICE_H

#include <pthread.h>

#include "map.h"
#include "master_call.h"
#include "queue_copy_wire.h"
#include "queue_service.h"

#define COPY_ARRIVING_DIR COPY_DIR "/arriving"
#define COPY_FRONTEND_FILE COPY_DIR "/frontend"
#define COPY_MILTER_SOCKET COPY_DIR "/milter"

#define COPY_PIECE_SIZE (512u << 10)
#define COPY_MAX_FILE (1u << 30)
#define COPY_MAX_TOTAL (8ull << 30) /* bytes of one queue, from which further messages get no copy */
#define COPY_LINKS 8                /* for the milter */

/* The state of a queue file that its copy has. It is not encrypted, so that a list shows which copies are outdated. */
struct copy_mark {
	uint64_t size; /* 0: there is no complete copy */
	uint32_t waiting_recipients;
	bool is_held;
	bool is_final; /* the sizes in the file are Postfix's own */
};

/* A message that is in the queue, or that still has a copy. Only the keeper frees one, and only if it is not busy. */
struct copy_entry {
	char id[33];
	struct copy_mark mark;
	bool is_busy;       /* a thread is storing it */
	bool may_be_stored; /* so another host may take it over */
	uint64_t known_ms;  /* since when the entry exists */
	uint64_t last_scan; /* that has found it */

	/* Only the keeper uses these. */
	char directory[QUEUE_MAX_DIRECTORY];
	unsigned misses; /* consecutive scans that have not found it */
	bool is_complete, is_held;
	bool is_parked;                /* in this outage, even if the operator has released it since */
	int64_t changed_ns, copied_ns; /* the file's change time, and the one that was last compared with MARK */
};

struct copy_link {
	struct master_call call;
	struct known_members members; /* of CALL */
	uint64_t epoch;               /* of the server when the link was last used */
	bool is_used;
	bool is_connecting; /* to the directory, when it was borrowed */
};

/* A failure that may last. */
struct copy_trouble {
	uint64_t since_ms; /* 0: there is none */
	struct fault why;
};

struct copy_figures {
	uint64_t copied, copied_bytes, uncopied, parked, damaged;
	uint64_t remaining; /* messages, and copies of those that have left */
};

enum copy_proof_stage { PROOF_IDLE, PROOF_AWAITS_ORIGINAL, PROOF_AWAITS_COPY };

struct copy_proof {
	enum copy_proof_stage stage; /* the other members belong to the keeper unless it is idle */
	char id[33];
	int fd; /* of the file that Postfix is to deliver */
	struct buffer copy;
	uint64_t began_ms;
};

struct copy_service {
	const struct config *config;
	struct postfix_queue queue;
	char *owner, *boot_id;
	bool makes_copies;

	pthread_mutex_t lock; /* guards the members up to the keeper's */
	pthread_cond_t changed;
	struct map entries; /* by id */
	struct copy_link links[COPY_LINKS];
	uint64_t scans, rounds, epoch;
	struct copy_figures figures; /* of the last round */
	struct copy_trouble no_contact, no_copies, no_upkeep;
	bool has_met_server;                   /* ever; until then, no copy is sent */
	bool defers;                           /* min_copies demands a copy */
	unsigned hand_overs, drops_of_damaged; /* requests that are in force */
	bool wants_round, is_stopping, has_stopped;
	struct copy_proof proof;
	uint64_t probe_ms, proved_ms; /* of the last probe, or the start; of the last proof, or 0 */
	struct copy_trouble no_proof;
	json_t *lost_queues;          /* copy_lost_queues() of the last beat */
	struct known_members members; /* as the keeper knew them at the last beat */

	/* The keeper's. */
	struct master_call call;
	struct known_members called_members; /* of CALL */
	uint64_t contact_ms; /* when the last call was sent that the master has answered; 0: none since the boot */
	uint64_t takeover_ms, next_beat_ms, next_comparison_ms, next_test_ms;
	int64_t server_lead_ms;     /* at most, of the server's clock before the monotonic one, at the last list */
	uint64_t late_claim_end_ms; /* until which a claim that got no answer may still take effect */
	bool has_restored_copies;   /* the next comparison may find some from a backup */
	bool may_lack_files;        /* of copies that the server lists for this queue */
	bool is_compared;           /* the entries agree with the server's list */
	bool is_leaving;            /* the master knows that */
	json_t *gone;               /* from the last beat */
	struct map damaged;         /* "OWNER/ID" */
	json_t *unrecorded;         /* the numbers of messages taken over that the history lacks, by frontend */
	uint64_t next_record_ms;
};

/* ---- copy_service.c ---- */

/* Run until SIGTERM, and then end the process. Returns only after a failed start. */
bool copy_service_run(const struct config *config, bool has_sandbox, struct fault *why);
/* Hand over the queue Q of another machine, in a child process that acts as that machine's service. Returns a
 * connection with this order (copy_control.c), or -1. The caller must have no other thread, and must end the child. */
int copy_service_stand_in(const struct config *config, const struct postfix_queue *q, pid_t *child_r,
                          struct fault *why);
/* The following three need the lock. WHY is NULL if the trouble has ended. */
void copy_trouble_set(struct copy_trouble *t, const struct fault *why);
struct copy_entry *copy_entry_of(struct copy_service *s, struct bytes id);
void copy_service_wait(struct copy_service *s, uint64_t ms);

/* ---- copy_format.c ---- */

void copy_mark_write(struct buffer *to, const struct copy_mark *mark);
/* A malformed or empty one has the size 0. */
struct copy_mark copy_mark_read(struct bytes head);
bool copy_marks_are_equal(const struct copy_mark *a, const struct copy_mark *b);
/* Each appends a record for COPIES_PUT_CALL. */
void copy_write_piece(const struct copy_service *s, const char *id, struct bytes file, uint32_t piece,
                      struct buffer *to);
void copy_write_head(const struct copy_service *s, const char *id, const struct copy_mark *mark,
                     const struct postfix_envelope *e, struct buffer *to);
/* Each appends the plain content. False: it is damaged or forged, or has another secret. */
bool copy_open_piece(const struct copy_service *s, const char *id, uint64_t size, uint32_t piece, struct bytes sealed,
                     struct buffer *file);
bool copy_open_head(const struct copy_service *s, const char *id, struct bytes head, struct buffer *progress);

/* ---- copy_calls.c ---- */

/* master_call_send() with the argument "owner". ARGUMENTS are given, and so is the response unless RESPONSE_R is NULL.
 */
bool copy_call(const struct copy_service *s, struct master_call *call, const char *method, json_t *arguments,
               struct bytes data, json_t **response_r, struct fault *why);

/* The frontend's name in the name of a queue. */
struct bytes copy_frontend_of(const char *owner);

enum fetch_result { FETCH_DONE, FETCH_GONE, FETCH_DAMAGED, FETCH_FAILED };
/* Fetch and verify the copy ID of the queue OF, into the empty buffer FILE. WHY is set with FETCH_FAILED. */
enum fetch_result copy_fetch(const struct copy_service *s, struct master_call *call, const char *of, const char *id,
                             struct buffer *file, struct copy_mark *mark_r, struct fault *why);

/* Records that are sent together. */
struct copy_batch {
	const struct copy_service *service;
	struct master_call *call;
	bool is_strict;      /* min_copies applies */
	bool may_stay_local; /* a member on this host suffices */
	struct buffer records;
};
/* Add the pieces of FILE. This sends the batch whenever it is full. */
bool copy_batch_add_file(struct copy_batch *b, const char *id, struct bytes file, struct fault *why);
/* Send the batch, and free its records. An empty one tests whether copies can be stored. */
bool copy_batch_send(struct copy_batch *b, struct fault *why);

struct listed_copy {
	const char *id;
	struct copy_mark mark;
};
struct copy_list {
	struct listed_copy *at;
	size_t count;
};
/* Read the REPLY to COPIES_LIST_CALL into A. */
bool copy_list_parse(struct bytes reply, struct arena *a, struct copy_list *list_r, struct fault *why);
/* The copies of the queue OF, or those that were taken over from it, in A. These two use the keeper's link. */
bool copy_list_read(struct copy_service *s, const char *of, bool is_taken, struct arena *a, struct copy_list *list_r,
                    struct fault *why);
bool copy_list_drop(struct copy_service *s, const char *of, struct copy_list list, struct fault *why);

/* ---- copy_spool.c: all changes of Postfix's directories ---- */

/* As root: create the directories, and enter the queue's. */
bool copy_spool_enter(const struct postfix_queue *q, struct fault *why);
/* The random name of this queue, which is created if it is missing. The caller frees it. */
char *copy_spool_identity(struct fault *why);
/* Whether Postfix gives ID to only one message, ever. */
bool copy_spool_is_unique_id(struct bytes id, struct fault *why);
/* Append the content of the open file FD. */
bool copy_spool_read(int fd, struct buffer *to, struct fault *why);
/* The list of known ids has those whose file has been in this queue, and that may still have a copy. */
bool copy_spool_create_known(struct fault *why);
bool copy_spool_has_known(void);
void copy_spool_add_known(const char *id);
void copy_spool_remove_known(const char *id);
/* Give each an entry. No other thread may run yet. */
bool copy_spool_load_known(struct copy_service *s, struct fault *why);
/* Create a file that Postfix would accept as complete, under a name that it does not look at. It is not synced. */
bool copy_spool_write_arriving(const char *id, bool is_held, struct bytes file, struct fault *why);
/* Move such a file into the queue. */
bool copy_spool_admit(const char *id, bool is_held, struct fault *why);
/* Move each such file into the queue if its id is a key of OWN, and remove it otherwise. */
bool copy_spool_settle_arrivals(const struct map *own, struct fault *why);
bool copy_spool_sync(struct fault *why);
/* Make the removal of delivered messages durable. */
bool copy_spool_sync_deliveries(struct fault *why);
/* Let Postfix look for new files. False: it does not run. */
bool copy_spool_wake_postfix(void);
/* Put the messages of ENTRIES on hold, and record that they are only parked. */
bool copy_spool_park(struct copy_entry *const *entries, size_t count, struct fault *why);
/* Return the parked messages to their places. */
bool copy_spool_unpark(struct fault *why);
uint64_t copy_spool_count_parked(void);
/* Durably remove the messages whose ids are keys of IDS, and add their number to *COUNT. */
bool copy_spool_remove(const struct postfix_queue *q, const struct map *ids, size_t *count, struct fault *why);
/* Whether min_copies was above 1 when the master last answered. */
bool copy_spool_defers(void);
bool copy_spool_set_defers(bool defers, struct fault *why);

/* ---- copy_milter.c, copy_control.c: each serves one connection ---- */

void copy_milter_serve(struct copy_service *s, int fd);
void copy_control_serve(struct copy_service *s, int fd);

/* ---- copy_keeper.c ---- */

/* Before Postfix may start: park the mail that another host may have taken over. */
bool copy_keeper_prepare(struct copy_service *s, struct fault *why);
void *copy_keeper_run(void *service);

/* ---- copy_takeover.c ---- */

/* Take over copies of hosts that are gone, until the monotonic time END_MS. Sets *HAS_MORE if that was not enough. */
bool copy_take_over(struct copy_service *s, uint64_t end_ms, bool *has_more, struct fault *why);
/* Of this queue's copies OWN, fetch those that its disk does not know. The caller then settles the arrivals. */
bool copy_recover(struct copy_service *s, struct copy_list own, struct fault *why);
/* Drop the copies that were found damaged. */
bool copy_drop_damaged(struct copy_service *s, struct fault *why);

/* ---- copy_listing.c ---- */

/* Sum up the queues that are "silent" in the response BEAT: an object with "count" and "takeover_in_s" for each
 * frontend. The caller owns it. NULL: the master has not sent them. */
json_t *copy_lost_queues(const json_t *beat);
/* Append the response to R, a request for QUEUE_COPIES. This uses a link of its own. */
void copy_listing_write(const struct copy_service *s, const struct queue_request *r, struct buffer *to);

/* ---- copy_history.c: for the keeper ---- */

/* Count messages that this host has taken over from FRONTEND. */
void copy_history_count(struct copy_service *s, struct bytes frontend, size_t count);
/* Write the counts into the cluster's history. After a failure, a later call tries again. */
void copy_history_record(struct copy_service *s);

/* ---- copy_proof.c ---- */

bool copy_is_probe(const struct postfix_envelope *e);
/* The milter has made COPY of the probe in the open file FD, which is borrowed. */
void copy_proof_begin(struct copy_service *s, const char *id, int fd, struct bytes copy);
/* For each round of the keeper. */
void copy_proof_continue(struct copy_service *s);

#endif
