/* dir_session.h - the mupdate server's sessions, all on one loop; private to directory/.
 *
 * A session handles its commands one by one, except that writes (RESERVE, ACTIVATE, DEACTIVATE, DELETE) follow each
 * other without waiting: the writer keeps their order, and answers come in it. Any other command waits until the
 * session's writes are answered. */
#ifndef ROOST_DIRECTORY_DIR_SESSION_H
#define ROOST_DIRECTORY_DIR_SESSION_H

#include <pthread.h>
#include <stdatomic.h>

#include "config.h"
#include "conn.h"
#include "dir_follow.h"
#include "dir_history.h"
#include "dir_writer.h"
#include "kv.h"
#include "list.h"
#include "login.h"
#include "map.h"
#include "mupdate_line.h"
#include "node_table.h"

#define DIR_FILTERS_MAX MUPDATE_ARGS_MAX
/* Writes of one session on their way at once. */
#define DIR_WRITES_MAX 256
/* A piece of a list ends with the first of these. */
#define DIR_PIECE_RECORDS 512
#define DIR_PIECE_BYTES (64 * 1024)
/* A list with a filter may never fill the output, and the loop also grants terms. */
#define DIR_TURN_PIECES 4
/* Of the extension, that is offered (docs/internals/formats.md, "MUPDATE"). */
#define DIR_LEVEL 4
#define DIR_LEVEL_JOBS 3  /* from which on clients know of jobs */
#define DIR_LEVEL_MOVES 4 /* and of moves */

struct dir_accounts;
struct dir_cyrus;
struct dir_etcd;
struct dir_indexer;
struct etcd_surveyor;
struct role;

/* What the admin's thread tells of servers and frontends (dir_status.c). LOCK guards the rest: JSON; lines of metrics;
 * whether "SERVER/MEMBER", whose roles are the directory's to tell, is master (a fixed text). */
struct dir_told {
	pthread_mutex_t lock;
	struct buffer status, metrics;
	struct map roles;
};

struct dir_session;
struct directory;

/* The calls from sessions to the layers above them. directory.c names the functions, whose headers describe them. */
struct dir_hooks {
	bool (*command)(struct dir_session *s, const struct mupdate_line *line);
	void (*jobs_changed)(struct directory *d);
	void (*jobs_write)(struct directory *d, struct buffer *to, unsigned level);
	void (*jobs_give_up)(struct directory *d, const char *server);
	void (*accounts_forget_reports)(struct directory *d);
	void (*accounts_daemons_changed)(struct directory *d);
	void (*accounts_daemons_json)(struct directory *d, struct buffer *to);
};

struct directory {
	const struct dir_hooks *hooks;
	const struct config *config;
	struct role *role; /* NULL at first; it lends: */
	struct loop *loop;
	struct login_service *login_service;
	struct tls_context *tls, *tls_client;

	struct kv *kv;
	uint64_t opened_sum; /* the checksum of KV before this process wrote it; 0: unknown */
	struct dir_writer *writer;
	struct dir_indexer *indexer;
	bool is_on_etcd;                /* decided once, because a conversion can change the answer */
	int owner_lock;                 /* conversion_claim_store() */
	struct etcd_surveyor *surveyor; /* NULL without etcd_member */
	struct dir_etcd *etcd;          /* the store is shared; else NULL */
	bool is_follower;               /* of another mupdate server: */
	struct dir_follow *follow;      /* else NULL */
	char *url;                      /* the banner's last string: "(master)", or where that is */
	struct map sessions;            /* struct dir_session by id */
	struct list followers;          /* sessions in UPDATE */
	struct list resumers;           /* sessions in XUPDATE */
	uint64_t history_serial;        /* the last entry of the history whose change the loop has received */
	struct list watchers;           /* sessions after XWATCH, or of members */
	struct list promotions;
	struct list questions; /* dir_rival.c */
	struct node_table nodes;
	struct buffer mupdate_servers; /* the last PRESENCE_SERVERS (dir_etcd.h) */
	struct {
		struct map open;       /* struct open_job by the old name */
		struct buffer done;    /* words: ids of commands whose jobs were done lately */
	} jobs;                        /* dir_jobs.c */
	struct dir_accounts *accounts; /* NULL at a follower */
	bool is_stopping;
	struct buffer line;         /* scratch of a broadcast */
	bool began_empty;           /* the store had no records, and nobody knew of any, when this process came to it */
	bool has_members;           /* one has joined since */
	struct timer *settling;     /* dir_awaited.c */
	struct timer *status_timer; /* dir_status.c; NULL: no update is pending */
	struct timer *patience;     /* dir_first.c, as below */
	struct dir_change *deferred; /* dir_hold.c: requests for terms that have to wait */
	struct timer *refusals;      /* of those */

