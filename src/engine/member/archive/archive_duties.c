/* archive_duties.c - each step sends one request for each object that needs it, concurrently. */
#include "archive_duties.h"

#include "archive_verify.h"
#include "log.h"

struct duty_step {
	struct object_request requests[2 * ARCHIVE_BATCH];
	struct archive_name names[2 * ARCHIVE_BATCH];
	struct archive_duty *duties[2 * ARCHIVE_BATCH];
	size_t count;
};

static struct object_request *add_duty_request(struct duty_step *s, struct archive_duty *d, enum object_method method,
                                               struct archive_name name)
{
	s->names[s->count] = name;
	s->duties[s->count] = d;
	s->requests[s->count] = (struct object_request){ .method = method, .name = s->names[s->count].text };
	return &s->requests[s->count++];
}

static void fail_duty(struct archive_duty *d, const struct fault *why)
{
	d->outcome = DUTY_FAILED;
	d->why = *why;
}

/* The requests stay readable until the next one is added. */
static void send_duty_step(struct archiver *a, struct duty_step *s)
{
	if (s->count > 0)
		(void)object_store_send_all(a->archive->objects, s->requests, s->count);
	for (size_t i = 0; i < s->count; i++) {
		if (s->requests[i].result == OBJECT_FAILED)
			fail_duty(s->duties[i], &s->requests[i].why);
	}
	s->count = 0;
}

static bool is_duty_of(const struct archive_duty *d, enum archive_state state)
{
	return d->outcome == DUTY_DONE && d->record.state == state;
}

static struct archive_name own_claim(const struct archive_duty *d)
{
	return archive_claim_name(d->record.object.id, d->record.claim);
}

/* On a disk that is not mounted, every object and every hold seems to be missing. */
static bool is_archive_present(struct archiver *a, struct fault *why)
{
	struct archive_label label;

	return archive_check_label(a, a->keeper.site, false, &label, why);
}

/* ---- stored objects ---- */

/* Before a member gives up its copies, it reads them in the object. The complete object explains a failure. */
static enum archive_verdict read_stored_object(struct archiver *a, struct archive_duty *d)
{
	const struct archive_object *o = &d->record.object;

	if (d->reading == READ_NOTHING ||
	    (d->reading == READ_COPIES && archive_has_bodies(a->archive, o, d->copies, d->copy_count)))
		return ARCHIVE_INTACT;
	d->was_downloaded = true;
	return archive_verify(a->archive, o, d->copies, d->copy_count, &d->why);
}

/* HEADER is the answered request for the beginning of the object. */
static void check_stored_object(struct archiver *a, struct archive_duty *d, const struct object_request *header)
{
	enum archive_verdict verdict = archive_judge_header(a->archive, &d->record.object, header, &d->why);

	if (verdict == ARCHIVE_INTACT)
		verdict = read_stored_object(a, d);
	if (verdict == ARCHIVE_BROKEN)
		verdict = is_archive_present(a, &d->why)
		                  ? archive_repair(a, &d->record.object, d->copies, d->copy_count, &d->why)
		                  : ARCHIVE_UNREACHABLE;
	d->outcome = verdict == ARCHIVE_INTACT        ? DUTY_DONE
	             : verdict == ARCHIVE_UNREACHABLE ? DUTY_FAILED
	                                              : DUTY_DAMAGED;
}

/* A move waits for its claims, so these are made without asking whether they exist. */
static void check_stored_objects(struct archiver *a, struct archive_duty *duties, size_t count)
{
	struct duty_step first = { .count = 0 }, claims = { .count = 0 };
	struct buffer headers[ARCHIVE_BATCH] = { { 0 } };
	size_t sent;

	for (struct archive_duty *d = duties; d < duties + count; d++) {
		struct object_request *get;

		if (!is_duty_of(d, ARCHIVE_STORED))
			continue;
		get = add_duty_request(&first, d, OBJECT_GET, archive_object_name(d->record.object.id));
		get->length = ARCHIVE_HEADER_SIZE;
		get->to = &headers[d - duties];
		(void)add_duty_request(&first, d, d->record.lender.holder != 0 ? OBJECT_PUT : OBJECT_HEAD,
		                       own_claim(d));
	}
	sent = first.count;
	send_duty_step(a, &first);
	for (size_t i = 0; i < sent; i += 2) {
		struct archive_duty *d = first.duties[i];

		if (d->outcome == DUTY_DONE)
			check_stored_object(a, d, &first.requests[i]);
		if (d->outcome == DUTY_DONE && first.requests[i + 1].result == OBJECT_MISSING)
			(void)add_duty_request(&claims, d, OBJECT_PUT, own_claim(d));
		buffer_fini(first.requests[i].to);
	}
	send_duty_step(a, &claims);
}

/* ---- expired objects ---- */

/* The master knows only the holds and the owner of its own archive. */
static void defer_held_objects(struct archiver *a, struct archive_duty *duties, size_t count)
{
	struct fault why;
	int64_t hold = 0;
	bool has_asked = false, ok = false;

	for (struct archive_duty *d = duties; d < duties + count; d++) {
		if (!is_duty_of(d, ARCHIVE_EXPIRED))
			continue;
		if (a->keeper.standing.restored != 0) {
			d->outcome = DUTY_DEFERRED;
			continue;
		}
		ok = has_asked ? ok
		               : is_archive_present(a, &why) &&
		                         storage_owner_check(a->archive->objects, a->keeper.standing, &why) ==
		                                 STORAGE_OWNED &&
		                         archive_oldest_hold(a->archive, a->writer->server, &hold, &why);
		has_asked = true;
		if (!ok)
			fail_duty(d, &why);
		else if (archive_is_held(a, &d->record, hold))
			d->outcome = DUTY_DEFERRED;
	}
}

static void note_other_claim(void *arg, const struct object_info *info)
{
	*(bool *)arg = true;
}

/* Each request may be repeated or delayed for any time, because neither a claim nor an object is ever used again. */
static void delete_expired_objects(struct archiver *a, struct archive_duty *duties, size_t count)
{
	struct duty_step step = { .count = 0 };
	bool is_claimed[ARCHIVE_BATCH] = { false };

	defer_held_objects(a, duties, count);
	for (struct archive_duty *d = duties; d < duties + count; d++) {
		if (is_duty_of(d, ARCHIVE_EXPIRED))
			(void)add_duty_request(&step, d, OBJECT_DELETE, own_claim(d));
	}
	send_duty_step(a, &step);
	for (struct archive_duty *d = duties; d < duties + count; d++) {
		struct object_request *list;

		if (!is_duty_of(d, ARCHIVE_EXPIRED))
			continue;
		list = add_duty_request(&step, d, OBJECT_LIST,
		                        archive_claim_name(d->record.object.id, (struct archive_claim){ 0 }));
		list->on_object = note_other_claim;
		list->arg = &is_claimed[d - duties];
	}
	send_duty_step(a, &step);
	for (struct archive_duty *d = duties; d < duties + count; d++) {
		const struct archive_name name = archive_object_name(d->record.object.id);

		if (!is_duty_of(d, ARCHIVE_EXPIRED) || is_claimed[d - duties])
			continue;
		log_event(LOG_INFO, "archive.object.deleting", LOG_STR("name", name.text));
		(void)add_duty_request(&step, d, OBJECT_DELETE, name);
	}
	send_duty_step(a, &step);
}

void archive_do_duties(struct archiver *a, struct archive_duty *duties, size_t count)
{
	check_stored_objects(a, duties, count);
	delete_expired_objects(a, duties, count);
}
