/* mupdate_client.h - a client of the mupdate server that keeps itself connected: commands with answers, the update
 * stream, and the extension's pushes. One client lives on one loop; all functions and callbacks are for that loop's
 * thread.
 *
 * It connects, authenticates, follows if asked to, and on any loss begins again after a pause, going through the
 * addresses in turn. The pause grows to 0.5 s while no server answers, and to 5 s while one refuses the login. */
#ifndef ROOST_PEER_MUPDATE_CLIENT_H
#define ROOST_PEER_MUPDATE_CLIENT_H

#include "bytes.h"
#include "config.h"
#include "loop.h"
#include "node_line.h"
#include "roster.h"
#include "services.h"
#include "tls.h"

struct complaint;
struct mupdate_client;

enum mupdate_outcome {
	MUPDATE_OUTCOME_OK,
	MUPDATE_OUTCOME_NO,
	MUPDATE_OUTCOME_BAD,
	MUPDATE_OUTCOME_LOST, /* the connection went before the answer came: it may or may not have been done */
};

/* TEXT is the answer's, lent during the call. */
typedef void mupdate_done_fn(void *arg, enum mupdate_outcome outcome, struct bytes text);
/* A record of LIST or FIND; ACL only of an active one. Lent during the call. */
typedef void mupdate_record_fn(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl);

/* A job of the directory: all servers rename or delete a user; or one gives what it has of a tree of mailboxes to
 * another, which is a move. */
enum user_job_kind {
	USER_JOB_RENAME,
	USER_JOB_DELETE,
	USER_JOB_MOVE,
};
struct user_job_line {
	enum user_job_kind kind;
	struct bytes id, from, to; /* internal names of INBOXes; TO is empty: he is deleted. Of a move both are the name
	                              at and below which the mailboxes are */
	struct bytes options;      /* option_words.h */
	struct bytes missing;      /* servers that have yet to do their part, separated by blanks; empty: it is over */
	struct bytes down;         /* those of them that are not connected */

	/* Of a move; all others have zeros. The servers' names are in lower case. */
	struct bytes source, target;
	bool is_moved;          /* the mailboxes are the target's. False when it is over: it was broken off */
	uint64_t attempt;       /* from 1; each XUSERTHAW that is granted begins the next */
	uint64_t copied, total; /* bytes, as the target said last; 0 of 0: it has not said */
	struct bytes note;      /* what the target said last is in the way; empty: nothing */
};
#define MUPDATE_LEVEL_JOBS 3
#define MUPDATE_LEVEL_MOVES 4
#define MUPDATE_LEVEL_PREFIX 5
#define MUPDATE_LEVEL_HOLDS 5
#define MUPDATE_LEVEL_DIGESTS 6
#define MUPDATE_LEVEL_RANGES 6
#define MUPDATE_LEVEL_ATTEMPTS 7
#define MUPDATE_LEVEL_FAILED_REPORTS 7
#define MUPDATE_LEVEL_COMPLAINTS 8
#define MUPDATE_LEVEL_VOTES 9
#define MUPDATE_LEVEL_REASONS 9
#define MUPDATE_LEVEL_RENAMES 9
#define MUPDATE_LEVEL_RULES 10 /* it shows the records of the rules for mail and of devices to frontends */

