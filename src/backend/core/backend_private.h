/* backend_private.h - what the sessions of one backend share. */
#ifndef ROOST_BACKEND_PRIVATE_H
#define ROOST_BACKEND_PRIVATE_H

#include "arena.h"
#include "conn.h"
#include "imap_command.h"
#include "imap_framer.h"
#include "intent.h"
#include "list.h"
#include "local_member.h"
#include "login.h"
#include "loop_watch.h"
#include "mail_access.h"
#include "mime.h"
#include "names.h"
#include "readiness.h"
#include "recent.h"
#include "role.h"
#include "store_identity.h"
#include "store_view.h"

struct backend;
struct backend_wing;
struct catch_up;
struct domains;
struct holds;
struct job_queue;
struct lists;
struct move_gate;
struct move_record;
struct move_reports;
struct move_source;
struct salvage_forwards;
struct outbox;
struct scripts;
struct server_addresses;
struct user_jobs;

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

/* The state of wind_down.h. It is zeroed at first. The main thread's, but for the counts. */
struct wind_down {
	enum { WIND_SERVING, WIND_FINISHING, WIND_LEAVING } stage;
	uint64_t until_ms;         /* the latest end of WIND_FINISHING */
	atomic_size_t shards_left; /* that have yet to look at their clients */
	atomic_size_t awaited;     /* commands that they have found */
};

struct backend {
	struct mail_server mail; /* first: backend_of() */
	const struct config *cfg;
	const char *server; /* servername */
	const char *member;
	struct own_partitions own;
	struct store_set *stores;                  /* OWN's */
	unsigned max_keywords;                     /* imap_max_keywords */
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
	struct recent recent;
	struct scripts *scripts;
	struct job_queue *job_queue;
	struct user_jobs *user_jobs;
	struct catch_up *catch_up;
	struct holds *holds;
	struct lists *lists;
	struct domains *domains;
	struct outbox *outbox;
	struct salvage_forwards *salvage_forwards;
	struct move_gate *move_gate;
	struct move_source *move_source;
	struct move_record *move_record;
	struct move_reports *move_reports;
	struct server_addresses *server_addresses;
	struct wind_down wind_down;
	atomic_bool is_stopping; /* tasks are to end */
	struct backend_counters counters;
	const struct backend_limits *_Atomic limits;
	struct role *role; /* NULL before there are users and logins */

	/* Both end with NULL. */
	const struct backend_wing *const *wings;
	const struct call_handler *const *call_tables; /* of the wings and the core */
	/* Only the wings use these. */
	struct account_watches *account_watches;
	struct push_service *push_service;
	struct address_cache *address_cache;
};

static inline struct backend *backend_of(const struct shard *s)
{
	return (struct backend *)s->server;
}

/* Connects the mail layer to the member and the move gate. */
extern const struct mail_driver backend_driver;

/* Enter C, whose class is set, for the connection that a listener just made. False: the shard is ending. */
bool client_enter(struct client *c, struct backend *b, struct conn *conn);
/* For login_on_revoked(), with a struct client. */
void client_revoke(void *client, const char *reason);
/* Count and log that a quota has refused something. USER and MAILBOX are empty where they are not known. */
void client_over_quota(const struct client *c, const char *protocol, const char *user, struct bytes mailbox);
/* A view of all partitions (store_set.h). NULL with WHY. */
struct store_view *backend_view(const struct backend *b, struct fault *why);
/* Whether this member is the master and its lease stands: ask before anything is told from the store or done to it. */
bool backend_may_serve(struct backend *b);
/* member_tenure(), also before the member has started. */
uint64_t backend_tenure(struct backend *b);

/* member_submit(), member_directory() and the names' begin and end, also while the member is being stopped: then the
 * request is answered NOT_MASTER, or LOST. On a shard's loop. */
void backend_submit(struct backend *b, struct member_request *r);
/* The same for who reads one partition's own views: ids have no tags. PARTITION_NONE: as backend_submit(). */
void backend_submit_to(struct backend *b, size_t partition, struct member_request *r);
/* The same for a change of what has moved away (move_gate.h). */
void backend_submit_moved(struct backend *b, size_t partition, struct member_request *r);
void backend_call_directory(struct backend *b, struct member_directory_request *r);
/* Sets an attribute of MAILBOX, or of the server if that is empty, and ignores the result. The arguments are copied. On
 * any loop. */
void backend_post_attribute(struct backend *b, struct bytes mailbox, const struct attribute *attribute);
void backend_compare_list(struct backend *b);
void backend_name_begin(struct backend *b, struct bytes name);
void backend_name_end(struct backend *b, struct bytes name);
bool backend_name_is_in_use(struct backend *b, struct bytes name);

/* ---- for backend.c ---- */

/* From any thread: say shutdown notice to all clients; with NOTICE_STOPPING no new ones enter. */
void shard_notice(struct shard *s, enum notice why);
/* From any thread: tell all who are logged in as USER good-bye. */
void backend_end_user(struct backend *b, struct bytes user);
/* From any thread: COUNT mailboxes, at least one, are another server's now, as is all that USER has ("": it is
 * nobody's). Frontends bring their sessions there. */
void backend_end_moved(struct backend *b, const char *user, const mailbox_id_t *ids, size_t count);

/* backend_ready.c */
readiness_fn backend_conditions;

/* backend_status.c: the functions of its struct admin_source. */
const char *backend_role_name(const struct readiness *r);
void backend_status_json(void *arg, struct buffer *to);
void backend_metrics(void *arg, struct buffer *to);

/* The core's checks of the configuration. */
extern config_check_fn *const backend_checks[];
/* Set B's limits as the configuration has them now. */
void backend_take_limits(struct backend *b);
void backend_free_limits(struct backend *b);

#endif
