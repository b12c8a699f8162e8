/* backend_private.h - what the sessions of one backend share, and how a session hands an intent to the writer.
 *
 * A client (an IMAP or LMTP session) belongs to one shard, which is one loop with the clients on it; everything of a
 * client is touched on that loop's thread only. Between threads go submissions: a client's id and the memory that an
 * intent needs. The answer looks the client up by its id and may find it gone. */
#ifndef ROOST_BACKEND_PRIVATE_H
#define ROOST_BACKEND_PRIVATE_H

#include "arena.h"
#include "column.h"
#include "conn.h"
#include "local_member.h"
#include "imap_command.h"
#include "imap_framer.h"
#include "inflight.h"
#include "intent.h"
#include "list.h"
#include "login.h"
#include "loop_step.h"
#include "loop_watch.h"
#include "map.h"
#include "mime.h"
#include "names.h"
#include "net_address.h"
#include "recent.h"
#include "upload_pace.h"
#include "store_identity.h"
#include "store_view.h"
#include "wind_down.h"

struct backend;
struct client;
struct event_queue;
struct indexer;
struct lists;
struct move_gate;
struct move_source;
struct outbox;
struct renewal;
struct type_conversion;
struct role;
struct script_watch;
struct scripts;
struct server_addresses;
struct submission;
struct user_jobs;

/* One loop and the clients on it. */
struct shard {
	struct backend *backend;
	struct loop *loop;
	struct map clients; /* id -> struct client, lent by the session that embeds it */
	struct map watched; /* key -> struct watch, owned */
	atomic_size_t watch_count;
	bool is_ending; /* no new clients */

	pthread_mutex_t changes_lock; /* guards CHANGES */
	struct list changes;          /* of commits that watchers have yet to hear of; owned */
	atomic_size_t change_count;
};

/* Why sessions are told to go. */
enum notice {
	NOTICE_NOT_MASTER, /* another member is master, or this one's lease is lost */
	NOTICE_STOPPING,   /* the process ends */
	NOTICE_USER,       /* the user has another name, or was deleted */
};

/* How long one that waits for its commit then still waits, for the disk may hang. */
#define NOTICE_MS 5000

/* Who wants to hear of changes: on its shard's loop, as all of it. Zeroed at first; the shard lends it while it
 * watches. */
struct watcher {
	struct list in_watch;
	uint64_t key; /* what is watched; 0: nothing */
	/* WHAT of MAILBOX was changed by a commit. It must not call watcher_set(), but for single mailboxes where it
	 * watches WATCH_LIST. */
	void (*changed)(struct watcher *w, mailbox_id_t mailbox, uint32_t what);
};

struct client_class {
	/* Say good-bye and close, at once or when the command that waits for a commit has its answer. */
	void (*notice)(struct client *c, enum notice why);
	/* The mailbox that client_watch() named was changed by a commit: WHAT is bits of enum store_change_bit. It
	 * must not call client_watch() or watcher_set(). NULL: it never watches. */
	void (*changed)(struct client *c, uint32_t what);
	/* An intent of the client is committed, just before it is answered. NULL: it need not know. */
	void (*committed)(struct client *c, const struct submission *s);
	/* Whose mail it serves; NULL: nobody's, or an administrator's. NULL: it is never a single user's. */
	const char *(*user)(const struct client *c);
	/* Whether a command is under way, for which an orderly stop waits. NULL: while client->waiting. */
	bool (*is_busy)(const struct client *c);
	bool is_pooled; /* peers keep idle connections for later, and lose nothing with them */
	/* Set what it knows of id, user, via and began_ns. VIA is fixed text; the others are lent. May be NULL. */
	void (*describe)(const struct client *c, struct intent_origin *o);
	/* The line that reports a crash during the client's command (crash.h); it needs DESCRIBE. NULL: none. */
	const char *crash_reply;
	bool writes_whole_replies; /* so it need not call conn_mark_boundary() */
};

/* What a frontend's command means for IMAP events (XCAUSE). */
enum command_cause { CAUSE_AS_USUAL, CAUSE_COPY, CAUSE_NONE };

