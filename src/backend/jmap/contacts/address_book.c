/* address_book.c - the type AddressBook. Its name and its description are the properties that CardDAV shows. A guest's
 * own name, description, sortOrder and isSubscribed are stored for them alone. */
#include "address_books.h"
#include "colleague_book.h"
#include "contacts_private.h"
#include "folder_tree.h"
#include "mailbox_tree.h"
#include "share_with.h"
#include "utf8.h"

#define BOOK_MAX_NAME 255
#define BOOK_MAX_DESCRIPTION 4096

enum book_action { BOOK_STORE, BOOK_SHARE };

const struct share_right address_book_share_rights[] = {
	{ "mayRead", ACL_LOOKUP | ACL_READ, COLLECTION_READ },
	{ "mayWrite", CONTACTS_WRITE, COLLECTION_WRITE & ~COLLECTION_READ },
	{ "mayShare", ACL_ADMIN, 0 },
	{ "mayDelete", ACL_DELETE_MAILBOX, 0 },
	{ NULL, 0, 0 },
};

static struct share_scope scope_of_book(struct call *c, acl_rights_t own_rights)
{
	struct names *owner = arena_alloc(&c->task.arena, sizeof(*owner));

	*owner = mail_names(c->task.user.server, BYTES_NONE, false);
	owner->user = mailbox_owner_in(&c->task.arena, c->root);
	return (struct share_scope){ address_book_share_rights, "address book", owner, own_rights, &c->task.arena };
}

/* ---- listing ---- */

/* 0: there is none, or the call has failed. */
static mailbox_id_t find_default_book(struct call *c)
{
	struct store_view *v = call_view(c);
	struct mailbox m;
	const mailbox_id_t id = v != NULL && address_book_default(v, c->root, &m) ? m.id : 0;

	store_view_close(&v);
	return id;
}

static bool is_default_book(const struct collection *book, mailbox_id_t default_book)
{
	return book->colleagues == NULL && book->mailbox.id == default_book;
}

static struct bytes own_book_entry(struct call *c, const struct collection *book, const char *name)
{
	struct bytes value;
	struct mail_error e;

	if (!collection_attribute(&c->task, book, c->task.user.names.user, bytes_of(name), &value, &e) &&
	    e.code != MAIL_NO_MAILBOX)
		(void)call_fail_with(c, &e);
	return value;
}

/* CardDAV allows longer names than RFC 9610 does. */
static json_t *short_book_name(struct bytes name)
{
	size_t n = name.n < BOOK_MAX_NAME ? name.n : BOOK_MAX_NAME;

	while (n > 0 && n < name.n && (name.p[n] & 0xc0) == 0x80)
		n--;
	return jmap_string(bytes_sub(name, 0, n));
}

static json_t *book_object(struct call *c, const struct collection *book, mailbox_id_t default_book)
{
	const struct bytes name = collection_property(&c->task, book, NS_DAV, "displayname");
	const struct bytes description = collection_property(&c->task, book, NS_CARDDAV, "addressbook-description");
	const struct bytes subscribed = own_book_entry(c, book, METADATA_SUBSCRIBED);
	const struct share_scope scope = scope_of_book(c, book->rights);
	uint64_t order;

	if (!bytes_to_u64(own_book_entry(c, book, METADATA_SORT_ORDER), INT32_MAX, &order))
		order = 0;
	return json_pack("{s:o, s:o, s:o, s:I, s:b, s:b, s:o, s:o}", "id", jmap_string(book->id), "name",
	                 short_book_name(name.n > 0 ? name : dav_segment_of(book->mailbox.name, &c->task.arena)),
	                 "description", description.n > 0 ? jmap_string(description) : json_null(), "sortOrder",
	                 (json_int_t)order, "isDefault", is_default_book(book, default_book), "isSubscribed",
	                 subscribed.n > 0 ? bytes_equal_str(subscribed, "true") : book->is_own, "shareWith",
	                 (book->rights & ACL_ADMIN) != 0 ? share_with_json(&scope, acl_entries(book->mailbox.acl))
	                                                 : json_null(),
	                 "myRights", share_rights_json(address_book_share_rights, book->rights));
}

static json_t *list_address_books(struct call *c)
{
	const struct contacts *all = contacts_refresh(c);
	const mailbox_id_t default_book = find_default_book(c);
	json_t *books = call_keep(c, json_array());

	for (size_t i = 0; all != NULL && i < all->book_count; i++)
		(void)json_array_append_new(books, book_object(c, &all->books[i], default_book));
	return call_has_failed(c) ? NULL : json_incref(books);
}

/* ---- properties ---- */

struct book_changes {
	struct call *call;
	const json_t *before, *after;
	struct attribute_change at[4];
	size_t count;
};

static bool is_book_property_changed(const struct book_changes *x, const char *property)
{
	return !json_equal(type_value(x->before, property), type_value(x->after, property));
}

