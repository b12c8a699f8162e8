/* contact_get.c - reads cards as ContactCard objects, and ContactCard/get. */
#include "contacts_private.h"
#include "jmap_json.h"
#include "json.h"
#include "reading_private.h"
#include "words.h"

/* The index has these. */
#define INDEXED_PROPERTIES "id addressBookIds uid"

bool contact_read_text(struct call *c, const struct contact *x, struct buffer *to)
{
	struct resource *newer = NULL;
	struct mail_error e;
	bool ok = collection_read(&c->task, x->resource, to, &e);

	if (!ok && e.code == MAIL_EXPUNGED)
		ok = collection_resource(&c->task, x->book, x->resource->name, &newer, &e) &&
		     (newer == NULL || collection_read(&c->task, newer, to, &e));
	return ok || e.code == MAIL_EXPUNGED || e.code == MAIL_NO_MAILBOX || call_fail_with(c, &e);
}

static bool needs_card_text(const char *wanted)
{
	struct bytes rest = bytes_of(wanted), name;

	while (words_next(&rest, &name)) {
		if (!bytes_has_word(BYTES_LIT(INDEXED_PROPERTIES), name))
			return true;
	}
	return wanted == NULL;
}

/* A card that cannot be parsed, which only an import can have stored, appears as an empty one. */
static json_t *read_contact_card(struct call *c, const struct contact *x, const char *wanted)
{
	struct buffer text = { 0 };
	struct arena a = { 0 };
	json_t *object = NULL;
	struct fault why;

	if (contact_read_text(c, x, &text) && (text.n > 0 || x->resource->size == 0)) {
		const struct vcomponent *card = vobject_parse(buffer_bytes(&text), &a, &why);

		object = jscontact_read(card != NULL ? card : jscontact_new_vcard(&a), wanted);
		contact_media_to_blobs(object, x->id);
		if (json_object_get(object, "updated") == NULL && x->book->colleagues == NULL)
			(void)json_object_set_new(object, "updated", jmap_date(x->resource->message.internaldate, 0));
	}
	buffer_fini(&text);
	arena_fini(&a);
	return object;
}

json_t *contact_object(struct call *c, const struct contact *x, const char *wanted)
{
	json_t *object = needs_card_text(wanted) ? read_contact_card(c, x, wanted) : json_object(), *books;

	if (object == NULL)
		return NULL;
	books = json_object();
	jmap_set_member(books, x->book->id, json_true());
	(void)json_object_set_new(object, "id", json_string(x->id));
	(void)json_object_set_new(object, "addressBookIds", books);
	(void)json_object_set_new(object, "uid", jmap_string(x->uid));
	return object;
}

/* A /set keeps the objects that it has read, so they are counted. */
json_t *contact_find(struct call *c, struct bytes id)
{
	const struct contact *x = contacts_card(c, id);
	json_t *object = x != NULL ? contact_object(c, x, NULL) : NULL;
	struct buffer text = { 0 };

	if (object == NULL)
		return NULL;
	jmap_json_write(&text, object);
	c->contacts->held_bytes += text.n;
	buffer_fini(&text);
	if (reading_may_continue(c, 0, c->contacts->held_bytes))
		return object;
	json_decref(object);
	return NULL;
}

/* ---- /get ---- */

struct contact_listing {
	struct call *call;
	json_t *properties; /* as keys; NULL: all */
	const char *wanted;
	struct buffer text;
	uint64_t work;
};

/* A vendor's properties have a colon. */
static bool read_wanted_contact_properties(struct contact_listing *g, const struct jmap_type *type, const json_t *list)
{
	struct call *c = g->call;

	g->properties = call_keep(c, json_pack("{s:b}", "id", true));
	g->wanted = "id";
	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct bytes name = jmap_bytes(json_array_get(list, i));
		const bool is_known = type_property(c, type, name) != NULL && bytes_find(name, '/') == name.n;
		const struct bytes word = is_known ? name : BYTES_LIT(":");

		if (!is_known && bytes_find(name, ':') == name.n)
			return call_fail(c, "invalidArguments", "ContactCard has no property \"%.*s\"",
			                 TYPE_QUOTED(name));
		jmap_set_member(g->properties, name, json_true());
		if (!bytes_has_word(bytes_of(g->wanted), word))
			g->wanted = arena_printf(&c->task.arena, "%s %.*s", g->wanted, BYTES_FMT(word));
	}
	return true;
}

/* False: it is gone, or the call has failed. */
static bool write_contact(struct contact_listing *g, const struct contact *x)
{
	json_t *object = x != NULL ? contact_object(g->call, x, g->wanted) : NULL, *value;
	const char *name;
	void *next;

	if (object == NULL)
		return false;
	json_object_foreach_safe (object, next, name, value) {
		if (g->properties != NULL && json_object_get(g->properties, name) == NULL)
			(void)json_object_del(object, name);
	}
	json_sep(&g->text);
	jmap_json_write(&g->text, object);
	json_decref(object);
	g->work += needs_card_text(g->wanted) ? x->resource->size : 0;
	return reading_may_continue(g->call, g->work, g->text.n);
}

static bool write_all_contacts(struct contact_listing *g)
{
	const struct contacts *all = contacts_with_cards(g->call);

	if (all != NULL && all->card_count > JMAP_MAX_GET)
		return call_fail(g->call, "requestTooLarge",
		                 "The account has more than %d cards: use ContactCard/query.", JMAP_MAX_GET);
	for (size_t i = 0; !call_has_failed(g->call) && i < all->card_count; i++)
		(void)write_contact(g, &all->cards[i]);
	return !call_has_failed(g->call);
}

bool contact_get(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	json_t *ids = NULL, *properties = NULL, *missing = call_keep(c, json_array());
	struct contact_listing g = { .call = c };
	bool ok;

	if (!call_allow_arguments(c, "ids properties") || !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) ||
	    !call_argument(c, "properties", JSON_ARRAY, &properties) ||
	    (properties != NULL && !read_wanted_contact_properties(&g, type, properties)) || !jmap_track(c, type))
		return false;
	jmap_list_begin(c, &g.text, type->name);
	jmap_close_ledger(c);
	ok = ids != NULL || write_all_contacts(&g);
	for (size_t i = 0; ok && i < json_array_size(ids); i++) {
		if (!write_contact(&g, contacts_card(c, jmap_bytes(json_array_get(ids, i)))))
			(void)json_array_append(missing, json_array_get(ids, i));
		ok = !call_has_failed(c);
	}
	return jmap_list_respond(c, &g.text, missing);
}
