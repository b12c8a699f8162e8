/* compose_part.c - writes an EmailBodyPart (RFC 8621 sections 4.1.4 and 4.6).
 *
 * Clients pass on what Email/get has found in other people's mail, or what a browser has guessed about a file. A user
 * cannot correct that, so a malformed type, name or language is repaired or left out. */
#include <string.h>

#include "compose_private.h"
#include "mime_encode.h"
#include "mime_syntax.h"
#include "utf8.h"

#define TOKEN_SPECIALS "()<>@,;:\\\"/[]?="
#define MAX_QUOTED_PARAMETER 60 /* a longer one is split into sections */

struct part_draft {
	struct composer *x;
	const struct part_source *source;
	struct header_draft *header;
	struct bytes type;
	struct bytes parameters; /* that were given with the type */
	struct bytes part_id;    /* p NULL: its content is not one of the bodyValues */
	const char *type_property;
	const char *boundary; /* NULL: it is not a multipart */
};

static void reject_in_part(const struct part_draft *p, const char *name, const char *reason)
{
	composer_reject(p->x, p->source->path, name, reason);
}

static bool is_mime_token(struct bytes text)
{
	return bytes_is_ascii(text) && compose_is_word(text, TOKEN_SPECIALS);
}

static bool is_openpgp_multipart(const struct part_draft *p)
{
	const json_t *first = json_array_get(json_get_value(p->source->given, "subParts"), 0);

	return bytes_equal_nocase_str(p->type, "multipart/encrypted") &&
	       bytes_equal_nocase_str(json_get_bytes(first, "type"), "application/pgp-encrypted");
}

/* ---- the header ---- */

/* The server adds parameters to this field, so it is written later. */
static void read_content_type_field(struct part_draft *p, const struct email_field *field, const char *property,
                                    const json_t *value)
{
	struct buffer written = { 0 };
	const char *problem = compose_field(&written, field, value);
	struct bytes rest = buffer_bytes(&written), name, body;

	if (problem != NULL) {
		reject_in_part(p, property, problem);
	} else if (mime_next_field(&rest, &name, &body)) {
		body = mime_unfold(arena_copy(&p->x->arena, body), &p->x->arena);
		if (rest.n > 0 || p->type_property != NULL || json_get_value(p->source->given, "type") != NULL ||
		    json_get_value(p->source->given, "charset") != NULL)
			reject_in_part(p, property, "stands for a header field that is given twice");
		p->type = body;
		p->type_property = property;
	}
	buffer_fini(&written);
}

static void add_part_field(struct part_draft *p, const char *property, const json_t *value)
{
	struct email_field field;
	const char *problem = email_field_parse(bytes_of(property), &field);

	if (problem != NULL)
		reject_in_part(p, property, arena_printf(&p->x->arena, "is invalid: %s", problem));
	else if (bytes_equal_nocase_str(field.name, "Content-Transfer-Encoding"))
		reject_in_part(p, property, "is chosen by the server");
	else if (bytes_equal_nocase_str(field.name, "Content-Type"))
		read_content_type_field(p, &field, property, value);
	else
		composer_add_field(p->x, p->header, &field, p->source->path, property, value);
}

static void read_part_properties(struct part_draft *p)
{
	const char *name;
	json_t *value;

	json_object_foreach (p->source->given, name, value) {
		const struct bytes property = bytes_of(name);

		if (json_is_null(value))
			continue;
		if (bytes_starts(property, BYTES_LIT("header:"))) {
			add_part_field(p, name, value);
		} else if (bytes_has_word(BYTES_LIT("partId blobId name type charset disposition cid location"),
		                          property)) {
			if (!json_is_string(value))
				reject_in_part(p, name, "must be a string");
		} else if (!bytes_has_word(BYTES_LIT("size language subParts headers"), property)) {
			reject_in_part(p, name, "is not a property of an EmailBodyPart");
		}
	}
}

static json_t *body_value_of(const struct part_draft *p, struct bytes id)
{
	return id.p != NULL ? json_object_getn(json_object_get(p->x->in->email, "bodyValues"), (const char *)id.p, id.n)
	                    : NULL;
}

/* A part from Email/get has both ids. A text may have been edited in bodyValues. But an attachment may come from
 * another email, whose partIds mean nothing here. */
static void choose_part_content(struct part_draft *p)
{
	const json_t *given = p->source->given;
	const struct bytes id = json_get_bytes(given, "partId"), type = json_get_bytes(given, "type");
	const bool is_attached = p->source->disposition != NULL ||
	                         (p->source->type == NULL && json_get_bytes(given, "name").n > 0) ||
	                         bytes_equal_nocase_str(json_get_bytes(given, "disposition"), "attachment") ||
	                         (type.n > 0 && !bytes_starts_nocase(type, BYTES_LIT("text/")));

	if (json_get_value(given, "blobId") == NULL || (!is_attached && body_value_of(p, id) != NULL))
		p->part_id = id;
}

