/* imip_read.c - finds the iTIP message in a mail, unless the site's scanners have marked that mail. */
#include "imip.h"

#include "dav_limits.h"
#include "email_header.h"
#include "mime_syntax.h"
#include "vobject.h"
#include "words.h"

#define IMIP_MAX_PARTS 8 /* calendar parts that are decoded */

struct imip_search {
	struct bytes mail;
	struct arena *arena;
	struct imip_received *found;
	unsigned parts;
};

bool imip_may_be_in(struct bytes structure)
{
	const struct bytes types = mime_blob_body(structure);

	return bytes_search_lower(types, BYTES_LIT("\"text\" \"calendar\"")) < types.n ||
	       bytes_search_lower(types, BYTES_LIT("\"application\" \"ics\"")) < types.n;
}

static bool is_marked_as_spam(struct bytes header)
{
	struct bytes name, body;

	while (mime_next_field(&header, &name, &body)) {
		if (words_have(BYTES_LIT("X-Spam X-Spam-Flag X-Spam-Status"), name) &&
		    bytes_starts_nocase(bytes_trim(body), BYTES_LIT("yes")))
			return true;
	}
	return false;
}

static struct bytes take_result_word(struct cursor *c)
{
	struct bytes word;

	mime_skip_cfws(c);
	word = mime_take_token(c);
	mime_skip_cfws(c);
	return word;
}

/* RFC 8601 section 2.2. */
static bool is_dmarc_failure(struct bytes result)
{
	struct cursor c = cursor_of(result);

	if (!bytes_equal_nocase_str(take_result_word(&c), "dmarc"))
		return false;
	if (cursor_take(&c, '/'))
		(void)take_result_word(&c);
	return cursor_take(&c, '=') && bytes_equal_nocase_str(take_result_word(&c), "fail");
}

/* Every field counts, since a forged one can only harm its own mail. */
static bool has_failed_dmarc(struct bytes header)
{
	struct bytes body;

	while (mime_next_named(&header, BYTES_LIT("Authentication-Results"), &body)) {
		for (; body.n > 0; body = bytes_from(body, bytes_find(body, ';') + 1)) {
			if (is_dmarc_failure(bytes_sub(body, 0, bytes_find(body, ';'))))
				return true;
		}
	}
	return false;
}

/* Empty unless there is exactly one. */
static struct bytes only_author_of(struct bytes header, struct arena *a)
{
	const struct email_address *authors;
	struct bytes body, second;
	size_t count;

	if (!mime_next_named(&header, BYTES_LIT("From"), &body) || mime_next_named(&header, BYTES_LIT("From"), &second))
		return BYTES_NONE;
	authors = email_addresses(body, a, &count);
	return count == 1 ? authors[0].email : BYTES_NONE;
}

/* UTF-8 is not converted, because its lines may be folded inside a character. */
static struct bytes decode_calendar_part(const struct imip_search *s, const struct mime_part *part)
{
	const struct bytes charset = mime_param(&part->params, "charset", s->arena);
	struct bytes text = bytes_sub(s->mail, part->body_off, part->body_len);
	struct buffer decoded = { 0 }, converted = { 0 };

	if (mime_decode_transfer(mime_encoding_of(part->encoding), text, &decoded))
		text = buffer_bytes(&decoded);
	if (text.n > DAV_MAX_RESOURCE_BYTES) {
		text = BYTES_NONE;
	} else if (charset.n > 0 && !words_have(BYTES_LIT("utf-8 utf8 us-ascii"), charset)) {
		(void)charset_to_utf8(charset, text, &converted);
		text = buffer_bytes(&converted);
	}
	text = arena_copy(s->arena, text);
	buffer_fini(&decoded);
	buffer_fini(&converted);
	return text;
}

static bool read_calendar_part(struct imip_search *s, const struct mime_part *part)
{
	const struct bytes text = decode_calendar_part(s, part);
	struct arena scratch = { 0 };
	struct fault why;
	const struct vcomponent *calendar = vobject_parse(text, &scratch, &why);
	const bool is_message = vcomponent_is(calendar, "VCALENDAR") && vobject_value(calendar, "METHOD").n > 0;

	for (const struct vcomponent *c = is_message ? calendar->children : NULL; c != NULL && s->found->uid.n == 0;
	     c = c->next)
		s->found->uid = arena_copy(s->arena, vobject_value(c, "UID"));
	s->found->text = text;
	arena_fini(&scratch);
	return is_message;
}

static bool has_media_type(const struct mime_part *part, const char *type, const char *subtype)
{
	return bytes_equal_nocase_str(part->type, type) && bytes_equal_nocase_str(part->subtype, subtype);
}

static bool find_calendar_part(struct imip_search *s, const struct mime_part *part, const char *type,
                               const char *subtype)
{
	if (!part->is_multipart)
		return has_media_type(part, type, subtype) && s->parts++ < IMIP_MAX_PARTS &&
		       read_calendar_part(s, part);
	for (const struct mime_part *child = part->children; child != NULL; child = child->next) {
		if (find_calendar_part(s, child, type, subtype))
			return true;
	}
	return false;
}

const char *imip_read(struct bytes mail, const struct mime_limits *limits, struct arena *a, struct imip_received *r)
{
	const struct bytes header = mime_header_of(mail);
	struct imip_search s = { .mail = mail, .arena = a, .found = r };
	const struct mime_part *root;

	*r = (struct imip_received){ .sender = only_author_of(header, a) };
	if (!imip_is_address(r->sender))
		return "From does not have exactly one valid address";
	if (is_marked_as_spam(header))
		return "it is marked as spam";
	if (has_failed_dmarc(header))
		return "it has failed DMARC";
	root = mime_parse(mail, limits, a);
	if (!find_calendar_part(&s, root, "text", "calendar") && !find_calendar_part(&s, root, "application", "ics"))
		return "it has no readable calendar with a METHOD";
	return NULL;
}
