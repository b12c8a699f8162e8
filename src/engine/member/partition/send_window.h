/* send_window.h - the messages of a snapshot that its receiver has not stored yet. */
#ifndef ROOST_MEMBER_SEND_WINDOW_H
#define ROOST_MEMBER_SEND_WINDOW_H

#include <stddef.h>
#include <stdint.h>

#define SEND_WINDOW_COUNT 16

/* Zero-initialize. */
struct send_window {
	/* For a connection that also carries entries and beacons: how long the window may keep them waiting. 0: the
	 * window has its full size. */
	uint64_t max_delay_ms;

	struct {
		uint64_t bytes, sent_ms;
	} ring[SEND_WINDOW_COUNT];
	size_t first, count;
	uint64_t bytes;
	size_t extra;         /* with MAX_DELAY_MS: the messages that are allowed beside the first */
	uint64_t quickest_ms; /* round trip; 0: none has ended */
};

bool send_window_has_room(const struct send_window *w);
void send_window_add(struct send_window *w, uint64_t bytes, uint64_t now_ms);
/* The oldest message is stored. */
void send_window_remove(struct send_window *w, uint64_t now_ms);

#endif
