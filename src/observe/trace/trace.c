/* trace.c - lines wait as text in bounded buffers. The thread takes all of them, with a pause between two writes: a
 * busy daemon wakes it, and writes to the disk, once for many lines.
 *
 * Lines that find no room in the buffer or on the disk are counted, and the next write notes the gap. A crash loses
 * what waits. */
#include "trace.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "thread.h"
#include "trace_files.h"
#include "utf8.h"

#define TRACE_WAITING_MAX (32u << 20)
#define TRACE_REST_NS 20000000
#define TRACE_FLUSH_MS 1000
#define MAX_RECORDED_SUBJECT 250 /* bytes */

static struct {
	const struct config *_Atomic config; /* NULL: not started */
	char *dir;
	pthread_t thread;
	bool is_failing[TRACE_RECORDS]; /* the thread's */
	_Atomic uint64_t lost[TRACE_RECORDS];

	pthread_mutex_t lock; /* guards what follows */
	pthread_cond_t came, went;
	struct buffer waiting[TRACE_RECORDS];
	uint64_t sent, written; /* calls of queue_trace_lines() */
	bool is_stopping;
} tracer = { .lock = PTHREAD_MUTEX_INITIALIZER };

static uint64_t count_lines(struct bytes lines)
{
	uint64_t n = 0;

	while (bytes_cut(&lines, '\n').n > 0)
		n++;
	return n;
}

static void log_trace_line(const struct trace_line *l, bool to_listeners)
{
	struct log_field fields[(int)TRACE_TEXTS + TRACE_NUMBERS + 1], *f = fields;

	for (size_t i = 0; i < TRACE_TEXTS; i++) {
		if (l->text[i].n > 0 && i != TRACE_SUBJECT)
			*f++ = LOG_BYTES(trace_text_keys[i], l->text[i]);
	}
	for (size_t i = 0; i < TRACE_NUMBERS; i++) {
		if (l->number[i] != 0)
			*f++ = i == TRACE_DUR ? LOG_NS("dur", l->number[i] * 1000)
			                      : LOG_U64(trace_number_keys[i], l->number[i]);
	}
	*f = (struct log_field){ .key = NULL };
	if (to_listeners)
		log_tell_listeners(LOG_INFO, trace_events[l->kind], fields);
	else if (l->number[TRACE_PART] <= 1)
		log_write(LOG_INFO, trace_events[l->kind], fields);
}

static void log_trace_lines(struct bytes lines, bool to_listeners)
{
	while (lines.n > 0 && (to_listeners ? log_is_heard(LOG_INFO) : log_is_on(LOG_INFO))) {
		struct arena a = { 0 };
		struct trace_line l;

		/* Postfix has logged its own events. */
		if (trace_line_read(bytes_cut(&lines, '\n'), &a, &l) && !trace_is_of_mta(&l))
			log_trace_line(&l, to_listeners);
		arena_fini(&a);
	}
}

static bool record_lines(enum trace_record record, struct bytes lines)
{
	const uint64_t divisor = record == TRACE_OF_MAIL ? 1 : TRACE_COMMANDS_DIVISOR;
	const uint64_t size = config_number(tracer.config, "trace_size") / divisor;
	char *dir = trace_files_directory(tracer.dir, record);
	struct fault why;
	const bool ok = size == 0 || trace_files_append(dir, size, lines, &why);

	free(dir);
	if (!ok && !tracer.is_failing[record])
		log_event(LOG_WARNING, "mail.record.paused", LOG_FAULT(&why));
	tracer.is_failing[record] = !ok;
	return ok;
}

static void write_waiting(enum trace_record record, struct buffer *lines)
{
	const uint64_t lost = tracer.lost[record];
	const size_t n = lines->n;

	if (lost > 0)
		trace_add(lines, &(struct trace_line){ .kind = TRACE_GAP, .number[TRACE_COUNT] = lost });
	if (record_lines(record, buffer_bytes(lines))) {
		tracer.lost[record] -= lost;
	} else {
		lines->n = n;
		tracer.lost[record] += count_lines(buffer_bytes(lines));
	}
	if (record == TRACE_OF_MAIL)
		log_trace_lines(buffer_bytes(lines), false);
	buffer_fini(lines);
}

static void *run_tracer(void *arg)
{
	uint64_t written_ns = 0;

	(void)arg;
	log_set_bulk();
	for (bool is_last = false; !is_last;) {
		struct buffer lines[TRACE_RECORDS];
		uint64_t sent, rested_ns;

		(void)pthread_mutex_lock(&tracer.lock);
		while (tracer.written == tracer.sent && !tracer.is_stopping)
			(void)pthread_cond_wait(&tracer.came, &tracer.lock);
		if (!tracer.is_stopping && (rested_ns = clock_mono_ns() - written_ns) < TRACE_REST_NS) {
			(void)pthread_mutex_unlock(&tracer.lock);
			thread_sleep_us((TRACE_REST_NS - rested_ns) / 1000);
			(void)pthread_mutex_lock(&tracer.lock);
		}
		memcpy(lines, tracer.waiting, sizeof(lines));
		memset(tracer.waiting, 0, sizeof(tracer.waiting));
		sent = tracer.sent;
		is_last = tracer.is_stopping;
		(void)pthread_mutex_unlock(&tracer.lock);
		for (enum trace_record record = 0; record < TRACE_RECORDS; record++)
			write_waiting(record, &lines[record]);
		(void)pthread_mutex_lock(&tracer.lock);
		tracer.written = sent;
		(void)pthread_cond_broadcast(&tracer.went);
		(void)pthread_mutex_unlock(&tracer.lock);
		written_ns = clock_mono_ns();
	}
	return NULL;
}

