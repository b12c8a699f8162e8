/* compose.c - the header of the message, and the tree of parts for textBody, htmlBody and attachments:
 *
 *	mixed(alternative(text, related(html, inline attachments)), other attachments)
 *
 * A multipart with a single child is left out. */
#include <string.h>

#include "compose_private.h"
#include "mime.h"

#define MAX_NAMED_PROBLEMS 50
#define MAX_MESSAGE_ID_DOMAIN 200

/* ---- for all parts ---- */

void composer_reject(struct composer *x, const char *path, const char *name, const char *reason)
{
	json_t *properties = json_object_get(x->invalid, "properties");
	const char *property;

	if (json_array_size(properties) >= MAX_NAMED_PROBLEMS)
		return;
	property = arena_printf(&x->arena, "%s%.200s", path, name);
	if (x->invalid == NULL) {
		x->invalid = jmap_error("invalidProperties", arena_printf(&x->arena, "%s %s", property, reason));
		properties = json_array();
		json_object_set_new(x->invalid, "properties", properties);
	}
	if (!jmap_list_has(properties, property))
		json_array_append_new(properties, jmap_string(bytes_of(property)));
}

bool composer_claim_field(struct composer *x, struct header_draft *h, struct bytes name, const char *path,
                          const char *property)
{
	char *lower = arena_str(&x->arena, name);

	bytes_lower((uint8_t *)lower, name);
	if (json_object_get(h->names, lower) == NULL)
		return json_object_set_new(h->names, lower, json_true()) == 0;
	composer_reject(x, path, property, "stands for a header field that is given twice");
	return false;
}

void composer_add_field(struct composer *x, struct header_draft *h, const struct email_field *field, const char *path,
                        const char *property, const json_t *value)
{
	const size_t start = x->to->n;
	const char *problem = compose_field(x->to, field, value);

	if (problem != NULL)
		composer_reject(x, path, property, problem);
	else if (x->to->n > start)
		(void)composer_claim_field(x, h, field->name, path, property);
}

bool composer_has_room(struct composer *x, size_t more)
{
	const size_t max = x->in->max_size;

	if (x->too_large == NULL && (x->to->n > max || more > max - x->to->n))
		x->too_large = arena_printf(&x->arena, "the message would have more than %zu bytes", max);
	return x->too_large == NULL;
}

void composer_insert(struct composer *x, size_t at, struct bytes text)
{
	struct buffer *to = x->to;

	if (text.n == 0)
		return;
	(void)buffer_reserve(to, text.n);
	memmove(to->p + at + text.n, to->p + at, to->n - at);
	memcpy(to->p + at, text.p, text.n);
	to->n += text.n;
}

/* ---- the header ---- */

static void add_email_property(struct composer *x, struct header_draft *h, const char *name, const json_t *value)
{
	const struct bytes property = bytes_of(name);
	struct email_field field;

	if (email_field_of_shorthand(property, &field)) {
		composer_add_field(x, h, &field, "", name, value);
	} else if (bytes_starts(property, BYTES_LIT("header:"))) {
		const char *problem = email_field_parse(property, &field);

		if (problem != NULL)
			composer_reject(x, "", name, arena_printf(&x->arena, "is invalid: %s", problem));
		else if (bytes_starts_nocase(field.name, BYTES_LIT("Content-")))
			composer_reject(x, "", name, "can be given only for a body part");
		else
			composer_add_field(x, h, &field, "", name, value);
	} else if (strcmp(name, "headers") == 0) {
		composer_reject(x, "", name, "cannot be set; give each header field as a property");
	} else if (bytes_has_word(BYTES_LIT("id blobId threadId size hasAttachment preview"), property)) {
		composer_reject(x, "", name, "is set by the server");
	} else if (!bytes_has_word(BYTES_LIT("mailboxIds keywords receivedAt bodyStructure bodyValues textBody "
	                                     "htmlBody attachments"),
	                           property)) {
		composer_reject(x, "", name, "is not a property of an Email");
	}
}

