/* flusher.c - the thread that writes and syncs the journal, while the writer's loop goes on answering beacons. */
#include "flusher.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "copy_rate.h"
#include "core_events.h"
#include "entry_stream.h"
#include "follower.h"
#include "log.h"
#include "thread.h"
#include "ticker.h"
#include "turn.h"
#include "writer.h"

/* A disk that has not taken the journal for so many leases hangs; a replica has as long (replica/on_tick.c). */
#define HANG_LEASES 10
/* But a large message takes its time on any disk: one that takes so many bytes each millisecond does not hang. */
#define SLOWEST_DISK 4096
/* The time that a flush would need at so many bytes each millisecond does not count as a delay. */
#define ORDINARY_DISK 20000

struct flusher {
	bool has_unreported_failure;
	pthread_t thread;
	pthread_mutex_t lock; /* guards the next seven */
	pthread_cond_t wake, done;
	bool is_asked, is_done, is_stopping;
	bool is_telling;  /* the loop, which has to be there until then */
	uint64_t took_ms; /* of the flush that is done */

	/* The loop's. */
	bool is_flushing;
	uint64_t flush_ms; /* since when */
};

static void flushed(void *arg);

static void *flusher_main(void *arg)
{
	struct member_partition *p = arg;
	struct writer *w = p->writer;
	struct flusher *f = p->flusher;
	uint64_t began_ms;

	(void)pthread_mutex_lock(&f->lock);
	for (;;) {
		while (!f->is_asked && !f->is_stopping)
			(void)pthread_cond_wait(&f->wake, &f->lock);
		if (!f->is_asked)
			break;
		(void)pthread_mutex_unlock(&f->lock);
		began_ms = clock_mono_ms();
		store_flush_run(p->store);
		(void)pthread_mutex_lock(&f->lock);
		f->took_ms = clock_mono_ms() - began_ms;
		f->is_asked = false;
		f->is_done = true;
		f->is_telling = true;
		(void)pthread_cond_signal(&f->done);
		(void)pthread_mutex_unlock(&f->lock);
		loop_post(w->loop, flushed, p); /* which takes the lock at once */
		(void)pthread_mutex_lock(&f->lock);
		f->is_telling = false;
		(void)pthread_cond_signal(&f->done);
	}
	(void)pthread_mutex_unlock(&f->lock);
	return NULL;
}

void flusher_open(struct member_partition *p)
{
	struct flusher *f = p->flusher = must_calloc(1, sizeof(*f));

	(void)pthread_mutex_init(&f->lock, NULL);
	(void)pthread_cond_init(&f->wake, NULL);
	(void)pthread_cond_init(&f->done, NULL);
}

void flusher_free(struct member_partition *p)
{
	struct flusher *f = p->flusher;

	(void)pthread_cond_destroy(&f->wake);
	(void)pthread_cond_destroy(&f->done);
	(void)pthread_mutex_destroy(&f->lock);
	free(f);
	p->flusher = NULL;
}

bool flusher_start(struct member_partition *p, struct fault *why)
{
	return thread_start(&p->flusher->thread, "flusher", flusher_main, p, why);
}

void flusher_stop(struct member_partition *p)
{
	struct flusher *f = p->flusher;

	(void)pthread_mutex_lock(&f->lock);
	f->is_stopping = true;
	(void)pthread_cond_signal(&f->wake);
	(void)pthread_mutex_unlock(&f->lock);
	(void)pthread_join(f->thread, NULL);
}

bool flusher_is_busy(const struct member_partition *p)
{
	return p->flusher->is_flushing;
}

uint64_t flusher_busy_ms(const struct member_partition *p)
{
	return p->flusher->is_flushing ? clock_mono_ms() - p->flusher->flush_ms : 0;
}

void flusher_begin(struct member_partition *p)
{
	struct flusher *f = p->flusher;

	if (f->is_flushing || !store_flush_begin(p->store))
		return;
	f->is_flushing = true;
	f->flush_ms = clock_mono_ms();
	(void)pthread_mutex_lock(&f->lock);
	f->is_asked = true;
	f->is_done = false;
	(void)pthread_mutex_unlock(&f->lock);
	(void)pthread_cond_signal(&f->wake); /* without the lock, for which the flusher would wait at once */
}