/* Twake Mail gives fields of a part in its body value. The part's own properties take precedence. */
static void add_value_fields(struct part_draft *p)
{
	json_t *given = body_value_of(p, p->part_id), *value;
	struct email_field field;
	const char *name;

	if (json_object_size(given) > MAX_VALUE_MEMBERS)
		return;
	json_object_foreach (given, name, value) {
		struct bytes header = bytes_from(buffer_bytes(p->x->to), p->header->start), body;

		if (bytes_starts(bytes_of(name), BYTES_LIT("header:")) && p->x->invalid == NULL &&
		    (email_field_parse(bytes_of(name), &field) != NULL || !mime_next_named(&header, field.name, &body)))
			add_part_field(p, name, value);
	}
}

static const char *default_part_type(const struct part_draft *p)
{
	const struct part_source *s = p->source;

	if (s->type != NULL)
		return s->type;
	if (json_array_size(json_get_value(s->given, "subParts")) > 0)
		return "multipart/mixed";
	return p->part_id.p == NULL && s->given != NULL ? "application/octet-stream" : "text/plain";
}

static struct bytes listed_content_type(const json_t *headers)
{
	for (size_t i = 0; i < json_array_size(headers); i++) {
		if (bytes_equal_nocase_str(json_get_bytes(json_array_get(headers, i), "name"), "Content-Type"))
			return json_get_bytes(json_array_get(headers, i), "value");
	}
	return BYTES_NONE;
}

static void choose_part_type(struct part_draft *p)
{
	const json_t *given = p->source->given;
	const bool is_file = json_get_value(given, "blobId") != NULL && json_get_value(given, "subParts") == NULL;
	size_t slash;

	if (p->type_property == NULL) {
		p->type_property = "type";
		p->type = json_get_bytes(given, "type");
	}
	if (p->type.n == 0)
		p->type = listed_content_type(json_get_value(given, "headers"));
	p->parameters = bytes_from(p->type, bytes_find(p->type, ';'));
	p->type = bytes_trim(bytes_sub(p->type, 0, p->type.n - p->parameters.n));
	slash = bytes_find(p->type, '/');
	if (bytes_find(p->type, '\n') < p->type.n)
		reject_in_part(p, p->type_property, "must be a media type such as text/plain");
	if (!is_mime_token(bytes_sub(p->type, 0, slash)) || !is_mime_token(bytes_from(p->type, slash + 1)) ||
	    (is_file && bytes_starts_nocase(p->type, BYTES_LIT("multipart/"))))
		p->type = bytes_of(default_part_type(p));
	/* No encoded content has "=_", and no boundary begins with another one. */
	if (bytes_starts_nocase(p->type, BYTES_LIT("multipart/")))
		p->boundary = arena_printf(&p->x->arena, "=_%u_%s", p->x->part_count, p->x->unique);
}

/* The string PROPERTY, in one line and without control characters. */
static struct bytes clean_part_property(const struct part_draft *p, const char *property)
{
	struct buffer clean = { 0 };

	mime_encode_without_controls(&clean, json_get_bytes(p->source->given, property), " ");
	return clean.n > 0 ? arena_adopt(&p->x->arena, &clean) : BYTES_NONE;
}

static void add_quoted_parameter(struct buffer *body, struct bytes name, struct bytes value)
{
	if (bytes_is_ascii(value) && utf8_is_printable(value) && value.n <= MAX_QUOTED_PARAMETER) {
		buffer_addf(body, "; %.*s=", BYTES_FMT(name));
		buffer_add_quoted(body, value);
	} else {
		mime_encode_parameter(body, name, value);
	}
}

static void add_part_parameter(struct buffer *body, struct bytes name, struct bytes value)
{
	if (is_mime_token(value))
		buffer_addf(body, "; %.*s=%.*s", BYTES_FMT(name), BYTES_FMT(value));
	else if (value.n > 0)
		add_quoted_parameter(body, name, value);
}

static void add_name_parameter(struct part_draft *p, struct buffer *body, const char *parameter)
{
	const struct bytes name = mime_cut(clean_part_property(p, "name"), COMPOSE_MAX_NAME);

	if (name.n > 0)
		add_quoted_parameter(body, bytes_of(parameter), name);
}

/* BODY is released. */
static void add_content_field(struct part_draft *p, const char *name, const char *property, struct buffer *body)
{
	if (composer_claim_field(p->x, p->header, bytes_of(name), p->source->path, property))
		(void)compose_folded_field(p->x->to, bytes_of(name), buffer_bytes(body));
	buffer_fini(body);
}

