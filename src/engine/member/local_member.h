/* local_member.h - this member of a server: a writer thread for each partition, with the store's write side, a replica
 * core and sync connections; and the directory. Sessions hand it intents and hear what came of them; everything else it
 * does by itself. Partitions are named by their numbers (own_partitions.h), and ids have no tags. */
#ifndef ROOST_MEMBER_LOCAL_MEMBER_H
#define ROOST_MEMBER_LOCAL_MEMBER_H

#include "buffer.h"
#include "config.h"
#include "intent.h"
#include "list.h"
#include "loop.h"
#include "mupdate_client.h"
#include "own_partitions.h"
#include "services.h"
#include "suspect.h"
#include "tls.h"
#include "users.h"
#include "witness.h"

struct local_member;

/* A request to clean a partition's search index. It is repeated until it is done. */
struct search_cleanup {
	lsn_t lsn;     /* erase what was gone at this entry */
	bool compacts; /* also make the index complete and small, if it can be written */
	bool is_new;   /* it is not a repetition */

	/* The answer. */
	bool is_done, is_stalled;
	uint64_t done, total;
};

/* Called on a writer thread; must be short and must not call back into the member. */
struct member_events {
	/* Whether this member serves clients has changed. */
	void (*on_serving)(void *arg, bool may_serve);
	/* The first partition is about to serve, and has applied all entries of earlier terms. May be NULL. */
	void (*prepare_serving)(void *arg);
	/* A commit changed these mailboxes. CHANGES is lent during the call. */
	void (*on_changes)(void *arg, size_t partition, const struct store_changes *changes);
	/* Entries that had been applied may have been taken back, or the partition was replaced by a snapshot. */
	void (*on_replaced)(void *arg, size_t partition);
	/* False: the partition has no search index. May be NULL. */
	bool (*clean_search_index)(void *arg, size_t partition, struct search_cleanup *request);
	/* What the directory tells of users who are renamed, deleted or, with MOVES_USERS, moved
	 * (mupdate_client_events); NULL: not wanted. */
	void (*on_user_job)(void *arg, const struct user_job_line *job);
	void (*on_user_jobs)(void *arg);
	/* A new connection to the directory begins with the list of its jobs. May be NULL. */
	void (*expect_user_jobs)(void *arg);
	/* SERVER, which may be this one, has another master; empty: none. A member or frontend has come or gone. NULL:
	 * not wanted. */
	void (*on_server)(void *arg, struct bytes server, uint64_t epoch, struct bytes master);
	void (*on_node)(void *arg, const struct node_line *n);
	/* Whether the list of mailboxes may be compared with the directory's now, and whether NAME must be left out of
	 * that. The owner calls member_compare() when either obstacle is gone. NULL: there are no obstacles. */
	bool (*may_report)(void *arg);
	bool (*is_held)(void *arg, struct bytes name);
	bool (*has_holds)(void *arg); /* whether any name is held */
	/* The directory wants another master. This is repeated until the owner is ready, for a limited time. May be
	 * NULL. */
	bool (*prepare_hand_over)(void *arg);
	/* True with *OUTCOME_R: the owner deals with this salvaged item, which is not merged on PARTITION. May be NULL.
	 */
	bool (*divert_salvage)(void *arg, size_t partition, const struct salvage_item *item, bool is_forced,
	                       enum salvage_outcome *outcome_r);
};

struct member_options {
	const struct config *config;                 /* lent for the member's life, as all below */
	struct own_partitions *partitions;           /* open; their write sides are the member's from now on */
	struct users *users;                         /* against which other members authenticate */
	struct tls_context *tls_server, *tls_client; /* NULL: sync and directory connections without TLS */
	/* What the directory is told of this member, with real ports; SERVICE_SYNC is the member's own to fill in. */
	struct services at;
	struct roster *roster; /* for the client of the mupdate server; NULL: none */
	const struct member_events *events;
	void *arg;
	struct witness *witness; /* of this process; NULL: none */
	bool moves_users;        /* it can do its part when users move to other servers: the directory is told */
	/* The owner knows the moves of terms up to this epoch. As their master it must not resume a later one. */
	uint64_t resumable_epoch;
};

