/* fe_queue_holds.c - a table of the messages that have yet to be put on hold.
 *
 * A message is still active when the frontend defers it. It is held only after Postfix has moved it to the deferred
 * queue, so that its other recipients get their attempt, and the request is repeated until then. A message that the
 * table loses, as at a restart, is added again at Postfix's next attempt. */
#include "fe_queue_holds.h"

#include <pthread.h>
#include <stdio.h>

#include "clock.h"
#include "json_get.h"
#include "log.h"
#include "queue_link.h"

#define MAX_PENDING_HOLDS 64
#define FIRST_HOLD_PAUSE_MS 1000
#define MAX_HOLD_PAUSE_MS 600000 /* after that, the message has probably left the queue */
#define FAILED_HOLD_PAUSE_MS 10000

struct pending_hold {
	char id[33]; /* empty: the entry is unused */
	uint64_t due_ms, pause_ms;
};

enum hold_result { HOLD_DONE, HOLD_NOT_DEFERRED, HOLD_FAILED };

static pthread_mutex_t pending_holds_lock = PTHREAD_MUTEX_INITIALIZER;
static struct pending_hold pending_holds[MAX_PENDING_HOLDS];

/* NULL: there is none. The empty ID finds an unused entry. */
static struct pending_hold *find_pending_hold(struct bytes id)
{
	for (struct pending_hold *h = pending_holds; h < pending_holds + MAX_PENDING_HOLDS; h++) {
		if (bytes_equal_str(id, h->id))
			return h;
	}
	return NULL;
}

void fe_queue_holds_add(struct bytes id)
{
	struct pending_hold *h;

	if (!queue_id_is_valid(id))
		return;
	(void)pthread_mutex_lock(&pending_holds_lock);
	h = find_pending_hold(id);
	if (h == NULL)
		h = find_pending_hold(BYTES_LIT(""));
	if (h != NULL) {
		(void)snprintf(h->id, sizeof(h->id), "%.*s", BYTES_FMT(id));
		h->pause_ms = FIRST_HOLD_PAUSE_MS;
		h->due_ms = clock_mono_ms() + h->pause_ms;
	}
	(void)pthread_mutex_unlock(&pending_holds_lock);
}

/* Copy the entry that has been due longest to *COPY_R, and return it. NULL: none is due. */
static struct pending_hold *find_due_hold(struct pending_hold *copy_r)
{
	struct pending_hold *found = NULL;
	uint64_t earliest_ms = clock_mono_ms();

	(void)pthread_mutex_lock(&pending_holds_lock);
	for (struct pending_hold *h = pending_holds; h < pending_holds + MAX_PENDING_HOLDS; h++) {
		if (h->id[0] == '\0' || h->due_ms > earliest_ms)
			continue;
		found = h;
		earliest_ms = h->due_ms;
		*copy_r = *h;
	}
	(void)pthread_mutex_unlock(&pending_holds_lock);
	return found;
}

static enum hold_result request_hold(const struct config *config, const char *id, const atomic_bool *is_cancelled)
{
	const struct queue_request request = { .action = QUEUE_HOLD,
		                               .ids = bytes_of(id),
		                               .state = BYTES_LIT("deferred") };
	enum hold_result result = HOLD_FAILED;
	struct buffer text = { 0 };
	json_t *response = NULL;
	struct fault why;

	if (queue_link_ask(config, &request, is_cancelled, &text, &why)) {
		response = json_loadb((const char *)text.p, text.n, 0, NULL);
		(void)fault_set(&why, FAULT_TRANSIENT, "%s", json_get_text(response, "error"));
	}
	if (json_object_get(response, "changed") != NULL)
		result = json_get_number(response, "changed") > 0 ? HOLD_DONE : HOLD_NOT_DEFERRED;
	if (result == HOLD_DONE)
		log_event(LOG_WARNING, "frontend.queue.held", LOG_STR("queue", id));
	if (result == HOLD_FAILED)
		log_event(LOG_WARNING, "frontend.queue.hold_failed", LOG_STR("queue", id), LOG_STR("why", why.what));
	json_decref(response);
	buffer_fini(&text);
	return result;
}

/* Only this function removes entries, so the entry still has the same id after the request. */
void fe_queue_holds_send(const struct config *config, const atomic_bool *is_cancelled)
{
	struct pending_hold copy;
	struct pending_hold *h = find_due_hold(&copy);
	enum hold_result result;

	if (h == NULL)
		return;
	result = request_hold(config, copy.id, is_cancelled);
	(void)pthread_mutex_lock(&pending_holds_lock);
	if (result == HOLD_FAILED) {
		h->due_ms = clock_mono_ms() + FAILED_HOLD_PAUSE_MS;
	} else if (result == HOLD_NOT_DEFERRED && h->pause_ms < MAX_HOLD_PAUSE_MS) {
		h->pause_ms *= 2;
		h->due_ms = clock_mono_ms() + h->pause_ms;
	} else {
		h->id[0] = '\0';
	}
	(void)pthread_mutex_unlock(&pending_holds_lock);
}
