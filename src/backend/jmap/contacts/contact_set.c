/* contact_set.c - ContactCard/set. Each object is one change, and the call holds the lock of the account's tree.
 *
 * For ContactCard/copy the call has the vCard of the original as its data, and the one new object has the changes. */
#include <string.h>

#include "colleague_book.h"
#include "contacts_private.h"
#include "dav_limits.h"
#include "jmap_json.h"
#include "utf8.h"
#include "vcard.h"

#define CONTACTS_MAX_STORED_BYTES (64u << 20) /* by one call */

struct contact_change {
	struct call *call;
	struct arena arena;
	struct buffer old_text, text;
	struct vcomponent *card;
	json_t *object; /* owned */
	char id[CONTACT_ID_LENGTH + 1];
	struct resource_put put;
};

static void end_contact_change(struct contact_change *x)
{
	json_decref(x->object);
	buffer_fini(&x->old_text);
	buffer_fini(&x->text);
	arena_fini(&x->arena);
}

static struct call_place place_of_contact(unsigned object)
{
	return (struct call_place){ object, 0 };
}

static bool check_book_is_writable(struct call *c, const struct collection *book)
{
	if (book->colleagues != NULL)
		return jmap_refuse(c, "forbidden", COLLEAGUE_BOOK_REFUSAL);
	return (~book->rights & CONTACTS_WRITE) == 0 ||
	       jmap_refuse(c, "forbidden", "you may not change the cards of this address book");
}

/* The one book in the addressBookIds of OBJECT, in which a creation id is replaced. */
static const struct collection *book_of_contact(struct call *c, json_t *object)
{
	json_t *ids = json_object_get(object, "addressBookIds");
	void *first = json_object_iter(ids);
	const struct collection *book = first != NULL ? contacts_book(c, jmap_iter_key(first)) : NULL;

	if (book == NULL || json_object_size(ids) > 1 || !json_is_true(json_object_iter_value(first))) {
		(void)jmap_refuse_property(c, "addressBookIds", "a card must be in exactly one existing address book");
		return NULL;
	}
	ids = json_object();
	jmap_set_member(ids, book->id, json_true());
	(void)json_object_set_new(object, "addressBookIds", ids);
	return check_book_is_writable(c, book) ? book : NULL;
}

/* A new shallow copy of OBJECT without its null and empty properties. */
static json_t *without_empty_properties(json_t *object)
{
	json_t *copy = json_object();

	for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it)) {
		json_t *value = json_object_iter_value(it);

		if (!json_is_null(value) && (!json_is_object(value) || json_object_size(value) > 0))
			jmap_set_member(copy, jmap_iter_key(it), json_incref(value));
	}
	return copy;
}

static void set_missing_date(struct call *c, json_t *object, const char *name)
{
	if (json_object_get(object, name) == NULL)
		(void)json_object_set_new(object, name, jmap_date(c->head.time, 0));
}

static bool check_contact_is_small(struct call *c, const struct vcomponent *card)
{
	return jscontact_is_complete(card) ||
	       jmap_refuse(c, "tooLarge", "a card can have %d lines, parameters and values", JSCONTACT_MAX_ITEMS);
}

/* A small patch or a blob id can stand for a large card. */
static bool count_stored_contact(struct call *c, size_t size)
{
	const size_t total = c->contacts->stored_bytes + size;

	if (total > CONTACTS_MAX_STORED_BYTES || !call_try_charge(c, CALL_MEMORY_BLOB, total))
		return jmap_refuse(c, "rateLimit",
		                   "the cards of this call are too large together: send this one again");
	c->contacts->stored_bytes = total;
	return true;
}

/* Apply x->object to x->card, and store that as x->put describes. */
static bool store_contact(struct contact_change *x, unsigned object)
{
	struct call *c = x->call;
	json_t *stored = jscontact_read(x->card, "media");
	const bool has_media = contact_media_from_blobs(c, x->object, x->id, stored);
	const struct vcomponent *written;
	struct dav_refusal refusal;
	const char *invalid;

	json_decref(stored);
	if (!has_media)
		return false;
	(void)json_object_del(x->object, "id");
	(void)json_object_del(x->object, "addressBookIds");
	invalid = jscontact_write(x->card, x->object, &x->arena);
	if (invalid != NULL)
		return jmap_refuse_property(c, invalid, "\"%.*s\" is not valid JSContact",
		                            TYPE_QUOTED(bytes_of(invalid)));
	vobject_write(&x->text, x->card);
	if (x->text.n > DAV_MAX_RESOURCE_BYTES)
		return jmap_refuse(c, "tooLarge", "a card can have %u bytes", DAV_MAX_RESOURCE_BYTES);
	x->put.data = buffer_bytes(&x->text);
	written = vobject_parse(x->put.data, &x->arena, &refusal.why);
	if (written == NULL || !vcard_examine(written, &x->put.facts, &refusal))
		return jmap_refuse(c, written == NULL ? "tooLarge" : "invalidProperties", "%s", refusal.why.what);
	if (!check_contact_is_small(c, written) || !count_stored_contact(c, x->text.n))
		return false;
	x->put.operation = call_operation(c, place_of_contact(object));
	return collection_put(&c->task, &x->put, 1) || jmap_refuse_with(c, &x->put.error);
}

static bool parse_contact_to_change(struct contact_change *x, struct bytes text)
{
	struct fault why;

	x->card = vobject_parse(text, &x->arena, &why);
	if (x->card == NULL)
		return jmap_refuse(x->call, "forbidden", "the stored card is malformed: %s", why.what);
	return check_contact_is_small(x->call, x->card);
}