	/* For the admin's thread. */
	atomic_bool
		is_in_reach; /* the shared store is, and there is a complete list: otherwise nobody is served here */
	atomic_uint_fast64_t user_jobs, records, moves, ignored, commands, logins, follower_count, session_count;
	atomic_uint_fast64_t full_lists, resumptions; /* answers to XUPDATE */
	struct dir_told told;
	struct dir_cyrus *_Atomic cyrus; /* NULL at a follower, and before the start */
};

enum list_kind {
	LIST_NONE,
	LIST_FIND_ALL,
	LIST_PREFIX,
	LIST_UPDATE,
	LIST_CHANGES, /* XUPDATE is behind the history's end */
	LIST_WAITING, /* XUPDATE has a position that the history may reach in a moment */
};

/* LIST and UPDATE of a session (dir_stream.c). */
struct dir_list {
	enum list_kind kind;  /* that is being sent */
	char *tag;            /* also the tag of the updates */
	struct buffer at;     /* the last name sent */
	struct buffer prefix; /* of all names in the list */
	bool is_started;
	bool is_posted;     /* it goes on in the loop's next turn */
	struct buffer held; /* updates that wait for the list's end */
	size_t filter_count;
	char *filters[DIR_FILTERS_MAX];
};

/* XUPDATE of a session (dir_resume.c). */
struct dir_resume {
	bool is_used, owes_ok;
	struct history_place at;          /* the last entry sent */
	struct history_position position; /* that the follower has */
	struct timer *wait;
	unsigned waits;
};

struct dir_session {
	struct directory *dir;
	struct conn *conn;
	uint64_t id;
	struct arena arena; /* of the command at hand */

	char *account, *authzid; /* once authenticated */
	bool is_admin, is_proxy;
	bool is_restricted;       /* one of `frontend_accounts` (frontend_records.h) */
	struct identity identity; /* of the login at hand */
	struct login login;
	bool is_authenticating, is_login_waiting; /* a line is its answer; nothing is read */
	char *auth_tag;
	bool starts_tls, starts_compress; /* once the command is consumed */
	unsigned failures;
	bool is_over; /* told BYE: nothing more is taken */

	char *server, *member; /* after XJOIN; or of an account that a members- row names */
	char *front;           /* after XFRONTEND; both also after XSERVE */
	unsigned level;        /* of the extension, as far as the client has said that it knows it; 0: as 1 */
	bool lacks_types;      /* a frontend of a version that treats every mailbox as mail */
	bool has_joined;
	bool is_telling;          /* has listed what is on record for its server, and writes the difference */
	bool was_refused;         /* a write, for not being master */
	bool is_promoting;        /* XPROMOTE waits for the server's new master */
	uint64_t epoch_on_record; /* of its server when the partition was checked: a copy of etcd may lag behind */
	bool is_checked;          /* the partition that it joins with may be used */
	bool was_told_to_wait;    /* for the partition that it wants to join with */
	bool is_claiming;         /* XJOIN or XFRONTEND waits for an answer: nothing else is taken */
	struct pulse *pulse;      /* of a daemon that can be asked whether it lives; NULL: it cannot */
	uint64_t unanswered_ms;   /* when the first input since the last answer arrived; 0: none has */
	size_t left;              /* bytes of input that were left when it was looked at last */

	bool uses_registry;                      /* it may send the registry's long strings */
	bool follows_registry;                   /* a daemon with a copy of the registry; set before it joins */
	bool has_synced_registry;                /* its copy has been compared */
	bool is_ahead;                           /* it has offered records that restrict_backends has refused */
	bool has_deleted_as_cyrus;               /* it has sent DELETE without having joined */
	uint64_t waiting_since_ms;               /* when a command first had to wait for it */
	bool is_awaiting_registry;               /* nothing else is taken */
	bool has_unordered_put;                  /* an XREGPUT is running while other commands are served */
	uint64_t registry_asked, registry_acked; /* numbers of XREGASK */
	uint64_t registry_asked_ms;              /* when the first of them since its last input was sent; 0: none was */

