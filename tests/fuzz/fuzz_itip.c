/* fuzz_itip.c - the input is a job; or two calendars, which are an old and a new version, and a copy and a message. */
#include "fuzz.h"
#include "itip_guest.h"
#include "itip_import.h"

static enum itip_relation relation_by_letter(void *own, struct bytes address)
{
	return address.p[0] == *(const char *)own ? ITIP_OWN : address.p[0] < 'd' ? ITIP_LOCAL : ITIP_OUTSIDER;
}

static void check_job(struct bytes text, struct arena *a)
{
	struct schedule_job job, again;
	struct buffer written = { 0 };

	if (!schedule_job_read(text, a, &job))
		return;
	schedule_job_write(&written, &job);
	FUZZ_CHECK(schedule_job_read(buffer_bytes(&written), a, &again) && again.message_count == job.message_count);
	buffer_fini(&written);
}

/* NULL: it is neither a resource nor a message. */
static struct vcomponent *next_calendar(struct bytes *text, struct arena *a)
{
	struct ical_context *x = ical_context_new(BYTES_NONE, a);
	struct dav_refusal refusal;
	struct resource_facts facts;
	struct vcomponent *c = vobject_next(text, a, &refusal.why);

	return c != NULL && ical_examine(x, c, vobject_value(c, "METHOD").n > 0, &facts, &refusal) ? c : NULL;
}

/* The rules change their calendars, so they get copies. Either may be NULL. */
static void check_rules(struct vcomponent *const calendars[2], char owner, bool receives, bool is_from_outside)
{
	struct arena a = { 0 };
	struct vcomponent *first = calendars[0] != NULL ? vcomponent_copy(calendars[0], &a) : NULL;
	struct vcomponent *second = calendars[1] != NULL ? vcomponent_copy(calendars[1], &a) : NULL;
	char sender = owner == 'a' ? 'b' : is_from_outside ? 'x' : 'a';
	struct itip_context x = { .arena = &a,
		                  .ical = ical_context_new(BYTES_NONE, &a),
		                  .owner = { relation_by_letter, &owner },
		                  .stamp = 1800000000000000 };
	struct itip_history history = { 0 };
	struct itip_delivery d = { .message = second,
		                   .sender = { relation_by_letter, &sender },
		                   .is_from_outside = is_from_outside,
		                   .copy = first,
		                   .history = &history };
	struct buffer written = { 0 };
	struct fault why;

	if (!receives)
		(void)itip_change(&x, &(struct itip_change){
					      .old = first, .new = second, .merges_replies = is_from_outside });
	else if (second != NULL && itip_receive(&x, &d)[0] == '1' && d.result != NULL)
		vobject_write(&written, d.result);
	FUZZ_CHECK(written.n == 0 || vobject_parse(buffer_bytes(&written), &a, &why) != NULL);
	for (size_t i = 0; i < x.message_count; i++)
		FUZZ_CHECK(vobject_parse(x.messages[i].text, &a, &why) != NULL && x.sender.n > 0);
	buffer_fini(&written);
	arena_fini(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes text = bytes_make(data, size);
	struct vcomponent *calendars[2];
	struct arena a = { 0 };

	check_job(text, &a);
	for (size_t i = 0; i < 2; i++)
		calendars[i] = next_calendar(&text, &a);
	for (unsigned mode = 0; (calendars[0] != NULL || calendars[1] != NULL) && mode < 8; mode++)
		check_rules(calendars, mode & 1 ? 'a' : 'b', mode & 2, mode & 4);
	if (calendars[1] != NULL)
		(void)itip_set_alarms(calendars[1], itip_alarms_of(calendars[0], &a), &a);
	if (calendars[0] != NULL && calendars[1] != NULL && itip_has_only_instances(calendars[1]))
		(void)itip_merge_instances(calendars[0], calendars[1], size % 2 == 0, &a);
	arena_fini(&a);
	return 0;
}
