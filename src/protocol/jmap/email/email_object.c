/* email_object.c - an Email and its EmailBodyParts, written directly as JSON. */
#include "email_object.h"

#include "email_parts.h"
#include "email_text.h"
#include "json.h"
#include "mime_raw.h"
#include "mime_syntax.h"

struct email_output {
	struct email_writer *writer;
	struct buffer *to;
	struct email_source source;
	const struct mime_part *root;
	struct email_leaves leaves;
	size_t *sizes;               /* of the decoded leaves, plus 1; 0: not known yet */
	struct bytes raw, converted; /* the last header that was used, and the same in UTF-8 */
	struct arena arena;
	bool has_stopped;
};

bool email_part_id_read(struct bytes id, struct email_part_id *part_r)
{
	const struct bytes range = bytes_sub(id, 0, bytes_find(id, '_'));
	const size_t dash = bytes_find(range, '-');

	part_r->container = bytes_from(id, range.n + 1);
	return part_r->container.n > 0 && id.p[0] == BLOB_OF_PART &&
	       bytes_to_u64(bytes_from(bytes_sub(range, 0, dash), 1), UINT32_MAX, &part_r->offset) &&
	       bytes_to_u64(bytes_from(range, dash + 1), UINT32_MAX, &part_r->size);
}

bool email_is_parsable(struct bytes message)
{
	struct bytes line = mime_take_line(&message, NULL);
	size_t colon;

	if (bytes_starts(line, BYTES_LIT("From "))) /* as in an mbox file */
		line = mime_take_line(&message, NULL);
	colon = bytes_find(line, ':');
	return colon < line.n && email_is_field_name(bytes_trim(bytes_sub(line, 0, colon)));
}

static bool is_requested(const struct email_properties *list, enum email_property_kind kind)
{
	for (size_t i = 0; i < list->count; i++) {
		if (list->at[i].kind == kind)
			return true;
	}
	return false;
}

bool email_lists_sizes(const struct email_request *r)
{
	return is_requested(&r->of_parts, EMAIL_PART_SIZE) &&
	       (is_requested(&r->content, EMAIL_ATTACHMENTS) || is_requested(&r->content, EMAIL_BODY_STRUCTURE));
}

enum email_need email_source_of_summary(const struct email_request *r, struct bytes structure, struct email_source *s,
                                        uint64_t *header_size_r)
{
	uint64_t offset;
	int64_t sent;

	if (r->need == EMAIL_NEEDS_MESSAGE ||
	    !mime_blob_section(structure, NULL, 0, MIME_HEADER, &offset, header_size_r) ||
	    (is_requested(&r->content, EMAIL_PREVIEW) && !mime_blob_preview(structure, &s->preview)))
		return EMAIL_NEEDS_MESSAGE;
	s->structure = structure;
	s->has_attachment = is_requested(&r->content, EMAIL_HAS_ATTACHMENT) && email_has_attachment(structure);
	if (r->need == EMAIL_NEEDS_HEADER ||
	    (is_requested(&r->content, EMAIL_FIELD) && !mime_blob_header(structure, &s->header, &sent)))
		return EMAIL_NEEDS_HEADER;
	return EMAIL_NEEDS_NOTHING;
}

/* Whether MORE bytes may be written while SCRATCH bytes of other memory are in use. The first refusal is final. */
static bool has_room_for(struct email_output *o, size_t more, size_t scratch)
{
	const struct email_writer *w = o->writer;
	const size_t size = o->to->n + more;

	o->has_stopped = o->has_stopped || size > w->max_bytes || w->work > w->max_work ||
	                 (w->may_use != NULL && !w->may_use(w->arg, size + scratch));
	return !o->has_stopped;
}

static bool is_within_limits(struct email_output *o)
{
	return has_room_for(o, 0, 0);
}

static struct bytes header_in_utf8(struct email_output *o, struct bytes header)
{
	if (header.p != o->raw.p)
		o->converted = o->root != NULL ? mime_raw_by_parts(header, o->root, &o->arena)
		                               : mime_raw_by_structure(header, o->source.structure, &o->arena);
	o->raw = header;
	return o->converted;
}

static void write_header_property(struct email_output *o, struct bytes header, const struct email_property *p)
{
	header = bytes_sub(header, 0, o->writer->limits->header);
	o->writer->work += header.n;
	if (p->kind == EMAIL_FIELD)
		email_write_field(o->to, p->field.form == EMAIL_AS_RAW ? header : header_in_utf8(o, header), &p->field);
	else
		email_write_headers(o->to, header);
}

/* ---- parts ---- */

static struct bytes header_of_part(const struct email_output *o, const struct mime_part *part)
{
	return bytes_sub(o->source.message, part->header_off, part->header_len);
}

/* Append the token FIRST in lower case, with "/" and SECOND unless that is empty. */
static void write_lower_token(struct email_output *o, struct bytes first, struct bytes second)
{
	const size_t n = first.n + (second.n > 0) + second.n;
	uint8_t *lower = arena_alloc(&o->arena, n + 1);

	bytes_lower(lower, first);
	lower[first.n] = '/';
	bytes_lower(lower + first.n + 1, second);
	email_write_optional(o->to, bytes_make(lower, n));
}

