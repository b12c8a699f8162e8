/* indexer_text.c - reads a message and makes the index of its text.
 *
 * The text is what SEARCH looks at: all header fields and text parts, decoded and folded. A message whose text is too
 * long, cannot be read, or has a header of which HEADER sees more, gets no index, and every search reads it. */
#include <stdlib.h>

#include "alloc.h"
#include "body_suspect.h"
#include "indexer_private.h"
#include "mime_raw.h"

#define TEXT_MAX (1u << 20)
#define KEEP_BUFFER (1u << 20)

struct text_reader {
	struct index_maker *maker; /* owned; NULL while the indexer is idle */
	struct buffer message;
	size_t room;           /* for more text of the message */
	bool is_complete;      /* all of its text has been added so far */
	enum term_field field; /* whose values are being added */
};

struct text_reader *text_reader_new(void)
{
	return must_calloc(1, sizeof(struct text_reader));
}

void text_reader_forget(struct text_reader *r)
{
	index_maker_free(&r->maker);
	buffer_fini(&r->message);
}

void text_reader_free(struct text_reader *r)
{
	text_reader_forget(r);
	free(r);
}

/* mime_text_fn. */
static bool add_text(void *arg, struct bytes text, unsigned what)
{
	struct text_reader *r = arg;
	const bool is_ascii = (what & MIME_TEXT_ASCII) != 0;

	if (text.n >= r->room) {
		r->is_complete = false;
		return true;
	}
	r->room -= text.n + 1;
	if ((what & MIME_TEXT_HEADER) != 0)
		index_maker_add_header(r->maker, text, is_ascii);
	else
		index_maker_add_body(r->maker, text, is_ascii);
	return false;
}

/* mime_text_fn. */
static bool add_field_value(void *arg, struct bytes text, unsigned what)
{
	struct text_reader *r = arg;

	index_maker_add_value(r->maker, r->field, text, (what & MIME_TEXT_ASCII) != 0);
	return false;
}

/* These are the texts that a search for one field looks at. */
static void add_field_values(struct text_reader *r, const struct mime_limits *limits)
{
	struct arena a = { 0 };
	struct bytes header = mime_raw_header(buffer_bytes(&r->message), limits, &a), name, body;

	while (mime_next_field(&header, &name, &body)) {
		r->field = term_field_named(name);
		if (r->field != TERM_FIELDS)
			(void)mime_field_text(name, body, add_field_value, r);
	}
	arena_fini(&a);
}

/* Whether HEADER finds nothing in MESSAGE's header that is not among its texts: the header is within the limits, and
 * no encoded word begins in the name of a field. */
static bool has_plain_header(struct bytes message, const struct mime_limits *limits)
{
	struct bytes header = mime_header_of(message), name, body;

	if (header.n > limits->header || mime_raw_exceeds_limit(header))
		return false;
	while (mime_next_field(&header, &name, &body)) {
		if (bytes_search(name, BYTES_LIT("=?")) < name.n)
			return false;
	}
	return true;
}

/* A conversion that has failed may succeed later, so such a message gets no index. */
static enum body_result collect_attachments(struct indexer *ix, struct text_reader *r, const struct body_handle *h)
{
	struct text_request request = { .body = h,
		                        .message = buffer_bytes(&r->message),
		                        .is_cancelled = &ix->is_ending };
	struct buffer text = { 0 };
	const enum text_result result = attachment_texts_get(ix->attachments, &request, &text);

	r->is_complete = r->is_complete && result == TEXT_COMPLETE;
	if (r->is_complete && text.n > 0)
		(void)add_text(r, buffer_bytes(&text), 0);
	buffer_fini(&text);
	return result == TEXT_AGAIN ? BODY_FAILED : BODY_OK;
}

/* Pass all text of the body H to add_text(), or clear r->is_complete. */
static enum body_result collect_text(struct indexer *ix, struct text_reader *r, const struct body_handle *h)
{
	struct suspect_scope decoding;
	struct fault ignored;
	enum body_result result;

	buffer_clear(&r->message);
	result = h->id == 0 ? BODY_GONE : body_read_blocking(h, BODY_ALL, &r->message, &ignored);
	r->room = TEXT_MAX;
	suspect_enter(&decoding, NULL, WAITS_NEVER);
	r->is_complete = result == BODY_OK && has_plain_header(buffer_bytes(&r->message), ix->limits);
	if (r->is_complete)
		(void)mime_each_text(buffer_bytes(&r->message), ix->limits, true, add_text, r);
	if (r->is_complete)
		add_field_values(r, ix->limits);
	suspect_leave(&decoding);
	if (result == BODY_OK)
		result = collect_attachments(ix, r, h);
	if (r->message.cap > KEEP_BUFFER)
		buffer_fini(&r->message);
	return result;
}

const struct filter_entry *text_index(struct indexer *ix, struct text_reader *r, uint32_t uid,
                                      const struct body_handle *h, struct entry_set *set)
{
	struct body_scope scope;
	enum body_result result;
	struct filter_entry *e;

	if (r->maker == NULL)
		r->maker = index_maker_new();
	index_maker_begin(r->maker, set);
	r->is_complete = false;
	result = body_enter(&scope, h, WAITS_FOR_ANYTHING) ? collect_text(ix, r, h) : BODY_OK;
	body_leave(&scope);
	e = index_maker_finish(r->maker, uid, h->id);
	if (!r->is_complete)
		*e = (struct filter_entry){ .body = h->id,
			                    .uid = uid,
			                    .seed = result == BODY_UNAVAILABLE ? DEFERRED_SEED : 0 };
	if (result != BODY_FAILED)
		return e;
	set->count--;
	return NULL;
}
