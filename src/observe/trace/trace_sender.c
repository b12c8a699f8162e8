/* trace_sender.c - folds a domain to its ASCII form in lower case, and a local part as IMAP's searches fold text. */
#include "trace_sender.h"

#include <stdlib.h>

#include <idn2.h>

#include "mime.h"

#define MAX_UNICODE_DOMAIN 1024 /* bytes; a longer text is no domain */

static void add_folded_domain(struct bytes domain, struct buffer *to)
{
	char *ascii = NULL;

	if (!bytes_is_ascii(domain) && domain.n <= MAX_UNICODE_DOMAIN) {
		char *unicode = bytes_to_str(domain);

		if (idn2_to_ascii_8z(unicode, &ascii, IDN2_NONTRANSITIONAL) == IDN2_OK)
			domain = bytes_of(ascii);
		free(unicode);
	}
	bytes_lower(buffer_reserve(to, domain.n + 1), domain);
	to->n += domain.n;
	idn2_free(ascii);
}

void trace_sender_fold(struct bytes sender, struct buffer *to)
{
	const size_t at = bytes_rfind(sender, '@');

	if (at == sender.n) {
		add_folded_domain(sender, to);
		return;
	}
	if (at > 0)
		mime_casemap(bytes_sub(sender, 0, at + 1), to);
	add_folded_domain(bytes_from(sender, at + 1), to);
}

struct bytes trace_sender_widen(struct bytes folded)
{
	const size_t at = bytes_rfind(folded, '@');

	return bytes_from(folded, (at < folded.n ? at : bytes_find(folded, '.')) + 1);
}

bool trace_sender_includes(struct bytes sender, struct bytes address)
{
	struct buffer folded = { 0 };
	struct bytes rest;

	trace_sender_fold(address, &folded);
	rest = buffer_bytes(&folded);
	while (rest.n > 0 && !bytes_equal(rest, sender))
		rest = trace_sender_widen(rest);
	buffer_fini(&folded);
	return rest.n > 0;
}