/* Open the sync port and start the threads. NULL with WHY naming the configuration key or address. */
struct local_member *member_start(const struct member_options *options, struct fault *why);
/* False with WHY: member_start() would refuse the sync_ keys of C. */
bool member_check_config(const struct config *c, struct fault *why);
/* Finish member_leave(), answer what waits with NOT_MASTER, close the connections, end the threads and free. Not on a
 * loop that requests were submitted from, unless it continues to run. Sets *M to NULL; NULL is allowed. */
void member_stop(struct local_member **m);
/* Hand the term over, and leave the in-sync set, without waiting. Repeat the call until it returns true, which is at
 * most 4 s after the first one. Any thread. */
bool member_leave(struct local_member *m);
/* Whether the member is being stopped, or has had the process end since a disk failed. Any thread. */
bool member_is_ending(const struct local_member *m);

/* Whether this member is the master, has applied everything of earlier terms, and holds its lease now. Any thread;
 * costs a clock reading. */
bool member_may_serve(const struct local_member *m);
/* Whether another member could take over at once. Any thread. */
bool member_has_successor(const struct local_member *m);
/* A loop that serves clients is late, so this host may be overloaded. Any thread. */
void member_note_lag(struct local_member *m);
/* Whether each partition either serves or follows a master. Any thread. */
bool member_is_ready(const struct local_member *m);
/* The same, and none of them serves. Any thread. */
bool member_follows_master(const struct local_member *m);
/* Whether the directory has yet to accept this process's first report of its mailboxes. A member that has followed a
 * master or has served without the directory owes none, so neither a failover nor an outage restarts it. Any thread. */
bool member_owes_first_report(const struct local_member *m);
/* Whether this member has no partners, and is about to raise its format level. It is false for good after a failed
 * attempt, as on a full disk. Any thread. */
bool member_owes_level(const struct local_member *m);
/* Whether this empty member has joined a new server, which starts when its other members have joined. Any thread. */
bool member_awaits_first_members(const struct local_member *m);

struct member_request {
	uint64_t tenure;       /* unless it is 0, the request is refused in any other member_tenure() */
	struct intent *intent; /* with what it points to: borrowed until DONE */
	struct arena *arena;   /* for the answer's lists */
	struct intent_answer answer;
	bool had_no_effect; /* answer.result is STORE_NOT_MASTER: certainly nothing was done, it may be sent again
	                       elsewhere; STORE_FAILED: nothing was done. False with either: the outcome is unknown */
	loop_fn *done;      /* DONE(ARG) is posted to the loop that submitted, exactly once, never from within */
	void *arg;
	struct suspect suspect; /* the input that has caused it, if any */

	/* The member's. */
	struct list waiting;
	struct loop *loop;
	uint64_t cost;
	lsn_t last; /* the newest entry when it was decided */
};

/* The number of the present period in which this member serves without interruption; MEMBER_NO_TENURE if it does not
 * serve. Work of several steps takes it before it reads the store, and names it in each request, because another master
 * may have made those reads obsolete. Any thread. */
#define MEMBER_NO_TENURE UINT64_MAX
uint64_t member_tenure(const struct local_member *m);

/* Give REQUEST, which the caller keeps until DONE. On a loop's thread. */
void member_submit(struct local_member *m, size_t partition, struct member_request *request);

/* Entry LSN, which is applied, is damaged on this member's disk: have it fetched from another member and put back.
 * Logged and counted. It takes some seconds at most, less where no other member is connected. */
struct member_repair {
	lsn_t lsn;
	bool is_repaired; /* read it again */
	bool is_lost;     /* every other member has answered that it has no good copy */
	loop_fn *done;    /* DONE(ARG) is posted to the loop that asked, exactly once, never from within; NULL: nobody
	                     waits, and REPAIR is given, to be freed */
	void *arg;

	/* The member's. */
	struct writer *writer;
	struct list waiting;
	struct loop *loop;
};
void member_repair(struct local_member *m, size_t partition, struct member_repair *repair);

/* A command to the directory about one of this server's mailboxes: RESERVE and ACTIVATE name this server's location.
 * The next two look for an active mailbox on another server: FIND for that of the name, BELOW for the first below it.
 */
