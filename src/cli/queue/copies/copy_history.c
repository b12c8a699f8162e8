/* copy_history.c - records a takeover in the cluster's history, where `roost history` and the alerts find it.
 *
 * The counts wait in memory until the takeover pauses, so that a large queue makes one event. */
#include "clock.h"
#include "copy_service.h"
#include "event_history.h"
#include "registry_remote.h"

#define RECORD_RETRY_MS 30000

void copy_history_count(struct copy_service *s, struct bytes frontend, size_t count)
{
	const json_t *earlier;

	if (count == 0)
		return;
	if (s->unrecorded == NULL)
		s->unrecorded = json_object();
	earlier = json_object_getn(s->unrecorded, (const char *)frontend.p, frontend.n);
	(void)json_object_setn_new(s->unrecorded, (const char *)frontend.p, frontend.n,
	                           json_integer(json_integer_value(earlier) + (json_int_t)count));
}

static bool add_takeover_events(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct copy_service *s = arg;
	const char *frontend;
	json_t *count;

	(void)why;
	json_object_foreach (s->unrecorded, frontend, count)
		event_history_add_takeover(t, config_string(s->config, "queue_copy_owner"), frontend,
		                           (uint64_t)json_integer_value(count), (uint64_t)clock_wall_us());
	return true;
}

void copy_history_record(struct copy_service *s)
{
	struct fault why;

	if (s->unrecorded == NULL || clock_mono_ms() < s->next_record_ms)
		return;
	if (!registry_remote_note(s->config, add_takeover_events, s, &why)) {
		s->next_record_ms = clock_mono_ms() + RECORD_RETRY_MS;
		return;
	}
	json_decref(s->unrecorded);
	s->unrecorded = NULL;
}
