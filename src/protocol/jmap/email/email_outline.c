/* email_outline.c - cuts the bodies of leaves out of a message, and checks that the rest still has the same leaves. */
#include "email_outline.h"

#include <string.h>

#include "alloc.h"
#include "email_parts.h"
#include "email_text.h"
#include "mime_syntax.h"

#define MAX_KEPT_ATTACHMENT 2048
#define MAX_KEPT_TEXT (64u << 10)
#define MAX_OUTLINE (256u << 10)

static bool is_text_leaf(const struct email_leaf *leaf)
{
	return bytes_equal_nocase_str(leaf->part->type, "text");
}

static size_t omitted_size(const struct email_leaf *leaf)
{
	const bool is_body = is_text_leaf(leaf) && (leaf->lists & EMAIL_IN_ATTACHMENTS) == 0;

	return leaf->part->body_len > (is_body ? MAX_KEPT_TEXT : MAX_KEPT_ATTACHMENT) ? leaf->part->body_len : 0;
}

/* In A. Empty: too much would remain. */
static struct bytes omit_large_leaves(struct bytes message, const struct email_leaves *leaves, struct arena *a)
{
	struct buffer rest = { 0 };
	size_t size = message.n, at = 0;

	for (size_t i = 0; i < leaves->count; i++)
		size -= omitted_size(&leaves->at[i]);
	if (size > MAX_OUTLINE || size > message.n / 2)
		return BYTES_NONE;
	for (size_t i = 0; i < leaves->count; i++) {
		const size_t body = leaves->at[i].part->body_off;

		buffer_add(&rest, bytes_sub(message, at, body - at));
		at = body + omitted_size(&leaves->at[i]);
	}
	buffer_add(&rest, bytes_from(message, at));
	return arena_adopt(a, &rest);
}

/* The parts of attached messages count against the parser's limits, so it can find more leaves without them. */
static bool has_same_leaves(struct bytes rest, const struct email_leaves *leaves, const struct mime_limits *limits,
                            struct arena *a)
{
	const struct email_leaves found = email_leaves_of(mime_parse(rest, limits, a), a);
	bool is_same = found.count == leaves->count;

	for (size_t i = 0; is_same && i < found.count; i++)
		is_same = found.at[i].part->header_len == leaves->at[i].part->header_len &&
		          found.at[i].part->body_len == leaves->at[i].part->body_len - omitted_size(&leaves->at[i]);
	return is_same;
}

static struct email_outline *assemble_outline(struct bytes message, const struct email_leaves *leaves,
                                              struct bytes rest, struct bytes preview)
{
	const size_t head = sizeof(struct email_outline) + leaves->count * sizeof(struct email_place);
	struct email_outline *o = must_calloc(1, head + rest.n + preview.n);
	uint8_t *texts = (uint8_t *)o + head;

	o->memory = head + rest.n + preview.n;
	o->message = bytes_make(memcpy(texts, rest.p, rest.n), rest.n);
	if (preview.n > 0)
		o->preview = bytes_make(memcpy(texts + rest.n, preview.p, preview.n), preview.n);
	for (size_t i = 0; i < leaves->count; i++) {
		const struct email_leaf *leaf = &leaves->at[i];
		const struct bytes entity = email_entity(message, leaf->part);

		o->leaves[i] = (struct email_place){ leaf->part->header_off, entity.n, email_decoded_size(entity) };
		if (is_text_leaf(leaf) && omitted_size(leaf) > 0)
			o->incomplete_lists |= leaf->lists;
	}
	return o;
}

struct email_outline *email_outline_new(struct bytes message, const struct mime_limits *limits)
{
	struct arena a = { 0 };
	const struct mime_part *root = mime_parse(message, limits, &a);
	const struct email_leaves leaves = email_leaves_of(root, &a);
	const struct bytes rest = omit_large_leaves(message, &leaves, &a);
	struct email_outline *o = NULL;
	struct buffer preview = { 0 };

	if (rest.n > 0 && has_same_leaves(rest, &leaves, limits, &a)) {
		mime_preview_of(message, root, &preview);
		o = assemble_outline(message, &leaves, rest, buffer_bytes(&preview));
	}
	buffer_fini(&preview);
	arena_fini(&a);
	return o;
}
