/* dav_condition.c - compares the conditions of a request with the state of its target. */
#include "dav_condition.h"

#include "json_values.h"
#include "mime.h"

/* A proxy that compresses responses makes their tags weak, and some clients drop the quotes. Both are accepted. */
static struct bytes bare_tag(struct bytes given)
{
	given = bytes_trim(given);
	if (bytes_starts(given, BYTES_LIT("W/")))
		given = bytes_from(given, 2);
	if (given.n >= 2 && given.p[0] == '"' && given.p[given.n - 1] == '"')
		given = bytes_sub(given, 1, given.n - 2);
	return given;
}

static bool is_same_tag(struct bytes given, struct bytes tag)
{
	return tag.n > 0 && bytes_equal(bare_tag(given), tag);
}

static bool has_same_stem(struct bytes given, struct bytes etag)
{
	given = bare_tag(given);
	return etag.n > 0 && given.n == etag.n && bytes_starts(given, bytes_sub(etag, 0, DAV_ETAG_STEM_DIGITS));
}

static bool matches_tag_list(struct bytes list, const struct dav_state *s, bool is_stem_enough)
{
	if (bytes_equal_str(list, "*"))
		return s->exists;
	for (; list.n > 0; list = bytes_from(list, bytes_find(list, ',') + 1)) {
		const struct bytes given = bytes_sub(list, 0, bytes_find(list, ','));

		if (is_stem_enough ? has_same_stem(given, s->etag) : is_same_tag(given, s->etag))
			return true;
	}
	return false;
}

/* Take what *TEXT has between OPEN, with which it must begin, and CLOSE. */
static bool take_enclosed(struct bytes *text, uint8_t open, uint8_t close, struct bytes *inner_r)
{
	const size_t end = bytes_find(*text, close);

	if (text->n == 0 || text->p[0] != open || end == text->n)
		return false;
	*inner_r = bytes_sub(*text, 1, end - 1);
	*text = bytes_trim(bytes_from(*text, end + 1));
	return true;
}

/* Take one list of the If field. False: it is malformed. */
static bool take_if_list(struct bytes *text, const struct dav_state *s, bool *holds_r)
{
	if (!bytes_starts(*text, BYTES_LIT("(")))
		return false;
	*text = bytes_trim(bytes_from(*text, 1));
	*holds_r = true;
	do {
		const bool is_negated = bytes_starts_nocase(*text, BYTES_LIT("Not"));
		struct bytes inner;
		bool matches;

		*text = bytes_trim(bytes_from(*text, is_negated ? 3 : 0));
		if (take_enclosed(text, '<', '>', &inner))
			matches = inner.n > 0 && bytes_equal(inner, s->sync_token);
		else if (take_enclosed(text, '[', ']', &inner))
			matches = is_same_tag(inner, s->etag);
		else
			return false;
		*holds_r = *holds_r && matches != is_negated;
	} while (!bytes_starts(*text, BYTES_LIT(")")));
	*text = bytes_trim(bytes_from(*text, 1));
	return true;
}

/* Tags and tokens are unique to their resources, so the URL before a list is not needed. */
static unsigned check_if_field(struct bytes text, const struct dav_state *s)
{
	bool has_held = false;

	while (text.n > 0) {
		struct bytes url;
		bool holds;

		(void)take_enclosed(&text, '<', '>', &url);
		if (!take_if_list(&text, s, &holds))
			return 400;
		has_held = has_held || holds;
	}
	return has_held ? 0 : 412;
}

static bool has_condition(const json_t *fields, const char *name, struct bytes *value_r, const char **field_r)
{
	*field_r = name;
	*value_r = bytes_trim(json_get_bytes(fields, name));
	return value_r->n > 0;
}

unsigned dav_check_conditions(const json_t *fields, bool is_read, const struct dav_state *s, const char **field_r)
{
	struct bytes value;
	int64_t time, days;
	unsigned status;

	if (has_condition(fields, "if", &value, field_r) && (status = check_if_field(value, s)) != 0)
		return status;
	if (has_condition(fields, "if-schedule-tag-match", &value, field_r) && !is_same_tag(value, s->schedule_tag))
		return 412;
	if (has_condition(fields, "if-match", &value, field_r)) {
		if (!matches_tag_list(value, s, !is_read && s->schedule_tag.n > 0))
			return 412;
	} else if (has_condition(fields, "if-unmodified-since", &value, field_r) && mime_date(value, &time, &days) &&
	           s->modified > time) {
		return 412;
	}
	if (has_condition(fields, "if-none-match", &value, field_r))
		return !matches_tag_list(value, s, false) ? 0 : is_read ? 304 : 412;
	if (is_read && s->modified != 0 && has_condition(fields, "if-modified-since", &value, field_r) &&
	    mime_date(value, &time, &days) && s->modified <= time)
		return 304;
	return 0;
}