	size_t writes; /* with the writer */
	size_t go_ahead_at;
	size_t looked_at; /* so much input was no whole line, for want of its end */
	struct list follower, watcher;
	bool is_streaming;
	char *noop_tag; /* of a NOOP whose answer waits until the stream has caught up */
	struct dir_list list;
	struct dir_resume resume;
};

/* Session life (dir_session.c). */
void dir_session_accept(struct conn *c, void *dir);
/* S is a daemon that told these OPTIONS: if it can be asked whether it lives, do so whenever it is silent, and end it
 * when it stays so. */
void dir_session_watch(struct dir_session *s, struct bytes options);
struct dir_session *dir_session_find(struct directory *d, uint64_t id);
/* Every session is ended with "* BYE "TEXT"". */
void dir_sessions_end(struct directory *d, const char *text);
/* Append "TAG OK "TEXT"" (or NO, BAD) to the output. */
void dir_answer(struct dir_session *s, struct bytes tag, const char *status, const char *text);
/* The same for an OK whose text is DATA, as a literal. */
void dir_answer_data(struct dir_session *s, struct bytes tag, struct bytes data);
/* Answer BAD; after too many in a row end the session with BYE. False: it has ended. */
bool dir_bad(struct dir_session *s, struct bytes tag, const char *text);
/* Answer LOGOUT and end the session. */
void dir_logout(struct dir_session *s, struct bytes tag);
/* Let commands go on; call after whatever they waited for has come. */
void dir_session_resume(struct dir_session *s);

/* LIST and UPDATE (dir_stream.c). */
void dir_list_begin(struct dir_session *s, enum list_kind kind, const struct mupdate_line *line);
void dir_list_go_on(struct dir_session *s);
/* Continue in the loop's next turn. */
void dir_list_post(struct dir_session *s);
/* Log WHY and end the connection: a list that only seems complete would make a follower drop mailboxes. */
void dir_list_fail(struct dir_session *s, const struct fault *why);
/* S gets updates with TAG from now on, as one of FOLLOWERS. */
void dir_stream_begin(struct dir_session *s, struct bytes tag, struct list *followers);
/* Append the line of S's stream for NAME, whose RECORD may be none. */
void dir_write_update(const struct dir_session *s, struct buffer *to, struct bytes name, struct record record);
void dir_broadcast(struct directory *d, const struct dir_change *c);
void dir_write_record(struct buffer *to, struct bytes tag, struct bytes name, const struct record *record);

/* Members and frontends (dir_nodes.c): XSERVE, XJOIN, XFRONTEND (node_line.h) and XWATCH. */
void dir_serve(struct dir_session *s, const struct mupdate_line *line);
void dir_join(struct dir_session *s, const struct mupdate_line *line);
void dir_front(struct dir_session *s, const struct mupdate_line *line);
void dir_watch(struct dir_session *s, const struct mupdate_line *line);
/* Lines that are the same at each level of the extension. */
void dir_tell_watchers(struct directory *d, struct bytes lines);
/* Only to those who know LEVEL. */
void dir_tell_watchers_from(struct directory *d, unsigned level, struct bytes lines);
void dir_tell_node(struct directory *d, const struct node *n);
/* The session ends: its member or frontend is down. */
void dir_nodes_left(struct dir_session *s);
/* Whether `roost server forget` has given S up. If S returns, it gets a new term, and applies the log of changes
 * without a job. */
bool dir_server_is_forgotten(const struct server *s);
/* Whether S is also gone from the configuration of DIRECTORY. Its term stays on record, but nobody is told of it. */
server_filter_fn dir_server_is_removed;
/* Whether a member of S has a session. */
bool dir_server_is_up(const struct server *s);
/* Whether ACCOUNT may join SERVER as MEMBER, by `servers`. */
bool dir_may_join(const struct config *c, struct bytes account, struct bytes authzid, struct bytes server,
                  struct bytes member);

/* Terms and promotions (dir_terms.c). */
struct dir_promotion;
void dir_term(struct dir_session *s, const struct mupdate_line *line);
void dir_promote(struct dir_session *s, const struct mupdate_line *line);
void dir_term_done(struct directory *d, const struct dir_change *c);
/* A write of S, which has joined, was refused as it is not the master on record. */
void dir_refused(struct dir_session *s);
/* Servers without a configuration, or with an older one than their members know (dir_first.c): before the first joins;
 * and see whether SERVER can have one now. */
