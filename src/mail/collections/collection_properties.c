/* collection_properties.c - Cyrus stores the text of a property as an annotation. A value that is more than text, or is
 * empty, is stored here as an XML document with the root PROPERTY_ROOT. */
#include <string.h>

#include "arena_grow.h"
#include "collection_private.h"
#include "utf8.h"

#define PROPERTY_ENTRIES "/vendor/cmu/cyrus-httpd/<"
#define PROPERTY_ROOT "roost-xml"

static const char *property_prefix(struct bytes user)
{
	return user.n > 0 ? "/private" PROPERTY_ENTRIES : "/shared" PROPERTY_ENTRIES;
}

static struct bytes property_entry(struct bytes user, const char *ns, const char *name, struct arena *a)
{
	return bytes_of(arena_printf(a, "%s%s>%s", property_prefix(user), ns, name));
}

static bool is_stored_as_xml(struct bytes value)
{
	return bytes_starts(value, BYTES_LIT("<" PROPERTY_ROOT ">"));
}

/* NULL if VALUE is text. */
static const struct xml_node *parse_stored_value(struct bytes value, struct arena *a)
{
	struct fault why;

	return is_stored_as_xml(value) ? xml_parse(value, a, &why) : NULL;
}

static struct bytes stored_value_of(struct bytes content, struct arena *a)
{
	struct buffer text = { 0 };
	const struct xml_node *root;
	struct fault why;

	dav_begin_document(&text, "D:prop");
	buffer_add(&text, content);
	dav_end_tag(&text, "D:prop");
	root = xml_parse(arena_adopt(a, &text), a, &why);
	if (root != NULL && root->first == NULL && root->text.n > 0 && !is_stored_as_xml(root->text))
		return root->text;
	buffer_add_str(&text, "<" PROPERTY_ROOT ">");
	if (root != NULL)
		xml_add_content(&text, root);
	else
		xml_add_text(&text, content);
	dav_end_tag(&text, PROPERTY_ROOT);
	return arena_adopt(a, &text);
}

static struct bytes content_of_stored_value(struct bytes value, struct arena *a)
{
	const struct xml_node *root = parse_stored_value(value, a);
	struct buffer content = { 0 };

	if (root != NULL)
		xml_add_content(&content, root);
	else
		xml_add_text(&content, value);
	return arena_adopt(a, &content);
}

struct attribute_change collection_property_change(struct bytes user, const char *ns, const char *name,
                                                   const struct bytes *content, struct arena *a)
{
	return (struct attribute_change){ .user = user,
		                          .name = property_entry(user, ns, name, a),
		                          .value = content != NULL ? stored_value_of(*content, a) : BYTES_NONE,
		                          .is_set = content != NULL };
}

/* An annotation from Cyrus can have any name. */
static bool can_be_element_name(struct bytes name)
{
	for (size_t i = 0; i < name.n; i++) {
		const uint8_t c = name.p[i];

		if (!ascii_is_alpha(c) && c != '_' && c < 0x80 &&
		    (i == 0 || (!ascii_is_digit(c) && c != '-' && c != '.')))
			return false;
	}
	return name.n > 0 && utf8_is_printable(name);
}

struct property_list {
	struct dav_stored_property *at;
	size_t count, cap;
	struct map keys; /* of those that it has */
};

static void add_properties_of_user(struct store_view *v, mailbox_id_t mailbox, struct bytes user,
                                   struct property_list *list, struct arena *a)
{
	const struct bytes prefix = bytes_of(property_prefix(user));
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(v, mailbox, 0, user, &it);
	while (view_attributes_next(&it, &of)) {
		const struct bytes key = bytes_from(of.name, prefix.n);
		const size_t end = bytes_rfind(key, '>');

		if (!bytes_starts(of.name, prefix) || of.value.n == 0 ||
		    !can_be_element_name(bytes_from(key, end + 1)) || map_put(&list->keys, key, list) != NULL)
			continue;
		list->at = arena_grow(a, list->at, list->count, &list->cap, sizeof(*list->at));
		list->at[list->count++] = (struct dav_stored_property){ arena_str(a, bytes_sub(key, 0, end)),
			                                                arena_str(a, bytes_from(key, end + 1)),
			                                                content_of_stored_value(of.value, a) };
	}
	view_attributes_end(&it);
}

bool collection_properties(struct mail_task *t, const struct collection *c, struct dav_stored_property **list_r,
                           size_t *count_r, struct mail_error *e)
{
	struct property_list list = { 0 };
	struct mailbox m;
	struct store_view *v;

	if (c->colleagues != NULL) {
		*list_r = colleague_book_properties(c->colleagues, &t->arena);
		*count_r = COLLEAGUE_BOOK_PROPERTIES;
		return true;
	}
	v = collection_view(t, c, &m, e);
	if (v == NULL)
		return false;
	if (!c->is_own)
		add_properties_of_user(v, m.id, t->user.names.user, &list, &t->arena);
	add_properties_of_user(v, m.id, BYTES_NONE, &list, &t->arena);
	map_fini(&list.keys);
	*list_r = list.at;
	*count_r = list.count;
	return collection_close_view(&v, e);
}