static void change_book_text(struct book_changes *x, const char *property, const char *ns, const char *name)
{
	struct call *c = x->call;
	struct buffer xml = { 0 };
	struct bytes content;

	xml_add_text(&xml, json_get_bytes(x->after, property));
	content = arena_adopt(&c->task.arena, &xml);
	x->at[x->count++] = collection_property_change(c->is_owner ? BYTES_NONE : c->task.user.names.user, ns, name,
	                                               content.n > 0 ? &content : NULL, &c->task.arena);
}

static void change_own_book_entry(struct book_changes *x, const char *name, const char *value)
{
	x->at[x->count++] = (struct attribute_change){ .user = x->call->task.user.names.user,
		                                       .name = bytes_of(name),
		                                       .value = bytes_of(value),
		                                       .is_set = value != NULL };
}

static bool plan_book_changes(struct book_changes *x)
{
	const json_t *description = type_value(x->after, "description"), *order = type_value(x->after, "sortOrder");
	const json_t *subscribed = type_value(x->after, "isSubscribed");
	const struct bytes name = json_get_bytes(x->after, "name");
	struct call *c = x->call;
	int64_t number = 0;

	if (x->before == NULL || is_book_property_changed(x, "name")) {
		if (name.n == 0 || name.n > BOOK_MAX_NAME || !utf8_is_printable(name))
			(void)jmap_refuse_property(c, "name", "\"name\" must be text of 1 to %d bytes", BOOK_MAX_NAME);
		change_book_text(x, "name", NS_DAV, "displayname");
	}
	if (is_book_property_changed(x, "description")) {
		if (!json_is_null(description) &&
		    (!json_is_string(description) || json_string_length(description) > BOOK_MAX_DESCRIPTION))
			(void)jmap_refuse_property(c, "description",
			                           "\"description\" must be null, or text of at most %d bytes",
			                           BOOK_MAX_DESCRIPTION);
		change_book_text(x, "description", NS_CARDDAV, "addressbook-description");
	}
	if (is_book_property_changed(x, "sortOrder")) {
		if (!json_is_null(order) && (!jmap_read_int(order, 0, &number) || number > INT32_MAX))
			(void)jmap_refuse_property(c, "sortOrder", "\"sortOrder\" must be from 0 to %d", INT32_MAX);
		change_own_book_entry(x, METADATA_SORT_ORDER,
		                      number > 0 ? arena_printf(&c->task.arena, "%lld", (long long)number) : NULL);
	}
	if (is_book_property_changed(x, "isSubscribed")) {
		if (!json_is_boolean(subscribed))
			(void)jmap_refuse_property(c, "isSubscribed", "\"isSubscribed\" must be a boolean");
		change_own_book_entry(x, METADATA_SUBSCRIBED, json_is_true(subscribed) ? "true" : "false");
	}
	return c->refusal == NULL;
}

/* ---- sharing ---- */

static acl_rights_t rights_of_book_sharee(const struct call *c, struct bytes user, struct bytes name,
                                          struct bytes entries)
{
	const struct mail_user u = mail_user_of(c->task.user.server, NULL, user, false);
	struct buffer acl = { 0 };
	acl_rights_t rights;

	acl_write_typed(&acl, MAILBOX_ADDRESSBOOK, entries);
	rights = collection_rights(&u.names, name, buffer_bytes(&acl));
	buffer_fini(&acl);
	return share_rights_shown(address_book_share_rights, rights);
}

/* BOOK is NULL to check the shareWith of a new one. */
static bool plan_book_sharing(struct call *c, const struct collection *book, json_t *before, json_t *after,
                              struct sharing_plan *plan_r)
{
	const struct share_scope scope = scope_of_book(c, book != NULL ? book->rights : COLLECTION_ALL);

	return share_with_plan(c, &scope, book != NULL ? acl_entries(book->mailbox.acl) : BYTES_NONE,
	                       json_object_get(before, "shareWith"), json_object_get(after, "shareWith"), plan_r);
}

static bool apply_book_sharing(struct call *c, unsigned object, const struct collection *book, const json_t *after,
                               const struct sharing_plan *plan)
{
	const struct call_place place = { object, BOOK_SHARE };
	const struct operation_id operation = call_operation(c, place);
	const bool was_done = call_was_done(c, place);
	struct share_notice *notices;
	struct mail_error e;

	if (plan->count == 0 && !was_done)
		return true;
	if (!collection_set_acl(&c->task, book, plan->acl, &operation, &e))
		return jmap_refuse_with(c, &e);
	if (was_done)
		return true;
	notices = arena_array(&c->task.arena, plan->count, sizeof(*notices));
	share_notices_send(c, place, SHARED_ADDRESS_BOOK, arena_str(&c->task.arena, book->id),
	                   json_get_bytes(after, "name"), notices,
	                   share_with_notices(c, plan, book->mailbox.name, acl_entries(book->mailbox.acl),
	                                      rights_of_book_sharee, notices));
	return true;
}

/* ---- /set ---- */

