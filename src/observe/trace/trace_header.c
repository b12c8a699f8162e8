/* trace_header.c - an MTA puts its queue id into the ID clause of its Received field (RFC 5321 section 4.4). Later
 * fields are of other hosts. */
#include "trace_header.h"

#include "mime_syntax.h"

#define MAX_DESCRIBED_FIELD 4096 /* bytes of From or Subject that are read */
#define MAX_AUTHOR 320

struct bytes trace_bare_msgid(struct bytes field)
{
	const struct bytes inside = bytes_from(field, bytes_find(field, '<') + 1);
	const size_t n = bytes_find(inside, '>');

	return bytes_trim(n < inside.n ? bytes_sub(inside, 0, n) : field);
}

/* The next word outside comments; empty at the date. */
static struct bytes take_clause_word(struct bytes *rest)
{
	size_t from = 0, end;
	struct bytes word;

	for (size_t depth = 0; from < rest->n; from++) {
		const uint8_t c = rest->p[from];

		if (c == '(')
			depth++;
		else if (depth == 0 && c > ' ')
			break;
		else if (c == ')')
			depth--;
		else if (c == '\\')
			from++;
	}
	for (end = from; end < rest->n && rest->p[end] > ' ' && rest->p[end] != ';' && rest->p[end] != '(';)
		end++;
	word = bytes_sub(*rest, from, end - from);
	*rest = bytes_from(*rest, end);
	return word;
}

static struct bytes queue_id_of(struct bytes received)
{
	struct bytes word;

	while ((word = take_clause_word(&received)).n > 0) {
		if (bytes_equal_nocase_str(word, "id"))
			return trace_bare_msgid(take_clause_word(&received));
		/* A host may be called "id". */
		if (bytes_equal_nocase_str(word, "from") || bytes_equal_nocase_str(word, "by"))
			(void)take_clause_word(&received);
	}
	return BYTES_NONE;
}

void trace_header_read(struct bytes message, struct bytes *msgid_r, struct bytes *queue_r)
{
	const struct bytes header = mime_header_of(bytes_sub(message, 0, TRACE_HEADER_MAX));

	*msgid_r = trace_bare_msgid(mime_field(header, "Message-ID"));
	if (queue_r != NULL)
		*queue_r = queue_id_of(mime_field(header, "Received"));
}

static void add_first_author(struct buffer *to, const struct mime_address *address)
{
	if (to->n > 0 || address->mailbox.n == 0 || address->host.n == 0)
		return;
	if (address->mailbox.n + address->host.n >= MAX_AUTHOR)
		return;
	buffer_add(to, address->mailbox);
	buffer_add_u8(to, '@');
	buffer_add(to, address->host);
}

void trace_header_describe(struct bytes message, struct arena *a, struct bytes *author_r, struct bytes *subject_r)
{
	const struct bytes header = mime_header_of(bytes_sub(message, 0, TRACE_HEADER_MAX));
	struct buffer text = { 0 };

	mime_each_address(bytes_sub(mime_field(header, "From"), 0, MAX_DESCRIBED_FIELD), add_first_author, &text);
	*author_r = arena_copy(a, buffer_bytes(&text));
	if (subject_r != NULL) {
		buffer_clear(&text);
		charset_decode_header(bytes_sub(mime_field(header, "Subject"), 0, MAX_DESCRIBED_FIELD), &text);
		mime_squeeze(&text, 0);
		*subject_r = arena_copy(a, bytes_trim(buffer_bytes(&text)));
	}
	buffer_fini(&text);
}
