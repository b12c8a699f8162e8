/* links.c - connections between the members of a server (docs/internals/formats.md, "Sync stream").
 *
 * The follower dials: magic, then frames (link.c), of which the first ones are the login (link_login.c). TLS from the
 * first byte if this member has a certificate. The first writer listens for all: who wants another partition names it
 * before the login, and its connection goes to that writer's loop. */
#include "links.h"

#include <stdlib.h>

#include "alloc.h"
#include "backoff.h"
#include "clock.h"
#include "completion.h"
#include "core_events.h"
#include "entry_repair.h"
#include "entry_stream.h"
#include "fill.h"
#include "flusher.h"
#include "format_level.h"
#include "journal_gap.h"
#include "link.h"
#include "link_login.h"
#include "listener.h"
#include "log.h"
#include "member_private.h"
#include "member_roll_call.h"
#include "peer_link.h"
#include "policy.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "store_copy.h"

/* Between two tries; the first come quickly, since a new master needs its partner at once. */
#define REDIAL_FIRST_MS 2
#define REDIAL_LAST_MS 2000
/* A follower without room stays away for so long, then looks whether there is some. */
#define REFUSED_MS 3000
#define REFUSED_ROOM (1u << 20)
#define DIAL_MS 3000
/* Connections at the sync port, beside those of the members for further partitions. */
#define CALLERS_MAX 64
/* A member that hears nothing for so many leases drops the connection. */
#define SILENT_LEASES 10

struct links {
	struct loops loops; /* the writer's, alone */
	struct listener *listener;
	struct list callers;  /* who has not authenticated yet, and this member's roll calls */
	int connect_to;       /* the master; -1: nobody */
	struct link *dialled; /* being set up */
	struct timer *redial;
	bool has_refused; /* an entry of the master's, for want of room */
	/* For each member: of dialling it, and of what is logged of its connections. */
	struct backoff backoffs[REPLICA_MEMBERS_MAX];
};

const char *links_address(const struct writer *w)
{
	return w->links->listener != NULL ? listener_address(w->links->listener) : "";
}

void links_note_refused(struct writer *w, bool is_refused)
{
	w->links->has_refused = is_refused;
}

bool links_tell(struct writer *w, size_t peer, const char *why, uint64_t *times_r)
{
	return backoff_tells(&w->links->backoffs[peer], why, clock_mono_ms(), times_r);
}

/* No snapshot is sent or received over L any more. */
static void end_snapshots(struct link *l)
{
	snapshot_send_end(l);
	snapshot_receive_end(l);
	fill_end(l);
}

void links_authenticated(struct link *l)
{
	struct writer *w = l->writer;
	struct links *links = w->links;
	struct peer *peer = &w->peers[l->peer];
	const struct replica_event down = { .type = EVENT_PEER_DOWN, .peer = l->peer };
	struct replica_event up = { .type = EVENT_PEER_UP, .peer = l->peer };
	uint64_t times;

	/* What it would have us read or append is being put aside. */
	if (snapshot_receive_is_waiting(w->partition)) {
		link_drop(l, NULL);
		return;
	}
	l->is_authed = true;
	format_level_connected(w, l->peer);
	timer_free(&l->login);
	list_remove(&l->calling);
	if (l == links->dialled)
		links->dialled = NULL;
	if (peer->link != NULL) {
		struct link *old = peer->link;

		old->is_dead = true;
		end_snapshots(old);
		peer->link = NULL;
		conn_abort(old->conn);
		core_event(w, &down);
	}
	peer->link = l;
	conn_set_timeout(l->conn, config_number(w->o->config, "lease_ms") * SILENT_LEASES);
	backoff_worked(&links->backoffs[l->peer], clock_mono_ms());
	entry_repair_retry(w->partition);
	journal_gap_connected(w->partition, l->peer);
	if (link_tells(l, "connected", &times))
		log_event(LOG_INFO, "driver.sync.connected", LOG_STR("member", peer->name),
		          LOG_STR("peer", conn_peer(l->conn)), LOG_U64("times", times));
	up.is_old_copy = store_restored_lsn(w->partition->store) == store_last_lsn(w->partition->store);
	core_event(w, &up);
}