/* The part that IMAP, LMTP and POP3 sessions have in common; embedded at their start. */
struct client {
	const struct client_class *class;
	struct shard *shard;
	struct backend *backend;
	struct conn *conn;      /* lent by net/; NULL once it is closed */
	uint64_t id;            /* conn_id() */
	unsigned waiting;       /* submissions and directory calls under way */
	struct watcher watcher; /* client_watch()'s */
	struct list jobs;       /* client_work()'s */
	struct loop_step step;  /* the session's next one; client_leave() cancels it */
	bool is_awaited;        /* a stop waits for the command at hand; the session may clear it at its end */
	bool has_operation;     /* the intents of the command at hand have the next id, and each the next step */
	struct operation_id operation;
	enum command_cause cause, next_cause; /* of the current command, and of the next one */
	char peer[NET_ADDRESS_MAX];           /* the client behind a frontend; "": not told */
};

struct backend_counters {
	atomic_uint_fast64_t logins, login_failures, imap_commands;
	atomic_uint_fast64_t lmtp_accepted, lmtp_refused, lmtp_duplicates, lmtp_bytes;
	atomic_uint_fast64_t limits_hit, over_quota;
	atomic_uint_fast64_t sieve_decided, sieve_failed;
};

/* What clients may, as the configuration has it. Replaced as one on SIGHUP; each stays until the backend ends. */
struct backend_limits {
	uint64_t max_message;
	size_t message_limit;        /* of one command; 0: none */
	size_t max_search_mailboxes; /* of one ESEARCH */
	size_t max_notify_mailboxes; /* of one session */
	size_t max_contexts;         /* of one session */
	uint64_t progress_ns;        /* after which a client is told how far its command is */
	struct user_limits user;
	struct imap_frame_limits frame;
	struct imap_command_limits command;
	const struct backend_limits *older;
};

struct backend {
	const struct config *cfg;
	const char *server; /* servername */
	const char *member;
	struct own_partitions own;
	struct store_set *stores; /* OWN's */
	struct backend_partition {
		char *origin;            /* stands for the server in the MAILBOXIDs that are made here */
		struct indexer *indexer; /* NULL: there is no search index */
		struct renewal *renewal;
		struct type_conversion *conversion;
	} partitions[PARTITIONS_MAX];
	struct names_source mailbox_names;         /* STORES' */
	struct witness *witness;                   /* of this process; NULL: none */
	struct local_member *_Atomic local_member; /* NULL before it started, and once it is being stopped */
	pthread_rwlock_t member_lock; /* held reading while a request is handed in, writing to set LOCAL_MEMBER to NULL,
	                                 and what MOVE_GATE lets through */

	/* Lent by ROLE: */
	struct users *users;
	struct login_service *login_service;
	struct tls_context *tls; /* NULL without a certificate */
	struct loops loops;

	struct loop_watch *watch; /* while it serves */
	struct shard *shards;     /* one per loop */
	size_t shard_count;
	struct inflight inflight;
	atomic_bool has_lasting_damage; /* a client_repair() has failed since the start */
	struct upload_pace upload_pace;
	struct recent recent;
	struct column_cache columns;
	struct scripts *scripts;
	struct script_watch *script_watch;
	struct event_queue *event_queue;
	struct user_jobs *user_jobs;
	struct lists *lists;
	struct outbox *outbox;
	struct move_gate *move_gate;
	struct move_source *move_source;
	struct server_addresses *server_addresses;
	struct wind_down wind_down;
	struct backend_counters counters;
	const struct backend_limits *_Atomic limits;
	struct mime_limits mime_limits;
	struct role *role; /* NULL before there are users and logins */
};

/* Enter C, whose class is set, for the connection that a listener just made. False: the shard is ending. */
bool client_enter(struct client *c, struct backend *b, struct conn *conn);
/* The connection is gone and the session about to be freed. */
void client_leave(struct client *c);
/* Count and log that a quota has refused something. USER and MAILBOX are empty where they are not known. */
void client_over_quota(const struct client *c, const char *protocol, const char *user, struct bytes mailbox);
/* A frontend says whom it speaks for. */
void client_set_peer(struct client *c, struct bytes address);
/* Who C is and what it is doing, in A. */
struct intent_origin *client_origin(const struct client *c, struct arena *a);
/* The names that USER has for mailboxes, with those of this backend's store (names.h). */
struct names backend_names(const struct backend *b, struct bytes user, bool is_admin);
void backend_names_init(struct backend *b);
/* A view of all partitions (store_set.h). NULL with WHY. */
struct store_view *backend_view(const struct backend *b, struct fault *why);
/* Whether this member is the master and its lease stands: ask before anything is told from the store or done to it. */
bool backend_may_serve(struct backend *b);

/* Whether a deleted mailbox is kept for a while (INTENT_SET_ASIDE): by the configuration, and as all members read that.
 */
bool backend_keeps_deleted(const struct backend *b);

