/* writer_timings.c - the journal's syncs are the samples of a disk. While a member is suspected and a round has had
 * none, a probe writes and syncs one block instead. A sound, idle site is never probed. */
#include "writer_timings.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "flusher.h"
#include "member_fitness.h"
#include "member_private.h"

#define SYNC_PROBE_FILE "sync-probe"

static void run_sync_probe(void *arg)
{
	struct writer *w = arg;
	char *path = must_printf("%s/" SYNC_PROBE_FILE, w->partition->dir);
	uint64_t began_ms = clock_mono_ms();
	struct iovec content = { &began_ms, sizeof(began_ms) };
	struct fault why;
	size_t written;
	int fd = file_open(path, O_WRONLY | O_CREAT | O_NOFOLLOW, 0600, &why);

	w->timings.has_probe_failed = fd < 0 || !file_pwritev(fd, &content, 1, 0, path, &written, &why) ||
	                              !file_datasync(fd, path, &why);
	w->timings.probe_ms = clock_mono_ms() - began_ms;
	file_close(&fd);
	free(path);
}

/* A failed probe proves nothing. The journal reports a disk that is full or broken. */
static void end_sync_probe(void *arg)
{
	struct writer *w = arg;

	w->timings.probe_began_ms = 0;
	if (w->timings.has_probe_failed)
		return;
	timing_add(&w->timings.syncs, w->timings.probe_ms);
	timing_end_round(&w->timings.syncs);
}

static bool is_sync_probe_due(const struct writer *w)
{
	return member_fitness_needs_probes(w->member) && !w->timings.syncs.has_samples &&
	       w->timings.probe_began_ms == 0 && !flusher_is_busy(w->partition) && !w->partition->is_replacing &&
	       !w->is_stopping;
}

/* A disk that hangs yields no samples, but must not pass for sound. */
static struct timing_summary summarize_syncs(const struct writer *w, uint64_t now_ms)
{
	const struct writer_timings *t = &w->timings;
	const uint64_t ms = t->probe_began_ms != 0 ? now_ms - t->probe_began_ms : flusher_busy_ms(w->partition);

	return timing_worst(timing_summarize(&t->syncs),
	                    (struct timing_summary){ .high = ms >= TIMING_ROUND_MS ? (uint32_t)ms : 0 });
}

void writer_timings_note_timer(struct writer *w, uint64_t due_ms)
{
	const uint64_t now_ms = clock_mono_ms();
	/* A timer may still be overdue when a round ends, and one pause must not count in two rounds. */
	const uint64_t since_ms = due_ms > w->timings.round_ms ? due_ms : w->timings.round_ms;

	timing_add(&w->timings.loop, now_ms > since_ms ? now_ms - since_ms : 0);
}

void writer_timings_advance(struct writer *w)
{
	struct writer_timings *t = &w->timings;
	const uint64_t now_ms = clock_mono_ms();

	if (now_ms < t->round_ms + TIMING_ROUND_MS || w->is_closed)
		return;
	t->round_ms = now_ms;
	if (is_sync_probe_due(w)) {
		t->probe_began_ms = now_ms;
		loop_work(w->loop, run_sync_probe, end_sync_probe, w);
	}
	timing_end_round(&t->syncs);
	timing_end_round(&t->loop);
	(void)pthread_mutex_lock(&w->member->lock);
	t->sync_summary = summarize_syncs(w, now_ms);
	t->latest_sync_ms = MAX(t->sync_summary.last, flusher_busy_ms(w->partition));
	t->loop_summary = timing_summarize(&t->loop);
	(void)pthread_mutex_unlock(&w->member->lock);
	if (w->number == 0)
		member_fitness_round(w->member);
}