/* The author's domain, which does not depend on the server that runs the call. */
static struct bytes message_id_domain(struct composer *x, size_t header_size)
{
	size_t count;
	const struct email_address *from =
		email_addresses(mime_field(bytes_sub(buffer_bytes(x->to), 0, header_size), "From"), &x->arena, &count);
	const struct bytes domain = count > 0 ? bytes_from(from->email, bytes_rfind(from->email, '@') + 1) : BYTES_NONE;

	if (domain.n > MAX_MESSAGE_ID_DOMAIN || !bytes_is_ascii(domain) || !compose_is_word(domain, "()<>[]:;@\\,\"") ||
	    domain.p[0] == '.' || domain.p[domain.n - 1] == '.' || bytes_search(domain, BYTES_LIT("..")) < domain.n)
		return BYTES_LIT("roost.invalid");
	return domain;
}

/* The outermost part may have these fields, so they are inserted last. */
static void insert_missing_fields(struct composer *x, const struct header_draft *h, size_t at)
{
	struct buffer fields = { 0 };

	if (json_object_get(h->names, "message-id") == NULL) {
		const struct bytes domain = message_id_domain(x, at);

		buffer_addf(&fields, "Message-ID: <%s@%.*s>\r\n", x->unique, BYTES_FMT(domain));
	}
	if (json_object_get(h->names, "date") == NULL) {
		buffer_add_str(&fields, "Date: ");
		compose_date(&fields, x->in->now, 0);
		buffer_add_str(&fields, "\r\n");
	}
	if (json_object_get(h->names, "mime-version") == NULL)
		buffer_add_str(&fields, "MIME-Version: 1.0\r\n");
	composer_insert(x, at, buffer_bytes(&fields));
	buffer_fini(&fields);
}

/* ---- the body ---- */

static void check_body_value(struct composer *x, const char *id, json_t *given)
{
	const char *path = arena_printf(&x->arena, "bodyValues/%.200s/", id), *name;
	json_t *value;

	if (!json_is_string(json_object_get(given, "value")))
		composer_reject(x, path, "value", "must be a string");
	json_object_foreach (given, name, value) {
		if (bytes_has_word(BYTES_LIT("isEncodingProblem isTruncated"), bytes_of(name))) {
			if (!json_is_false(value))
				composer_reject(x, path, name, "must be false");
		} else if (strcmp(name, "value") != 0) {
			composer_reject(x, path, name, "is not a property of an EmailBodyValue");
		}
	}
}

static void check_body_values(struct composer *x)
{
	json_t *values = json_get_value(x->in->email, "bodyValues"), *value;
	const char *id;

	if (values != NULL && !json_is_object(values))
		composer_reject(x, "", "bodyValues", "must be an object");
	json_object_foreach (values, id, value)
		check_body_value(x, id, value);
}

static struct part_source new_multipart(struct composer *x, const char *type, size_t max_children)
{
	return (struct part_source){ .path = "",
		                     .type = type,
		                     .children = arena_array(&x->arena, max_children, sizeof(struct part_source)) };
}

static void adopt_multipart(struct part_source *parent, const struct part_source *multipart)
{
	if (multipart->child_count > 0)
		parent->children[parent->child_count++] = multipart->child_count > 1 ? *multipart
		                                                                     : multipart->children[0];
}

static void adopt_body(struct composer *x, struct part_source *parent, const char *property, const char *type)
{
	const json_t *list = json_get_value(x->in->email, property);

	if (json_array_size(list) == 1)
		parent->children[parent->child_count++] = (struct part_source){
			.given = json_array_get(list, 0),
			.path = arena_printf(&x->arena, "%s/0/", property),
			.type = type,
			.has_fixed_type = true,
		};
	else if (list != NULL)
		composer_reject(x, "", property, "must be a list of exactly one part");
}

static bool is_inline_attachment(const json_t *given)
{
	return json_is_string(json_object_get(given, "cid")) &&
	       !bytes_equal_nocase_str(json_get_bytes(given, "disposition"), "attachment");
}