static void report_journal_failure(struct member_partition *p, const struct fault *why)
{
	log_event(LOG_ERROR, "driver.journal.failed", LOG_FAULT(why));
	core_event_lsn(p->writer, EVENT_LOCAL_FAILED, 0, 0);
	writer_end_process(p->writer);
}

void flusher_note_failure(struct member_partition *p)
{
	p->flusher->has_unreported_failure = true;
	ticker_soon(p->writer);
}

/* A write or sync may never end, as where the line to the storage is cut, and this loop would go on telling the others
 * that it lives. So the member fails, as with a disk that says that it is broken, and another one takes over. Where
 * there is none that could, it waits. */
void flusher_tick(struct member_partition *p)
{
	struct flusher *f = p->flusher;
	struct writer *w = p->writer;
	const uint64_t step_ms = store_flush_step_ms(p->store);
	const uint64_t ms = clock_mono_ms() - (step_ms > f->flush_ms ? step_ms : f->flush_ms);
	struct fault why;

	if (f->has_unreported_failure) {
		f->has_unreported_failure = false;
		store_failure(p->store, &why);
		report_journal_failure(p, &why);
	}
	/* An idle member must not count as a copy either when its files are gone. */
	if (!p->is_replacing && !w->has_given_up && !store_is_in_place(p->store, &why)) {
		store_fail(p->store, &why);
		report_journal_failure(p, &why);
	}
	if (!f->is_flushing ||
	    ms < config_number(w->o->config, "lease_ms") * HANG_LEASES +
	                    store_flushing_bytes(p->store) / SLOWEST_DISK ||
	    w->has_given_up || w->is_closed || replica_role(w->core) != REPLICA_MASTER || !writer_sees_successor(w))
		return;
	(void)fault_set(&why, FAULT_OPERATOR,
	                "the disk has not taken the journal for %llu s: another member takes over",
	                (unsigned long long)(ms / 1000));
	log_event(LOG_ERROR, "driver.journal.hangs", LOG_FAULT(&why));
	store_fail(p->store, &why);
	core_event_lsn(w, EVENT_LOCAL_FAILED, 0, 0);
	writer_end_process(w);
}

/* The flush has been run: tell the store, then the core. */
static void finish_flush(struct member_partition *p)
{
	struct flusher *f = p->flusher;
	struct writer *w = p->writer;
	const uint64_t transfer_ms = store_flushing_bytes(p->store) / ORDINARY_DISK;
	struct fault why;

	timing_add(&w->timings.syncs, f->took_ms > transfer_ms ? f->took_ms - transfer_ms : 0);
	f->is_flushing = false;
	if (!store_flush_done(p->store, &why)) {
		report_journal_failure(p, &why);
		return;
	}
	core_event_lsn(w, EVENT_LOCAL_DURABLE, store_durable_lsn(p->store), 0);
}

static void flushed(void *arg)
{
	struct member_partition *p = arg;
	struct flusher *f = p->flusher;
	struct writer *w = p->writer;

	(void)pthread_mutex_lock(&f->lock);
	/* Somebody may have waited for it and taken it already. */
	if (!f->is_done) {
		(void)pthread_mutex_unlock(&f->lock);
		return;
	}
	f->is_done = false;
	(void)pthread_mutex_unlock(&f->lock);
	finish_flush(p);
	if (w->is_closed)
		return;
	copy_rate_resume(w);
	flusher_begin(p); /* what was appended meanwhile, on a follower */
	follower_resume(p);
	entry_stream_pump_all(w);
	turn_run(p);
}

void flusher_wait(struct member_partition *p)
{
	struct flusher *f = p->flusher;

	for (flusher_begin(p); f->is_flushing; flusher_begin(p)) {
		(void)pthread_mutex_lock(&f->lock);
		while (!f->is_done)
			(void)pthread_cond_wait(&f->done, &f->lock);
		f->is_done = false;
		(void)pthread_mutex_unlock(&f->lock);
		finish_flush(p);
	}
	/* It may be the loop's last act. */
	(void)pthread_mutex_lock(&f->lock);
	while (f->is_telling)
		(void)pthread_cond_wait(&f->done, &f->lock);
	(void)pthread_mutex_unlock(&f->lock);
}
