/* mime_headline.c - makes a message's headline from its stored envelope. */
#include "mime_headline.h"

#include "mime.h"
#include "mime_envelope.h"
#include "mime_raw.h"
#include "mime_syntax.h"
#include "utf8.h"

#define MAX_ENCODED_BYTES 4096 /* of a field that are decoded */
#define MAX_NAME_CHARS 80      /* so that a long name does not hide the address */
#define END_OF_YEAR_9999 253402300799

/* Unsafe characters and invalid bytes become spaces. */
static struct bytes plain_line(struct bytes text, size_t max_chars, struct arena *a)
{
	struct buffer line = { 0 };
	struct bytes result;

	for (size_t chars = 0; text.n > 0 && chars < max_chars; chars++) {
		const size_t n = utf8_valid(text);

		buffer_add(&line,
		           n == 0 || utf8_disturbs_line(utf8_value(text, n)) ? BYTES_LIT(" ") : bytes_sub(text, 0, n));
		text = bytes_from(text, n > 0 ? n : 1);
	}
	mime_squeeze(&line, 0);
	result = arena_copy(a, bytes_trim(buffer_bytes(&line)));
	buffer_fini(&line);
	return result;
}

static struct bytes decoded_line(struct bytes field, size_t max_chars, struct arena *a)
{
	struct buffer decoded = { 0 };
	struct bytes result;

	charset_decode_header(bytes_sub(field, 0, MAX_ENCODED_BYTES), &decoded);
	result = plain_line(buffer_bytes(&decoded), max_chars, a);
	buffer_fini(&decoded);
	return result;
}

static struct bytes sender_line(const struct envelope_address *from, struct arena *a)
{
	const struct bytes name = decoded_line(from->name, MAX_NAME_CHARS, a);
	const char *address = arena_printf(a, "%.*s%s%.*s", BYTES_FMT(from->mailbox), from->host.n > 0 ? "@" : "",
	                                   BYTES_FMT(from->host));

	return plain_line(bytes_of(name.n > 0 ? arena_printf(a, "%.*s <%s>", BYTES_FMT(name), address) : address),
	                  HEADLINE_MAX_CHARS, a);
}

bool mime_headline_read(struct bytes blob, struct arena *a, struct mime_headline *headline_r)
{
	struct envelope e;
	int64_t sent, days;

	if (!envelope_read(mime_blob_envelope(blob), ENVELOPE_FROM, a, &e))
		return false;
	e.from.name = mime_raw_by_structure(e.from.name, blob, a);
	headline_r->from = sender_line(&e.from, a);
	headline_r->subject = decoded_line(mime_raw_by_structure(e.subject, blob, a), HEADLINE_MAX_CHARS, a);
	headline_r->sent = mime_date(e.date, &sent, &days) && sent > 0 && sent <= END_OF_YEAR_9999 ? sent : 0;
	return true;
}
