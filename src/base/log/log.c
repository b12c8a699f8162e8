/* log.c - the line is put together in a buffer and brought out as a whole (log_out.c). Warnings and errors are counted
 * by event and second in a small table; two events that share a slot only make each other's count begin again. */
#include "log_private.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "clock.h"

#define RATE_SLOTS 64
#define LISTENERS_MAX 4

static const char *const level_names[] = { "error", "warning", "info", "debug" };
static atomic_int max_level = LOG_INFO;
static const char *_Atomic identity;
static _Atomic uint64_t level_counts[LOG_WARNING + 1];

/* Counts of this second by event name; guarded by lock. Names are fixed texts, so their addresses identify them. */
static struct rate {
	const char *name;
	uint64_t second;
	unsigned count;
	uint64_t suppressed;
} rates[RATE_SLOTS];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Rows are added under the lock, and never change once they are counted. */
static struct {
	enum log_level level;
	log_listener_fn *hear;
} log_listeners[LISTENERS_MAX];
static atomic_size_t log_listener_count;

void log_listen(enum log_level level, log_listener_fn *listener)
{
	size_t i = 0;

	(void)pthread_mutex_lock(&lock);
	while (i < atomic_load(&log_listener_count) && log_listeners[i].hear != listener)
		i++;
	if (i == atomic_load(&log_listener_count)) {
		assert(i < LISTENERS_MAX);
		log_listeners[i].level = level;
		log_listeners[i].hear = listener;
		atomic_store(&log_listener_count, i + 1);
	}
	(void)pthread_mutex_unlock(&lock);
}

void log_set_level(enum log_level level)
{
	atomic_store(&max_level, (int)level);
}

bool log_is_on(enum log_level level)
{
	return (int)level <= atomic_load(&max_level);
}

bool log_is_heard(enum log_level level)
{
	for (size_t i = 0; i < atomic_load(&log_listener_count); i++) {
		if (level <= log_listeners[i].level)
			return true;
	}
	return false;
}

bool log_is_wanted(enum log_level level)
{
	return log_is_heard(level) || log_is_on(level);
}

uint64_t log_count(enum log_level level)
{
	return level <= LOG_WARNING ? atomic_load(&level_counts[level]) : 0;
}

const char *log_level_name(enum log_level level)
{
	return level_names[level];
}

bool log_level_of(struct bytes word, enum log_level *level_r)
{
	for (size_t i = 0; i < sizeof(level_names) / sizeof(level_names[0]); i++) {
		if (bytes_equal_nocase_str(word, level_names[i])) {
			*level_r = (enum log_level)i;
			return true;
		}
	}
	return false;
}

void log_set_identity(const char *name)
{
	atomic_store(&identity, name);
}

static bool is_plain(struct bytes v)
{
	for (size_t i = 0; i < v.n; i++) {
		if (v.p[i] <= ' ' || v.p[i] > '~' || v.p[i] == '"' || v.p[i] == '\\' || v.p[i] == '=')
			return false;
	}
	return v.n > 0;
}

static void add_text(struct buffer *b, struct bytes v)
{
	bool is_cut = v.n > LOG_VALUE_MAX;

	v = bytes_sub(v, 0, LOG_VALUE_MAX);
	if (!is_cut && is_plain(v)) {
		buffer_add(b, v);
		return;
	}
	buffer_add_u8(b, '"');
	for (size_t i = 0; i < v.n; i++) {
		if (v.p[i] < ' ' || v.p[i] > '~')
			buffer_addf(b, "\\x%02x", v.p[i]);
		else if (v.p[i] == '"' || v.p[i] == '\\')
			buffer_addf(b, "\\%c", v.p[i]);
		else
			buffer_add_u8(b, v.p[i]);
	}
	buffer_add_str(b, is_cut ? "...\"" : "\"");
}

