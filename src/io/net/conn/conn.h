/* conn.h - one stream connection on one loop: TCP, with TLS over it at any time, and DEFLATE over that; buffered both
 * ways with back-pressure.
 *
 * Input collects in a buffer that the owner looks at (conn_input) and takes from (conn_consume). Output is queued and
 * leaves in one write per turn of the loop. An idle connection holds neither buffer. All functions are for the loop's
 * thread only, and none of them calls an event from within itself: events come from the loop.
 *
 * Order: events are never nested, and input comes first. Its end, an error, a time-out and a deadline are reported
 * after the input that had arrived before them. Only the end of input also waits for a pause to end.
 *
 * Life: made by conn_dial() or a listener; ends with exactly one on_closed, after which the connection is gone and no
 * other event comes. conn_close() and conn_abort() lead to that on_closed too. */
#ifndef ROOST_NET_CONN_H
#define ROOST_NET_CONN_H

#include "buffer.h"
#include "fault.h"
#include "loop.h"
#include "tls.h"

struct config;
struct conn;
struct inflight;
struct inflight_share;

struct conn_events {
	/* Only for conn_dial() and TLS handshakes: connected, and if asked for, TLS established. NULL: not wanted. */
	void (*on_ready)(struct conn *c, void *arg);
	/* Bytes arrived since the last call (at least conn_want() of them are buffered). */
	void (*on_input)(struct conn *c, void *arg);
	/* Output that had been over the high-water mark is below the low one again. NULL: not wanted. */
	void (*on_drained)(struct conn *c, void *arg);
	/* Nothing was read, nor written, for the time set by conn_set_timeout(). NULL: the connection is aborted. */
	void (*on_timeout)(struct conn *c, void *arg);
	/* The time set by conn_set_deadline() has passed, and the deadline is cleared. NULL: the connection is aborted.
	 */
	void (*on_deadline)(struct conn *c, void *arg);
	/* The peer has ended its direction; input left may still be consumed. An owner that is still busy leaves the
	 * connection open, and is called again after each conn_kick() or pause. NULL: the connection is closed. */
	void (*on_eof)(struct conn *c, void *arg);
	/* Gone. WHY is NULL after conn_close() or the peer's orderly end; else the reason. WHY lives during the call.
	 */
	void (*on_closed)(struct conn *c, void *arg, const struct fault *why);
};

/* Set (or change) who is told. EVENTS must live for ever (a static table). */
void conn_set_events(struct conn *c, const struct conn_events *events, void *arg);
void *conn_arg(const struct conn *c);
struct loop *conn_loop(const struct conn *c);
/* A number unique in the process, for logs. */
uint64_t conn_id(const struct conn *c);
/* Take over FD, which somebody else has accepted, on the current loop. NULL: that failed, and it is closed. */
struct conn *conn_of_socket(int fd);
/* "192.0.2.1:4711", lent for the connection's life. Behind a balancer it is the client that the PROXY header names. */
const char *conn_peer(const struct conn *c);
/* Whether the connection began with a PROXY header. */
bool conn_is_proxied(const struct conn *c);
/* Whether the peer's address is this machine's loopback (127.0.0.0/8, ::1). Never after a PROXY header, nor
 * at a member's UNIX socket. */
bool conn_is_loopback(const struct conn *c);
/* Whether the peer speaks TLS: with this process, or with a balancer if proxy_protocol_tls lets that count. A
 * member's UNIX socket counts too. */
bool conn_is_tls(const struct conn *c);
/* Whether the peer's TLS ends in this process. Only then are there channel bindings and a client's certificate. */
bool conn_ends_tls(const struct conn *c);

/* What ties something above TLS to this very connection (channel bindings), for a server's end. */
enum conn_binding {
	CONN_BIND_EXPORTER,  /* tls-exporter (RFC 9266); of TLS 1.3 only, where it is unique without further ado */
	CONN_BIND_END_POINT, /* tls-server-end-point (RFC 5929 section 4): the hash of our certificate */
	CONN_BIND_UNIQUE,    /* tls-unique (RFC 5929 section 3): not of TLS 1.2 without the extended master secret (RFC
	                        7627) */
};
/* Append it. False: without TLS, or not to be had of it. */
bool conn_binding(const struct conn *c, enum conn_binding kind, struct buffer *to);
/* Which name of the client's certificate is meant. */
enum conn_name { CONN_NAME_CN, CONN_NAME_EMAIL /* subjectAltName rfc822Name */ };
/* Append the name that the client's certificate proves. False: none was shown, the context's authorities
 * (tls_server_new()) do not vouch for it, or it has no such name or several. */
bool conn_peer_name(const struct conn *c, enum conn_name kind, struct buffer *to);

