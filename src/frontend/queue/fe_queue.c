/* fe_queue.c - one thread reads the service's two streams, and connects again when one of them ends. */
#include "fe_queue.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "clock.h"
#include "fe_part.h"
#include "fe_postfix_log.h"
#include "fe_queue_holds.h"
#include "file.h"
#include "graphs.h"
#include "json.h"
#include "json_get.h"
#include "metric.h"
#include "queue_link.h"
#include "thread.h"
#include "trace.h"

#define STREAM_RETRY_MS 1000
#define STREAM_GRACE_MS 5000    /* a shorter failure, such as a restart, is not reported */
#define STATUS_SILENCE_MS 90000 /* the service sends figures at least every 30 seconds */
#define CURSOR_SAVE_MS 10000
#define STREAM_READ_SIZE 65536
#define MAX_STREAM_LINE (1u << 20)

static const struct {
	const char *key, *metric;
} queue_figures[] = {
	{ "waiting", "roost_queue_waiting_messages" },
	{ "deferred", "roost_queue_deferred_messages" },
	{ "held", "roost_queue_held_messages" },
	{ "oldest_s", "roost_queue_oldest_seconds" },
	{ "disk_free", "roost_queue_disk_free_bytes" },
	{ "disk_needed", NULL },
	{ "old", NULL },
	{ "growth", NULL },
};

struct queue_stream {
	int fd; /* -1 while it is not connected */
	struct buffer input;
	uint64_t opened_ms, heard_ms;
	/* Guarded by the lock: */
	uint64_t failed_ms; /* since when it fails; 0: it works */
	struct fault why;
};

static struct {
	const struct config *config;
	pthread_t thread;
	int stop_fd;
	bool has_thread;
	atomic_bool is_stopping;
	struct fe_postfix_log log;

	pthread_mutex_t lock;
	bool is_on;
	json_t *figures; /* NULL: they are not known */
	bool has_had_copies;
	struct queue_stream status, journal;
} queue_watch = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* PROBLEM is NULL if the stream works. Otherwise it is closed. */
static void set_stream_problem(struct queue_stream *s, const char *problem)
{
	(void)pthread_mutex_lock(&queue_watch.lock);
	s->failed_ms = problem == NULL ? 0 : s->failed_ms != 0 ? s->failed_ms : clock_mono_ms();
	if (problem != NULL)
		(void)fault_set(&s->why, FAULT_TRANSIENT, "%s", problem);
	(void)pthread_mutex_unlock(&queue_watch.lock);
	if (problem != NULL)
		file_close(&s->fd);
}

static void set_queue_figures(json_t *figures)
{
	(void)pthread_mutex_lock(&queue_watch.lock);
	json_decref(queue_watch.figures);
	queue_watch.figures = json_deep_copy(figures);
	queue_watch.has_had_copies = queue_watch.has_had_copies || json_object_get(figures, "copies") != NULL;
	(void)pthread_mutex_unlock(&queue_watch.lock);
}

static void connect_queue_stream(struct queue_stream *s, const struct queue_request *request)
{
	struct fault why;

	if (s->fd >= 0 || clock_mono_ms() < s->opened_ms + STREAM_RETRY_MS)
		return;
	buffer_clear(&s->input);
	s->opened_ms = s->heard_ms = clock_mono_ms();
	if ((s->fd = queue_link_open(queue_watch.config, request, &why)) < 0)
		set_stream_problem(s, why.what);
}

static void handle_stream_line(struct queue_stream *s, struct bytes line)
{
	json_t *object = json_loadb((const char *)line.p, line.n, JSON_ALLOW_NUL, NULL);
	const char *error = json_string_value(json_object_get(object, "error"));

	if (object != NULL)
		set_stream_problem(s, error);
	if (object != NULL && error == NULL && s == &queue_watch.status)
		set_queue_figures(object);
	else if (object != NULL && error == NULL)
		fe_postfix_log_add(&queue_watch.log, object);
	json_decref(object);
}

