/* cyrus_header.c - cyrus.header: three fixed lines, and then three lines of fields, or one map. */
#include "cyrus_files.h"

#include "csync_read.h"

#define CYRUS_HEADER_MAX (4u << 20)

static bool read_header_lines(struct bytes text, struct cyrus_header *h)
{
	struct bytes keywords;

	h->unique_id = bytes_cut(&text, '\n');
	(void)bytes_cut(&h->unique_id, '\t'); /* the quota root */
	keywords = bytes_cut(&text, '\n');
	for (size_t i = 0; i < CYRUS_KEYWORDS; i++)
		h->keywords[i] = bytes_cut(&keywords, ' ');
	h->acl = bytes_sub(text, 0, bytes_find(text, '\n'));
	return keywords.n == 0 && h->acl.n < text.n;
}

static bool read_header_map(struct bytes text, struct arena *a, struct cyrus_header *h)
{
	struct csync_reader r = { .max_bytes = CYRUS_HEADER_MAX, .reads_answers = true };
	struct cursor in = cursor_of(bytes_trim(text)), end = cursor_of(BYTES_LIT("\n"));
	const bool ok = csync_read(&r, &in) == CSYNC_MORE && csync_read(&r, &end) == CSYNC_LINE;
	const struct csync_value *map = ok ? r.line.first : NULL;
	struct buffer acl = { 0 };
	size_t n = 0;

	h->unique_id = arena_copy(a, csync_get_text(map, "I"));
	h->type = arena_copy(a, csync_get_text(map, "T"));
	for (const struct csync_value *v = csync_at(csync_get(map, "A"), 0); v != NULL; v = v->next)
		buffer_addf(&acl, "%.*s\t%.*s\t", BYTES_FMT(v->key), BYTES_FMT(v->text));
	h->acl = arena_copy(a, buffer_bytes(&acl));
	for (const struct csync_value *v = csync_at(csync_get(map, "U"), 0); v != NULL; v = v->next, n++) {
		if (n < CYRUS_KEYWORDS && v->kind == CSYNC_TEXT)
			h->keywords[n] = arena_copy(a, v->text);
	}
	buffer_fini(&acl);
	csync_reader_fini(&r);
	return ok && n <= CYRUS_KEYWORDS;
}

bool cyrus_header_read(struct bytes file, struct arena *a, struct cyrus_header *h, struct fault *why)
{
	*h = (struct cyrus_header){ 0 };
	if (file.n > CYRUS_HEADER_MAX || !bytes_starts(file, BYTES_LIT(CYRUS_MAGIC "Cyrus mailbox header\n")))
		return fault_set(why, FAULT_CLIENT, "cyrus.header is missing, too large or of an unknown format");
	for (int i = 0; i < 3; i++)
		(void)bytes_cut(&file, '\n');
	if (!(bytes_starts(file, BYTES_LIT("%(")) ? read_header_map(file, a, h) : read_header_lines(file, h)))
		return fault_set(why, FAULT_CLIENT, "cyrus.header is incomplete, or has too many keywords");
	return h->unique_id.n > 0 || fault_set(why, FAULT_CLIENT, "cyrus.header has no unique id");
}