int links_find(const struct writer *w, struct bytes name)
{
	for (size_t i = 0; i < w->count; i++) {
		if (i != w->self && bytes_equal_str(name, w->peers[i].name))
			return (int)i;
	}
	return -1;
}

/* A dialled connection ended before the login was over, or an authenticated one: say why, unless link_drop() has. */
static void tell_end(struct link *l, const struct fault *why)
{
	const char *text = why != NULL ? why->what : "closed by the other member before the login was complete";
	const char *member = l->writer->peers[l->peer].name;
	uint64_t times;

	if (l->is_over || l->is_dead || l->writer->is_closed || (why == NULL && l->is_authed) ||
	    (l->is_incoming && !l->is_authed))
		return;
	if (!link_tells(l, text, &times))
		return;
	if (l->is_authed)
		log_event(LOG_INFO, "driver.sync.lost", LOG_STR("member", member), LOG_STR("why", text),
		          LOG_U64("times", times));
	else
		log_event(LOG_WARNING, "driver.sync.unreachable", LOG_STR("member", member), LOG_STR("why", text),
		          LOG_U64("times", times));
}

static void dial_later(struct writer *w)
{
	struct links *links = w->links;
	uint64_t ms = backoff_failed(&links->backoffs[links->connect_to], clock_mono_ms());

	timer_start(links->redial, links->has_refused && ms < REFUSED_MS ? REFUSED_MS : ms, 0);
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct link *l = arg;
	struct writer *w = l->writer;
	struct links *links = w->links;
	const struct replica_event down = { .type = EVENT_PEER_DOWN, .peer = l->peer };
	const bool is_roll_call = l->is_roll_call;

	(void)c;
	tell_end(l, why);
	if (l == links->dialled)
		links->dialled = NULL;
	if (!l->is_dead && l->is_authed && w->peers[l->peer].link == l) {
		w->peers[l->peer].link = NULL;
		core_event(w, &down);
	}
	timer_free(&l->login);
	list_remove(&l->calling);
	sasl_server_free(&l->server);
	sasl_client_free(&l->client);
	entry_stream_end(l);
	end_snapshots(l);
	index_forecast_free(&l->forecast);
	buffer_fini(&l->call);
	buffer_fini(&l->deferred);
	free(l);
	if (!is_roll_call && !w->is_closed && links->connect_to >= 0 && links->dialled == NULL &&
	    w->peers[links->connect_to].link == NULL)
		dial_later(w);
}

static void on_drained(struct conn *c, void *arg)
{
	(void)c;
	entry_stream_pump(arg);
	snapshot_send_more(arg);
}

static void on_ready(struct conn *c, void *arg)
{
	struct link *l = arg;
	const struct config *cfg = l->writer->o->config;
	const char *refusal;

	if (!peer_link_may_login(cfg, c, conn_peer(c), &refusal)) {
		link_drop(l, NULL);
		return;
	}
	conn_write(c, BYTES_LIT(LINK_MAGIC));
	if (l->is_roll_call) {
		member_roll_call_ask(l->writer->member, &l->call);
		link_frame(l, BYTES_LIT("R"), buffer_bytes(&l->call));
	}
	if (l->writer->number > 0)
		link_frame(l, BYTES_LIT("P"), bytes_of(l->writer->partition->name));
	else
		link_login_begin(l);
	link_await_login(l);
}

static const struct conn_events events = {
	.on_ready = on_ready, .on_input = link_on_input, .on_drained = on_drained, .on_closed = on_closed
};

