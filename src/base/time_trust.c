/* time_trust.c - the process's clock history (clock_history.h), and the peers that disagree with it.
 *
 * Every call observes the clock first, so a jump is noticed before the new time is used. A thread, which wakes after
 * a change and once a minute, logs changes of the verdict and saves the history. */
#include "time_trust.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "clock_history.h"
#include "file.h"
#include "json.h"
#include "log.h"
#include "thread.h"
#include "words.h"

#define TRUST_TICK_MS 1000 /* while something has yet to be saved or reported */
#define TRUST_RESTING_MS 60000
#define TRUST_SAVE_S 600
#define TRUST_MAX_PEERS 16
#define TRUST_MAX_FILE 4096
#define TRUST_BOOT_ID "/proc/sys/kernel/random/boot_id"

struct peer_clock {
	char name[80];
	int64_t ahead;    /* of this host's clock, at the last comparison */
	int64_t accepted; /* the same, when the operator confirmed the time; 0 if it has agreed since */
};

static struct time_trust {
	atomic_bool is_active;
	bool is_watching;
	bool was_unreadable; /* the file; it has not been reported yet */
	pthread_t thread;
	char *path; /* NULL: the history is not saved */
	struct buffer boot;

	pthread_mutex_t lock; /* guards the following fields */
	pthread_cond_t wake;
	bool is_stopping, has_news;
	struct clock_history history;
	struct peer_clock peers[TRUST_MAX_PEERS];
	size_t peer_count;
} trust = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* A pause between the two readings would look like a step. */
static void read_both_clocks(int64_t *wall_r, int64_t *mono_r)
{
	uint64_t before_ms;

	do {
		before_ms = clock_mono_ms();
		*wall_r = clock_wall_s();
	} while (clock_mono_ms() - before_ms > 500);
	*mono_r = (int64_t)(before_ms / 1000);
}

static bool peer_disagrees(const struct peer_clock *p)
{
	return llabs(p->ahead - p->accepted) > CLOCK_TOLERANCE_S;
}

static void wake_clock_watch(void)
{
	trust.has_news = true;
	if (trust.is_watching)
		(void)pthread_cond_signal(&trust.wake);
}

static void count_disputes(void)
{
	const bool had_disputes = trust.history.disputes > 0;

	if (!trust.is_watching)
		return;
	trust.history.disputes = 0;
	for (size_t i = 0; i < trust.peer_count; i++) {
		if (llabs(trust.peers[i].ahead) <= CLOCK_TOLERANCE_S)
			trust.peers[i].accepted = 0;
		trust.history.disputes += peer_disagrees(&trust.peers[i]);
	}
	if (had_disputes != (trust.history.disputes > 0))
		wake_clock_watch();
}

static void observe_clock(void)
{
	int64_t wall, mono, step;

	read_both_clocks(&wall, &mono);
	step = clock_history_observe(&trust.history, wall, mono);
	for (size_t i = 0; i < trust.peer_count; i++)
		trust.peers[i].ahead -= step;
	count_disputes();
	if (step != 0)
		wake_clock_watch();
}

/* False, without the lock: this process keeps no history. */
static bool lock_and_observe(void)
{
	if (!atomic_load(&trust.is_active))
		return false;
	(void)pthread_mutex_lock(&trust.lock);
	observe_clock();
	return true;
}

static bool has_doubt(void)
{
	return trust.history.jump != 0 || trust.history.disputes > 0;
}

static void describe_doubt(struct buffer *to)
{
	const int64_t jump = trust.history.jump;

	if (jump != 0) {
		buffer_addf(to, "has jumped %s by %lld s", jump > 0 ? "forward" : "back", llabs(jump));
		return;
	}
	for (size_t i = 0; to->n == 0 && i < trust.peer_count; i++) {
		const struct peer_clock *p = &trust.peers[i];

		if (peer_disagrees(p))
			buffer_addf(to, "is %lld s %s that of %s", llabs(p->ahead),
			            p->ahead > 0 ? "behind" : "ahead of", p->name);
	}
}

int64_t time_trust_cutoff(int64_t age_s)
{
	int64_t cutoff;

	if (age_s == 0 || !lock_and_observe())
		return clock_wall_s() - age_s;
	cutoff = has_doubt() ? 0 : clock_history_cutoff(&trust.history, age_s);
	(void)pthread_mutex_unlock(&trust.lock);
	return cutoff > 0 ? cutoff : 0;
}