/* Told without being asked; NULL where not wanted. Bytes are lent during the call. */
struct mupdate_client_events {
	/* Authenticated; IS_ROOST: the extension is offered. Commands may be sent. */
	void (*on_up)(void *arg, bool is_roost);
	/* Was up and is not. */
	void (*on_down)(void *arg);
	/* The update stream: a full list begins (forget nothing yet), each record of it and each change after it, and
	 * the list's end: names that were not in it are gone. */
	void (*on_list_begin)(void *arg);
	void (*on_record)(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl);
	void (*on_deleted)(void *arg, struct bytes name);
	void (*on_list_end)(void *arg);
	/* The position of the copy is POSITION, once all that came before is stored; empty: it has none. A list that
	 * begins makes it empty, too. */
	void (*on_position)(void *arg, struct bytes position);
	/* The position to resume from; empty: ask for a full list. */
	struct bytes (*position)(void *arg);
	/* The stream has resumed, or was behind, and all changes so far have come. */
	void (*on_caught_up)(void *arg);
	/* The extension. MASTER is empty while there is none; IN_SYNC: names separated by blanks. */
	void (*on_server)(void *arg, struct bytes server, uint64_t epoch, struct bytes master, struct bytes in_sync);
	/* A member or frontend, where it serves, and whether it is up. From a mupdate server of level 1 those that
	 * serve POP3 come twice, and only then with its address. */
	void (*on_node)(void *arg, const struct node_line *n);
	/* These servers, separated by blanks, have yet to tell which mailboxes they have: what the list lacks may be
	 * theirs. */
	void (*on_awaited)(void *arg, struct bytes servers);
	/* Level 3. A user gets another name, or is deleted; level 4: or is moved. Then: these were all that are under
	 * way. */
	void (*on_user_job)(void *arg, const struct user_job_line *job);
	void (*on_user_jobs)(void *arg);
	/* The master is asked to hand over to MEMBER. */
	void (*on_promote)(void *arg, struct bytes server, struct bytes member);
	/* A frontend gets no service from a master. */
	void (*on_complaint)(void *arg, const struct complaint *c);
	/* After XREGFOLLOW on a client without SYNCS_REGISTRY: a line whose WORD begins with XREG. */
	void (*on_registry)(void *arg, struct bytes word, struct bytes text);
};

struct mupdate_client_options {
	/* mupdate_server, mupdate_port, mupdate_authname, mupdate_password, tls_client_ca_file, allowplaintext. */
	const struct config *config;
	const char *authzid;     /* NULL: none */
	struct tls_context *tls; /* for STARTTLS where offered and the peer is not on loopback; NULL: none. Lent */
	bool is_follower;        /* send UPDATE, or XUPDATE if that is offered; set all events of the stream */
	bool is_watcher;         /* send XWATCH where the extension is offered */
	bool syncs_registry;     /* keep the copy of registry.h synchronized; one client of a process does */
	struct roster *roster;   /* is told all that concerns it; NULL: none. Lent */
	const struct mupdate_client_events *events;
	void *arg;
};

/* Begin. OPTIONS is copied, what it points to is lent for the client's life. Never fails: it tries for ever. */
struct mupdate_client *mupdate_client_start(struct loop *l, const struct mupdate_client_options *options);
/* End: open commands get LOST before this returns, no callback comes after. Sets *C to NULL; NULL is allowed. */
void mupdate_client_stop(struct mupdate_client **c);
/* Drop the connection and, after the longest pause, begin again: what was heard could not be kept. WHY is logged. What
 * has come already may still be told. */
void mupdate_client_again(struct mupdate_client *c, const char *why);
/* The same without the long pause. */
void mupdate_client_reconnect(struct mupdate_client *c, const char *why);
bool mupdate_client_is_up(const struct mupdate_client *c);
/* Which level of the extension the server offers (node_line.h); 0: none. */
unsigned mupdate_client_level(const struct mupdate_client *c);
/* Whether it offers XUPDATE and XREGSINCE. */
bool mupdate_client_can_resume(const struct mupdate_client *c);
/* What the server, and others through it, are told of AT, where this daemon listens (advertised.h). While it is up. */
struct services mupdate_client_advertised(const struct mupdate_client *c, const struct services *at);
/* Append the epochs that it has received to the OPTIONS of XSERVE, as the last one (known_epochs.h). */
void mupdate_client_add_epochs(const struct mupdate_client *c, struct buffer *options);
/* Why it is not up, for status; "" while it is. Lent until the next call. */
const char *mupdate_client_problem(const struct mupdate_client *c);

/* Send VERB with COUNT string arguments; DONE is called with the answer. RECORD (NULL: none) gets the records that come
 * for it. False: not up; nothing is called. */
bool mupdate_client_send(struct mupdate_client *c, const char *verb, const struct bytes *args, size_t count,
                         mupdate_record_fn *record, mupdate_done_fn *done, void *arg);
/* Begin an update stream without a list, which leaves all commands legal that a stream allows. While it is up, at
 * MUPDATE_LEVEL_RANGES. */
void mupdate_client_follow_changes(struct mupdate_client *c);
/* Send XWATCH: servers, members and frontends are told from now on, those that there are before DONE is called. False
 * as above. */
bool mupdate_client_watch(struct mupdate_client *c, mupdate_done_fn *done, void *arg);

#endif