/* A body value is written in UTF-8, whichever charset it once had. */
static void add_charset_parameter(struct part_draft *p, struct buffer *body, struct bytes in_type)
{
	const struct bytes own = clean_part_property(p, "charset"), charset = own.n > 0 ? own : in_type;

	if (p->part_id.p == NULL)
		add_part_parameter(body, BYTES_LIT("charset"), charset);
	else if (charset.n > 0 || bytes_starts_nocase(p->type, BYTES_LIT("text/")))
		buffer_add_str(body, "; charset=utf-8");
}

/* The name is repeated in each section of a long value, so its length is limited. */
static void add_given_parameters(struct part_draft *p, struct buffer *body, const struct mime_params *given)
{
	struct arena *a = &p->x->arena;

	for (size_t i = 0; i < given->count; i++) {
		const struct mime_params one = { .count = 1, .at = &given->at[2 * i] };
		const struct bytes name = bytes_sub(one.at[0], 0, bytes_find(one.at[0], '*'));

		if (is_mime_token(name) && name.n <= MAX_QUOTED_PARAMETER &&
		    !bytes_equal_nocase_str(name, "boundary") && !bytes_equal_nocase_str(name, "charset"))
			add_part_parameter(body, name, mime_param(&one, arena_str(a, name), a));
	}
}

static void add_content_type(struct part_draft *p)
{
	struct arena *a = &p->x->arena;
	struct cursor c = cursor_of(bytes_sub(p->parameters, 0, COMPOSE_MAX_HEADER));
	struct mime_params given = { 0 };
	struct buffer body = { 0 };

	mime_take_params(&c, a, &given);
	buffer_add(&body, p->type);
	if (is_openpgp_multipart(p) && mime_param(&given, "protocol", a).p == NULL)
		buffer_add_str(&body, "; protocol=\"application/pgp-encrypted\"");
	if (p->boundary != NULL)
		buffer_addf(&body, "; boundary=\"%s\"", p->boundary);
	if (p->source->children != NULL && bytes_equal_str(p->type, "multipart/related"))
		buffer_addf(&body, "; type=\"%s\"", p->source->children[0].type);
	add_charset_parameter(p, &body, mime_param(&given, "charset", a));
	if (mime_param(&given, "name", a).p == NULL)
		add_name_parameter(p, &body, "name");
	add_given_parameters(p, &body, &given);
	add_content_field(p, "Content-Type", p->type_property, &body);
}

static void add_content_disposition(struct part_draft *p)
{
	struct bytes disposition = jmap_bytes(json_get_value(p->source->given, "disposition"));
	struct buffer body = { 0 };

	if (disposition.p == NULL && json_object_get(p->header->names, "content-disposition") == NULL)
		disposition = bytes_of(p->source->disposition);
	if (disposition.n == 0)
		return;
	if (!bytes_is_ascii(disposition)) /* it is unknown (RFC 2183 section 2.8) */
		disposition = BYTES_LIT("attachment");
	if (!is_mime_token(disposition))
		reject_in_part(p, "disposition", "must be a word such as inline or attachment");
	buffer_add(&body, disposition);
	add_name_parameter(p, &body, "filename");
	add_content_field(p, "Content-Disposition", "disposition", &body);
}

static void add_content_language(struct part_draft *p)
{
	const json_t *tags = json_get_value(p->source->given, "language");
	struct buffer body = { 0 };

	if (tags != NULL && !json_is_array(tags))
		reject_in_part(p, "language", "must be a list");
	for (size_t i = 0; i < json_array_size(tags); i++) {
		const struct bytes tag = jmap_bytes(json_array_get(tags, i));

		if (!is_mime_token(tag))
			continue;
		buffer_add_str(&body, body.n > 0 ? ", " : "");
		buffer_add(&body, tag);
	}
	if (body.n > 0)
		add_content_field(p, "Content-Language", "language", &body);
}

static void add_content_word(struct part_draft *p, const char *name, const char *property, bool has_brackets)
{
	const struct bytes word = compose_without_brackets(clean_part_property(p, property));
	struct buffer body = { 0 };

	if (word.n == 0)
		return;
	has_brackets = has_brackets && bytes_find(word, '>') == word.n;
	buffer_addf(&body, "%s%.*s%s", has_brackets ? "<" : "", BYTES_FMT(word), has_brackets ? ">" : "");
	add_content_field(p, name, property, &body);
}

/* ---- the body ---- */

static enum content_domain write_child_part(struct composer *x, const struct part_source *child, unsigned depth)
{
	struct header_draft header = { x->to->n, json_object() };
	const enum content_domain domain = compose_part(x, child, &header, depth);

	json_decref(header.names);
	return domain;
}

