/* node_table.h - the servers with their configurations and the members and frontends that are (or were) connected,
 * as the session loop knows them. Not durable, but for the configurations, which it mirrors. Loop's thread only. */
#ifndef ROOST_DIRECTORY_NODE_TABLE_H
#define ROOST_DIRECTORY_NODE_TABLE_H

#include "buffer.h"
#include "list.h"
#include "map.h"
#include "services.h"
#include "term.h"

/* Longest name or address, bytes. */
#define NODE_TABLE_TEXT_MAX 255
/* Most members that one server may have had since the start; most frontends remembered. */
#define SERVER_MEMBERS_MAX 16
#define NODE_TABLE_FRONTS_MAX 1024

/* Stands for a session at another mupdate server with the same store; no connection has that number. */
#define DIR_ELSEWHERE UINT64_MAX

/* What a member and a frontend have in common: a daemon that has connected and said where it serves. */
struct node {
	const char *server; /* its server's name, lent; "": a frontend */
	char *name;
	struct services at;
	uint64_t session; /* 0: down; DIR_ELSEWHERE: connected to another mupdate server */
	char *options;    /* option_words.h: the process that claims, or claimed, to be this one; NULL: none ever did */
	bool is_stale;    /* heard of before the shared store was read again, and not since */

	/* For the cluster's history (dir_events.c). */
	bool was_seen_up;       /* by this process */
	uint64_t down_since_us; /* wall clock; 0 while it is up */
};

struct member {
	struct list in_server;
	struct node node;
	/* Its last known configuration, as it said when it joined. */
	uint64_t claim_epoch;
	char *claim_master, *claim_in_sync;
	bool is_refused; /* it has not joined, because its partition is not the one on record */
};

struct server {
	char *name; /* lower-cased */
	uint64_t epoch;
	char *master, *in_sync;        /* "" while epoch is 0 */
	struct list members;           /* in the order they joined first */
	bool is_foreign;               /* its members come from the configuration and do not join */
	uint64_t patient_until_ms;     /* dir_first.c; 0: nobody was waited for */
	uint64_t held_epoch;           /* as in struct term */
	uint64_t unconfirmed_until_ms; /* dir_hold.c: until then a daemon may yet show that the record is behind */
	/* It has yet to tell which mailboxes it has (dir_awaited.c): on record; or since this process began. */
	bool is_awaited, is_unheard;
	bool is_lost; /* it has been awaited since this process found the store empty, which no member can bring about
	               */
	/* For the history: why a master that still ran was last replaced, and in which term; or NULL. */
	char *relief;
	uint64_t relief_epoch;
};

struct node_table {
	struct map servers; /* struct server by lower-cased name */
	struct map fronts;  /* struct node by name */
};

void node_table_fini(struct node_table *table);
/* The server of that name, whatever its case; made if CREATE, else NULL where unknown. */
struct server *node_table_server(struct node_table *table, struct bytes name, bool create);
void server_set_term(struct server *s, const struct term *term);
/* The member of that name; made if CREATE, else NULL where unknown. NULL also where there are SERVER_MEMBERS_MAX
 * others. */
struct member *server_member(struct server *s, struct bytes name, bool create);
/* The same for frontends. Beyond NODE_TABLE_FRONTS_MAX one that is down is forgotten for the new one; NULL: all are up.
 */
struct node *node_table_front(struct node_table *table, struct bytes name, bool create);
/* NAME is that of a known frontend. */
void node_table_remove_front(struct node_table *table, struct bytes name);
/* Call FN for each member, server by server, and each frontend. */
typedef void node_table_fn(void *arg, struct node *n);
void node_table_each(const struct node_table *table, node_table_fn *fn, void *arg);
/* Replace the string at *TO with a copy of VALUE. */
void node_table_set(char **to, struct bytes value);
/* The configuration on record; lent until it changes. */
struct term server_term(const struct server *s);
/* What the connected members of S reported when they joined; returns how many. Lent until the members change. */
size_t server_claims(const struct server *s, struct term_claim claims_r[SERVER_MEMBERS_MAX]);
/* Whether S gets no term before all its members have joined: its record is held, or it has none although a member
 * knows a configuration. */
bool server_awaits_members(const struct server *s);
/* Whether as many members are connected as they report to have. */
bool server_has_all_members(const struct server *s);
/* Whether neither the master nor a member that could take over is connected. */
bool server_has_lost_in_sync_set(const struct server *s);

/* Whether M only follows, and is never in sync. */
bool member_is_remote(const struct member *m);
/* Whether there is more to say of S than that it is awaited. */
bool server_is_known(const struct server *s);

/* Whether N is a member; the member that has the node N. */
bool node_is_member(const struct node *n);
const struct member *member_of(const struct node *n);

/* Append the untagged lines of the extension, for a client of LEVEL (node_line.h): "* XSERVER ...", and those that tell
 * of a member or frontend. */
void node_table_write_server(struct buffer *to, const struct server *s);
void node_table_write_node(struct buffer *to, const struct node *n, unsigned level);
/* Servers for which IS_REMOVED, called with ARG, returns true are left out. */
typedef bool server_filter_fn(const void *arg, const struct server *s);
void node_table_write_all(struct buffer *to, const struct node_table *table, unsigned level,
                          server_filter_fn *is_removed, const void *arg);

#endif
