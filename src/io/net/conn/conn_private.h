/* conn_private.h - a connection's inside, for net/ only. */
#ifndef ROOST_NET_CONN_PRIVATE_H
#define ROOST_NET_CONN_PRIVATE_H

#include <netdb.h>
#include <openssl/ssl.h>
#include <stdatomic.h>
#include <uv.h>

#include "buffer.h"
#include "conn.h"
#include "inflight.h"
#include "list.h"
#include "loop_private.h"
#include "loop_step.h"

/* A piece of output: either DATA behind it (cap > 0, room for more at its end) or lent memory with its release. */
struct out_piece {
	struct out_piece *next;
	struct bytes left; /* not yet written */
	loop_fn *release;  /* NULL for own data */
	void *arg;
	size_t cap;
	uint8_t data[];
};

struct out_queue {
	struct out_piece *first;
	struct out_piece *last;
	size_t n; /* bytes in all pieces */
};

/* Connections of one listener; counted so that it outlives whichever of them ends last. */
struct conn_count {
	atomic_size_t refs;
	atomic_size_t open;
	atomic_bool is_closed; /* the listener */
};

enum conn_state {
	CONN_DIALING,   /* resolving or connecting */
	CONN_OPEN,      /* a TLS handshake may be under way */
	CONN_FLUSHING,  /* conn_close(): output leaves */
	CONN_LINGERING, /* our direction is ended; input is thrown away until the peer ends too, so that no reset of the
	                   system's takes the last words from it */
	CONN_CLOSED,    /* handles are closing */
};

/* What a connection has only once it is compressed. */
struct conn_stage {
	struct inflater *inflater;
	struct buffer packed; /* input not yet inflated, from packed_at on; owns nothing while all is */
	size_t packed_at;
	bool is_full;   /* the inflater holds more than it had room for */
	bool is_broken; /* and WHY; what came before that is still delivered */
	struct fault why;
	struct out_queue clear; /* waits for compression */
};

/* conn_life.c: whether the machine at the other end is there. */
struct conn_life {
	uint64_t handed;        /* bytes of output, given to the system or to uv_write() */
	uint64_t arrived;       /* of these at the peer, as of the last look */
	bool was_under_way;     /* there were more then */
	uint64_t unanswered_ms; /* since when its machine answers nothing; 0: it does */
};

/* conn_budget.c */
struct conn_budget {
	struct inflight *inflight; /* NULL: nothing is counted */
	struct inflight_user *user;
	struct inflight_share input; /* conn_admit_input() */
	size_t counted;              /* all other bytes in the buffers, as last reported */
	bool is_client, is_anonymous;
};

/* The size of one read, and the high-water mark of the output, while memory is short. */
#define CONN_SHORT_BUFFER (16 * 1024)

struct conn {
	uv_tcp_t tcp;
	struct timer timer;
	struct loop *loop;
	const struct conn_events *events;
	void *arg;
	uint64_t id;
	enum conn_state state;
	unsigned handles; /* open libuv handles; the last to close frees */
	struct list dirty, kicked, unacked;

	struct bytes view; /* input still in the loop's scratch memory; only while has_view */
	bool has_view;
	struct buffer in; /* else input is here, from in_at on */
	size_t in_at;
	size_t want;
	bool is_paused, is_reading, has_eof;
	bool has_reported_eof;
	bool is_delivering;
	bool has_failed; /* conn_fail() */
	bool is_held;    /* conn_hold() */

	struct conn_stage *stage; /* owned; NULL: not compressed */
	struct out_queue plain;   /* waits for encryption; unused without TLS */
	struct out_queue wire;    /* waits for the system */
	bool is_writing;          /* a uv_write() holds the first pieces of wire: */
	unsigned writing;         /* so many */
	bool was_high;
	bool is_past_boundary; /* something was written since conn_mark_boundary() */
	bool has_sent_part;    /* the output that has left may end within a response */

	uint64_t timeout_ms, last_ms;
	uint64_t deadline_ms; /* 0: none */
	uint64_t opened_ms, closed_ms;
	struct conn_life life;
	struct conn_budget budget;
	struct loop_step turn; /* conn_has_time() */
	struct fault *why;     /* owned; reason for on_closed */
	struct conn_count *count;
	struct tally_entry *tally_entry; /* conn_limits.c; NULL: not counted */
	struct dial *dial;               /* while DIALING */
	char *host;                      /* owned; that was dialled, without its port; NULL: the other side called */
	SSL *ssl;
	struct bytes encrypted; /* input that SSL has yet to read; only during conn_tls_input() */
	bool is_handshaking;
	bool is_loopback, is_daemon, has_pulse, may_resume_tls;
	bool is_unix;          /* the socket's family */
	bool has_peer_address; /* false if it was reset before it was adopted */
	bool is_proxied;
	bool has_outer_tls, trusts_outer_tls; /* between the client and a balancer */
	char peer[64];
};

