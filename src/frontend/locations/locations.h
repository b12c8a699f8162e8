/* locations.h - where every mailbox is, and who is master of every server: the directory as the frontend knows it.
 *
 * The mailbox list is kept in LMDB beside the frontend and follows the update stream; while the stream is being read
 * again (after a reconnect) the old list still serves. If that takes long, an interim copy answers instead, and
 * reads may count a miss (on_demand.h). Reading is for any thread. */
#ifndef ROOST_FRONTEND_LOCATIONS_H
#define ROOST_FRONTEND_LOCATIONS_H

#include "arena.h"
#include "buffer.h"
#include "config.h"
#include "loop.h"
#include "names.h"
#include "services.h"
#include "tls.h"

#define LOCATIONS_ADDRESS_MAX (SERVICE_ADDRESS_MAX + 1)
#define LOCATIONS_SERVER_MAX 256

struct complaint;
struct locations;

/* Called on the home loop. SERVER is lent during the call.
 *
 * changed  a server has another master, or none; or is heard of for the first time, be it as the place of a mailbox
 * doubted  the directory has lost the connection of a server's master
 * complained  a frontend, which may be this one, has complained about a master
 * gone     a server of which the directory knows no members is no mailbox's place any more, in a whole list
 * whole    the list is complete and current */
struct locations_events {
	void (*changed)(void *arg, struct bytes server);
	void (*doubted)(void *arg, struct bytes server);
	void (*complained)(void *arg, const struct complaint *c);
	void (*gone)(void *arg, struct bytes server);
	void (*whole)(void *arg);
	/* The interim copy has begun to answer. */
	void (*serving)(void *arg);
	/* The user with the INBOX ROOT (an internal name) is being renamed or deleted, or was. */
	void (*user_leaves)(void *arg, struct bytes root);
	/* The tree ROOT has moved to another server, which serves it now. An empty ROOT: moves may have been missed. */
	void (*moved)(void *arg, struct bytes root);
};

struct locations_options {
	const struct config *config; /* configdirectory, mupdate_...; lent for the life, as all below */
	struct tls_context *tls;     /* for STARTTLS towards the directory; NULL: none */
	struct roster *roster;
	/* What the directory is told of this frontend. */
	const char *name;
	struct services at;
	/* Another process is this frontend now: begin beside it, with a list of its own. */
	bool is_successor;
	const struct locations_events *events; /* lives for ever */
	void *arg;
};

/* Open the list and begin to follow, on HOME (its thread). NULL with WHY. */
struct locations *locations_open(struct loop *home, const struct locations_options *options, struct fault *why);
/* Stop following; on HOME's thread. The list can still be read. */
void locations_stop(struct locations *p);
/* When HOME and all readers have ended. Sets *P to NULL; NULL is allowed. */
void locations_free(struct locations **p);
/* Of a successor: the other process has called locations_retire(), or has gone. This one is the frontend from now on,
 * for the directory and for who starts next. */
void locations_succeed(struct locations *p);
/* Another process is the frontend from now on. The list is still followed, and is gone with this process. Both on
 * HOME's thread. */
void locations_retire(struct locations *p);
/* The directory was reached, and its full list was read since. */
bool locations_is_followed(const struct locations *p);
/* The directory has users renamed and deleted on all servers together. */
bool locations_has_user_jobs(const struct locations *p);
/* A full list has been read, in this process's life or an earlier one. */
bool locations_has_copy(const struct locations *p);
/* That, or the interim copy answers. */
bool locations_is_ready(const struct locations *p);
/* The copy has just lost changes in a failed write, and a new list is expected soon. */
bool locations_is_being_repaired(const struct locations *p);
/* The copy has no addresses for servers that are Roost's, and the directory has not reported them yet. */
bool locations_lacks_servers(const struct locations *p);

struct place {
	char server[LOCATIONS_SERVER_MAX];
	bool is_active;
	struct bytes acl;      /* in the arena */
	struct bytes location; /* in the arena */
};
enum locations_result {
	LOCATIONS_NONE, /* the directory does not have it */
	/* The list may lack it, or have only its reservation: the directory is away, or a server has yet to report. */
	LOCATIONS_UNKNOWN,
	LOCATIONS_FOUND,
	LOCATIONS_FAILED, /* the list cannot be read now (logged): nobody knows */
};
/* Where the mailbox NAME (internal) is; *PLACE_R is set where it was found. */
enum locations_result locations_find(struct locations *p, struct bytes name, struct arena *a, struct place *place_r);

/* Whether NAME is in a tree whose move is decided but not yet served by the target. The list may then show some of its
 * mailboxes on the old server and some on the new one. */
bool locations_is_settling(struct locations *p, struct bytes name);

/* Whether a name that is not in the list is certainly no mailbox's; and whether that is so because servers have yet to
 * tell what they have. */
bool locations_is_complete(const struct locations *p);
bool locations_has_awaited(const struct locations *p);
/* Whether the server of LOCATION is one of those. */
bool locations_awaits_server(struct locations *p, struct bytes location);

/* Walk the active mailboxes whose names begin with PREFIX, in order, in one snapshot. FN says whether to go on; what it
 * is given is lent during the call. A Cyrus server's folders that hold no mail are left out. */
typedef bool locations_each_fn(void *arg, struct bytes name, struct bytes location, struct bytes acl);
void locations_each(struct locations *p, struct bytes prefix, locations_each_fn *fn, void *arg);
/* The same from the name FROM on, if that is after PREFIX. It never reads the interim copy. */
void locations_each_from(struct locations *p, struct bytes prefix, struct bytes from, locations_each_fn *fn, void *arg);