static void accept_member(struct conn *c, void *arg)
{
	struct writer *w = arg;
	struct links *links = w->links;
	struct link *l = must_calloc(1, sizeof(*l));

	l->writer = w;
	l->conn = c;
	l->is_incoming = true;
	conn_mark_daemon(c);
	list_push(&links->callers, &l->calling);
	conn_set_events(c, &events, l);
	link_await_login(l);
	if (w->ticker == NULL) /* it has not started yet, or is closed */
		conn_abort(c);
	else if (w->o->tls_server == NULL && !auth_may_link(w->o->config, false, conn_is_loopback(c)))
		link_drop(l, "no TLS: set tls_server_cert, or allowplaintext_daemons on a network that is trusted");
}

static void accept_moved(struct conn *c, void *arg)
{
	struct link *l;

	accept_member(c, arg);
	l = conn_arg(c);
	l->has_magic = true;
	link_frame(l, BYTES_LIT("P"), BYTES_NONE);
}

bool links_pass_on(struct link *l, struct bytes partition)
{
	struct writer *w = l->writer;
	size_t number = store_set_find(&w->o->partitions->set, partition);

	if (w->number != 0 || number == 0 || number == PARTITION_NONE)
		return false;
	l->is_over = true;
	timer_free(&l->login);
	list_remove(&l->calling);
	conn_move(l->conn, w->member->writers[number]->loop, accept_moved, w->member->writers[number]);
	loop_post(w->loop, free, l); /* who has read the frame still looks at it */
	return true;
}

/* The amount must fit into the segment that is open, or a full disk would keep the member away although it has room. */
static bool has_room_to_follow(struct writer *w)
{
	const uint64_t half = config_number(w->o->config, "journal_segment_size") / 2;
	struct member_partition *p = w->partition;
	struct fault why;

	return !flusher_is_busy(p) && snapshot_receive_has_room(p) &&
	       store_reserve_space(p->store, half < REFUSED_ROOM ? half : REFUSED_ROOM, INTENT_FREES, &why) == STORE_OK;
}

static struct link *dial_peer(struct writer *w, size_t peer)
{
	struct link *l = must_calloc(1, sizeof(*l));

	l->writer = w;
	l->peer = peer;
	list_init(&l->calling);
	l->conn = conn_dial(w->loop, w->peers[peer].address, w->o->tls_server != NULL ? w->o->tls_client : NULL,
	                    DIAL_MS, &events, l);
	return l;
}

void links_call(struct writer *w, size_t peer)
{
	struct link *l;

	LIST_EACH(at, &w->links->callers)
	{
		l = LIST_OBJECT(at, struct link, calling);
		if (!l->is_incoming && l->peer == peer)
			return;
	}
	l = dial_peer(w, peer);
	l->is_roll_call = true;
	list_push(&w->links->callers, &l->calling);
}

static void redial(void *arg)
{
	struct writer *w = arg;
	struct links *links = w->links;
	struct member_partition *p = w->partition;

	if (links->connect_to < 0 || links->dialled != NULL || w->peers[links->connect_to].link != NULL ||
	    w->is_closed || snapshot_receive_is_waiting(p) || w->has_given_up)
		return;
	/* While it stays away its lease at the master runs out, and the master goes on without it. */
	if (links->has_refused && !has_room_to_follow(w) && !full_replica_is_trial_due(w)) {
		timer_start(links->redial, REFUSED_MS, 0);
		return;
	}
	links->has_refused = false;
	links->dialled = dial_peer(w, (size_t)links->connect_to);
}

void links_dial(struct writer *w, int peer)
{
	struct links *links = w->links;

	if (links->dialled != NULL && (peer < 0 || links->dialled->peer != (size_t)peer)) {
		struct link *l = links->dialled;

		links->dialled = NULL;
		l->is_over = true;
		conn_abort(l->conn);
	}
	links->connect_to = peer;
	if (peer < 0) {
		timer_stop(links->redial);
		return;
	}
	backoff_reset(&links->backoffs[peer]);
	timer_start(links->redial, 0, 0);
}

void links_dial_again(struct writer *w)
{
	links_dial(w, w->links->connect_to);
}