/* Adopt the first COUNT attachments that belong to the HTML body, or those that do not. */
static void adopt_attachments(struct composer *x, struct part_source *parent, size_t count, bool is_related)
{
	const bool has_html = json_get_value(x->in->email, "htmlBody") != NULL;

	for (size_t i = 0; i < count; i++) {
		json_t *given = json_array_get(json_get_value(x->in->email, "attachments"), i);

		if ((has_html && is_inline_attachment(given)) == is_related)
			parent->children[parent->child_count++] = (struct part_source){
				.given = given,
				.path = arena_printf(&x->arena, "attachments/%zu/", i),
				.disposition = is_related ? "inline" : "attachment",
			};
	}
}

static struct part_source arrange_parts(struct composer *x)
{
	const json_t *attachments = json_get_value(x->in->email, "attachments");
	/* One more than the limit is enough to exceed it. */
	const size_t count = json_array_size(attachments) <= COMPOSE_MAX_PARTS ? json_array_size(attachments)
	                                                                       : COMPOSE_MAX_PARTS + 1;
	struct part_source related = new_multipart(x, "multipart/related", count + 1);
	struct part_source alternative = new_multipart(x, "multipart/alternative", 2);
	struct part_source mixed = new_multipart(x, "multipart/mixed", count + 1);

	if (attachments != NULL && !json_is_array(attachments))
		composer_reject(x, "", "attachments", "must be a list");
	adopt_body(x, &alternative, "textBody", "text/plain");
	adopt_body(x, &related, "htmlBody", "text/html");
	adopt_attachments(x, &related, count, true);
	adopt_multipart(&alternative, &related);
	adopt_multipart(&mixed, &alternative);
	adopt_attachments(x, &mixed, count, false);
	if (mixed.child_count == 0)
		return (struct part_source){ .path = "" };
	return mixed.child_count == 1 && alternative.child_count > 0 ? mixed.children[0] : mixed;
}

static struct part_source outermost_part(struct composer *x)
{
	static const char *const lists[] = { "textBody", "htmlBody", "attachments" };
	json_t *structure = json_get_value(x->in->email, "bodyStructure");

	if (structure == NULL)
		return arrange_parts(x);
	for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
		if (json_get_value(x->in->email, lists[i]) != NULL)
			composer_reject(x, "", lists[i], "cannot be given with a bodyStructure");
	}
	return (struct part_source){ .given = structure, .path = "bodyStructure/" };
}

/* ---- the result ---- */

static json_t *error_of_composer(const struct composer *x)
{
	json_t *error, *ids, *value;
	const char *id;

	if (x->too_large != NULL)
		return jmap_error("tooLarge", x->too_large);
	if (json_object_size(x->missing) == 0)
		return json_incref(x->invalid);
	error = jmap_error("blobNotFound", "a body part names a blob that does not exist");
	ids = json_array();
	json_object_foreach (x->missing, id, value)
		json_array_append_new(ids, json_string(id));
	json_object_set_new(error, "notFound", ids);
	return error;
}

json_t *compose_email(const struct compose_input *in, struct buffer *to)
{
	struct composer x = { .in = in, .to = to, .unique = "", .missing = json_object() };
	struct header_draft header = { .names = json_object() };
	struct part_source root = outermost_part(&x);
	json_t *value, *error;
	const char *name;
	size_t own_fields;

	for (size_t i = 0; i < in->unique.n; i++)
		x.unique = arena_printf(&x.arena, "%s%02x", x.unique, in->unique.p[i]);
	json_object_foreach (in->email, name, value)
		add_email_property(&x, &header, name, value);
	own_fields = to->n;
	check_body_values(&x);
	(void)compose_part(&x, &root, &header, 0);
	insert_missing_fields(&x, &header, own_fields);
	(void)composer_has_room(&x, 0);
	error = error_of_composer(&x);
	json_decref(header.names);
	json_decref(x.missing);
	json_decref(x.invalid);
	arena_fini(&x.arena);
	return error;
}
