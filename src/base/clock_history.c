/* clock_history.c - keeps the steps of a wall clock as a short list of lags.
 *
 * A step forward may be an error, or the correction of a clock that was behind. In both cases the skipped time has not
 * passed, so it is recorded as a lag. A step back reduces all lags, which undoes an error. */
#include "clock_history.h"

#include <stdlib.h>
#include <string.h>

#include "words.h"

/* Smaller steps come from rounding. */
#define MIN_STEP_S 4
/* Sums of such numbers cannot overflow. */
#define MAX_HISTORY_NUMBER (UINT64_C(1) << 56)

struct clock_history clock_history_begin(int64_t wall, int64_t mono)
{
	return (struct clock_history){ .wall = wall, .mono = mono, .since = wall };
}

static bool lag_covers(struct clock_lag a, struct clock_lag b)
{
	return a.until >= b.until && a.seconds >= b.seconds;
}

void clock_history_add_lag(struct clock_history *h, struct clock_lag lag)
{
	struct clock_lag all[CLOCK_MAX_LAGS + 1];
	size_t count = 0, at, first;

	if (lag.seconds < MIN_STEP_S)
		return;
	for (size_t i = 0; i < h->lag_count; i++) {
		if (lag_covers(h->lags[i], lag))
			return;
		if (!lag_covers(lag, h->lags[i]))
			all[count++] = h->lags[i];
	}
	for (at = count++; at > 0 && all[at - 1].until > lag.until; at--)
		all[at] = all[at - 1];
	all[at] = lag;
	/* The two oldest are merged into one that covers both. */
	first = count > CLOCK_MAX_LAGS ? 1 : 0;
	all[first].seconds = all[0].seconds;
	h->lag_count = count - first;
	memcpy(h->lags, all + first, h->lag_count * sizeof(*all));
}

static void record_step(struct clock_history *h, int64_t step, bool is_suspect)
{
	size_t kept = 0;

	for (size_t i = 0; i < h->lag_count; i++) {
		if (h->lags[i].seconds + step >= MIN_STEP_S)
			h->lags[kept++] = (struct clock_lag){ h->lags[i].until + step, h->lags[i].seconds + step };
	}
	h->lag_count = kept;
	clock_history_add_lag(h, (struct clock_lag){ h->wall, step });
	h->since += step;
	h->jumped_at += step;
	if (!is_suspect)
		return;
	h->jump = llabs(h->jump + step) > CLOCK_TOLERANCE_S ? h->jump + step : 0;
	h->jumped_at = h->wall;
}

int64_t clock_history_observe(struct clock_history *h, int64_t wall, int64_t mono)
{
	const int64_t step = (wall - h->wall) - (mono - h->mono);

	h->wall = wall;
	h->mono = mono;
	if (llabs(step) < MIN_STEP_S)
		return 0;
	record_step(h, step, true);
	return step;
}

void clock_history_reboot(struct clock_history *h, int64_t wall, int64_t mono)
{
	const int64_t gap = wall - h->wall;

	h->wall = wall;
	h->mono = mono;
	record_step(h, gap, gap < 0 || gap > CLOCK_MAX_DOWNTIME_S);
}

/* A peer that began to observe its clock later may be on the same host, and would not have seen the jump. */
bool clock_history_is_confirmed_by(const struct clock_history *h, const struct clock_history *peer)
{
	return llabs(peer->wall - h->wall) <= CLOCK_TOLERANCE_S && peer->jump == 0 &&
	       peer->wall - peer->since > h->wall - h->jumped_at + 1;
}

int64_t clock_history_cutoff(const struct clock_history *h, int64_t age)
{
	const int64_t cutoff = h->wall - age;

	for (size_t i = 0; i < h->lag_count; i++) {
		if (h->lags[i].until >= cutoff)
			return cutoff - h->lags[i].seconds;
	}
	return cutoff;
}

void clock_history_write(const struct clock_history *h, struct buffer *to)
{
	buffer_addf(to, "%lld %lld %lld %lld %lld %lld %lld", (long long)h->wall, (long long)h->mono,
	            (long long)h->since, (long long)h->jump, (long long)h->jumped_at, (long long)h->disputes,
	            (long long)h->confirmation);
	for (size_t i = 0; i < h->lag_count; i++)
		buffer_addf(to, " %lld %lld", (long long)h->lags[i].until, (long long)h->lags[i].seconds);
}

static bool next_signed_number(struct bytes *text, int64_t *number_r)
{
	struct bytes word;
	uint64_t size;

	if (!words_next(text, &word) ||
	    !bytes_to_u64(bytes_from(word, word.p[0] == '-' ? 1 : 0), MAX_HISTORY_NUMBER, &size))
		return false;
	*number_r = word.p[0] == '-' ? -(int64_t)size : (int64_t)size;
	return true;
}

bool clock_history_read(struct bytes text, struct clock_history *h_r)
{
	struct clock_history h = { 0 };
	int64_t *const fields[] = { &h.wall, &h.mono, &h.since, &h.jump, &h.jumped_at, &h.disputes, &h.confirmation };
	struct clock_lag lag;

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
		if (!next_signed_number(&text, fields[i]))
			return false;
	}
	while (bytes_trim(text).n > 0) {
		if (!next_signed_number(&text, &lag.until) || !next_signed_number(&text, &lag.seconds))
			return false;
		clock_history_add_lag(&h, lag);
	}
	*h_r = h;
	return true;
}
