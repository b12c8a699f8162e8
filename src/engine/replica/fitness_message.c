/* fitness_message.c - the body of TIMINGS (docs/internals/formats.md, "Sync stream"). Records carry names, because the
 * members' lists differ while one is added or removed. A later release may append fields. */
#include <string.h>

#include "cursor.h"
#include "fitness.h"

#define TIMINGS_IS_BUSY 1
#define TIMINGS_WANTS_PROBES 2

static void write_timing_summary(struct buffer *to, struct timing_summary s)
{
	buffer_add_u32le(to, s.last);
	buffer_add_u32le(to, s.low);
	buffer_add_u32le(to, s.high);
}

static void write_fitness_record(struct buffer *to, const char *name, const struct fitness_record *r)
{
	buffer_add_u8(to, (uint8_t)strlen(name));
	buffer_add_str(to, name);
	buffer_add_u64le(to, r->process);
	buffer_add_u8(to, (uint8_t)r->cause);
	buffer_add_u32le(to, r->delay_ms);
	buffer_add_u32le(to, r->drops);
	buffer_add_u32le(to, r->wait_ms);
	buffer_add_u32le(to, r->calm_ms);
	buffer_add_u32le(to, r->pardon_ms);
}

void fitness_write(const struct fitness *f, struct buffer *to)
{
	const struct fitness_report *own = &f->members[f->self].report;

	buffer_add_u64le(to, own->process);
	buffer_add_u8(to,
	              (uint8_t)((own->is_busy ? TIMINGS_IS_BUSY : 0) | (f->wants_probes ? TIMINGS_WANTS_PROBES : 0)));
	write_timing_summary(to, own->sync);
	write_timing_summary(to, own->loop);
	buffer_add_u32le(to, f->hand_overs);
	buffer_add_u32le(to, f->hand_over_age_ms);
	buffer_add_u8(to, (uint8_t)f->count);
	for (size_t i = 0; i < f->count; i++)
		write_fitness_record(to, f->names[i], &f->members[i].record);
	if (own->knows_room) {
		buffer_add_u64le(to, own->room);
		buffer_add_u8(to, (uint8_t)own->yields);
	}
}

static bool read_timing_summary(struct cursor *c, struct timing_summary *s_r)
{
	return cursor_u32le(c, &s_r->last) && cursor_u32le(c, &s_r->low) && cursor_u32le(c, &s_r->high);
}

static bool read_fitness_record(struct cursor *c, struct fitness *f, bool adopts)
{
	struct fitness_record r;
	struct bytes name;
	uint8_t length, cause;

	if (!cursor_u8(c, &length) || !cursor_bytes(c, length, &name) || !cursor_u64le(c, &r.process) ||
	    !cursor_u8(c, &cause) || !cursor_u32le(c, &r.delay_ms) || !cursor_u32le(c, &r.drops) ||
	    !cursor_u32le(c, &r.wait_ms) || !cursor_u32le(c, &r.calm_ms) || !cursor_u32le(c, &r.pardon_ms))
		return false;
	r.cause = cause < SLOW_CAUSES ? (enum slow_cause)cause : SLOW_NONE;
	r.drops = r.drops < FITNESS_DROPS_MAX ? r.drops : FITNESS_DROPS_MAX;
	for (size_t i = 0; adopts && i < f->count; i++) {
		if (bytes_equal_str(name, f->names[i]) && (i != f->self || r.process == f->members[i].report.process))
			f->members[i].record = r;
	}
	return true;
}

/* Earlier releases end the message before these fields. */
static void read_room(struct cursor *c, struct fitness_report *report)
{
	uint8_t reason;

	report->knows_room = cursor_u64le(c, &report->room);
	if (cursor_u8(c, &reason) && reason < YIELD_REASONS)
		report->yields = (enum yield_reason)reason;
}

bool fitness_read(struct fitness *f, size_t sender, bool is_from_master, struct bytes body, uint64_t now_ms)
{
	struct cursor c = cursor_of(body);
	struct fitness next = *f;
	struct fitness_report report = { 0 };
	uint32_t hand_overs, age_ms;
	uint8_t flags, count;

	if (!cursor_u64le(&c, &report.process) || !cursor_u8(&c, &flags) || !read_timing_summary(&c, &report.sync) ||
	    !read_timing_summary(&c, &report.loop) || !cursor_u32le(&c, &hand_overs) || !cursor_u32le(&c, &age_ms) ||
	    !cursor_u8(&c, &count))
		return false;
	report.is_busy = (flags & TIMINGS_IS_BUSY) != 0;
	fitness_note_report(&next, sender, &report, now_ms);
	for (size_t i = 0; i < count; i++) {
		if (!read_fitness_record(&c, &next, is_from_master))
			return false;
	}
	read_room(&c, &next.members[sender].report);
	if (is_from_master)
		next.wants_probes = (flags & TIMINGS_WANTS_PROBES) != 0;
	/* This travels in both directions, so the limit holds as long as any member remembers it. */
	if (hand_overs > next.hand_overs) {
		next.hand_overs = hand_overs;
		next.hand_over_age_ms = age_ms;
	}
	*f = next;
	return true;
}
