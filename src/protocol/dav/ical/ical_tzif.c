/* ical_tzif.c - reads a file of the system's zone database (RFC 8536). The reader of libical 3.0 is not used, because
 * it gives wrong offsets for many zones in some years. */
#include "ical_zone.h"

#include "civil_date.h"
#include "cursor.h"
#include "ical_rule.h"

/* The data that follows a header. */
struct tzif_block {
	struct bytes times, type_indexes, types;
};

/* "M3.5.0/2" in the footer: the last Sunday of March at 02:00. */
struct tzif_change {
	int64_t month, week, weekday, time;
};

static int64_t tzif_integer(struct bytes b, size_t at, size_t size)
{
	uint64_t value = b.p[at] & 0x80 ? UINT64_MAX : 0;

	for (size_t i = 0; i < size; i++)
		value = value << 8 | b.p[at + i];
	return (int64_t)value;
}

static bool read_tzif_block(struct cursor *c, size_t time_size, struct tzif_block *block_r)
{
	enum { UT_FLAGS, STANDARD_FLAGS, LEAPS, TIMES, TYPES, LETTERS };
	struct bytes head, unused;
	size_t n[6];

	if (!cursor_bytes(c, 44, &head) || !bytes_starts(head, BYTES_LIT("TZif")))
		return false;
	for (size_t i = 0; i < 6; i++)
		n[i] = (uint32_t)tzif_integer(head, 20 + 4 * i, 4);
	return n[TYPES] > 0 && cursor_bytes(c, n[TIMES] * time_size, &block_r->times) &&
	       cursor_bytes(c, n[TIMES], &block_r->type_indexes) && cursor_bytes(c, n[TYPES] * 6, &block_r->types) &&
	       cursor_bytes(c, n[LETTERS] + n[LEAPS] * (time_size + 4) + n[STANDARD_FLAGS] + n[UT_FLAGS], &unused);
}

static bool read_tzif_number(struct cursor *c, int64_t *number_r)
{
	const uint8_t *start = c->p;

	for (*number_r = 0; c->p < c->end && ascii_is_digit(*c->p) && c->p < start + 3; c->p++)
		*number_r = *number_r * 10 + (*c->p - '0');
	return c->p > start;
}

/* "-1", "2:45" */
static bool read_tzif_time(struct cursor *c, int64_t *seconds_r)
{
	int64_t unit = cursor_take(c, '-') ? -3600 : 3600, seconds = 0, number;

	(void)cursor_take(c, '+');
	do {
		if (!read_tzif_number(c, &number))
			return false;
		seconds += number * unit;
		unit /= 60;
	} while (cursor_take(c, ':'));
	*seconds_r = seconds;
	return true;
}

/* "CET", "<+01>" */
static void skip_tzif_name(struct cursor *c)
{
	bool is_quoted = cursor_take(c, '<');

	while (c->p < c->end && (is_quoted ? *c->p != '>' : ascii_is_alnum(*c->p) && !ascii_is_digit(*c->p)))
		c->p++;
	(void)cursor_take(c, '>');
}

static bool read_tzif_change(struct cursor *c, struct tzif_change *change_r)
{
	change_r->time = 2 * 3600;
	return cursor_take(c, ',') && cursor_take(c, 'M') && read_tzif_number(c, &change_r->month) &&
	       change_r->month >= 1 && change_r->month <= 12 && cursor_take(c, '.') &&
	       read_tzif_number(c, &change_r->week) && cursor_take(c, '.') && read_tzif_number(c, &change_r->weekday) &&
	       (!cursor_take(c, '/') || read_tzif_time(c, &change_r->time));
}

static int64_t tzif_change_time(const struct tzif_change *change, int year)
{
	int64_t first = civil_days(year, (int)change->month, 1);
	int64_t end = change->month == 12 ? first + 31 : civil_days(year, (int)change->month + 1, 1);
	int64_t day = first + ical_modulo(change->weekday - 1 - ical_weekday(first), 7) + 7 * (change->week - 1);

	return (day < end ? day : day - 7) * ICAL_DAY + change->time;
}

/* The footer, such as "CET-1CEST,M3.5.0,M10.5.0/3", has the changes after LAST. Its offsets count westward. */
static bool expand_tzif_footer(struct cursor *c, int64_t last, ical_offset_fn *fn, void *arg)
{
	struct tzif_change changes[2];
	int64_t west[2];
	bool ok = true;

	(void)cursor_take(c, '\n');
	skip_tzif_name(c);
	if (!read_tzif_time(c, &west[0]))
		return true;
	skip_tzif_name(c);
	if (!read_tzif_time(c, &west[1]))
		west[1] = west[0] - 3600;
	if (!read_tzif_change(c, &changes[0]) || !read_tzif_change(c, &changes[1]))
		return true;
	for (int year = ICAL_ZONE_FIRST_YEAR; ok && year <= ICAL_ZONE_LAST_YEAR + 1; year++) {
		for (int i = 0; ok && i < 2; i++) {
			int64_t utc = tzif_change_time(&changes[i], year) + west[i];

			ok = utc <= last || fn(arg, utc, -west[1 - i]);
		}
	}
	return ok;
}

bool ical_read_tzif(struct bytes file, ical_offset_fn *fn, void *arg)
{
	struct cursor c = cursor_of(file);
	struct tzif_block block;
	int64_t last = ICAL_MIN_TIME;

	/* The first block is for readers with 32-bit times. */
	if (!read_tzif_block(&c, 4, &block) || !read_tzif_block(&c, 8, &block) ||
	    !fn(arg, last, tzif_integer(block.types, 0, 4)))
		return false;
	for (size_t i = 0; i < block.type_indexes.n; i++) {
		size_t type_at = (size_t)block.type_indexes.p[i] * 6;

		last = ical_max(last + 1, ical_finite(tzif_integer(block.times, i * 8, 8)));
		if (type_at >= block.types.n || !fn(arg, last, tzif_integer(block.types, type_at, 4)))
			return false;
	}
	return expand_tzif_footer(&c, last, fn, arg);
}
