/* compose.c - the header of the message, and the tree of parts for textBody, htmlBody and attachments:
 *
 *	mixed(alternative(text, related(html, inline attachments)), other attachments)
 *
 * A multipart with a single child is left out. A body of several parts, as Email/get returns it, is a further mixed. */
#include <string.h>
#include <sys/param.h>

#include "compose_private.h"
#include "mime.h"
#include "mime_encode.h"

#define MAX_NAMED_PROBLEMS 50
#define MAX_VALUE_FIELD_BYTES 1024 /* of JSON; each part that uses the body value reads it again */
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

static const char *field_key(struct composer *x, struct bytes name)
{
	char *lower = arena_str(&x->arena, name);

	bytes_lower((uint8_t *)lower, name);
	return lower;
}

bool composer_claim_field(struct composer *x, struct header_draft *h, struct bytes name, const char *path,
                          const char *property)
{
	const char *lower = field_key(x, name);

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

/* A null counts too: a client that clears "bcc" must not get the field back from "headers". */
static void note_named_fields(struct composer *x, json_t *owner, json_t *names)
{
	struct email_field field;
	const char *key;
	json_t *value;

	json_object_foreach (owner, key, value) {
		const struct bytes property = bytes_of(key);

		if (bytes_starts(property, BYTES_LIT("header:")) ? email_field_parse(property, &field) == NULL
		                                                 : email_field_of_shorthand(property, &field))
			json_object_set_new(names, field_key(x, field.name), json_true());
	}
}

/* The fields that describe the content of an Email belong to its old body, and a transfer encoding is chosen again.
 * An outermost part lists the whole header of its old email, whose recipients must not become those of the new one. */
static bool is_listed_field_used(struct bytes name, bool is_of_part)
{
	return bytes_starts_nocase(name, BYTES_LIT("Content-")) == is_of_part &&
	       !bytes_equal_nocase_str(name, "Content-Transfer-Encoding");
}

void composer_add_listed_fields(struct composer *x, struct header_draft *h, json_t *owner, const char *path)
{
	const json_t *list = json_get_value(owner, "headers");
	const char *problem = json_is_array(list) ? NULL : "must be a list";
	json_t *named;

	if (list == NULL)
		return;
	named = json_copy(h->names);
	note_named_fields(x, owner, named);
	if (h->start == 0)
		note_named_fields(x, x->in->email, named);
	for (size_t i = 0; problem == NULL && i < json_array_size(list); i++) {
		const struct email_field field = { .name = json_get_bytes(json_array_get(list, i), "name") };
		const json_t *value = json_object_get(json_array_get(list, i), "value");

		if (!email_is_field_name(field.name) || !json_is_string(value)) {
			problem = "must have the names and values of header fields";
		} else if (is_listed_field_used(field.name, owner != x->in->email) &&
		           json_object_get(named, field_key(x, field.name)) == NULL) {
			problem = compose_field(x->to, &field, value);
			json_object_set_new(h->names, field_key(x, field.name), json_true());
		}
	}
	if (problem != NULL)
		composer_reject(x, path, "headers", problem);
	json_decref(named);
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

/* The properties that the server sets are ignored. */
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
		else if (!json_is_null(value) && (bytes_equal_nocase_str(field.name, "Content-Type") ||
		                                  bytes_equal_nocase_str(field.name, "Content-Transfer-Encoding")))
			composer_reject(x, "", name, "can be given only for a body part");
		else
			composer_add_field(x, h, &field, "", name, value);
	} else if (!bytes_has_word(BYTES_LIT("mailboxIds keywords receivedAt bodyStructure bodyValues textBody "
	                                     "htmlBody attachments headers id blobId threadId size "
	                                     "hasAttachment preview"),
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
		mime_encode_date(&fields, x->in->now, 0);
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
		if (strcmp(name, "isTruncated") == 0) {
			if (!json_is_false(value) && !json_is_null(value))
				composer_reject(x, path, name, "must be false");
		} else if (!bytes_has_word(BYTES_LIT("value isEncodingProblem"), bytes_of(name)) &&
		           (!bytes_starts(bytes_of(name), BYTES_LIT("header:")) ||
		            json_object_size(given) > MAX_VALUE_MEMBERS)) {
			composer_reject(x, path, name, "is not a property of an EmailBodyValue");
		} else if (strcmp(name, "value") != 0 &&
		           json_dumpb(value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY) > MAX_VALUE_FIELD_BYTES) {
			composer_reject(x, path, name, "is too long for a body value, but can be given for a part");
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

/* One more than the limit is enough to exceed it. */
static size_t count_listed_parts(struct composer *x, const char *property)
{
	const json_t *list = json_get_value(x->in->email, property);

	if (list != NULL && !json_is_array(list))
		composer_reject(x, "", property, "must be a list");
	return json_array_size(list) <= COMPOSE_MAX_PARTS ? json_array_size(list) : COMPOSE_MAX_PARTS + 1;
}

/* Adopt the parts from FIRST up to END of textBody or htmlBody. */
static void adopt_body(struct composer *x, struct part_source *parent, bool is_html, size_t first, size_t end)
{
	const char *property = is_html ? "htmlBody" : "textBody";
	struct part_source sequence = new_multipart(x, "multipart/mixed", end - first);

	for (size_t i = first; i < end; i++)
		sequence.children[sequence.child_count++] = (struct part_source){
			.given = json_array_get(json_get_value(x->in->email, property), i),
			.path = arena_printf(&x->arena, "%s/%zu/", property, i),
			.type = is_html ? "text/html" : "text/plain",
		};
	adopt_multipart(parent, &sequence);
}

/* Email/get returns the parts before and after the alternatives in both bodies. */
struct body_layout {
	size_t text, html; /* the numbers of their parts */
	size_t before, after;
};

static bool is_shared_part(const struct composer *x, size_t in_text, size_t in_html)
{
	const json_t *part = json_array_get(json_get_value(x->in->email, "textBody"), in_text);

	return json_get_value(part, "type") != NULL &&
	       json_equal(part, json_array_get(json_get_value(x->in->email, "htmlBody"), in_html));
}

static struct body_layout find_body_layout(struct composer *x)
{
	struct body_layout b = { .text = count_listed_parts(x, "textBody") };

	b.html = count_listed_parts(x, "htmlBody");
	while (b.before < MIN(b.text, b.html) && is_shared_part(x, b.before, b.before))
		b.before++;
	if (b.before == b.text && b.before == b.html) /* one body, which may have inline attachments */
		return (struct body_layout){ .html = b.html };
	while (b.before + b.after < MIN(b.text, b.html) &&
	       is_shared_part(x, b.text - b.after - 1, b.html - b.after - 1))
		b.after++;
	return b;
}

static bool has_html_part(const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct bytes type = json_get_bytes(json_array_get(list, i), "type");

		if (type.n == 0 || bytes_starts_nocase(type, BYTES_LIT("text/html")))
			return true;
	}
	return false;
}

/* Email/get also lists the images of one alternative as attachments. To limit the work, only one part is compared in
 * full. */
static bool is_in_body(const json_t *list, const json_t *part)
{
	const json_t *blob = json_get_value(part, "blobId");

	for (size_t i = 0; json_is_string(blob) && i < json_array_size(list) && i < COMPOSE_MAX_PARTS; i++) {
		if (json_equal(json_object_get(json_array_get(list, i), "blobId"), blob))
			return json_equal(part, json_array_get(list, i));
	}
	return false;
}

static bool is_inline_attachment(const json_t *given)
{
	return json_is_string(json_object_get(given, "cid")) &&
	       !bytes_equal_nocase_str(json_get_bytes(given, "disposition"), "attachment");
}

/* Adopt the first COUNT attachments that belong to the HTML body, or those that do not. */
static void adopt_attachments(struct composer *x, struct part_source *parent, size_t count, bool is_related)
{
	const json_t *text = json_get_value(x->in->email, "textBody"), *html = json_get_value(x->in->email, "htmlBody");
	const bool has_html = has_html_part(html);

	for (size_t i = 0; i < count; i++) {
		json_t *given = json_array_get(json_get_value(x->in->email, "attachments"), i);

		if ((has_html && is_inline_attachment(given)) == is_related && !is_in_body(text, given) &&
		    !is_in_body(html, given))
			parent->children[parent->child_count++] = (struct part_source){
				.given = given,
				.path = arena_printf(&x->arena, "attachments/%zu/", i),
				.disposition = is_related ? "inline" : "attachment",
			};
	}
}

static struct part_source arrange_parts(struct composer *x)
{
	const struct body_layout b = find_body_layout(x);
	const size_t count = count_listed_parts(x, "attachments");
	struct part_source related = new_multipart(x, "multipart/related", count + 1);
	struct part_source alternative = new_multipart(x, "multipart/alternative", 2);
	struct part_source mixed = new_multipart(x, "multipart/mixed", count + 3);

	adopt_body(x, &mixed, false, 0, b.before);
	adopt_body(x, &alternative, false, b.before, b.text - b.after);
	adopt_body(x, &related, true, b.before, b.html - b.after);
	adopt_attachments(x, related.child_count > 0 ? &related : &mixed, count, true);
	adopt_multipart(&alternative, &related);
	adopt_multipart(&mixed, &alternative);
	adopt_body(x, &mixed, false, b.text - b.after, b.text);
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
	composer_add_listed_fields(&x, &header, in->email, "");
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