static void add_field(struct buffer *b, const struct log_field *f)
{
	buffer_add_u8(b, ' ');
	buffer_add_str(b, f->key);
	buffer_add_u8(b, '=');
	switch (f->type) {
	case LOG_FIELD_TEXT:
		add_text(b, f->text);
		break;
	case LOG_FIELD_U64:
		buffer_add_u64(b, f->u64);
		break;
	case LOG_FIELD_I64:
		buffer_addf(b, "%lld", (long long)(int64_t)f->u64);
		break;
	case LOG_FIELD_SECONDS:
		buffer_addf(b, "%llu.%06u", (unsigned long long)((f->u64 + 500) / 1000000000),
		            (unsigned)((f->u64 + 500) / 1000 % 1000000));
		break;
	}
}

/* Whether the event may be written now; *suppressed_r is how many were not since the last that was. */
static bool take_turn(const char *name, uint64_t *suppressed_r)
{
	uint64_t now = clock_mono_ms() / 1000;
	struct rate *r = &rates[((uintptr_t)name >> 3) % RATE_SLOTS];
	bool may;

	*suppressed_r = 0;
	(void)pthread_mutex_lock(&lock);
	if (r->name != name || r->second != now) {
		if (r->name == name)
			*suppressed_r = r->suppressed;
		*r = (struct rate){ .name = name, .second = now };
	}
	may = r->count < LOG_BURST;
	if (may)
		r->count++;
	else
		r->suppressed++;
	(void)pthread_mutex_unlock(&lock);
	return may;
}

static thread_local const char *thread_partition;

void log_set_partition(const char *name)
{
	thread_partition = name;
}

const char *log_partition(void)
{
	return thread_partition;
}

void log_compose(enum log_level level, const char *name, const struct log_field *fields, struct buffer *line)
{
	const char *who = atomic_load(&identity);
	int64_t now_us = clock_wall_us();
	time_t now_s = (time_t)(now_us / 1000000);
	struct tm tm;

	(void)buffer_reserve(line, 400); /* most lines then need one allocation */
	if (gmtime_r(&now_s, &tm) == NULL)
		memset(&tm, 0, sizeof(tm));
	log_target_add_prefix(level, line);
	buffer_addf(line, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ %s %s", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday,
	            tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(now_us / 1000 % 1000), level_names[level], name);
	if (who != NULL) {
		buffer_add_str(line, " name=");
		add_text(line, bytes_of(who));
	}
	if (thread_partition != NULL) {
		buffer_add_str(line, " partition=");
		add_text(line, bytes_of(thread_partition));
	}
	for (; fields->key != NULL; fields++)
		add_field(line, fields);
	buffer_add_u8(line, '\n');
}

void log_tell_listeners(enum log_level level, const char *name, const struct log_field *fields)
{
	for (size_t i = 0; i < atomic_load(&log_listener_count); i++) {
		if (level <= log_listeners[i].level)
			log_listeners[i].hear(level, name, fields);
	}
}

void log_write(enum log_level level, const char *name, const struct log_field *fields)
{
	struct buffer line = { 0 };

	log_compose(level, name, fields, &line);
	log_out(&line);
}

void log_fields(enum log_level level, const char *name, const struct log_field *fields)
{
	struct buffer line = { 0 };
	uint64_t suppressed = 0;

	if (level <= LOG_WARNING)
		(void)atomic_fetch_add(&level_counts[level], 1);
	if (level <= LOG_WARNING && !take_turn(name, &suppressed))
		return;
	log_tell_listeners(level, name, fields);
	if (!log_is_on(level))
		return;
	log_compose(level, name, fields, &line);
	if (suppressed > 0) {
		line.n--; /* the line's end */
		buffer_addf(&line, " suppressed=%llu\n", (unsigned long long)suppressed);
	}
	log_out(&line);
}

void log_text(const char *text)
{
	struct buffer line = { 0 };

	/* Who has started the daemon by hand does not look into syslog. */
	if (log_target_is_syslog() && isatty(STDERR_FILENO))
		(void)fprintf(stderr, "%s\n", text);
	log_target_add_prefix(LOG_ERROR, &line);
	buffer_addf(&line, "%s\n", text);
	log_out(&line);
}