/* A name that no resource has. It is also the UID of a card that was given none. */
static const char *new_contact_name(struct call *c, unsigned object)
{
	uint8_t k[SESSION_ID_SIZE];
	struct buffer text = { 0 };

	call_place_key(c, place_of_contact(object), k);
	k[6] = (uint8_t)((k[6] & 0x0f) | 0x40); /* a UUID of version 4 */
	k[8] = (uint8_t)((k[8] & 0x3f) | 0x80);
	for (size_t i = 0; i < 16; i++)
		buffer_addf(&text, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", k[i]);
	return arena_adopt_str(&c->task.arena, &text);
}

static struct bytes new_resource_name(struct call *c, unsigned object)
{
	return bytes_of(arena_printf(&c->task.arena, "%s.vcf", new_contact_name(c, object)));
}

/* ---- create ---- */

static bool prepare_new_contact(struct contact_change *x, unsigned object, json_t *given)
{
	struct call *c = x->call;
	json_t *all;
	struct bytes uid;

	x->card = jscontact_new_vcard(&x->arena);
	if (c->data.n > 0 && !parse_contact_to_change(x, c->data))
		return false;
	all = jscontact_read(x->card, NULL);
	(void)json_object_update(all, given);
	x->object = without_empty_properties(all);
	json_decref(all);
	if (json_object_get(x->object, "uid") == NULL)
		(void)json_object_set_new(x->object, "uid", json_string(new_contact_name(c, object)));
	if (c->data.n == 0)
		set_missing_date(c, x->object, "created");
	set_missing_date(c, x->object, "updated");
	uid = json_get_bytes(x->object, "uid");
	if (uid.n == 0 || uid.n > DAV_MAX_UID_BYTES || !utf8_is_printable(uid))
		return jmap_refuse_property(c, "uid", "\"uid\" must be text of 1 to %d bytes", DAV_MAX_UID_BYTES);
	contact_id_of(uid, x->id);
	return true;
}

static bool check_contact_is_new(struct contact_change *x)
{
	struct call *c = x->call;

	if (contacts_card(c, bytes_of(x->id)) == NULL && json_object_get(c->contacts->created_ids, x->id) == NULL)
		return !call_has_failed(c);
	(void)jmap_refuse(c, "alreadyExists", "the account has a card with this uid");
	(void)json_object_set_new(c->refusal, "existingId", json_string(x->id));
	return false;
}

json_t *contact_create(struct call *c, unsigned object, json_t *given)
{
	struct contact_change x = { .call = c, .put.name = new_resource_name(c, object) };
	const bool was_done = call_was_done(c, place_of_contact(object));
	bool ok = prepare_new_contact(&x, object, given);

	if (ok && !was_done)
		ok = (x.put.collection = book_of_contact(c, given)) != NULL && check_contact_is_new(&x) &&
		     store_contact(&x, object);
	end_contact_change(&x);
	if (!ok)
		return NULL;
	if (c->contacts->created_ids == NULL)
		c->contacts->created_ids = call_keep(c, json_object());
	(void)json_object_set_new(c->contacts->created_ids, x.id, json_true());
	return json_string(x.id);
}

/* ---- update and destroy ---- */

static bool plan_contact_move(struct contact_change *x, unsigned object, const struct contact *old)
{
	struct call *c = x->call;
	struct resource *taken;
	struct mail_error e;

	if (old->is_duplicate)
		return jmap_refuse_property(c, "addressBookIds", "the card cannot move while another one has its uid");
	if (!collection_resource(&c->task, x->put.collection, x->put.name, &taken, &e))
		return jmap_refuse_with(c, &e);
	if (taken != NULL)
		x->put.name = new_resource_name(c, object);
	x->put.replaced_in = old->book;
	return true;
}

static bool replace_contact(struct contact_change *x, unsigned object, json_t *before, json_t *after)
{
	struct call *c = x->call;
	const struct contact *old = contacts_card(c, type_id_of(before));

	if (old == NULL || !check_book_is_writable(c, old->book) ||
	    (x->put.collection = book_of_contact(c, after)) == NULL)
		return false;
	x->object = without_empty_properties(after);
	if (json_equal(x->object, before))
		return true;
	if (json_equal(json_object_get(x->object, "updated"), json_object_get(before, "updated")))
		(void)json_object_del(x->object, "updated");
	set_missing_date(c, x->object, "updated");
	memcpy(x->id, old->id, sizeof(x->id));
	x->put.name = old->resource->name;
	x->put.replaced = old->resource;
	return (bytes_equal(x->put.collection->id, old->book->id) || plan_contact_move(x, object, old)) &&
	       contact_read_text(c, old, &x->old_text) && parse_contact_to_change(x, buffer_bytes(&x->old_text)) &&
	       store_contact(x, object);
}

bool contact_update(struct call *c, unsigned object, json_t *before, json_t *after)
{
	struct contact_change x = { .call = c };
	const bool ok = call_was_done(c, place_of_contact(object)) || replace_contact(&x, object, before, after);

	end_contact_change(&x);
	return ok;
}

bool contact_destroy(struct call *c, unsigned object, json_t *before)
{
	const struct operation_id operation = call_operation(c, place_of_contact(object));
	const struct contact *old = contacts_card(c, type_id_of(before));
	struct mail_error e;

	if (call_was_done(c, place_of_contact(object)))
		return true;
	return old != NULL && check_book_is_writable(c, old->book) &&
	       (collection_remove(&c->task, old->book, old->resource, BYTES_NONE, &operation, &e) ||
	        jmap_refuse_with(c, &e));
}