void links_disconnect(struct writer *w, size_t peer)
{
	struct link *l = w->peers[peer].link;

	if (l == NULL)
		return;
	l->is_dead = true; /* its end is no news to the core */
	l->is_streaming = false;
	end_snapshots(l);
	w->peers[peer].link = NULL;
	conn_abort(l->conn);
	{
		const struct replica_event down = { .type = EVENT_PEER_DOWN, .peer = peer };

		core_event(w, &down);
	}
}

void links_note_arriving(struct writer *w)
{
	int master = replica_master(w->core);
	struct link *l = master < 0 ? NULL : w->peers[master].link;
	const struct replica_event arriving = { .type = EVENT_ARRIVING, .peer = (size_t)master };

	/* No beacon passes a large entry, which takes long on a slow line or a busy machine. */
	if (l != NULL && (link_is_moving(l, &l->had) || conn_has_unread(l->conn)))
		core_event(w, &arriving);
}

void links_send_with(struct writer *w, size_t peer, const struct peer_message *msg, struct bytes raw, struct bytes body)
{
	struct link *l = w->peers[peer].link;
	struct buffer out = { 0 };

	if (l == NULL)
		return;
	message_write(&out, msg);
	buffer_add(&out, raw);
	link_frame(l, buffer_bytes(&out), body);
	buffer_fini(&out);
}

void links_send(struct writer *w, size_t peer, const struct peer_message *msg)
{
	if (w->peers[peer].link != NULL)
		link_send(w->peers[peer].link, msg);
}

struct opening {
	struct writer *writer;
	struct fault *why;
	bool is_ok;
	struct completion done;
};

static void open_on_loop(void *arg)
{
	struct opening *o = arg;
	struct writer *w = o->writer;
	struct links *links = w->links;
	const char *address = config_string(w->o->config, "sync_listen");
	bool ok = true;

	for (size_t i = 0; i < w->count; i++)
		backoff_init(&links->backoffs[i], REDIAL_FIRST_MS, REDIAL_LAST_MS);
	links->redial = timer_new(w->loop, redial, w);
	if (address != NULL && w->number == 0) {
		links->listener = listener_open(w->loop, &links->loops, address, w->o->tls_server,
		                                CALLERS_MAX + w->count * (w->member->count - 1), accept_member, w,
		                                o->why);
		ok = links->listener != NULL || config_fault(w->o->config, "sync_listen", o->why, "%s", o->why->what);
		if (ok) {
			listener_set_deadline(links->listener, w->o->config, "sync_login_timeout_s");
			listener_set_inner(links->listener, w->o->config);
		}
	}
	if (!ok)
		timer_free(&links->redial);
	o->is_ok = ok;
	completion_signal(&o->done);
}

bool links_open(struct writer *w, struct fault *why)
{
	struct opening o = { .writer = w, .why = why };

	w->links = must_calloc(1, sizeof(*w->links));
	w->links->loops = (struct loops){ &w->loop, 1 };
	w->links->connect_to = -1;
	list_init(&w->links->callers);
	if (w->count > 1 && config_string(w->o->config, "sync_listen") == NULL)
		return config_fault(w->o->config, "sync_listen", why, "is missing; the other members connect to it");
	completion_init(&o.done);
	loop_post(w->loop, open_on_loop, &o);
	completion_wait(&o.done);
	return o.is_ok;
}

void links_close(struct writer *w)
{
	struct links *links = w->links;

	listener_close(&links->listener);
	links->connect_to = -1;
	if (links->dialled != NULL)
		conn_abort(links->dialled->conn);
	LIST_EACH(at, &links->callers)
	conn_abort(LIST_OBJECT(at, struct link, calling)->conn);
	for (size_t i = 0; i < w->count; i++) {
		snapshot_send_forget_kept(w->partition, i);
		if (w->peers[i].link != NULL) {
			w->peers[i].link->is_dead = true;
			end_snapshots(w->peers[i].link);
			conn_close(w->peers[i].link->conn);
			w->peers[i].link = NULL;
		}
	}
	timer_free(&links->redial);
}

void links_free(struct writer *w)
{
	free(w->links);
	w->links = NULL;
}
