/* graphs.c - a ring of minutes, which are numbered by the monotonic clock. A minute without a sample is unknown. */
#include "graphs.h"

#include <pthread.h>

#include "clock.h"
#include "json.h"

#define GRAPH_STEP_MS 60000
#define GRAPH_SLOTS (GRAPHS_MINUTES + 1) /* one is for the current minute */

const struct graph_kind graph_kinds[GRAPH_FIGURES] = {
	[GRAPH_DELIVERED] = { "delivered", true },
	[GRAPH_SESSIONS] = { "sessions", false },
	[GRAPH_REFUSED_LOGINS] = { "refused_logins", true },
	[GRAPH_QUEUED] = { "queued", false },
	[GRAPH_REQUESTS] = { "requests", true },
	[GRAPH_SERVED] = { "served_in_time", true },
};

static graphs_requests_fn *request_counter;
static void *request_counter_arg;

static pthread_mutex_t graph_lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
	bool has_started, has_queue;
	uint64_t began_ms;
	int64_t queue_length, previous[GRAPH_FIGURES];
	struct graph_minute {
		uint64_t number; /* from 1 */
		int64_t values[GRAPH_FIGURES];
	} slots[GRAPH_SLOTS];
} graph_ring;

static uint64_t current_graph_minute(void)
{
	return 1 + (clock_mono_ms() - graph_ring.began_ms) / GRAPH_STEP_MS;
}

void graphs_start(void)
{
	(void)pthread_mutex_lock(&graph_lock);
	graph_ring.has_started = true;
	graph_ring.began_ms = clock_mono_ms();
	(void)pthread_mutex_unlock(&graph_lock);
}

void graphs_set_queue_length(int64_t length)
{
	(void)pthread_mutex_lock(&graph_lock);
	graph_ring.has_queue = true;
	graph_ring.queue_length = length;
	(void)pthread_mutex_unlock(&graph_lock);
}

void graphs_count_requests(graphs_requests_fn *count, void *arg)
{
	request_counter = count;
	request_counter_arg = arg;
}

static void add_graph_sample(const int64_t sample[GRAPH_FIGURES])
{
	const uint64_t number = current_graph_minute();
	struct graph_minute *m = &graph_ring.slots[number % GRAPH_SLOTS];

	for (size_t i = 0; i < GRAPH_FIGURES; i++) {
		const bool is_first = m->number != number;

		if (graph_kinds[i].is_counter)
			m->values[i] = (is_first ? 0 : m->values[i]) + sample[i] - graph_ring.previous[i];
		else if (is_first || sample[i] > m->values[i])
			m->values[i] = sample[i];
		graph_ring.previous[i] = sample[i];
	}
	m->number = number;
}

void graphs_sample(uint64_t delivered, uint64_t sessions, uint64_t refused_logins)
{
	int64_t sample[GRAPH_FIGURES] = { [GRAPH_DELIVERED] = (int64_t)delivered,
		                          [GRAPH_SESSIONS] = (int64_t)sessions,
		                          [GRAPH_REFUSED_LOGINS] = (int64_t)refused_logins };

	if (request_counter != NULL)
		request_counter(request_counter_arg, &sample[GRAPH_REQUESTS], &sample[GRAPH_SERVED]);
	(void)pthread_mutex_lock(&graph_lock);
	sample[GRAPH_QUEUED] = graph_ring.has_queue ? graph_ring.queue_length : GRAPH_UNKNOWN;
	add_graph_sample(sample);
	(void)pthread_mutex_unlock(&graph_lock);
}

static void add_graph_series(struct buffer *to, size_t figure, uint64_t current)
{
	json_key(to, graph_kinds[figure].name);
	buffer_add_u8(to, '[');
	for (uint64_t number = current > GRAPHS_MINUTES ? current - GRAPHS_MINUTES : 1; number < current; number++) {
		const struct graph_minute *m = &graph_ring.slots[number % GRAPH_SLOTS];

		json_sep(to);
		if (m->number == number && m->values[figure] != GRAPH_UNKNOWN)
			buffer_add_u64(to, (uint64_t)m->values[figure]);
		else
			buffer_add_str(to, "null");
	}
	buffer_add_u8(to, ']');
}

bool graphs_json(struct buffer *to)
{
	bool has_started;

	(void)pthread_mutex_lock(&graph_lock);
	has_started = graph_ring.has_started;
	if (has_started) {
		const uint64_t current = current_graph_minute();

		buffer_add_u8(to, '{');
		for (size_t i = 0; i < GRAPH_FIGURES; i++) {
			if (i != GRAPH_QUEUED || graph_ring.has_queue)
				add_graph_series(to, i, current);
		}
		buffer_add_str(to, "}\n");
	}
	(void)pthread_mutex_unlock(&graph_lock);
	return has_started;
}