enum member_directory_verb {
	MEMBER_RESERVE,
	MEMBER_ACTIVATE,
	MEMBER_DEACTIVATE, /* OPTIONS, if given: the Cyrus backend that has the record */
	MEMBER_DELETE,
	MEMBER_FIND,
	MEMBER_BELOW,
	MEMBER_ANNOUNCE,  /* see mailbox_list_announce(); NO: try again later */
	MEMBER_USER,      /* begin a job: NAME, the INBOX, gets the name ACL, or is deleted; OPTIONS. TEXT: its id */
	MEMBER_USER_DONE, /* this server has done its part of the job of NAME with the id ACL. Of a move first the
	                     target: while it is missing the source keeps its copy, in case that the directory is lost
	                   */

	/* The rename of the shared folder NAME to ACL (open_rename.h). They succeed if the directory is too old. */
	MEMBER_RENAME_BEGIN,
	MEMBER_RENAME_DONE,
	MEMBER_RENAME_CANCEL, /* ACL: the version of the rename's record */

	/* A move (docs/internals/directory.md "Users who move"). NAME is the job's FROM; ACL, but for the first, its
	 * id. A source that speaks for Cyrus has in OPTIONS the location for COMMIT, and the server for USER_DONE. */
	MEMBER_MOVE,        /* begin one, of all that is at and below NAME, to the server ACL; OPTIONS: `request`, or
	                       `source` where NAME itself is at another server. TEXT: its id */
	MEMBER_MOVE_STATE,  /* from the target: COPIED of TOTAL bytes; OPTIONS: what is in the way, for people. At most
	                       once a second */
	MEMBER_MOVE_COMMIT, /* from the target: all was copied while the source was frozen in ATTEMPT and EPOCH. OK: the
	                       mailboxes are this server's. NO: nothing has changed, freeze again and copy the rest, or
	                       the job is over. LOST: not known: ask again until it is */
	MEMBER_MOVE_THAW, /* from the source: may it change the mailboxes again, which were frozen in ATTEMPT? OK: yes,
	                     a commit of that attempt comes too late. NO: they are the target's. LOST: ask again */
	MEMBER_MOVE_CANCEL, /* from either: give it up; NO: they are the target's, or somebody else's question */
};
struct member_directory_request {
	enum member_directory_verb verb;
	struct bytes name, acl, options; /* borrowed until DONE */
	size_t partition;                /* of the location that is told; ACTIVATE: unless the mailbox is on another */
	uint64_t attempt, epoch, copied, total;
	uint64_t tenure;              /* as in struct member_request */
	enum mupdate_outcome outcome; /* LOST also where the directory cannot be reached now */
	bool is_not_master;           /* that is why, and nothing was done */
	char text[128];               /* of the answer */
	bool is_found;                /* FIND, BELOW; a directory of an older version finds nothing below */
	bool is_reserved;             /* FIND: FOUND_SERVER has it, but not active */
	bool is_here;                 /* FIND: it is active on this server, which counts as not found */
	struct buffer found_name, found_server, found_acl; /* the asker's to free */
	loop_fn *done;                                     /* as above */
	void *arg;

	/* The member's. */
	struct local_member *member;
	struct loop *loop;
};
void member_directory(struct local_member *m, struct member_directory_request *request);
/* Compare the list of mailboxes with the directory's again, if this member is the master. Any thread. */
void member_compare(struct local_member *m);
/* While NAME is being created, renamed or deleted by a session the comparison with the directory leaves it alone. Any
 * thread; counted, so each begin has its end. */
void member_name_begin(struct local_member *m, struct bytes name);
void member_name_end(struct local_member *m, struct bytes name);
bool member_name_is_in_use(struct local_member *m, struct bytes name);

/* Append members of a JSON object: a partition's ("epoch":..., ...); of the array "problems", of all. Prometheus lines.
 * Any thread.
 */
void member_status_json(struct local_member *m, size_t partition, struct buffer *to);
void member_problems_json(struct local_member *m, struct buffer *to);
void member_metrics(struct local_member *m, size_t partition, struct buffer *to);

#endif