static void read_queue_stream(struct queue_stream *s)
{
	const ssize_t n = read(s->fd, buffer_reserve(&s->input, STREAM_READ_SIZE), STREAM_READ_SIZE);
	struct bytes rest;

	if (n <= 0 || s->input.n > MAX_STREAM_LINE) {
		set_stream_problem(s, "the queue service has closed the connection");
		return;
	}
	s->heard_ms = clock_mono_ms();
	s->input.n += (size_t)n;
	for (rest = buffer_bytes(&s->input); s->fd >= 0 && bytes_find(rest, '\n') < rest.n;)
		handle_stream_line(s, bytes_cut(&rest, '\n'));
	buffer_drop_front(&s->input, s->input.n - rest.n);
	if (n == STREAM_READ_SIZE)
		(void)trace_flush(); /* a backlog must not overrun the record's buffer */
}

static void maintain_queue_streams(struct queue_stream *status, struct queue_stream *journal)
{
	if (status->fd >= 0 && clock_mono_ms() > status->heard_ms + STATUS_SILENCE_MS)
		set_stream_problem(status, "the queue service does not answer");
	if (journal->fd >= 0 && clock_mono_ms() > journal->opened_ms + STREAM_RETRY_MS * 2)
		set_stream_problem(journal, NULL); /* a journal may have nothing new */
	connect_queue_stream(status, &(struct queue_request){ .action = QUEUE_STATUS });
	if (trace_directory() != NULL)
		connect_queue_stream(journal,
		                     &(struct queue_request){ .action = QUEUE_LOG,
		                                              .cursor = buffer_bytes(&queue_watch.log.cursor) });
}

/* On the thread that sets the figures. */
static int64_t known_queue_length(void)
{
	const json_t *figures = queue_watch.figures;

	if (figures == NULL || queue_watch.status.failed_ms != 0)
		return GRAPH_UNKNOWN;
	return json_integer_value(json_object_get(figures, "waiting")) +
	       json_integer_value(json_object_get(figures, "deferred")) +
	       json_integer_value(json_object_get(figures, "held"));
}

/* On the thread that writes the streams. */
static bool are_streams_working(void)
{
	const struct queue_stream *journal = &queue_watch.journal;

	return queue_watch.status.fd >= 0 &&
	       (trace_directory() == NULL || (journal->fd >= 0 && journal->failed_ms == 0));
}

static void *follow_queue_service(void *arg)
{
	struct queue_stream *const streams[] = { &queue_watch.status, &queue_watch.journal };
	struct pollfd fds[3] = { [2] = { .fd = queue_watch.stop_fd, .events = POLLIN } };
	uint64_t saved_ms = clock_mono_ms();

	(void)arg;
	fe_postfix_log_init(&queue_watch.log, queue_watch.config);
	while (fds[2].revents == 0) {
		maintain_queue_streams(streams[0], streams[1]);
		graphs_set_queue_length(known_queue_length());
		/* The figures wake this thread every few seconds. */
		if (queue_watch.status.fd >= 0)
			fe_queue_holds_send(queue_watch.config, &queue_watch.is_stopping);
		for (size_t i = 0; i < 2; i++)
			fds[i] = (struct pollfd){ .fd = streams[i]->fd, .events = POLLIN };
		(void)poll(fds, 3, are_streams_working() ? CURSOR_SAVE_MS : STREAM_RETRY_MS);
		for (size_t i = 0; i < 2; i++) {
			if (fds[i].revents != 0)
				read_queue_stream(streams[i]);
		}
		if (clock_mono_ms() >= saved_ms + CURSOR_SAVE_MS) {
			fe_postfix_log_save(&queue_watch.log);
			saved_ms = clock_mono_ms();
		}
	}
	for (size_t i = 0; i < 2; i++) {
		file_close(&streams[i]->fd);
		buffer_fini(&streams[i]->input);
	}
	graphs_set_queue_length(GRAPH_UNKNOWN);
	fe_postfix_log_fini(&queue_watch.log);
	return NULL;
}

static void fe_queue_start(struct frontend *fe)
{
	const struct config *config = fe->config;
	struct fault why = { .what = "the frontend has no descriptor left" };

	if (config_string(config, "queue_socket") == NULL || queue_watch.has_thread)
		return;
	(void)pthread_mutex_lock(&queue_watch.lock);
	queue_watch.is_on = true;
	(void)pthread_mutex_unlock(&queue_watch.lock);
	queue_watch.config = config;
	queue_watch.is_stopping = false;
	queue_watch.status.fd = queue_watch.journal.fd = -1;
	queue_watch.stop_fd = eventfd(0, EFD_CLOEXEC);
	queue_watch.has_thread = queue_watch.stop_fd >= 0 &&
	                         thread_start(&queue_watch.thread, "queue", follow_queue_service, NULL, &why);
	if (!queue_watch.has_thread) {
		file_close(&queue_watch.stop_fd);
		set_stream_problem(&queue_watch.status, why.what);
	}
}

