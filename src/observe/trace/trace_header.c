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

struct bytes trace_header_msgid(struct bytes message)
{
	return trace_bare_msgid(mime_field(mime_header_of(bytes_sub(message, 0, TRACE_HEADER_MAX)), "Message-ID"));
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

static struct bytes author_in_field(struct bytes field, struct arena *a)
{
	struct buffer author = { 0 };

	mime_each_address(bytes_sub(field, 0, MAX_DESCRIBED_FIELD), add_first_author, &author);
	return arena_adopt(a, &author);
}

static struct bytes subject_in_field(struct bytes field, struct arena *a)
{
	struct buffer subject = { 0 };

	charset_decode_header(bytes_sub(field, 0, MAX_DESCRIBED_FIELD), &subject);
	mime_squeeze(&subject, 0);
	return bytes_trim(arena_adopt(a, &subject));
}

struct trace_header trace_header_describe(struct bytes message, bool wants_subject, struct arena *a)
{
	struct bytes rest = mime_header_of(bytes_sub(message, 0, TRACE_HEADER_MAX)), name, body;
	struct bytes msgid = BYTES_NONE, received = BYTES_NONE, from = BYTES_NONE, subject = BYTES_NONE;

	while (mime_next_field(&rest, &name, &body)) {
		if (msgid.p == NULL && bytes_equal_nocase(name, BYTES_LIT("Message-ID")))
			msgid = body;
		else if (received.p == NULL && bytes_equal_nocase(name, BYTES_LIT("Received")))
			received = body;
		else if (from.p == NULL && bytes_equal_nocase(name, BYTES_LIT("From")))
			from = body;
		else if (subject.p == NULL && bytes_equal_nocase(name, BYTES_LIT("Subject")))
			subject = body;
	}
	return (struct trace_header){ .msgid = arena_copy(a, trace_bare_msgid(msgid)),
		                      .queue = arena_copy(a, queue_id_of(received)),
		                      .author = author_in_field(from, a),
		                      .subject = wants_subject ? subject_in_field(subject, a) : BYTES_NONE };
}
