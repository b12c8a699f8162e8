/* loop_slice.h - how long a thread may work for one client before it lets others in. Short slices cost about a tenth of
 * the throughput, so they are used only while several clients of the daemon are active. Any thread. */
#ifndef ROOST_NET_LOOP_SLICE_H
#define ROOST_NET_LOOP_SLICE_H

#include <stdint.h>

/* Input has arrived from the client with this connection id. */
void loop_slice_note_input(uint64_t connection);
/* How long one step should work. */
uint64_t loop_slice_ns(void);
/* The calling thread has spent NS on long work. While several clients are active it sleeps for a moment after each
 * millisecond, because the kernel may otherwise keep a writer that needs the same core waiting for a whole tick. */
void loop_slice_spent(uint64_t ns);

#endif