/* A connection without a socket on L. */
struct conn *conn_new(struct loop *l);
/* Take over the connected descriptor FD; false: it was closed and the connection is ending. */
bool conn_adopt(struct conn *c, int fd);
/* The socket is connected: read its address and start reading. */
void conn_opened(struct conn *c);
/* The open connection has come through a member's socket (member_socket.h). It counts as TLS that has ended elsewhere:
 * it may carry passwords, and has neither channel bindings nor the privileges of loopback. */
void conn_mark_member_socket(struct conn *c, const char *peer);
/* End it with WHY (NULL: orderly). Idempotent. */
void conn_finish(struct conn *c, const struct fault *why);
/* Nothing more can be sent. End it with WHY when the owner has seen the input that it is ready for. */
void conn_fail(struct conn *c, const struct fault *why);
/* The same if libuv has returned RC while DOING. */
void conn_fail_uv(struct conn *c, const char *doing, int rc);
/* Keep WHY for on_closed, unless there is a reason already. */
void conn_note_why(struct conn *c, const struct fault *why);

/* conn_input.c */
/* Copy what the owner left in the loop's scratch memory to a buffer of its own. */
void conn_keep_view(struct conn *c);
/* conn_deliver() for one that was kicked; M is in its ring. */
void conn_deliver_kicked(struct list *m);
/* Look whether reading should go on or stop. */
void conn_update_reading(struct conn *c);
/* Whether input has arrived that the next turns deliver without any action of the owner. */
bool conn_is_input_due(const struct conn *c);
/* The peer has ended its direction. */
void conn_ended(struct conn *c);
/* Call on_input if there is what it waits for. */
void conn_deliver(struct conn *c);

/* conn_budget.c: report the present size of the buffers; give everything back. */
void conn_count_buffers(struct conn *c);
void conn_leave_budget(struct conn *c);

/* conn_output.c: have the turn flush C. */
void conn_mark_dirty(struct conn *c);

/* conn_queue.c: a copy of B; B itself, RELEASE(ARG) once it is gone; N bytes are gone. */
void out_add(struct out_queue *q, struct bytes b);
void out_add_lent(struct out_queue *q, struct bytes b, loop_fn *release, void *arg);
void out_drop(struct out_queue *q, size_t n);

/* conn_dial.c: the connection ends while it is being dialled. */
void conn_dial_detach(struct conn *c);
/* End it because its time is over. */
void conn_dial_expire(struct conn *c);

/* conn_timer.c: the connection is flushing or lingering: end it in time. */
void conn_timer_start(struct conn *c);
/* The function of the connection's timer. */
void conn_timer_fired(void *conn);
/* The time-out counts from now. */
void conn_note_traffic(struct conn *c);

/* conn_life.c: the socket is there: have the system ask whether its machine is; something was written to the system. */
void conn_life_begin(struct conn *c);
void conn_life_wrote(struct conn *c);
/* Whether output that was under way has reached the peer since the last call: one write of a large piece takes minutes
 * on a slow line. */
bool conn_life_moves(struct conn *c);

/* conn_bio.c: from now on SSL reads C's ENCRYPTED and writes to its WIRE. False: OpenSSL refuses, which it does not for
 * an SSL that another connection has had. */
bool conn_bio_attach(struct conn *c, SSL *ssl);

/* conn_tls.c: RAW bytes came from the system; decrypt, go on with the handshake. */
void conn_tls_input(struct conn *c, struct bytes raw);
/* The handshake is over, well or not, if there was one. */
void conn_tls_end_handshake(struct conn *c);
/* Encrypt what waits in plain, as long as wire is not full. */
void conn_tls_output(struct conn *c);

/* conn_compress.c. Whether there is packed input, or more may come of what was taken. */
bool conn_stage_has_more(const struct conn_stage *z);
/* Inflate one step, of ROOM bytes at most, into view or in; there is no view before. */
void conn_stage_input(struct conn *c, size_t room);
/* Compress one batch of what waits in clear to plain or wire; all of it once the connection closes. */
void conn_stage_output(struct conn *c);
void conn_stage_free(struct conn_stage **z);

#endif