/* Connect to ADDRESS ("host:port", "[v6]:port"; host_lookup.h resolves names, and all addresses are tried in turn)
 * on L. Never fails from within: on_closed tells. TLS: NULL, or the client context to be used from the first byte,
 * checking the certificate against the host's name. TIMEOUT_MS bounds everything up to on_ready. */
struct conn *conn_dial(struct loop *l, const char *address, struct tls_context *tls, uint64_t timeout_ms,
                       const struct conn_events *events, void *arg);
/* conn_dial() without TLS to a member of Roost, through its UNIX socket if it has one on this host (member_socket.h).
 * CONFIG must outlive the connection. */
struct conn *conn_dial_member(struct loop *l, const char *address, const struct config *config, uint64_t timeout_ms,
                              const struct conn_events *events, void *arg);

/* Start TLS on a connected connection, as server or client. Input buffered so far is dropped (what came before the
 * handshake must not be taken for protected). on_ready follows, or on_closed. A client's end, which was dialled, checks
 * the certificate against the host's name. */
void conn_start_tls_server(struct conn *c, struct tls_context *tls);
void conn_start_tls_client(struct conn *c, struct tls_context *tls);
/* Let a later conn_start_tls_client() resume an earlier session. The peer must be Roost, because some other servers
 * issue tickets and then abort a handshake that offers one. */
void conn_allow_tls_resumption(struct conn *c);
/* conn_start_tls_server() for a port that not only mail clients and browsers connect to. */
void conn_start_tls_server_for(struct conn *c, struct tls_context *tls, enum tls_audience audience);

/* From here on both directions are DEFLATE (raw, RFC 4978), for either end: of the server when it has written the OK
 * and consumed the command, of the client when it has consumed the OK. Input that is not consumed by then is taken for
 * compressed; what was written before leaves as it is. Once per connection; TLS lies beneath and must be up before, if
 * it is wanted. Does nothing where it is compressed or ending already.
 *
 * conn_input(), conn_want() and their bounds are of what the owner reads: never more than they allow is inflated,
 * however small it came. on_eof waits until all is inflated. What the peer sends that is no DEFLATE ends the connection
 * as conn_close() does, but with a FAULT_CLIENT for on_closed, after an on_input for what came before it. Output goes
 * out in batches of 64 KiB, one per turn and connection, each readable by the peer when it arrives; conn_pending()
 * counts what waits as it is: clear, then packed.
 *
 * Memory: 42 KiB per connection for reading (inflater.h), of which few are touched where little is said; none for
 * writing (deflater.h: one per loop, 285 KiB). */
void conn_start_compress(struct conn *c);
bool conn_is_compressed(const struct conn *c);

/* What has arrived and was not consumed; lent until the next conn_consume() or return to the loop. */
struct bytes conn_input(struct conn *c);
/* Whether the system has input that was not read yet, as when the loop had no turn for a while. */
bool conn_has_unread(const struct conn *c);
/* Whether on_eof has been reached: conn_input() is all that is left. */
bool conn_input_has_ended(const struct conn *c);
/* Take N bytes (at most what conn_input() showed) off the front. */
void conn_consume(struct conn *c, size_t n);
/* Do not call on_input before N bytes are buffered: for a literal's body. 0 or 1: at any. Memory is allocated only as
 * the bytes arrive, unless the peer is a daemon. A client's on_input comes early when conn_admit_input() fails.
 * Reading also stops by itself while CONN_INPUT_MAX bytes or N, whichever is more, wait unconsumed. */
void conn_want(struct conn *c, size_t n);
#define CONN_INPUT_MAX (128 * 1024)
/* Stop or resume reading. on_input is called on resuming if input waits. */
void conn_pause(struct conn *c, bool is_paused);
/* Have on_input called again in this or the next turn if input waits, though nothing new arrives. */
void conn_kick(struct conn *c);
/* Whether the owner may proceed to the next command in the input. False after UNTIL_NS (clock_mono_ns()): nothing is
 * read then until USER's next turn (loop_step.h), in which on_input is called. */
bool conn_has_time(struct conn *c, uint64_t until_ns, const char *user);