static json_t *create_address_book(struct call *c, unsigned object, json_t *given)
{
	const struct call_place place = { object, BOOK_STORE };
	const struct operation_id operation = call_operation(c, place);
	const struct bytes name = dav_collection_name(c->root, MAILBOX_ADDRESSBOOK, jmap_new_id(c, place, 'b'),
	                                              &c->task.arena);
	struct book_changes x = { .call = c, .after = given };
	struct sharing_plan plan;
	struct collection book;
	struct mail_error e;

	if (!c->is_owner)
		(void)jmap_refuse(c, "forbidden", "only the owner of an account can create address books in it");
	if (!c->is_owner || !plan_book_changes(&x) || !plan_book_sharing(c, NULL, NULL, given, &plan))
		return NULL;
	if (!collection_create(&c->task, name, (struct attribute_changes){ .at = x.at, .count = x.count }, &operation,
	                       &e) ||
	    !collection_find(&c->task, name, &book, &e)) {
		(void)jmap_refuse_with(c, &e);
		return NULL;
	}
	/* The book exists now. If it cannot be shared, the response shows that in its shareWith. */
	if (!plan_book_sharing(c, &book, NULL, given, &plan) || !apply_book_sharing(c, object, &book, given, &plan))
		json_decref(jmap_take_refusal(c));
	return call_has_failed(c) ? NULL : jmap_string(book.id);
}

static bool update_address_book(struct call *c, unsigned object, json_t *before, json_t *after)
{
	const struct operation_id operation = call_operation(c, (struct call_place){ object, BOOK_STORE });
	const struct collection *book = contacts_book(c, type_id_of(before));
	struct book_changes x = { .call = c, .before = before, .after = after };
	struct sharing_plan plan;
	struct mail_error e;

	if (book != NULL && book->colleagues != NULL)
		return json_equal(before, after) || jmap_refuse(c, "forbidden", COLLEAGUE_BOOK_REFUSAL);
	return book != NULL && plan_book_changes(&x) && plan_book_sharing(c, book, before, after, &plan) &&
	       (collection_set_attributes(&c->task, book, (struct attribute_changes){ .at = x.at, .count = x.count },
	                                  &operation, &e) ||
	        jmap_refuse_with(c, &e)) &&
	       apply_book_sharing(c, object, book, after, &plan);
}

static bool destroy_address_book(struct call *c, unsigned object, json_t *before)
{
	const struct operation_id operation = call_operation(c, (struct call_place){ object, BOOK_STORE });
	const struct collection *book = contacts_book(c, type_id_of(before));
	struct mail_error e;

	if (book == NULL || (book->rights & ACL_DELETE_MAILBOX) == 0)
		return jmap_refuse(c, "forbidden", "you may not delete this address book");
	if (book->mailbox.exists > book->mailbox.deleted &&
	    !json_get_flag(c->head.arguments, "onDestroyRemoveContents"))
		return jmap_refuse(c, "addressBookHasContents", "it has cards, and onDestroyRemoveContents is not set");
	return collection_delete(&c->task, book, &operation, &e) ||
	       (e.code == MAIL_CANNOT ? jmap_refuse(c, "forbidden", "%s", e.why.what) : jmap_refuse_with(c, &e));
}

static void report_default_book(json_t *response, const struct collection *book, bool is_default)
{
	if (!type_is_created_in(response, book->id))
		jmap_set_member(json_object_get(response, "updated"), book->id,
		                json_pack("{s:b}", "isDefault", is_default));
}

/* RFC 9610 section 2.3: a choice that is not possible is ignored. */
static bool set_default_book(struct call *c, unsigned object, json_t *response)
{
	const struct bytes id = json_get_bytes(c->head.arguments, "onSuccessSetIsDefault");
	const struct call_place place = { object, BOOK_STORE };
	const struct operation_id operation = call_operation(c, place);
	const struct collection *book;
	struct mail_error e;
	mailbox_id_t old;

	if (id.p == NULL || !c->is_owner || type_has_refusals(response))
		return true;
	book = contacts_refresh(c) != NULL ? contacts_book(c, id) : NULL;
	old = find_default_book(c);
	if (book != NULL && book->colleagues != NULL)
		return true;
	if (book == NULL || (book->mailbox.id == old && !call_was_done(c, place)))
		return !call_has_failed(c);
	if (!address_book_set_default(&c->task, book, &operation, &e))
		return call_fail_with(c, &e);
	for (const struct collection *b = c->contacts->books; b < c->contacts->books + c->contacts->book_count; b++) {
		if (b == book || is_default_book(b, old))
			report_default_book(response, b, b == book);
	}
	return true;
}

static const struct jmap_property address_book_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "name", 0, NULL },
	{ "description", 0, NULL },
	{ "sortOrder", 0, NULL },
	{ "isDefault", JMAP_SERVER_SET, NULL },
	{ "isSubscribed", 0, NULL },
	{ "shareWith", JMAP_NULL_IS_EMPTY, NULL },
	{ "myRights", JMAP_SERVER_SET, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_address_book_type = {
	.name = "AddressBook",
	.properties = address_book_properties,
	.list = list_address_books,
	.is_pushed_after_use = true,
	.set_arguments = "onDestroyRemoveContents onSuccessSetIsDefault",
	.create = create_address_book,
	.update = update_address_book,
	.destroy = destroy_address_book,
	.before_response = set_default_book,
};