/* member_submit(), member_directory() and the names' begin and end, also while the member is being stopped: then the
 * request is answered NOT_MASTER, or LOST. On a shard's loop. */
void backend_submit(struct backend *b, struct member_request *r);
/* The same for who reads one partition's own views: ids have no tags. PARTITION_NONE: as backend_submit(). */
void backend_submit_to(struct backend *b, size_t partition, struct member_request *r);
/* The same for a change of what has moved away (move_gate.h). */
void backend_submit_moved(struct backend *b, size_t partition, struct member_request *r);
void backend_call_directory(struct backend *b, struct member_directory_request *r);
void backend_name_begin(struct backend *b, struct bytes name);
void backend_name_end(struct backend *b, struct bytes name);

/* ---- submissions ---- */

typedef void submission_fn(struct client *c, struct submission *s);

struct submission {
	struct intent intent;
	struct member_request request; /* request.answer, request.had_no_effect: set when ANSWERED is called */
	struct arena arena;            /* holds all that the intent and the answer point to */
	struct buffer body;            /* a message, if any */
	struct inflight_share share;
	uint64_t began_ns;
	submission_fn *answered;

	/* client_submit() and its way back: */
	struct shard *shard;
	uint64_t client;
};

struct submission *submission_new(struct client *c);
/* The id of the next intent of C's command; number 0: it has none. */
struct operation_id client_next_operation(struct client *c);
/* Hand S to the writer, with that id. ANSWERED(client, S) is called later on the client's loop, exactly once while the
 * client lives, and S is freed when it returns. If the client goes first, S is freed silently; the intent may still
 * take effect. */
void client_submit(struct client *c, struct submission *s, submission_fn *answered);
/* loop_fn, for who has done the SUBMISSION in steps of his own, counted in client->waiting: call ANSWERED, and free it.
 */
void submission_answer(void *submission);
/* Only for a submission that is not handed in after all. */
void submission_free(struct submission *s);

/* Have entry LSN, found damaged, repaired; then TOLD(client, is_repaired) is called on the client's loop, unless the
 * client goes first. Never from within. */
typedef void client_told_fn(struct client *c, bool is_repaired);
void client_repair(struct client *c, lsn_t lsn, client_told_fn *told);

/* Have FN(ARG) run on a pool thread, then TOLD(client, ARG) called on the client's loop; CLIENT is NULL if it has gone
 * meanwhile, and FN may then have been skipped. Never from within. The job counts against its user's share (pool.h). */
typedef void client_worked_fn(struct client *c, void *arg);
void client_work(struct client *c, loop_fn *fn, client_worked_fn *told, void *arg);

/* Have class->changed called after commits that touch MAILBOX; 0: no more. */
void client_watch(struct client *c, mailbox_id_t mailbox);
/* Have W, whose function is set, hear of changes of KEY: a mailbox's id, STORE_CHANGE_OF_SERVER,
 * store_change_of_user(), or WATCH_LIST: any mailbox that was made, removed, renamed, or got another ACL. 0: no more.
 */
#define WATCH_LIST (1ull << 61)
void watcher_set(struct shard *s, struct watcher *w, uint64_t key);

/* Tell watchers of all commits so far, before a command is read: its client may know of them from another connection.
 * Not from within a watcher. */
void shard_take_changes(struct shard *s);

/* ---- for backend.c ---- */

void shard_init(struct shard *s, struct backend *b, struct loop *loop);
/* When its loop has ended. */
void shard_fini(struct shard *s);
/* From any thread: say shutdown notice to all clients; with NOTICE_STOPPING no new ones enter. */
void shard_notice(struct shard *s, enum notice why);
/* From any thread: tell all who are logged in as USER good-bye. */
void backend_end_user(struct backend *b, struct bytes user);
/* From any thread: COUNT mailboxes, at least one, are another server's now, as is all that USER has ("": it is
 * nobody's). Frontends bring their sessions there. */
void backend_end_moved(struct backend *b, const char *user, const mailbox_id_t *ids, size_t count);
/* From the writer's thread: mailboxes were changed. */
void shard_changed(struct shard *s, size_t partition, const struct store_changes *changes);

/* Whether a backend can run with C. */
extern config_check_fn *const backend_checks[];
/* `defaultacl` as a list of rights, which the caller frees in any case. False: the value is wrong. */
bool backend_default_acl(const struct config *c, struct buffer *acl_r);
/* Set B's limits as the configuration has them now. */
void backend_take_limits(struct backend *b);
void backend_free_limits(struct backend *b);

#endif
