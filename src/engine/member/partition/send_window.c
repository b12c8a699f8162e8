/* send_window.c - see send_window.h. What a round trip takes beyond the quickest one is spent in queues. */
#include "send_window.h"

/* Without the last message. */
#define SEND_WINDOW_BYTES (4u << 20)

bool send_window_has_room(const struct send_window *w)
{
	return w->count < SEND_WINDOW_COUNT && w->bytes < SEND_WINDOW_BYTES &&
	       (w->max_delay_ms == 0 || w->count <= w->extra);
}

void send_window_add(struct send_window *w, uint64_t bytes, uint64_t now_ms)
{
	const size_t at = (w->first + w->count++) % SEND_WINDOW_COUNT;

	w->ring[at].bytes = bytes;
	w->ring[at].sent_ms = now_ms;
	w->bytes += bytes;
}

void send_window_remove(struct send_window *w, uint64_t now_ms)
{
	const uint64_t trip_ms = now_ms - w->ring[w->first].sent_ms + 1;

	if (w->quickest_ms == 0 || trip_ms < w->quickest_ms)
		w->quickest_ms = trip_ms;
	if (trip_ms > w->quickest_ms + w->max_delay_ms)
		w->extra -= w->extra > 0;
	else
		w->extra += w->extra < SEND_WINDOW_COUNT;
	w->bytes -= w->ring[w->first].bytes;
	w->first = (w->first + 1) % SEND_WINDOW_COUNT;
	w->count--;
}