void dir_first_begin(struct directory *d);
void dir_try_first(struct directory *d, struct server *server);
/* Whether SERVER has no record and only empty members, and gets its first term only when the others have joined. */
bool dir_awaits_first_members(const struct directory *d, const struct server *server);
/* XFORCE server member */
void dir_force(struct dir_session *s, const struct mupdate_line *line);
/* Whether S may order a change of SERVER's master. */
bool dir_may_promote(const struct dir_session *s, const struct server *server);
/* Ask the master, whose session is TO, to hand over to MEMBER. */
void dir_ask_master(struct dir_session *to, const struct server *server, struct bytes member);
/* SERVER has a new term, or its master has joined again. The master may therefore have missed or abandoned the
 * hand-overs that are awaited here. */
void dir_repeat_promotions(struct directory *d, const struct server *server);
/* The session ends: its promotions are nobody's, and nobody is connected by it. */
void dir_left(struct dir_session *s);
/* Of a CHANGE_PARTITION (dir_claim.c): whoever watches is told what it has changed; then who asked. */
void dir_partition_noted(struct directory *d, const struct dir_change *c);
void dir_partition_decided(struct dir_session *s, const struct dir_change *c);
/* False with WHY: the store cannot be read. */
bool dir_terms_load(struct directory *d, struct fault *why);
/* Take up the members of the `members-` rows, and a first configuration for whom has none: at the start, and when the
 * store is in reach again. */
void dir_terms_foreign(struct directory *d);

/* Records that may be behind (dir_hold.c). The store has been opened, and no daemon has confirmed the record of S. */
void dir_hold_unconfirmed(struct directory *d, struct server *s);
/* N has joined: compare what it knows with the records. */
void dir_hold_joined(struct directory *d, const struct node *n);
/* Submit C, a member's request for a term, or refuse it after a delay if its server has to wait. Takes C. */
void dir_hold_submit(struct directory *d, struct dir_change *c);
/* A CHANGE_HOLD is decided. */
void dir_hold_done(struct directory *d, const struct dir_change *c);
/* The record of SERVER has changed. */
void dir_hold_changed(struct directory *d, struct server *server, bool was_held);
void dir_hold_stop(struct directory *d);

/* Servers that have yet to tell which mailboxes they have (dir_awaited.c). All configurations are loaded: see who is
 * awaited. */
void dir_awaited_begin(struct directory *d);
/* A member has joined. */
void dir_awaited_joined(struct directory *d);
/* The store turns out to be older than its members: all have to tell again. WHY is logged. */
void dir_awaited_again(struct directory *d, const char *why);
/* CHANGE_AWAIT or CHANGE_TOLD is decided. */
void dir_awaited_done(struct directory *d, const struct dir_change *c);
bool dir_is_awaited(const struct directory *d, const struct server *s);
/* One of the awaited servers, or NULL. */
const struct server *dir_first_awaited(const struct directory *d);
/* Whether the configuration names SERVER: one that it does not is given up. */
bool dir_is_configured(const struct directory *d, const char *server);
/* Append the line that names who is awaited; or send it to all watchers. */
void dir_awaited_write(const struct directory *d, struct buffer *to);
void dir_awaited_changed(struct directory *d);
/* S begins a LIST; or sends what is no write, and all its writes are answered. */
void dir_awaited_listing(struct dir_session *s, const struct mupdate_line *line);
void dir_awaited_listed(struct dir_session *s);
/* S begins to compare the records of SERVER with its own list. */
void dir_awaited_reporting(struct dir_session *s, struct bytes server);
/* XTOLD server ["partial" / "failed"] */
void dir_told(struct dir_session *s, const struct mupdate_line *line);

/* What the admin's thread tells of servers and frontends (dir_status.c). */
void dir_status_changed(struct directory *d);
/* Only where no admin's thread is left. */
void dir_status_fini(struct directory *d);
/* "master" or "replica" for MEMBER ("SERVER/MEMBER", the server in lower case) of a server whose members do not join;
 * NULL: there is no such one. Any thread. */
const char *dir_status_role(struct directory *d, struct bytes member);

#endif