static void write_part_name(struct email_output *o, const struct mime_part *part)
{
	struct buffer decoded = { 0 };

	/* Encoded words are not allowed in parameters, so senders follow no rules in placing them. */
	charset_decode_header(mime_raw_by_parts(email_part_name(part, &o->arena), o->root, &o->arena), &decoded);
	email_write_optional(o->to, buffer_bytes(&decoded));
	buffer_fini(&decoded);
}

static struct bytes charset_of_part(struct email_output *o, const struct mime_part *part)
{
	const struct bytes charset = bytes_trim(mime_param(&part->params, "charset", &o->arena));

	if (charset.n == 0 && (bytes_equal_nocase_str(part->type, "text") ||
	                       mime_field(header_of_part(o, part), "Content-Type").p == NULL))
		return BYTES_LIT("us-ascii");
	return charset;
}

static struct bytes content_id_of(const struct mime_part *part)
{
	struct cursor c = cursor_of(part->id);

	mime_skip_cfws(&c);
	if (!cursor_take(&c, '<'))
		return cursor_rest(&c);
	return bytes_trim(bytes_sub(cursor_rest(&c), 0, bytes_find(cursor_rest(&c), '>')));
}

static void write_part_languages(struct buffer *to, struct bytes body)
{
	const size_t start = to->n;
	struct cursor c = cursor_of(body);

	for (mime_skip_cfws(&c); !cursor_at_end(&c); mime_skip_cfws(&c)) {
		const struct bytes tag = mime_take_token(&c);

		if (tag.n == 0) {
			c.p++;
			continue;
		}
		buffer_add_u8(to, to->n == start ? '[' : ',');
		email_write_string(to, tag);
	}
	buffer_add_str(to, to->n == start ? "null" : "]");
}

/* A long URI is folded by inserting white space (RFC 2557 section 4.4). */
static void write_part_location(struct buffer *to, struct bytes body)
{
	struct buffer uri = { 0 };
	size_t n = 0;

	email_decode_text(body, &uri);
	for (size_t i = 0; i < uri.n; i++) {
		if (uri.p[i] > ' ')
			uri.p[n++] = uri.p[i];
	}
	email_write_optional(to, bytes_make(uri.p, n));
	buffer_fini(&uri);
}

/* The properties that a multipart does not have. */
static void write_leaf_property(struct email_output *o, size_t leaf, enum email_property_kind kind)
{
	const struct mime_part *part = o->leaves.at[leaf].part;
	const struct bytes entity = email_entity(o->source.message, part);
	const struct email_outline *outline = o->source.outline;
	const struct email_place place = outline != NULL ? outline->leaves[leaf]
	                                                 : (struct email_place){ o->source.offset + part->header_off,
		                                                                 entity.n, 0 };

	if (kind == EMAIL_PART_ID) {
		buffer_addf(o->to, "\"%zu\"", leaf + 1);
	} else if (kind == EMAIL_PART_BLOB_ID) {
		buffer_addf(o->to, "\"%c%zu-%zu_%.*s\"", BLOB_OF_PART, place.offset, place.size,
		            BYTES_FMT(o->source.blob_id));
	} else {
		if (o->sizes[leaf] == 0)
			o->sizes[leaf] = (outline != NULL ? place.decoded_size : email_decoded_size(entity)) + 1;
		buffer_add_u64(o->to, o->sizes[leaf] - 1);
	}
}

static void write_part_property(struct email_output *o, const struct mime_part *part, size_t leaf,
                                const struct email_property *p)
{
	switch (p->kind) {
	case EMAIL_PART_ID:
	case EMAIL_PART_BLOB_ID:
	case EMAIL_PART_SIZE:
		if (part->is_multipart)
			buffer_add_str(o->to, p->kind == EMAIL_PART_SIZE ? "0" : "null");
		else
			write_leaf_property(o, leaf, p->kind);
		break;
	case EMAIL_PART_NAME:
		write_part_name(o, part);
		break;
	case EMAIL_PART_TYPE:
		write_lower_token(o, part->type, part->subtype);
		break;
	case EMAIL_PART_CHARSET:
		email_write_optional(o->to, charset_of_part(o, part));
		break;
	case EMAIL_PART_DISPOSITION:
		write_lower_token(o, part->disposition, BYTES_NONE);
		break;
	case EMAIL_PART_CID:
		email_write_optional(o->to, content_id_of(part));
		break;
	case EMAIL_PART_LANGUAGE:
		write_part_languages(o->to, part->language);
		break;
	case EMAIL_PART_LOCATION:
		write_part_location(o->to, part->location);
		break;
	case EMAIL_PART_SUB_PARTS:
		buffer_add_str(o->to, "null");
		break;
	default:
		write_header_property(o, header_of_part(o, part), p);
	}
}

/* *LEAF is the index of the first leaf of PART, and is advanced. A multipart always has its subParts: the default
 * properties do not include them, and bodyStructure would be useless. */
