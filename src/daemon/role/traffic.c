/* traffic.c - a ring of samples; counters are kept as what they grew by. */
#include "traffic.h"

#include "json.h"

static const char *const series_names[TRAFFIC_SERIES] = { "sessions", "delivered", "deferred",
	                                                  "refused",  "timed",     "time_us" };

void traffic_answered(struct traffic *t, const char *reply)
{
	if (reply[0] == '2')
		t->delivered++;
	else if (reply[0] == '4')
		t->deferred++;
	else
		t->refused++;
}

void traffic_sample(struct traffic *t, uint64_t sessions)
{
	const uint64_t now[TRAFFIC_SERIES] = {
		sessions, t->delivered, t->deferred, t->refused, histogram_count(&t->durations), t->durations.sum_us
	};

	for (size_t i = 0; i < TRAFFIC_SERIES; i++) {
		t->ring[i][t->samples % (TRAFFIC_SAMPLES + 1)] = i == 0 ? now[i] : now[i] - t->before[i];
		t->before[i] = now[i];
	}
	t->samples++;
}

void traffic_json(const struct traffic *t, struct buffer *to)
{
	const uint64_t end = t->samples;

	json_key(to, "history");
	buffer_add_u8(to, '{');
	json_key_u64(to, "step_s", TRAFFIC_STEP_S);
	for (size_t i = 0; i < TRAFFIC_SERIES; i++) {
		json_key(to, series_names[i]);
		buffer_add_u8(to, '[');
		for (uint64_t k = end > TRAFFIC_SAMPLES ? end - TRAFFIC_SAMPLES : 0; k < end; k++) {
			json_sep(to);
			buffer_add_u64(to, t->ring[i][k % (TRAFFIC_SAMPLES + 1)]);
		}
		buffer_add_u8(to, ']');
	}
	buffer_add_u8(to, '}');
}
