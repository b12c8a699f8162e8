/* link.h - one connection with another member. On the writer loop. */
#ifndef ROOST_MEMBER_LINK_H
#define ROOST_MEMBER_LINK_H

#include "conn.h"
#include "list.h"
#include "replica.h"
#include "sasl.h"
#include "store.h"

struct writer;

#define LINK_MAGIC "ROOSTSY1"
#define LINK_MAGIC_SIZE 8
/* A frame of entries has at most so much, or one entry. */
#define STREAM_PIECE (256u << 10)

struct link {
	struct writer *writer;
	struct conn *conn;
	bool is_incoming, has_magic, is_authed, is_streaming, is_dead;
	uint64_t kept_pace;    /* entry_stream.c: store_flushed_bytes() up to which as much was sent */
	bool is_over;          /* what still comes is not looked at */
	bool is_proven;        /* dialler: the other side has shown that it knows the password */
	struct timer *login;   /* until it is authenticated */
	struct list calling;   /* incoming and not authenticated: in the callers of links.c */
	size_t peer;           /* known once authenticated, or dialled */
	bool is_witnessed;     /* it was told which process this is */
	bool is_identified;    /* it was told which disk this member has */
	bool reads_timings;    /* member_fitness.c: a follower that is sent TIMINGS */
	bool is_roll_call;     /* it ends with the login, and carries nothing else */
	struct buffer call;    /* of an incoming roll call */
	size_t had;            /* links_note_arriving(): of a frame that is not complete */
	uint64_t clock_due_ms; /* clock_exchange.c: of the next reading; 0: the peer may not read one */
	struct sasl_server *server;
	struct sasl_client *client;

	/* entry_stream.c */
	lsn_t next;              /* to be sent */
	struct reading *reading; /* on a pool thread; NULL: none */
	uint64_t burst;          /* bytes of old entries since the follower last had all that was sent */

	/* follower.c */
	struct buffer deferred; /* received entries that wait for a flush */
	uint64_t entries_epoch; /* of the last ENTRIES */

	struct snapshot_sending *sending; /* snapshot_send.c; NULL: none */
	lsn_t oldest_snapshot;            /* full_replica.c: the peer wants none that is older */
	bool is_trial;                    /* full_replica.c: a snapshot was asked for, and is not stored */
	struct index_forecast *forecast;  /* full_replica.c: of that snapshot; owned */
	bool is_receiving;                /* snapshot_receive.c */
};

void link_on_input(struct conn *c, void *arg);
/* Send a frame of HEAD and BODY; a message and what it holds. */
void link_frame(struct link *l, struct bytes head, struct bytes body);
void link_send(struct link *l, const struct peer_message *message);
/* The same with what is in HELD, which is not copied and becomes the link's. */
void link_send_held(struct link *l, const struct peer_message *message, struct buffer *held);
/* End it now; WHY is logged if it is not NULL. */
void link_drop(struct link *l, const char *why);
/* Whether WHY is to be logged of the member at the other end: it may come up at each try. */
bool link_tells(struct link *l, const char *why, uint64_t *times_r);
/* Whether more of a frame that is not complete has come since *HAD bytes of it were here. */
bool link_is_moving(const struct link *l, size_t *had);

#endif
