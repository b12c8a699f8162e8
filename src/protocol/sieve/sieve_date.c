/* sieve_date.c - the tests date and currentdate (RFC 5260). */
#include <stdlib.h>
#include <string.h>

#include "sieve_run_private.h"
#include "utc.h"

#define DAY_S 86400
#define JULIAN_OF_1970 40587 /* as a Modified Julian Day */
#define STD11_FORMAT "%a, %d %b %Y %H:%M:%S "

static const struct date_part {
	const char *name, *format;
	enum { THEN_NOTHING, THEN_ZONE, THEN_ISO_ZONE, THEN_JULIAN } then;
} date_parts[] = {
	{ "year", "%Y", THEN_NOTHING },       { "month", "%m", THEN_NOTHING },
	{ "day", "%d", THEN_NOTHING },        { "date", "%Y-%m-%d", THEN_NOTHING },
	{ "julian", NULL, THEN_JULIAN },      { "hour", "%H", THEN_NOTHING },
	{ "minute", "%M", THEN_NOTHING },     { "second", "%S", THEN_NOTHING },
	{ "time", "%H:%M:%S", THEN_NOTHING }, { "iso8601", "%Y-%m-%dT%H:%M:%S", THEN_ISO_ZONE },
	{ "std11", STD11_FORMAT, THEN_ZONE }, { "zone", NULL, THEN_ZONE },
	{ "weekday", "%w", THEN_NOTHING },
};

static const struct date_part *find_date_part(struct bytes name)
{
	for (size_t i = 0; i < SIEVE_COUNT(date_parts); i++) {
		if (bytes_equal_nocase_str(name, date_parts[i].name))
			return &date_parts[i];
	}
	return NULL;
}

bool sieve_is_date_part(struct bytes name)
{
	return find_date_part(name) != NULL;
}

bool sieve_zone_read(struct bytes text, int *minutes_r)
{
	uint8_t joined[5];
	uint64_t v;

	/* SOGo writes "-03-30" for Newfoundland. */
	if (text.n == 6 && text.p[0] == '-' && text.p[3] == '-') {
		memcpy(joined, text.p, 3);
		memcpy(joined + 3, text.p + 4, 2);
		text = bytes_make(joined, sizeof(joined));
	}
	if (text.n != 5 || (text.p[0] != '+' && text.p[0] != '-') || !bytes_to_u64(bytes_from(text, 1), 2359, &v) ||
	    v % 100 > 59)
		return false;
	*minutes_r = (int)(v / 100 * 60 + v % 100) * (text.p[0] == '-' ? -1 : 1);
	return true;
}

static void write_date_part(struct buffer *to, const struct date_part *part, int64_t seconds, int zone)
{
	int64_t local = seconds + zone * 60;
	char text[UTC_TEXT];

	if (part->format != NULL) {
		utc_text(local, part->format, text);
		buffer_add_str(to, text);
	}
	if (part->then == THEN_JULIAN)
		buffer_addf(to, "%lld", (long long)(local / DAY_S - (local % DAY_S < 0) + JULIAN_OF_1970));
	else if (part->then == THEN_ISO_ZONE && zone == 0)
		buffer_add_u8(to, 'Z');
	else if (part->then != THEN_NOTHING)
		buffer_addf(to, "%c%02d%s%02d", zone < 0 ? '-' : '+', abs(zone) / 60,
		            part->then == THEN_ISO_ZONE ? ":" : "", abs(zone) % 60);
}

void sieve_date_write(struct buffer *to, int64_t seconds, int zone)
{
	write_date_part(to, &(struct date_part){ NULL, STD11_FORMAT, THEN_ZONE }, seconds, zone);
}

static bool test_date(struct sieve_state *r, const struct sieve_node *n, const struct sieve_argument *name,
                      int64_t seconds, int zone)
{
	const struct date_part *part = find_date_part(sieve_string(r, name));
	struct buffer b = { 0 };

	if (part == NULL || !sieve_spend(r, 40) ||
	    (HAS_TAG(n, ZONE) && !sieve_zone_read(sieve_tag_string(r, n, TAG_ZONE), &zone)))
		return false;
	write_date_part(&b, part, seconds, zone);
	return sieve_match_one(r, n, sieve_settle(r, &b));
}

/* In a Received field it stands behind the last semicolon. */
static bool date_of_field(struct bytes body, int64_t *seconds_r, int *zone_r)
{
	int64_t days;

	return mime_date_and_zone(bytes_from(body, bytes_rfind(body, ';') + 1), seconds_r, &days, zone_r) ||
	       mime_date_and_zone(body, seconds_r, &days, zone_r);
}

static bool run_date(struct sieve_state *r, const struct sieve_node *n)
{
	const struct sieve_field *f = sieve_field_chosen(r, sieve_header_of(r, 0), sieve_strings(r, n->at[0]), n);
	int64_t seconds;
	int zone;

	if (f == NULL || !sieve_spend(r, f->body.n) || !date_of_field(f->body, &seconds, &zone))
		return HAS_TAG(n, COUNT) && sieve_match_one(r, n, BYTES_NONE);
	return test_date(r, n, n->at[1], seconds, HAS_TAG(n, ORIGINALZONE) ? zone : r->in->zone);
}

static bool run_currentdate(struct sieve_state *r, const struct sieve_node *n)
{
	return test_date(r, n, n->at[0], r->in->now, r->in->zone);
}

const struct sieve_row sieve_date_rows[] = {
	{ "date", SHAPE_TEST, EXT(DATE), "sdK", TAGS_MATCH | TAGS_INDEX | TAG(ZONE) | TAG(ORIGINALZONE), 0, run_date },
	{ "currentdate", SHAPE_TEST, EXT(DATE), "dK", TAGS_MATCH | TAG(ZONE), 0, run_currentdate },
	{ 0 },
};