static void write_body_part(struct email_output *o, const struct mime_part *part, size_t *leaf)
{
	const struct email_properties *wanted = &o->writer->request->of_parts;

	json_sep(o->to);
	buffer_add_u8(o->to, '{');
	for (size_t i = 0; i < wanted->count && is_within_limits(o); i++) {
		if (wanted->at[i].kind == EMAIL_PART_SUB_PARTS && part->is_multipart)
			continue;
		email_write_key(o->to, &wanted->at[i]);
		write_part_property(o, part, *leaf, &wanted->at[i]);
	}
	if (part->is_multipart) {
		json_key(o->to, "subParts");
		buffer_add_u8(o->to, '[');
		for (const struct mime_part *child = part->children; child != NULL; child = child->next)
			write_body_part(o, child, leaf);
		buffer_add_u8(o->to, ']');
	} else {
		++*leaf;
	}
	buffer_add_u8(o->to, '}');
}

static void write_part_list(struct email_output *o, enum email_list list)
{
	buffer_add_u8(o->to, '[');
	for (size_t i = 0; i < o->leaves.count; i++) {
		if ((o->leaves.at[i].lists & list) != 0)
			write_body_part(o, o->leaves.at[i].part, &(size_t){ i });
	}
	buffer_add_u8(o->to, ']');
}

static void write_body_value(struct email_output *o, const struct mime_part *part)
{
	struct email_body_value v = { 0 };

	if (has_room_for(o, 0, 2 * part->body_len)) /* decoded, and converted */
		v = email_body_value_of(o->source.message, part, o->writer->request->max_value_bytes);
	if (has_room_for(o, json_text_size(buffer_bytes(&v.text)), v.text.n)) {
		buffer_add_u8(o->to, '{');
		json_key_string(o->to, "value", buffer_bytes(&v.text));
		json_key_bool(o->to, "isEncodingProblem", !v.is_exact);
		json_key_bool(o->to, "isTruncated", v.is_truncated);
		buffer_add_u8(o->to, '}');
	}
	buffer_fini(&v.text);
}

static void write_body_values(struct email_output *o)
{
	const struct email_request *r = o->writer->request;

	buffer_add_u8(o->to, '{');
	for (size_t i = 0; i < o->leaves.count && is_within_limits(o); i++) {
		const struct email_leaf *leaf = &o->leaves.at[i];

		if ((leaf->lists & r->value_lists) == 0 || !bytes_equal_nocase_str(leaf->part->type, "text"))
			continue;
		json_sep(o->to);
		buffer_addf(o->to, "\"%zu\":", i + 1);
		write_body_value(o, leaf->part);
	}
	buffer_add_u8(o->to, '}');
}

/* ---- the email ---- */

static void parse_email_source(struct email_output *o)
{
	struct email_source *s = &o->source;
	struct buffer preview = { 0 };

	o->root = mime_parse(s->message, o->writer->limits, &o->arena);
	o->leaves = email_leaves_of(o->root, &o->arena);
	o->sizes = arena_array(&o->arena, o->leaves.count, sizeof(*o->sizes));
	s->header = header_of_part(o, o->root);
	s->has_attachment = email_leaves_have_attachment(&o->leaves, &o->arena);
	if (s->outline == NULL && is_requested(&o->writer->request->content, EMAIL_PREVIEW))
		mime_preview_of(s->message, o->root, &preview);
	s->preview = s->outline != NULL ? s->outline->preview : arena_adopt(&o->arena, &preview);
}

static void write_content_property(struct email_output *o, const struct email_property *p)
{
	switch (p->kind) {
	case EMAIL_HAS_ATTACHMENT:
		buffer_add_str(o->to, o->source.has_attachment ? "true" : "false");
		break;
	case EMAIL_PREVIEW:
		email_write_string(o->to, o->source.preview);
		break;
	case EMAIL_BODY_STRUCTURE:
		write_body_part(o, o->root, &(size_t){ 0 });
		break;
	case EMAIL_BODY_VALUES:
		write_body_values(o);
		break;
	case EMAIL_TEXT_BODY:
		write_part_list(o, EMAIL_IN_TEXT);
		break;
	case EMAIL_HTML_BODY:
		write_part_list(o, EMAIL_IN_HTML);
		break;
	case EMAIL_ATTACHMENTS:
		write_part_list(o, EMAIL_IN_ATTACHMENTS);
		break;
	default:
		write_header_property(o, o->source.header, p);
	}
}

bool email_write_content(struct email_writer *w, const struct email_source *s)
{
	const struct email_properties *wanted = &w->request->content;
	struct email_output o = { .writer = w, .to = w->to, .source = *s };

	if (s->message.p != NULL)
		parse_email_source(&o);
	for (size_t i = 0; i < wanted->count && is_within_limits(&o); i++) {
		email_write_key(o.to, &wanted->at[i]);
		write_content_property(&o, &wanted->at[i]);
	}
	arena_fini(&o.arena);
	return is_within_limits(&o);
}
