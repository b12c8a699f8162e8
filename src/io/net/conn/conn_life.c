/* conn_life.c - noticing that the machine at the other end is gone: it lost power, or the line is cut, and nothing
 * closes the connection.
 *
 * While nothing is under way the system's keepalive probes ask, and end the connection when they are not answered.
 * While output waits for its acknowledgement there are no such probes, and the system repeats the output for a quarter
 * of an hour. TCP_USER_TIMEOUT would shorten that, but it also ends the connection to a peer that answers and just does
 * not read for so long (tcp(7)), as a frontend whose client is slow. So the loop looks at these connections itself: a
 * living machine acknowledges at least the repeated output and the probes of its closed window, a dead one nothing.
 * Connections on loopback and UNIX sockets need none of this. */
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "conn_private.h"
#include "loop_private.h"

#define PROBES 3

/* Any thread. */
static _Atomic uint64_t daemon_ms = 5000, client_ms = 600000;

void conn_set_patience(uint64_t ms_for_daemons, uint64_t ms_for_clients)
{
	daemon_ms = ms_for_daemons;
	client_ms = ms_for_clients;
}

uint64_t conn_daemon_patience(void)
{
	return daemon_ms;
}

static uint64_t patience(const struct conn *c)
{
	return c->is_daemon ? daemon_ms : client_ms;
}

static bool has_remote_peer(const struct conn *c)
{
	return !c->is_loopback && !c->is_unix;
}

/* The system counts seconds: half of the time without a word, the rest for the probes. */
void conn_life_begin(struct conn *c)
{
	int fd, on = 1, probes = PROBES;
	int total = (int)(patience(c) / 1000);
	int pause = total / 2 / PROBES > 0 ? total / 2 / PROBES : 1;
	int idle = total - PROBES * pause > 0 ? total - PROBES * pause : 1;

	if (!has_remote_peer(c) || uv_fileno((uv_handle_t *)&c->tcp, &fd) != 0)
		return;
	if (idle + PROBES * pause > total)
		probes = total - idle > 0 ? total - idle : 1;
	/* Where one of these is refused the connection works all the same, and its end is noticed later. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof(idle));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &pause, sizeof(pause));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
}

void conn_mark_daemon(struct conn *c)
{
	if (c->is_daemon)
		return;
	c->is_daemon = true;
	if (c->state != CONN_CLOSED && c->state != CONN_DIALING)
		conn_life_begin(c);
}

/* Whether the last that was sent, be it a repetition or a probe, is without any answer; *SILENT_MS_R: since the last
 * acknowledgement. */
static bool is_unanswered(int fd, uint64_t *silent_ms_r)
{
	struct tcp_info info = { 0 };
	socklen_t size = sizeof(info);

	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return false;
	*silent_ms_r = info.tcpi_last_ack_recv;
	return info.tcpi_probes > 0 || info.tcpi_last_ack_recv > info.tcpi_last_data_sent;
}

static void look(struct list *m)
{
	struct conn *c = LIST_OBJECT(m, struct conn, unacked);
	uint64_t now = uv_now(loop_uv(c->loop)), silent_ms = 0;
	struct fault why;
	int fd, waiting = 0;

	if (uv_fileno((uv_handle_t *)&c->tcp, &fd) != 0 || ioctl(fd, SIOCOUTQ, &waiting) != 0 || waiting == 0) {
		c->life.unanswered_ms = 0;
		return;
	}
	if (!is_unanswered(fd, &silent_ms))
		c->life.unanswered_ms = 0;
	else if (c->life.unanswered_ms == 0)
		c->life.unanswered_ms = now;
	/* Both: a busy connection always has something that is not answered yet, and one that was idle has heard
	 * nothing for long. */
	if (c->life.unanswered_ms != 0 && now - c->life.unanswered_ms >= patience(c) && silent_ms >= patience(c)) {
		(void)fault_set(&why, FAULT_TRANSIENT, "%s: its machine has not answered for %llu ms", c->peer,
		                (unsigned long long)silent_ms);
		conn_finish(c, &why);
		return;
	}
	conn_life_wrote(c);
}

void conn_life_wrote(struct conn *c)
{
	if (list_is_empty(&c->unacked) && !c->has_pulse && has_remote_peer(c) && c->state != CONN_CLOSED)
		loop_look_at(c->loop, &c->unacked, look);
}

uint64_t conn_arrived(const struct conn *c)
{
	int fd, waiting = 0;

	if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) != 0)
		return c->life.arrived;
	/* A UNIX socket writes directly into the peer's queue, and its SIOCOUTQ counts memory instead of bytes. */
	if (!c->is_unix && ioctl(fd, SIOCOUTQ, &waiting) != 0)
		return c->life.arrived;
	/* All, but what waits here and in the socket. */
	return c->life.handed - uv_stream_get_write_queue_size((const uv_stream_t *)&c->tcp) - (uint64_t)waiting;
}

bool conn_life_moves(struct conn *c)
{
	uint64_t before = c->life.arrived;
	bool was_under_way = c->life.was_under_way;

	c->life.arrived = conn_arrived(c);
	c->life.was_under_way = c->life.arrived < c->life.handed;
	return c->life.arrived != before && (was_under_way || c->life.was_under_way);
}

void conn_ack_now(struct conn *c)
{
	const int on = 1;
	int fd;

	if (uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0)
		(void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on)); /* else it is only slower */
}

struct conn *conn_of_socket(int fd)
{
	struct conn *c = conn_new(loop_current());

	return conn_adopt(c, fd) ? c : NULL;
}
