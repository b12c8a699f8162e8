/* position_gate.c - a position that has not been reached stays in the connection's input, where it blocks the request
 * behind it, and a timer has the session look again.
 *
 * After the time limit the session ends with a temporary error. The request has not been read then, and the frontend
 * repeats it as it does after a failover. */
#include "position_gate.h"

#include <assert.h>

#include "clock.h"
#include "log.h"
#include "registry_position.h"
#include "test_points.h"

/* It is shorter than a frontend's time limit for a login. */
#define POSITION_WAIT_MS 5000
#define MAX_POSITION_PAUSE_MS 100

static void check_position_again(void *client)
{
	conn_kick(((struct client *)client)->conn);
}

/* Most waits last for one sync of the copy, so the pauses begin at a millisecond. */
static void await_position(struct client *c, uint64_t position)
{
	const uint64_t waited_ms = clock_mono_ms() - c->position_wait.since_ms;

	if (waited_ms < POSITION_WAIT_MS) {
		const uint64_t pause_ms = 1 + waited_ms / 4;

		timer_start(c->position_wait.timer, pause_ms < MAX_POSITION_PAUSE_MS ? pause_ms : MAX_POSITION_PAUSE_MS,
		            0);
		return;
	}
	test_reached("position.late");
	log_event(LOG_WARNING, "backend.registry.behind", LOG_U64("conn", c->id), LOG_STR("peer", conn_peer(c->conn)),
	          LOG_U64("wanted", position), LOG_U64("position", registry_position()));
	c->class->notice(c, NOTICE_BEHIND);
}

bool position_gate_is_open(struct client *c)
{
	enum position_line_result result;
	uint64_t position;
	size_t size;

	while ((result = position_line_parse(conn_input(c->conn), &position, &size)) == POSITION_LINE_FOUND) {
		const bool has_waited = c->position_wait.timer != NULL;

		if (position == POSITION_FOR_CAUSES)
			c->wants_causes = true;
		if (!has_waited)
			c->position_wait.since_ms = clock_mono_ms();
		if (registry_is_approaching(position, c->position_wait.since_ms)) {
			if (!has_waited)
				c->position_wait.timer = timer_new(c->shard->loop, check_position_again, c);
			await_position(c, position);
			return false;
		}
		if (has_waited)
			test_reached("position.awaited");
		timer_free(&c->position_wait.timer);
		conn_consume(c->conn, size);
	}
	assert(c->position_wait.timer == NULL);
	return result == POSITION_LINE_NONE || conn_input(c->conn).n == 0;
}