static void fe_queue_stop(struct frontend *fe)
{
	if (!queue_watch.has_thread)
		return;
	queue_watch.is_stopping = true;
	(void)eventfd_write(queue_watch.stop_fd, 1);
	(void)pthread_join(queue_watch.thread, NULL);
	queue_watch.has_thread = false;
	file_close(&queue_watch.stop_fd);
	set_queue_figures(NULL);
}

static void fe_queue_hold_message(struct frontend *fe, struct bytes queue_id)
{
	if (config_string(fe->config, "queue_socket") != NULL)
		fe_queue_holds_add(queue_id);
}

static bool has_stream_failed(const struct queue_stream *s)
{
	return s->failed_ms != 0 && clock_mono_ms() >= s->failed_ms + STREAM_GRACE_MS;
}

/* The object is empty while roost-copies restarts, so that this is not taken for a host without it. */
static void add_copies_json(struct buffer *to)
{
	char *text = json_dumps(json_object_get(queue_watch.figures, "copies"), JSON_COMPACT);

	if (queue_watch.has_had_copies) {
		json_key(to, "copies");
		buffer_add_str(to, text != NULL ? text : "{}");
	}
	free(text);
}

static void add_copies_metrics(struct buffer *to)
{
	const json_t *copies = json_object_get(queue_watch.figures, "copies");

	if (json_get_flag(copies, "down"))
		metric_add(to, "roost_queue_copies_up", 0);
	if (!json_get_flag(copies, "enabled"))
		return;
	metric_add(to, "roost_queue_copies_up",
	           json_object_get(copies, "error") == NULL && json_object_get(copies, "upkeep_error") == NULL &&
	                   json_object_get(copies, "proof_error") == NULL);
	metric_add(to, "roost_queue_uncopied_messages", json_get_number(copies, "uncopied"));
}

static void add_queue_figures(struct buffer *to, bool as_metrics)
{
	for (size_t i = 0; i < sizeof(queue_figures) / sizeof(queue_figures[0]); i++) {
		const json_t *value = json_object_get(queue_watch.figures, queue_figures[i].key);

		if (value != NULL && !as_metrics)
			json_key_u64(to, queue_figures[i].key, (uint64_t)json_integer_value(value));
		else if (value != NULL && queue_figures[i].metric != NULL)
			metric_add(to, queue_figures[i].metric, (uint64_t)json_integer_value(value));
	}
	(as_metrics ? add_copies_metrics : add_copies_json)(to);
}

static void fe_queue_json(struct frontend *fe, struct buffer *to)
{
	(void)pthread_mutex_lock(&queue_watch.lock);
	if (queue_watch.is_on) {
		json_key(to, "queue");
		buffer_add_u8(to, '{');
		if (has_stream_failed(&queue_watch.status))
			json_key_string(to, "error", bytes_of(queue_watch.status.why.what));
		else
			add_queue_figures(to, false);
		json_key_bool(to, "holds_left_out", !has_stream_failed(&queue_watch.status));
		if (has_stream_failed(&queue_watch.journal))
			json_key_string(to, "log_error", bytes_of(queue_watch.journal.why.what));
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&queue_watch.lock);
}

static void fe_queue_metrics(struct frontend *fe, struct buffer *to)
{
	(void)pthread_mutex_lock(&queue_watch.lock);
	if (queue_watch.is_on) {
		const bool is_up = queue_watch.figures != NULL && !has_stream_failed(&queue_watch.status);

		metric_add(to, "roost_queue_service_up", is_up);
		if (is_up)
			add_queue_figures(to, true);
	}
	(void)pthread_mutex_unlock(&queue_watch.lock);
}

const struct fe_part fe_queue_part = {
	.processes = FE_IN_FRONTEND,
	.started = fe_queue_start,
	.retire = fe_queue_stop,
	.stop = fe_queue_stop,
	.status_json = fe_queue_json,
	.metrics = fe_queue_metrics,
	.hold_message = fe_queue_hold_message,
};