static enum content_domain write_multipart_body(struct part_draft *p, unsigned depth)
{
	const struct part_source *s = p->source;
	const json_t *given = json_get_value(p->source->given, "subParts");
	const size_t count = s->children != NULL ? s->child_count : json_array_size(given), header_end = p->x->to->n;
	enum content_domain widest = CONTENT_7BIT;

	if (count == 0)
		reject_in_part(p, "subParts", "must be a list of at least one part in a multipart");
	if (json_get_value(p->source->given, "partId") != NULL || json_get_value(p->source->given, "blobId") != NULL)
		reject_in_part(p, json_get_value(p->source->given, "partId") != NULL ? "partId" : "blobId",
		               "cannot be given for a multipart");
	for (size_t i = 0; i < count && p->x->too_large == NULL; i++) {
		const struct part_source child = { .given = json_array_get(given, i),
			                           .path = arena_printf(&p->x->arena, "%ssubParts/%zu/", s->path, i) };
		enum content_domain domain;

		buffer_addf(p->x->to, "\r\n--%s\r\n", p->boundary);
		domain = write_child_part(p->x, s->children != NULL ? &s->children[i] : &child, depth + 1);
		widest = domain > widest ? domain : widest;
	}
	buffer_addf(p->x->to, "\r\n--%s--\r\n", p->boundary);
	composer_insert(p->x, header_end, bytes_of(compose_domain_field(widest)));
	return widest;
}

static struct bytes value_of_part(struct part_draft *p, struct bytes id)
{
	const json_t *value = body_value_of(p, id);

	if (value == NULL)
		reject_in_part(p, "partId", "is not a key of bodyValues");
	return json_get_bytes(value, "value");
}

static struct bytes blob_of_part(struct part_draft *p, struct bytes id, struct buffer *memory)
{
	struct composer *x = p->x;

	if (!x->in->read_blob(x->in->arg, id, memory))
		json_object_setn_new(x->missing, (const char *)id.p, id.n, json_true());
	return buffer_bytes(memory);
}

static enum content_domain write_leaf_body(struct part_draft *p)
{
	const struct bytes part_id = p->part_id;
	const struct bytes blob_id = jmap_bytes(json_get_value(p->source->given, "blobId"));
	struct bytes content = BYTES_NONE;
	enum content_domain domain = CONTENT_7BIT;
	struct buffer memory = { 0 };

	if (json_get_value(p->source->given, "subParts") != NULL &&
	    json_array_size(json_get_value(p->source->given, "subParts")) > 0)
		reject_in_part(p, "subParts", "can be given only for a multipart");
	else if (part_id.p != NULL)
		content = value_of_part(p, part_id);
	else if (blob_id.p != NULL)
		content = blob_of_part(p, blob_id, &memory);
	else if (p->source->given != NULL)
		reject_in_part(p, "partId", "or a blobId must be given");
	if (composer_has_room(p->x, content.n))
		domain = compose_content(p->x->to, content, part_id.p != NULL,
		                         bytes_starts_nocase(p->type, BYTES_LIT("message/")));
	buffer_fini(&memory);
	return domain;
}

enum content_domain compose_part(struct composer *x, const struct part_source *part, struct header_draft *h,
                                 unsigned depth)
{
	struct part_draft p = { .x = x, .source = part, .header = h };

	if (++x->part_count > COMPOSE_MAX_PARTS)
		x->too_large = arena_printf(&x->arena, "a new message may have at most %d parts", COMPOSE_MAX_PARTS);
	if (depth > COMPOSE_MAX_DEPTH)
		x->too_large = arena_printf(&x->arena, "parts may be nested at most %d deep", COMPOSE_MAX_DEPTH);
	if (!composer_has_room(x, 0))
		return CONTENT_7BIT;
	if (part->given != NULL && !json_is_object(part->given)) {
		composer_reject(x, "", arena_str(&x->arena, bytes_make(part->path, strlen(part->path) - 1)),
		                "must be an EmailBodyPart");
		return CONTENT_7BIT;
	}
	read_part_properties(&p);
	choose_part_content(&p);
	choose_part_type(&p);
	add_content_type(&p);
	add_content_disposition(&p);
	add_content_language(&p);
	add_content_word(&p, "Content-ID", "cid", true);
	add_content_word(&p, "Content-Location", "location", false);
	composer_add_listed_fields(x, h, part->given, part->path);
	add_value_fields(&p);
	if (x->to->n - h->start > COMPOSE_MAX_HEADER)
		x->too_large = arena_printf(&x->arena, "a header may have at most %u bytes", COMPOSE_MAX_HEADER);
	return p.boundary != NULL ? write_multipart_body(&p, depth) : write_leaf_body(&p);
}