/* Queue a copy of B. After conn_close(), conn_abort() or the peer's end it is dropped silently (on_closed comes). */
void conn_write(struct conn *c, struct bytes b);
/* The same for the content of B, which is then freed and empty, and for formatted text. */
void conn_write_buffer(struct conn *c, struct buffer *b);
void conn_writef(struct conn *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* conn_write() for what is large and comes piece by piece: what the system takes at once, behind nothing that waits, is
 * not copied. */
void conn_write_through(struct conn *c, struct bytes b);
/* Queue B without copying (large bodies); RELEASE(ARG) is called exactly once, when B is no longer needed. */
void conn_write_lent(struct conn *c, struct bytes b, loop_fn *release, void *arg);
/* Bytes queued and not yet taken by the system. */
size_t conn_pending(const struct conn *c);
/* The output so far ends with a complete response. */
void conn_mark_boundary(struct conn *c);
/* For a process that is about to die: send B immediately as the last output, if it can follow a complete response.
 * Output that has not begun to leave may be dropped for that. */
void conn_write_last(struct conn *c, struct bytes b);
/* Whether the peer has reset the connection or, with COUNTS_EOF, ended its direction. This also works during a pause.
 */
bool conn_is_hung_up(const struct conn *c, bool counts_eof);
#define CONN_OUTPUT_HIGH (256 * 1024)
#define CONN_OUTPUT_LOW (64 * 1024)
/* Whether answers have to stop: CONN_OUTPUT_HIGH bytes wait, or far fewer while memory is short. If so, on_drained
 * follows. */
bool conn_is_full(struct conn *c);

/* The peer is a client that has not logged in yet. Its buffers count against INFLIGHT, which must outlive the
 * connection. While its output is full, nothing is read and on_input is not called; on_input follows on_drained if
 * input waits. An owner that runs several commands in one on_input checks conn_is_full() between them. */
void conn_serve_client(struct conn *c, struct inflight *inflight);
/* Only count the buffers: for a connection to a server that acts for USER. */
void conn_join_budget(struct conn *c, struct inflight *inflight, const char *user);
/* From now on the connection counts against the share of USER. NULL: against the total only. */
void conn_set_user(struct conn *c, const char *user);
#define CONN_NO_LOGIN "" /* the user of all connections without a login */
/* inflight_charge() for the connection's user. SHARE may outlive the connection; inflight_set() releases it then. */
bool conn_charge(struct conn *c, struct inflight_share *share, uint64_t n);
/* Whether the connection's user or the daemon has used up the budget, so that buffers should be small. */
bool conn_is_short_of_memory(const struct conn *c);
/* The input is an incomplete command: count it as a message until it is consumed. Returns NULL, or a static text that
 * names the limit if the command has to be dropped. After the login, CONN_SMALL_INPUT bytes are never refused. */
const char *conn_admit_input(struct conn *c);
#define CONN_SMALL_INPUT (64 * 1024)
/* The command is complete, and the owner counts it from now on. */
void conn_release_input(struct conn *c);

/* How long the machine at the other end may answer nothing, not even its TCP, until the connection ends with a reason:
 * those of daemons, and all others. Counted in seconds where nothing is under way. A peer that answers and does not
 * read is not ended. Of connections that are made from here on. Any thread. */
void conn_set_patience(uint64_t ms_for_daemons, uint64_t ms_for_clients);
uint64_t conn_daemon_patience(void);
/* The peer is a daemon of the murder. Of what was dialled that is known. */
void conn_mark_daemon(struct conn *c);

/* Whether the peer's system has confirmed all that was written: it is up, and the socket there still has its process.
 */
bool conn_is_acked(const struct conn *c);

/* Keep output back, or let it go: for a few bytes that the peer does not wait for, so that they leave with what
 * follows. conn_close() lets them go, too. */
void conn_hold(struct conn *c, bool is_held);

/* Acknowledge input without delay, for a peer that holds its next answer back until then (Nagle's algorithm). */
void conn_ack_now(struct conn *c);
/* Bytes of output that the peer's system has acknowledged since the connection was made: whether a large one moves. */
uint64_t conn_arrived(const struct conn *c);

/* Milliseconds without traffic until on_timeout; 0: never. Counted again from this call and from each byte, also of one
 * large write; output that leaves while nobody writes may make it twice as long. */
void conn_set_timeout(struct conn *c, uint64_t ms);
/* Call on_deadline in MS, unless an earlier deadline is set. Neither traffic nor conn_set_timeout() postpones it. */
void conn_set_deadline(struct conn *c, uint64_t ms);
void conn_clear_deadline(struct conn *c);

/* How much is left of MS, counted from when the connection was opened. */
uint64_t conn_time_left(const struct conn *c, uint64_t ms);

/* End it once the queued output has left; no more on_input. It is aborted if for 10 s none has, and in any case after a
 * minute. */
void conn_close(struct conn *c);
/* End it now; queued output is dropped, and if it was dialled also the system's. The peer then sees a reset. */
void conn_abort(struct conn *c);
/* From within on_closed: keep C valid until conn_release(). It stays closed, drops all output and has no events. */
void conn_retain(struct conn *c);
void conn_release(struct conn *c);

/* Go on with an accepted connection, TLS included, on the loop TO, where ARRIVED(its new self, ARG) sets its events.
 * Here it ends, and no event comes any more. The peer must be waiting for an answer: input that is not consumed is
 * dropped. Where the system refuses, the connection just ends. */
void conn_move(struct conn *c, struct loop *to, void (*arrived)(struct conn *c, void *arg), void *arg);

#endif