/* The part of the list in which N's user may have the right to look up, with the groups that he has now; in A.
 * NULL: the complete list. */
struct grants_scope;
const struct grants_scope *locations_scope_of(struct locations *p, const struct names *n, struct arena *a);
/* Whether a walk of SCOPE omits nothing. Check it after the walk, too, since the interim copy can end at any time. */
bool locations_has_scope(struct locations *p, const struct grants_scope *scope);
/* As locations_each(), within SCOPE, and from the name FROM on if that is after PREFIX. FN may get other mailboxes,
 * too: it has to check the rights. */
void locations_each_within(struct locations *p, const struct grants_scope *scope, struct bytes prefix,
                           struct bytes from, locations_each_fn *fn, void *arg);

/* Whether the directory knows SERVER as one of Roost's. Any thread. */
bool locations_is_roost_server(struct locations *p, struct bytes server);
/* Address of SERVER's present master for a service, and the epoch (0: the directory does not know the server). A server
 * without members that serve is a host of its name, as with Cyrus. False: it has none that is known. */
bool locations_master(struct locations *p, const char *server, enum service service,
                      char address_r[LOCATIONS_ADDRESS_MAX], uint64_t *epoch_r);
/* Whether no answer is to be awaited for long from SERVER's member at ADDRESS: another is master now, or it does not
 * answer. */
bool locations_is_gone(struct locations *p, const char *server, enum service service, const char *address);
/* Whether SERVER's member at ADDRESS is up and is not the master. */
bool locations_is_replica(struct locations *p, const char *server, enum service service, const char *address);
/* Whether the directory has lost SERVER's master; its IMAP address. */
bool locations_lost_master(struct locations *p, const char *server, char address_r[LOCATIONS_ADDRESS_MAX]);
/* The master that the directory has lost, at that address for IMAP, answers or not. True: that is new. */
bool locations_set_silent(struct locations *p, const char *server, const char *address, bool is_silent);
/* A connected, in-sync member of SERVER other than its master. They take turns. False: there is none. */
bool locations_partner(struct locations *p, const char *server, size_t turn, char member_r[LOCATIONS_SERVER_MAX],
                       struct services *at_r);
/* Send C (complaint_line.h) about SERVER's present term. False: the directory is down, or of an earlier release. On the
 * home loop. */
bool locations_complain(struct locations *p, const char *server, const struct complaint *c);
/* The server whose name comes first; false: none is known. */
bool locations_first_server(struct locations *p, char server_r[LOCATIONS_SERVER_MAX]);
/* The server whose name comes next behind AFTER, which may be SERVER_R; false: there is none. */
bool locations_next_server(struct locations *p, const char *after, char server_r[LOCATIONS_SERVER_MAX]);
/* Writes NAME in lower case, as the key of a server, and returns that. A name that is too long is truncated. */
struct bytes locations_server_key(char key_r[LOCATIONS_SERVER_MAX], struct bytes name);
/* Whether nobody should wait for SERVER: for LOCATIONS_DOWN_MS no member was connected to the directory that could be
 * its master. */
#define LOCATIONS_DOWN_MS 5000
bool locations_is_down(struct locations *p, const char *server);
/* Append the names of all such servers, each followed by a blank. */
void locations_list_down(struct locations *p, struct buffer *to);
/* Whether to connect to SERVER: to one that is down only now and then, as a member that cannot reach the directory may
 * serve. */
bool locations_is_worth_trying(struct locations *p, const char *server);
/* A server for something new, of those in `serverlist`: one that is up if any is, and that has not clearly more users
 * than others; the same for the same KEY while that holds. False: none is known. */
bool locations_any_server(struct locations *p, struct bytes key, char server_r[LOCATIONS_SERVER_MAX]);

/* Have DONE(ARG) posted to the calling loop once everything that the directory had told anybody before this call is in
 * the list and visible to reads of the registry; at once where the directory cannot be reached. On a loop's thread. */
void locations_sync(struct locations *p, loop_fn *done, void *arg);
/* The same for callers that can make do with the list as it is: they do not wait for a directory that has left a
 * request unanswered for two seconds. *HAS_GIVEN_UP, unless it is NULL, is then set before DONE runs. */
void locations_refresh(struct locations *p, loop_fn *done, void *arg, bool *has_given_up);

/* Keep VALUE under KEY beside the list (empty: keep nothing there); it goes where the list goes. On HOME's thread. */
void locations_note(struct locations *p, struct bytes key, struct bytes value);
/* Call FN for all that is kept under keys that begin with PREFIX; lent during the call. */
typedef void locations_note_fn(void *arg, struct bytes key, struct bytes value);
void locations_notes(struct locations *p, struct bytes prefix, locations_note_fn *fn, void *arg);
/* What a server offers is stored beside the mailbox list, under this and its name. */
#define CAPABILITIES_KEY_PREFIX "capabilities/"

/* A number that rises after each change of the list. */
uint64_t locations_commits(const struct locations *p);
size_t locations_count(struct locations *p);
/* Append members of a JSON object. Any thread. */
void locations_status_json(struct locations *p, struct buffer *to);

/* A list_domains_fn (list_ranges.h), whose argument is the list. */
bool locations_find_domains(void *locations, struct buffer *to);

#endif