bool trace_start(const struct config *config, const char *fallback_dir, struct fault *why)
{
	const char *dir = config_string(config, "configdirectory");

	thread_cond_init(&tracer.came);
	thread_cond_init(&tracer.went);
	/* Daemons of one host may share the directory. */
	tracer.dir = must_printf("%s/trace-%s", dir != NULL ? dir : fallback_dir, config_string(config, "member"));
	if (!thread_start(&tracer.thread, "trace", run_tracer, NULL, why))
		return false;
	tracer.config = config;
	return true;
}

void trace_stop(void)
{
	if (trace_is_on()) {
		(void)pthread_mutex_lock(&tracer.lock);
		tracer.is_stopping = true;
		(void)pthread_cond_signal(&tracer.came);
		(void)pthread_mutex_unlock(&tracer.lock);
		(void)pthread_join(tracer.thread, NULL);
	}
	tracer.config = NULL;
	free(tracer.dir);
	tracer.dir = NULL;
}

bool trace_is_on(void)
{
	return tracer.config != NULL;
}

static bool hides_addresses(void)
{
	return trace_is_on() && !config_switch(tracer.config, "log_addresses");
}

struct bytes trace_censor(struct bytes text)
{
	return bytes_find(text, '@') < text.n && hides_addresses() ? BYTES_NONE : text;
}

bool trace_records_subjects(void)
{
	return trace_is_on() && config_switch(tracer.config, "trace_subjects") && !hides_addresses();
}

static struct bytes recorded_subject(struct bytes subject)
{
	if (subject.n == 0 || !trace_records_subjects())
		return BYTES_NONE;
	subject = bytes_sub(subject, 0, MAX_RECORDED_SUBJECT);
	return bytes_sub(subject, 0, utf8_valid_prefix(subject));
}

static void hide_addresses(struct trace_line *l)
{
	/* A decision's sentence names rules, which may be domains without an @. */
	l->text[TRACE_WHY] = l->kind == TRACE_JUDGED ? BYTES_NONE : trace_censor(l->text[TRACE_WHY]);
	l->text[TRACE_QUEUE] = trace_censor(l->text[TRACE_QUEUE]);
	l->text[TRACE_MSGID] = l->text[TRACE_FROM] = l->text[TRACE_TO] = BYTES_NONE;
	l->text[TRACE_AUTHOR] = l->text[TRACE_RULE] = BYTES_NONE;
}

void trace_add(struct buffer *lines, const struct trace_line *l)
{
	struct trace_line told = *l;

	if (!trace_is_of_mta(l))
		told.time_us = (uint64_t)clock_wall_us();
	if (hides_addresses())
		hide_addresses(&told);
	told.text[TRACE_SUBJECT] = recorded_subject(told.text[TRACE_SUBJECT]);
	trace_line_write(lines, &told);
}

static void queue_trace_lines(enum trace_record record, struct bytes lines)
{
	(void)pthread_mutex_lock(&tracer.lock);
	if (tracer.waiting[record].n < TRACE_WAITING_MAX) {
		buffer_add(&tracer.waiting[record], lines);
		tracer.sent++;
	} else {
		tracer.lost[record] += count_lines(lines);
	}
	(void)pthread_mutex_unlock(&tracer.lock);
	(void)pthread_cond_signal(&tracer.came);
}

void trace_send(struct buffer *lines)
{
	if (lines->n > 0 && trace_is_on()) {
		/* Listeners do not wait, and have to hear of a message before they hear of its flags. */
		log_trace_lines(buffer_bytes(lines), true);
		queue_trace_lines(TRACE_OF_MAIL, buffer_bytes(lines));
	}
	buffer_fini(lines);
}

void trace_tell(const struct trace_line *l)
{
	struct buffer line = { 0 };

	trace_add(&line, l);
	trace_send(&line);
}

void trace_store_command(const struct trace_line *l)
{
	const enum trace_record record = l->text[TRACE_ACCOUNT].n > 0 ? TRACE_OF_RECORDINGS : TRACE_OF_REFUSALS;
	struct buffer line = { 0 };

	trace_add(&line, l);
	if (trace_is_on())
		queue_trace_lines(record, buffer_bytes(&line));
	buffer_fini(&line);
}

uint64_t trace_flush(void)
{
	const struct timespec until = clock_deadline(TRACE_FLUSH_MS);

	(void)pthread_mutex_lock(&tracer.lock);
	for (const uint64_t sent = tracer.sent; tracer.written < sent;) {
		if (pthread_cond_timedwait(&tracer.went, &tracer.lock, &until) != 0)
			break;
	}
	(void)pthread_mutex_unlock(&tracer.lock);
	return tracer.lost[TRACE_OF_MAIL] + tracer.lost[TRACE_OF_REFUSALS] + tracer.lost[TRACE_OF_RECORDINGS];
}

const char *trace_directory(void)
{
	return trace_is_on() && config_number(tracer.config, "trace_size") > 0 ? tracer.dir : NULL;
}

void trace_id_write(const uint8_t *raw, char id_r[TRACE_ID_SIZE])
{
	bytes_write_hex(id_r, bytes_make(raw, TRACE_ID_SIZE / 2));
}

const char *trace_reply(struct arena *a, const char *reply, struct bytes id)
{
	if (bytes_ends(bytes_of(reply), id) || bytes_starts(bytes_of(reply), BYTES_LIT("550 5.7.1 ")))
		return reply;
	return arena_printf(a, "%s id=%.*s", reply, BYTES_FMT(id));
}
