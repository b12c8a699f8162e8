/* mime_attachment.c - many clients declare every file as application/octet-stream, so its name counts too. */
#include "mime_attachment.h"

#include <string.h>

#include "mime_private.h"

#define OFFICE_XML "application/vnd.openxmlformats-officedocument."
#define OPEN_DOCUMENT "application/vnd.oasis.opendocument."

static const struct {
	const char *ending, *type;
} file_types[] = {
	{ ".pdf", "application/pdf" },
	{ ".docx", OFFICE_XML "wordprocessingml.document" },
	{ ".xlsx", OFFICE_XML "spreadsheetml.sheet" },
	{ ".pptx", OFFICE_XML "presentationml.presentation" },
	{ ".odt", OPEN_DOCUMENT "text" },
	{ ".ods", OPEN_DOCUMENT "spreadsheet" },
	{ ".odp", OPEN_DOCUMENT "presentation" },
	{ ".doc", "application/msword" },
	{ ".xls", "application/vnd.ms-excel" },
	{ ".ppt", "application/vnd.ms-powerpoint" },
	{ ".rtf", "application/rtf" },
};

struct attachment_walk {
	struct bytes message;
	const struct mime_limits *limits;
	bool is_decoded; /* MESSAGE was attached with a transfer encoding */
	struct arena *arena;
	mime_attachment_fn *fn;
	void *arg;
};

static const char *type_of_file_name(const struct mime_part *part, struct arena *a)
{
	struct bytes name = mime_param(&part->disposition_params, "filename", a);
	struct buffer decoded = { 0 };
	const char *type = "";

	charset_decode_header(name.n > 0 ? name : mime_param(&part->params, "name", a), &decoded);
	name = bytes_trim(buffer_bytes(&decoded));
	for (size_t i = 0; i < sizeof(file_types) / sizeof(file_types[0]); i++) {
		const size_t n = strlen(file_types[i].ending);

		if (name.n >= n && bytes_equal_nocase_str(bytes_from(name, name.n - n), file_types[i].ending))
			type = file_types[i].type;
	}
	buffer_fini(&decoded);
	return type;
}

static void write_declared_type(const struct mime_part *part, char type[MIME_MAX_TYPE + 1])
{
	const size_t n = part->type.n + 1 + part->subtype.n;

	if (part->type.n == 0 || part->subtype.n == 0 || n > MIME_MAX_TYPE)
		return;
	bytes_lower((uint8_t *)type, part->type);
	type[part->type.n] = '/';
	bytes_lower((uint8_t *)type + part->type.n + 1, part->subtype);
	type[n] = '\0';
	if (type[0] < 'a' || strspn(type, "abcdefghijklmnopqrstuvwxyz0123456789/.+-_") != n)
		type[0] = '\0';
}

static bool walk_message(struct attachment_walk w);

static bool walk_encoded_message(struct attachment_walk w, const struct mime_part *part)
{
	struct buffer decoded = { 0 };
	bool is_over;

	if (w.is_decoded ||
	    !mime_decode_transfer(part->encoding, bytes_sub(w.message, part->body_off, part->body_len), &decoded))
		return false;
	w.message = buffer_bytes(&decoded);
	w.is_decoded = true;
	is_over = walk_message(w);
	buffer_fini(&decoded);
	return is_over;
}

static bool walk_attachments(const struct attachment_walk *w, const struct mime_part *part)
{
	struct mime_attachment a = { .encoding = part->encoding,
		                     .body = bytes_sub(w->message, part->body_off, part->body_len) };

	if (part->is_message && walk_encoded_message(*w, part))
		return true;
	for (const struct mime_part *c = part->children; c != NULL; c = c->next) {
		if (walk_attachments(w, c))
			return true;
	}
	if (part->children != NULL || bytes_equal_nocase_str(part->type, "text") ||
	    bytes_equal_nocase_str(part->type, "message"))
		return false;
	write_declared_type(part, a.type);
	a.type_by_name = type_of_file_name(part, w->arena);
	return w->fn(w->arg, &a);
}

static bool walk_message(struct attachment_walk w)
{
	struct arena a = { 0 };
	bool is_over;

	w.arena = &a;
	is_over = walk_attachments(&w, mime_parse(w.message, w.limits, &a));
	arena_fini(&a);
	return is_over;
}

void mime_each_attachment(struct bytes message, const struct mime_limits *limits, mime_attachment_fn *fn, void *arg)
{
	(void)walk_message((struct attachment_walk){ .message = message, .limits = limits, .fn = fn, .arg = arg });
}
