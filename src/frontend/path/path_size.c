/* path_size.c - compares the size that Postfix offers in its reply to EHLO with `maxmessagesize`. A difference is not a
 * failed part of the mail path, because all other mail passes. */
#include "json.h"
#include "path_private.h"
#include "words.h"

/* Without a number, or with 0, there is no limit (RFC 1870). */
void path_size_note_line(struct path_check *c, struct bytes line)
{
	struct bytes rest = bytes_from(line, sizeof("250-") - 1), keyword, number;
	uint64_t limit = 0;

	if (!bytes_starts(line, BYTES_LIT("250")) || !words_next(&rest, &keyword))
		return;
	if (!bytes_equal_nocase_str(keyword, "SIZE"))
		return;
	if (words_next(&rest, &number) && !bytes_to_u64(number, UINT64_MAX, &limit))
		return;
	c->size_limit = limit > 0 ? limit : UINT64_MAX;
}

bool path_size_is_mismatched(const struct mail_path *p, const struct path_round *r)
{
	return r != NULL && r->mta_size_limit > config_number(p->fe->config, "maxmessagesize");
}

void path_size_json(const struct mail_path *p, struct buffer *to)
{
	if (!path_size_is_mismatched(p, p->round))
		return;
	json_key(to, "size_mismatch");
	buffer_add_u8(to, '{');
	json_key_u64(to, "mta", p->round->mta_size_limit <= INT64_MAX ? p->round->mta_size_limit : 0);
	json_key_u64(to, "roost", config_number(p->fe->config, "maxmessagesize"));
	buffer_add_u8(to, '}');
}
