/* copy_rate.c - all writers of a member share one pace (copy_pace.h), and copy_rate is its ceiling. */
#include "copy_rate.h"

#include "clock.h"
#include "entry_stream.h"
#include "member_private.h"
#include "snapshot_send.h"

static void resume_copies(void *arg)
{
	struct writer *w = arg;

	entry_stream_pump_all(w);
	snapshot_send_tick(w->partition);
}

/* Waiting for the next tick would send the pieces in bursts, which delay commits at any rate. */
bool copy_rate_allows(struct writer *w)
{
	const uint64_t now = clock_mono_ns();
	uint64_t next;

	(void)pthread_mutex_lock(&w->member->lock);
	next = copy_pace_next_ns(&w->member->pace);
	(void)pthread_mutex_unlock(&w->member->lock);
	if (next > now && !w->is_closed) {
		if (w->copy_timer == NULL)
			w->copy_timer = timer_new(w->loop, resume_copies, w);
		timer_start(w->copy_timer, (next - now + 999999) / 1000000, 0);
	}
	return next <= now;
}

void copy_rate_note(struct writer *w, uint64_t bytes)
{
	if (bytes == 0)
		return;
	(void)pthread_mutex_lock(&w->member->lock);
	copy_pace_note_copy(&w->member->pace, bytes, config_number(w->o->config, "copy_rate"), clock_mono_ns());
	(void)pthread_mutex_unlock(&w->member->lock);
}

void copy_rate_note_commit(struct writer *w, uint64_t began_ns)
{
	(void)pthread_mutex_lock(&w->member->lock);
	copy_pace_note_commit(&w->member->pace, began_ns, clock_mono_ns());
	(void)pthread_mutex_unlock(&w->member->lock);
}
