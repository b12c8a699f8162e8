/* copy_rate.c - all writers of a member share one pace (copy_pace.h), and copy_rate is its ceiling. */
#include "copy_rate.h"

#include "clock.h"
#include "entry_stream.h"
#include "fill.h"
#include "flusher.h"
#include "member_private.h"
#include "snapshot_send.h"
#include "turn.h"

static bool is_committing(const struct writer *w)
{
	return turn_is_open(w->partition) || flusher_is_busy(w->partition);
}

static void resume_fills(struct writer *w)
{
	w->is_copy_yielding = false;
	snapshot_send_tick(w->partition);
	fill_resume(w->partition);
}

static void resume_copies(void *arg)
{
	struct writer *w = arg;

	entry_stream_pump_all(w);
	resume_fills(w);
}

static void resume_copies_after(struct writer *w, uint64_t ns)
{
	if (w->is_closed)
		return;
	if (w->copy_timer == NULL)
		w->copy_timer = timer_new(w->loop, resume_copies, w);
	timer_start(w->copy_timer, (ns + 999999) / 1000000, 0);
}

/* Waiting for the next tick would send the pieces in bursts, which delay commits at any rate. */
bool copy_rate_allows(struct writer *w)
{
	const uint64_t now = clock_mono_ns();
	uint64_t next;

	(void)pthread_mutex_lock(&w->member->lock);
	next = copy_pace_next_ns(&w->member->pace);
	(void)pthread_mutex_unlock(&w->member->lock);
	if (next > now)
		resume_copies_after(w, next - now);
	return next <= now;
}

/* A commit needs the disk several times in a row, and would wait for another piece each time. */
bool copy_rate_yields(struct writer *w, uint64_t bytes, uint64_t began_ns)
{
	const uint64_t now = clock_mono_ns(), due = began_ns + bytes * 1000000000u / COPY_PACE_MIN_RATE;

	if (now >= due || !is_committing(w))
		return false;
	w->is_copy_yielding = true;
	resume_copies_after(w, due - now);
	return true;
}

void copy_rate_resume(struct writer *w)
{
	if (w->is_copy_yielding && !w->is_closed && !is_committing(w))
		resume_fills(w);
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