bool time_is_trusted(void)
{
	bool is_trusted;

	if (!lock_and_observe())
		return true;
	is_trusted = !has_doubt();
	(void)pthread_mutex_unlock(&trust.lock);
	return is_trusted;
}

void time_trust_reading(struct buffer *to)
{
	if (!lock_and_observe())
		return;
	clock_history_write(&trust.history, to);
	(void)pthread_mutex_unlock(&trust.lock);
}

static void note_peer_clock(const char *name, int64_t ahead)
{
	struct peer_clock found = { .ahead = ahead };
	size_t i = 0;

	(void)snprintf(found.name, sizeof(found.name), "%s", name);
	while (i < trust.peer_count && strcmp(trust.peers[i].name, found.name) != 0)
		i++;
	if (i < trust.peer_count)
		trust.peers[i].ahead = ahead;
	else if (i < TRUST_MAX_PEERS)
		trust.peers[trust.peer_count++] = found;
}

void time_trust_compare(const char *name, enum clock_peer kind, struct bytes reading)
{
	struct clock_history *own = &trust.history, peer;
	int64_t ahead;

	if (!clock_history_read(reading, &peer) || !lock_and_observe())
		return;
	ahead = peer.wall - own->wall;
	if (has_doubt() || llabs(ahead) > CLOCK_TOLERANCE_S || peer.lag_count > 0)
		wake_clock_watch();
	if (own->jump != 0 && clock_history_is_confirmed_by(own, &peer))
		own->jump = 0;
	if (kind != CLOCK_WITNESS)
		note_peer_clock(name, ahead);
	if (kind == CLOCK_MASTER && ahead < -CLOCK_TOLERANCE_S)
		clock_history_add_lag(own, (struct clock_lag){ own->wall, -ahead });
	/* The lags of a master apply to its data, also after a failover. */
	for (size_t i = 0; kind == CLOCK_MASTER && peer.jump == 0 && i < peer.lag_count; i++) {
		if (llabs(ahead) <= CLOCK_TOLERANCE_S)
			clock_history_add_lag(own, peer.lags[i]);
	}
	(void)pthread_mutex_unlock(&trust.lock);
}

void time_trust_confirm(uint64_t number, int64_t time)
{
	struct clock_history *h = &trust.history;

	if (!lock_and_observe())
		return;
	if ((int64_t)number != h->confirmation && llabs(time - h->wall) <= CLOCK_TOLERANCE_S) {
		h->jump = 0;
		for (size_t i = 0; i < trust.peer_count; i++)
			trust.peers[i].accepted = trust.peers[i].ahead;
	}
	h->confirmation = (int64_t)number;
	wake_clock_watch();
	(void)pthread_mutex_unlock(&trust.lock);
}

void time_trust_json(struct buffer *to)
{
	struct buffer doubt = { 0 };

	if (!lock_and_observe())
		return;
	describe_doubt(&doubt);
	(void)pthread_mutex_unlock(&trust.lock);
	if (doubt.n > 0)
		json_key_string(to, "clock_doubt", buffer_bytes(&doubt));
	buffer_fini(&doubt);
}

/* The thread. */

struct clock_watch {
	struct buffer saved; /* the history in the file, without the time of its observation */
	int64_t save_s;      /* on the monotonic clock: when the file is written although nothing has changed */
	unsigned failures;   /* to write it, in a row */
	bool had_doubt;
};

static void save_clock_history(struct clock_watch *w, const struct clock_history *h)
{
	struct buffer text = { 0 }, state = { 0 };
	struct clock_history timeless = *h;
	struct fault why;

	timeless.wall = timeless.mono = 0;
	clock_history_write(&timeless, &state);
	if (h->mono >= w->save_s || !bytes_equal(buffer_bytes(&state), buffer_bytes(&w->saved))) {
		buffer_addf(&text, "%.*s ", BYTES_FMT(bytes_trim(buffer_bytes(&trust.boot))));
		clock_history_write(h, &text);
		buffer_add_u8(&text, '\n');
		w->failures = file_replace(trust.path, buffer_bytes(&text), 0600, &why) ? 0 : w->failures + 1;
		w->save_s = h->mono + (w->failures > 0 ? TRUST_SAVE_S / 60 : TRUST_SAVE_S);
		/* A start that fails on a full disk reports only its own error. */
		if (w->failures == 2)
			log_event(LOG_WARNING, "clock.history.unsaved", LOG_FAULT(&why));
	}
	buffer_fini(&w->saved);
	w->saved = state;
	buffer_fini(&text);
}

