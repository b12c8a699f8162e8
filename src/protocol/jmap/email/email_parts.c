/* email_parts.c - follows the algorithm that RFC 8621 section 4.1.4 suggests. Each list keeps the order of the message,
 * so it is enough to mark the leaves. */
#include "email_parts.h"

#include "arena_grow.h"
#include "mime_envelope.h"
#include "mime_syntax.h"

#define IN_BOTH_BODIES (EMAIL_IN_TEXT | EMAIL_IN_HTML)

static bool has_subtype(const struct mime_part *part, const char *subtype)
{
	return part != NULL && bytes_equal_nocase_str(part->subtype, subtype);
}

static bool is_media(const struct mime_part *part)
{
	return bytes_equal_nocase_str(part->type, "image") || bytes_equal_nocase_str(part->type, "audio") ||
	       bytes_equal_nocase_str(part->type, "video");
}

/* The body that prefers PART; 0 unless it is plain text or HTML. */
static unsigned preferring_body(const struct mime_part *part)
{
	if (!bytes_equal_nocase_str(part->type, "text"))
		return 0;
	return has_subtype(part, "plain") ? EMAIL_IN_TEXT : has_subtype(part, "html") ? EMAIL_IN_HTML : 0;
}

struct bytes email_part_name(const struct mime_part *part, struct arena *a)
{
	const struct bytes name = mime_param(&part->disposition_params, "filename", a);

	return name.n > 0 ? name : mime_param(&part->params, "name", a);
}

static bool is_shown_inline(const struct mime_part *part, struct arena *a)
{
	if (bytes_equal_nocase_str(part->disposition, "attachment") || (preferring_body(part) == 0 && !is_media(part)))
		return false;
	return part->number <= 1 ||
	       (!has_subtype(part->parent, "related") && (is_media(part) || email_part_name(part, a).n == 0));
}

/* If the alternatives from the leaf FIRST on have only one kind of body, it serves as the other too. */
static void complete_alternatives(struct email_leaves *leaves, size_t first)
{
	unsigned found = 0;

	for (size_t i = first; i < leaves->count; i++)
		found |= leaves->at[i].lists;
	for (size_t i = first; found != IN_BOTH_BODIES && i < leaves->count; i++) {
		if (leaves->at[i].lists != 0)
			leaves->at[i].lists = IN_BOTH_BODIES;
	}
}

/* Add PART and its siblings. BODIES are the lists that they may join. */
static void add_leaves(struct email_leaves *leaves, const struct mime_part *part, unsigned bodies, bool in_alternative,
                       struct arena *a)
{
	const bool are_alternatives = has_subtype(part->parent, "alternative");
	const size_t first = leaves->count;

	for (; part != NULL; part = part->next) {
		unsigned lists = 0;

		if (part->is_multipart) {
			add_leaves(leaves, part->children, bodies, in_alternative || are_alternatives, a);
			continue;
		}
		if (is_shown_inline(part, a)) {
			if (in_alternative && !are_alternatives && preferring_body(part) != 0)
				bodies &= preferring_body(part);
			lists = are_alternatives ? bodies & preferring_body(part) : bodies;
		}
		leaves->at = arena_grow(a, leaves->at, leaves->count, &leaves->cap, sizeof(*leaves->at));
		leaves->at[leaves->count++] = (struct email_leaf){ part, lists };
	}
	if (are_alternatives && bodies == IN_BOTH_BODIES)
		complete_alternatives(leaves, first);
}

struct email_leaves email_leaves_of(const struct mime_part *root, struct arena *a)
{
	struct email_leaves leaves = { 0 };

	add_leaves(&leaves, root, IN_BOTH_BODIES, false, a);
	for (size_t i = 0; i < leaves.count; i++) {
		struct email_leaf *leaf = &leaves.at[i];

		if (leaf->lists == 0 || (is_media(leaf->part) && leaf->lists != IN_BOTH_BODIES))
			leaf->lists |= EMAIL_IN_ATTACHMENTS;
	}
	return leaves;
}

/* Some clients mark every file as inline, so that counts only for the types that a client shows. */
static bool is_offered_for_download(const struct mime_part *part)
{
	if (has_subtype(part->parent, "signed") && part->number == 2)
		return false;
	if (bytes_equal_nocase_str(part->disposition, "attachment"))
		return true;
	if (has_subtype(part->parent, "related") && part->id.n > 0)
		return false;
	return !bytes_equal_nocase_str(part->disposition, "inline") || (!is_media(part) && preferring_body(part) == 0);
}

/* Phones send photos inline, with a file name. A logo has one too, but belongs to the HTML that refers to it. */
static bool is_named_media(const struct mime_part *part, bool has_html, struct arena *a)
{
	return is_media(part) && !has_subtype(part->parent, "related") && !(has_html && part->id.n > 0) &&
	       email_part_name(part, a).n > 0;
}

bool email_leaves_have_attachment(const struct email_leaves *leaves, struct arena *a)
{
	bool has_html = false;

	for (size_t i = 0; i < leaves->count; i++) {
		const struct email_leaf *leaf = &leaves->at[i];

		has_html |= preferring_body(leaf->part) == EMAIL_IN_HTML;
		if (((leaf->lists & EMAIL_IN_ATTACHMENTS) != 0 && is_offered_for_download(leaf->part)) ||
		    is_named_media(leaf->part, has_html, a))
			return true;
	}
	return false;
}

bool email_has_attachment(struct bytes structure)
{
	struct arena a = { 0 };
	const struct mime_part *root = bodystructure_read(mime_blob_bodystructure(structure), &a);
	const struct email_leaves leaves = root != NULL ? email_leaves_of(root, &a) : (struct email_leaves){ 0 };
	const bool has = email_leaves_have_attachment(&leaves, &a);

	arena_fini(&a);
	return has;
}