bool collection_attribute(struct mail_task *t, const struct collection *c, struct bytes user, struct bytes name,
                          struct bytes *value_r, struct mail_error *e)
{
	struct mailbox m;
	struct store_view *v;

	*value_r = BYTES_NONE;
	if (c->colleagues != NULL)
		return true;
	v = collection_view(t, c, &m, e);
	if (v == NULL)
		return false;
	if (name.n <= ATTRIBUTE_NAME_MAX && user.n + name.n <= ATTRIBUTE_USER_AND_NAME_MAX)
		*value_r = arena_copy(&t->arena, collection_value(v, m.id, 0, arena_str(&t->arena, user), name));
	return collection_close_view(&v, e);
}

static struct bytes property_of_colleagues(const struct collection *c, const char *ns, const char *name,
                                           struct arena *a)
{
	const struct dav_stored_property *list = colleague_book_properties(c->colleagues, a);

	for (size_t i = 0; i < COLLEAGUE_BOOK_PROPERTIES; i++) {
		if (strcmp(list[i].ns, ns) == 0 && strcmp(list[i].name, name) == 0)
			return list[i].content;
	}
	return BYTES_NONE;
}

struct bytes collection_property(struct mail_task *t, const struct collection *c, const char *ns, const char *name)
{
	const struct bytes user = t->user.names.user;
	struct bytes value = BYTES_NONE;
	const struct xml_node *root;
	struct mail_error e;

	if (c->colleagues != NULL)
		return property_of_colleagues(c, ns, name, &t->arena);
	if (!c->is_own)
		(void)collection_attribute(t, c, user, property_entry(user, ns, name, &t->arena), &value, &e);
	if (value.n == 0)
		(void)collection_attribute(t, c, BYTES_NONE, property_entry(BYTES_NONE, ns, name, &t->arena), &value,
		                           &e);
	root = parse_stored_value(value, &t->arena);
	return root != NULL ? root->text : value;
}

/* The end of the next ctag. It depends on all earlier changes, so that none returns. */
static struct bytes next_stamp(const struct collection *c, struct attribute_changes changes, struct arena *a)
{
	uint64_t hash = entry_hash(c->ctag);

	for (size_t i = 0; i < changes.count; i++) {
		const uint64_t parts[] = { hash, entry_hash(changes.at[i].user), entry_hash(changes.at[i].name),
			                   entry_hash(changes.at[i].value) };

		hash = entry_hash(bytes_make(parts, sizeof(parts)));
	}
	return bytes_of(arena_printf(a, "%016llx", (unsigned long long)hash));
}

bool collection_set_attributes(struct mail_task *t, const struct collection *c, struct attribute_changes changes,
                               const struct operation_id *operation, struct mail_error *e)
{
	struct attribute_change *all = arena_array(&t->arena, changes.count + 1, sizeof(*all));
	struct intent in;

	if (changes.count == 0)
		return true;
	all[0] = collection_own_attribute(COLLECTION_STAMP, next_stamp(c, changes, &t->arena));
	memcpy(all + 1, changes.at, changes.count * sizeof(*all));
	if (changes.most == 0)
		changes.most = (size_t)config_number(t->user.server->cfg, LIMIT_METADATA_ENTRIES);
	in = collection_attribute_intent(c->mailbox.id,
	                                 (struct attribute_changes){ all, changes.count + 1, changes.most });
	return collection_submit(t, &in, operation, e);
}

bool collection_mark(struct mail_task *t, const struct collection *c, const char *name, uint64_t *value_r,
                     struct mail_error *e)
{
	struct bytes text;

	if (!collection_attribute(t, c, BYTES_LIT(COLLECTION_USER), bytes_of(name), &text, e))
		return false;
	if (!bytes_to_u64(text, UINT64_MAX, value_r))
		*value_r = 0;
	return true;
}

bool collection_set_mark(struct mail_task *t, const struct collection *c, const char *name, uint64_t value,
                         struct mail_error *e)
{
	const char *text = value != 0 ? arena_printf(&t->arena, "%llu", (unsigned long long)value) : "";
	struct attribute_change change = collection_own_attribute(name, bytes_of(text));
	const struct intent in = collection_attribute_intent(c->mailbox.id,
	                                                     (struct attribute_changes){ .at = &change, .count = 1 });

	change.is_set = value != 0;
	return collection_submit(t, &in, NULL, e);
}
