/* events_private.h - an event is chosen (events.c), written as JSON (event_json.c), queued (event_sender.c) and posted
 * (event_post.c). */
#ifndef ROOST_EVENTS_EVENTS_PRIVATE_H
#define ROOST_EVENTS_EVENTS_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "events.h"
#include "list.h"
#include "log.h"

#define EVENT_VENDOR "vnd.roost."

enum event_form { EVENT_WEBHOOK, EVENT_OTLP, EVENT_FORMS };

/* All is borrowed while the log's listener runs. */
struct event {
	const char *name, *log_name, *id;
	enum log_level level;
	int64_t time_us;
	const struct log_field *fields;
	const struct event_origin *origin;
	const struct config *config;
};

/* event_json.c. RFC 5423's name for a log event; NULL: it has none. */
const char *event_standard_name(const char *log_name);
/* Whether PATTERN, of fnmatch(), matches one of these names. */
bool event_is_standard(const char *pattern);
void event_json(enum event_form form, const struct event *e, struct buffer *to);
/* Append a request's body around EVENTS, which commas separate. */
void event_json_batch(enum event_form form, const struct event_origin *origin, struct bytes events, struct buffer *to);

/* Texts are lent by the configuration. */
struct event_receiver {
	enum event_form form;
	const char *url;
	const char *authorization, *ca_file; /* may be NULL */
	uint64_t timeout_ms, retry_ms, queue_bytes;
};

/* event_post.c */
struct http_client;

struct event_answer {
	enum { EVENT_TAKEN, EVENT_TRY_AGAIN, EVENT_REFUSED } result;
	uint64_t rejected; /* events of a batch that was TAKEN in part */
	uint64_t pause_ms; /* that the receiver asks for */
	struct fault why;  /* unless TAKEN; has nothing of the URL or of the answer's text */
};

/* Whether URL can be posted to. *IS_PRIVATE_R: by TLS, or within this machine. */
bool event_post_check_url(const char *url, bool *is_private_r, struct fault *why);
/* Gives up at *END_MS on the monotonic clock, which another thread may change. */
struct event_answer event_post(struct http_client *http, const struct event_receiver *to, struct bytes body,
                               const _Atomic uint64_t *end_ms);

/* event_sender.c. A queue and the thread that empties it. */
struct event_sender {
	const char *name;
	const struct event_origin *origin;
	_Atomic uint64_t sent, lost, failures, waiting;
	_Atomic uint64_t end_ms; /* UINT64_MAX: it is not told to end */
	pthread_t thread;

	pthread_mutex_t lock; /* guards all below; never held while logging */
	pthread_cond_t changed;
	bool is_running;
	struct event_receiver receiver;
	bool has_new_receiver;
	struct list batches;
	size_t bytes;        /* of these, and of the one that is being sent */
	uint64_t overflowed; /* events whose loss is yet to be logged */
};

void event_sender_init(struct event_sender *s, const char *name, const struct event_origin *origin);
/* Send to TO from here on; starts the thread if there is none. */
void event_sender_run(struct event_sender *s, const struct event_receiver *to);
/* Queue a copy of JSON, or count it as lost. Any thread. */
void event_sender_add(struct event_sender *s, struct bytes json);
/* Have the thread end within PATIENCE_MS; wait until it has. Neither needs one to run. */
void event_sender_end(struct event_sender *s, uint64_t patience_ms);
void event_sender_join(struct event_sender *s);

#endif
