/* indexer_text.c - reads a message and makes the filters of its text.
 *
 * The text is what SEARCH looks at: all header fields and text parts, decoded, folded and simplified. A message whose
 * text is too long, cannot be read, or has a header of which HEADER sees more, gets no filters, and every search reads
 * it. */
#include <stdlib.h>

#include "alloc.h"
#include "body_suspect.h"
#include "indexer_private.h"
#include "mime_loose.h"
#include "mime_raw.h"

#define TEXT_MAX (1u << 20)
/* Few headers of real mail need less, so it costs little to give short ones fewer false hits. */
#define HEADER_WIDTH_MIN 5
#define KEEP_BUFFER (1u << 20)
/* The filters of recent bodies are kept for their other recipients and their copies, until the indexer is idle. */
#define RECENT_FILTERS 1024

struct text_reader {
	struct filter_maker *makers[FILTER_PARTS]; /* owned; NULL while the indexer is idle */
	struct buffer message;
	size_t room;                    /* for more text of the message */
	bool is_complete;               /* all of its text has been added so far */
	struct message_filters *recent; /* RECENT_FILTERS of them; owned, and NULL with the makers */
};

struct text_reader *text_reader_new(void)
{
	return must_calloc(1, sizeof(struct text_reader));
}

void text_reader_forget(struct text_reader *r)
{
	for (size_t i = 0; r->recent != NULL && i < RECENT_FILTERS; i++)
		buffer_fini(&r->recent[i].bits);
	for (size_t i = 0; i < FILTER_PARTS; i++)
		free(r->makers[i]);
	free(r->recent);
	buffer_fini(&r->message);
	*r = (struct text_reader){ 0 };
}

static void prepare_text_reader(struct text_reader *r)
{
	if (r->recent != NULL)
		return;
	r->recent = must_calloc(RECENT_FILTERS, sizeof(*r->recent));
	for (size_t i = 0; i < FILTER_PARTS; i++)
		r->makers[i] = filter_maker_new();
}

void text_reader_free(struct text_reader *r)
{
	text_reader_forget(r);
	free(r);
}

/* mime_text_fn. The filters ignore case and white space, so ASCII needs no preparation. */
static bool add_text(void *arg, struct bytes text, unsigned what)
{
	struct text_reader *r = arg;
	struct buffer simplified = { 0 };

	if (text.n >= r->room) {
		r->is_complete = false;
		return true;
	}
	r->room -= text.n + 1;
	if ((what & MIME_TEXT_ASCII) == 0) {
		mime_simplify(text, &simplified);
		text = buffer_bytes(&simplified);
	}
	filter_add_text(r->makers[(what & MIME_TEXT_HEADER) != 0 ? FILTER_HEADER : FILTER_BODY], text);
	buffer_fini(&simplified);
	return false;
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

/* A conversion that has failed may succeed later, so such a message gets no filters. */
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
	suspect_leave(&decoding);
	if (result == BODY_OK)
		result = collect_attachments(ix, r, h);
	if (r->message.cap > KEEP_BUFFER)
		buffer_fini(&r->message);
	return result;
}

const struct message_filters *text_filters(struct indexer *ix, struct text_reader *r, const struct body_handle *h)
{
	struct message_filters *m;
	struct body_scope scope;
	enum body_result result;

	prepare_text_reader(r);
	m = &r->recent[h->id % RECENT_FILTERS];
	if (h->id != 0 && m->body == h->id && m->hash == h->hash)
		return m;
	r->is_complete = false;
	result = body_enter(&scope, h, WAITS_FOR_ANYTHING) ? collect_text(ix, r, h) : BODY_OK;
	body_leave(&scope);
	m->body = r->is_complete ? h->id : 0;
	m->hash = h->hash;
	m->seed = (uint8_t)h->id;
	buffer_fini(&m->bits); /* or each slot would grow to the size of the largest filter */
	for (size_t i = 0; i < FILTER_PARTS; i++) {
		const uint8_t width = filter_finish(r->makers[i], m->seed, i == FILTER_HEADER ? HEADER_WIDTH_MIN : 1,
		                                    &m->bits);

		m->width[i] = r->is_complete ? width : 0;
	}
	m->is_deferred = result == BODY_UNAVAILABLE;
	if (!r->is_complete) {
		buffer_clear(&m->bits);
		m->seed = m->is_deferred ? FULLTEXT_DEFERRED_SEED : 0;
	}
	return result == BODY_FAILED ? NULL : m;
}

void text_filters_append(const struct message_filters *m, struct filter_entry *e, struct buffer *bits)
{
	size_t at = bits->n;

	e->seed = m->seed;
	for (size_t part = 0; part < FILTER_PARTS; part++) {
		e->stride[part] = e->width[part] = m->width[part];
		e->at[part] = (uint32_t)at;
		at += (size_t)m->width[part] * FILTER_SLICES;
	}
	buffer_add(bits, buffer_bytes(&m->bits));
}
