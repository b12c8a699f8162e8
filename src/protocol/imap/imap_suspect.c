/* imap_suspect.c - the key of a command covers everything after its tag. */
#include "imap_suspect.h"

struct bytes imap_suspect_tag(struct bytes text)
{
	size_t n = 0;

	while (n < text.n && text.p[n] > ' ' && text.p[n] < 0x7f)
		n++;
	return bytes_sub(text, 0, n);
}

struct suspect imap_suspect(const char *user, uint64_t mailbox, struct bytes text)
{
	struct suspect s = {
		.kind = SUSPECT_COMMAND, .size = text.n, .user = bytes_of(user), .what = BYTES_LIT("IMAP")
	};
	const size_t tag_length = imap_suspect_tag(text).n;

	if (user != NULL && tag_length > 0)
		s.key = suspect_hash(suspect_hash(mailbox, s.user), bytes_from(text, tag_length));
	return s;
}
