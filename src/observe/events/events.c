/* events.c - the keys of the two receivers, and which events each of them gets. */
#include "events_private.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "words.h"

#define EVENTS_FLUSH_MS 2000
#define EVENT_NAME_MAX 128

static const struct receiver_keys {
	const char *name, *url, *authorization, *events;
} receiver_keys[EVENT_FORMS] = {
	[EVENT_WEBHOOK] = { "webhook", "webhook_url", "webhook_authorization", "webhook_events" },
	[EVENT_OTLP] = { "otlp", "otlp_url", "otlp_authorization", "otlp_events" },
};

static struct {
	const struct config *config;
	struct event_origin origin;
	int64_t started_us;
	_Atomic uint64_t count;
	const char *_Atomic wanted[EVENT_FORMS]; /* patterns; NULL: there is no such receiver */
	struct event_sender senders[EVENT_FORMS];
} sending;

static bool next_pattern(struct bytes *rest, char pattern_r[EVENT_NAME_MAX])
{
	struct bytes word;

	if (!words_next(rest, &word))
		return false;
	(void)snprintf(pattern_r, EVENT_NAME_MAX, "%.*s", BYTES_FMT(word));
	return true;
}

static bool is_wanted(const char *patterns, const struct event *e)
{
	struct bytes rest = bytes_of(patterns);
	char pattern[EVENT_NAME_MAX];

	while (next_pattern(&rest, pattern)) {
		if (fnmatch(pattern, e->name, 0) == 0 || strcmp(pattern, log_level_name(e->level)) == 0)
			return true;
	}
	return false;
}

static void hear_event(enum log_level level, const char *log_name, const struct log_field *fields)
{
	char name[EVENT_NAME_MAX], id[EVENT_NAME_MAX] = "";
	struct event e = { .name = event_standard_name(log_name),
		           .log_name = log_name,
		           .id = id,
		           .level = level == LOG_DEBUG ? LOG_INFO : level,
		           .fields = fields,
		           .origin = &sending.origin,
		           .config = sending.config };

	if (e.name == NULL) {
		/* A sender that forwarded its own complaints would never run out of them. */
		if (level == LOG_DEBUG || bytes_starts(bytes_of(log_name), BYTES_LIT("forward.")))
			return;
		(void)snprintf(name, sizeof(name), EVENT_VENDOR "%s", log_name);
		e.name = name;
	}
	e.time_us = clock_wall_us();
	for (enum event_form form = 0; form < EVENT_FORMS; form++) {
		struct buffer json = { 0 };

		if (!is_wanted(atomic_load(&sending.wanted[form]), &e))
			continue;
		if (id[0] == '\0')
			(void)snprintf(id, sizeof(id), "%.64s-%llx-%llu", e.origin->member,
			               (unsigned long long)sending.started_us, (unsigned long long)++sending.count);
		event_json(form, &e, &json);
		event_sender_add(&sending.senders[form], buffer_bytes(&json));
		buffer_fini(&json);
	}
}

static bool check_patterns(const struct config *c, const char *key, struct fault *why)
{
	struct bytes rest = bytes_of(config_string(c, key));
	char pattern[EVENT_NAME_MAX];

	while (next_pattern(&rest, pattern)) {
		if (!event_is_standard(pattern) && !bytes_starts(bytes_of(pattern), BYTES_LIT(EVENT_VENDOR)) &&
		    strcmp(pattern, "error") != 0 && strcmp(pattern, "warning") != 0)
			return config_fault(
				c, key, why,
				"\"%s\" matches no event that is sent: write a name such as MessageNew, a pattern "
				"such as Mailbox* or " EVENT_VENDOR "mail.*, error or warning",
				pattern);
	}
	return true;
}

static bool check_receiver(const struct config *c, const struct receiver_keys *k, struct fault *why)
{
	const char *url = config_string(c, k->url);
	struct bytes secret = bytes_of(config_string(c, k->authorization));
	bool is_private;

	if (url == NULL)
		return true;
	if (!event_post_check_url(url, &is_private, why))
		return config_fault(c, k->url, why, "%s", why->what);
	if (secret.n > 0 && !is_private)
		return config_fault(c, k->authorization, why, "would cross the network in the clear: use https in %s",
		                    k->url);
	for (size_t i = 0; i < secret.n; i++) {
		if (secret.p[i] < ' ' || secret.p[i] > '~')
			return config_fault(c, k->authorization, why, "byte %zu is not printable ASCII", i + 1);
	}
	return check_patterns(c, k->events, why);
}

bool events_check_config(const struct config *c, struct fault *why)
{
	const char *ca_file = config_string(c, "events_ca_file");

	if (ca_file != NULL && faccessat(AT_FDCWD, ca_file, R_OK, AT_EACCESS) != 0)
		return config_fault(c, "events_ca_file", why, "%s: %s", ca_file, strerror(errno));
	return check_receiver(c, &receiver_keys[EVENT_WEBHOOK], why) &&
	       check_receiver(c, &receiver_keys[EVENT_OTLP], why);
}

void events_reload(void)
{
	const struct config *c = sending.config;

	for (enum event_form form = 0; form < EVENT_FORMS; form++) {
		const struct receiver_keys *k = &receiver_keys[form];
		const struct event_receiver to = { .form = form,
			                           .url = config_string(c, k->url),
			                           .authorization = config_string(c, k->authorization),
			                           .ca_file = config_string(c, "events_ca_file"),
			                           .timeout_ms = config_number(c, "events_timeout_ms"),
			                           .retry_ms = config_number(c, "events_retry_s") * 1000,
			                           .queue_bytes = config_number(c, "events_queue_size") };

		if (to.url != NULL) {
			event_sender_run(&sending.senders[form], &to);
			atomic_store(&sending.wanted[form], config_string(c, k->events));
			/* Logins and flags are too many for the log, which has them at this level. */
			log_listen(LOG_DEBUG, hear_event);
		} else {
			atomic_store(&sending.wanted[form], NULL);
			event_sender_end(&sending.senders[form], 0);
			event_sender_join(&sending.senders[form]);
		}
	}
}

void events_start(const struct config *c, struct event_origin origin)
{
	sending.config = c;
	sending.origin = origin;
	sending.started_us = clock_wall_us();
	for (size_t i = 0; i < EVENT_FORMS; i++)
		event_sender_init(&sending.senders[i], receiver_keys[i].name, &sending.origin);
	events_reload();
}

void events_stop(void)
{
	for (size_t i = 0; i < EVENT_FORMS; i++) {
		atomic_store(&sending.wanted[i], NULL);
		event_sender_end(&sending.senders[i], EVENTS_FLUSH_MS);
	}
	for (size_t i = 0; i < EVENT_FORMS; i++)
		event_sender_join(&sending.senders[i]);
}

static void add_of_sender(struct buffer *to, const char *metric, const struct event_sender *s, uint64_t value)
{
	buffer_addf(to, "%s{receiver=\"%s\"} %llu\n", metric, s->name, (unsigned long long)value);
}

void events_metrics(struct buffer *to)
{
	for (size_t i = 0; i < EVENT_FORMS; i++) {
		const struct event_sender *s = &sending.senders[i];

		if (atomic_load(&sending.wanted[i]) == NULL)
			continue;
		add_of_sender(to, "roost_events_sent_total", s, s->sent);
		add_of_sender(to, "roost_events_lost_total", s, s->lost);
		add_of_sender(to, "roost_events_failures_total", s, s->failures);
		add_of_sender(to, "roost_events_waiting", s, s->waiting);
	}
}