/* It is called with the lock, and releases it meanwhile. */
static void report_and_save(struct clock_watch *w)
{
	const struct clock_history h = trust.history;
	struct buffer doubt = { 0 };

	describe_doubt(&doubt);
	(void)pthread_mutex_unlock(&trust.lock);
	if (trust.path != NULL)
		save_clock_history(w, &h);
	if (doubt.n > 0 && !w->had_doubt)
		log_event(LOG_WARNING, "clock.time.doubted", LOG_BYTES("why", buffer_bytes(&doubt)));
	else if (doubt.n == 0 && w->had_doubt)
		log_event(LOG_INFO, "clock.time.trusted");
	w->had_doubt = doubt.n > 0;
	buffer_fini(&doubt);
	(void)pthread_mutex_lock(&trust.lock);
}

static void *watch_clock(void *arg)
{
	struct clock_watch w = { 0 };

	(void)arg;
	(void)pthread_mutex_lock(&trust.lock);
	for (;;) {
		const bool is_last = trust.is_stopping;
		struct timespec next;

		observe_clock();
		trust.has_news = false;
		report_and_save(&w);
		if (is_last)
			break;
		next = clock_deadline(trust.has_news || trust.was_unreadable || w.failures > 0 ? TRUST_TICK_MS
		                                                                               : TRUST_RESTING_MS);
		if (!trust.is_stopping)
			(void)pthread_cond_timedwait(&trust.wake, &trust.lock, &next);
		/* It is reported late, so that a start that fails reports only its own error. */
		if (trust.was_unreadable && !trust.is_stopping)
			log_event(LOG_WARNING, "clock.history.unreadable", LOG_STR("path", trust.path));
		trust.was_unreadable = false;
	}
	(void)pthread_mutex_unlock(&trust.lock);
	buffer_fini(&w.saved);
	return NULL;
}

/* Without a usable file the history begins now, and only the peers can reveal a wrong clock. */
static void load_clock_history(const char *directory, const char *role)
{
	struct buffer file = { 0 };
	struct bytes text, boot;
	int64_t wall, mono;
	int error = ENOENT;

	trust.path = directory != NULL ? must_printf("%s/clock-%s", directory, role) : NULL;
	if (trust.path != NULL)
		(void)file_read_all(trust.path, TRUST_MAX_FILE, &file, &error, NULL);
	if (!file_read_all(TRUST_BOOT_ID, TRUST_MAX_FILE, &trust.boot, NULL, NULL))
		buffer_addf(&trust.boot, "unknown-%llu", (unsigned long long)clock_mono_ns());
	text = bytes_sub(buffer_bytes(&file), 0, bytes_find(buffer_bytes(&file), '\n'));
	read_both_clocks(&wall, &mono);
	if (!words_next(&text, &boot) || !clock_history_read(text, &trust.history)) {
		trust.history = clock_history_begin(wall, mono);
		trust.was_unreadable = file.n > 0 || (error != ENOENT && error != ENOTDIR);
	} else if (!bytes_equal(boot, bytes_trim(buffer_bytes(&trust.boot)))) {
		clock_history_reboot(&trust.history, wall, mono);
	}
	buffer_fini(&file);
}

void time_trust_read(const char *directory, const char *role)
{
	time_trust_stop();
	load_clock_history(directory, role);
	atomic_store(&trust.is_active, true);
}

bool time_trust_start(const char *directory, const char *role, struct fault *why)
{
	time_trust_read(directory, role);
	thread_cond_init(&trust.wake);
	(void)pthread_mutex_lock(&trust.lock);
	trust.is_stopping = false;
	trust.is_watching = thread_start(&trust.thread, "clock", watch_clock, NULL, why);
	(void)pthread_mutex_unlock(&trust.lock);
	return trust.is_watching;
}

void time_trust_stop(void)
{
	if (trust.is_watching) {
		(void)pthread_mutex_lock(&trust.lock);
		trust.is_stopping = true;
		(void)pthread_cond_signal(&trust.wake);
		(void)pthread_mutex_unlock(&trust.lock);
		(void)pthread_join(trust.thread, NULL);
		(void)pthread_cond_destroy(&trust.wake);
	}
	atomic_store(&trust.is_active, false);
	trust.is_watching = trust.was_unreadable = false;
	trust.peer_count = 0;
	buffer_fini(&trust.boot);
	free(trust.path);
	trust.path = NULL;
}
