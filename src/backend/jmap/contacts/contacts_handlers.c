/* contacts_handlers.c - the methods of this folder, and the type ContactCard. */
#include <string.h>

#include "contacts_private.h"
#include "jmap_handlers.h"

#define CARD_MAP JMAP_NULL_IS_EMPTY

/* Those with a slash are only for sorting. */
static const struct jmap_property contact_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "addressBookIds", 0, NULL },
	{ "@type", 0, NULL },
	{ "version", 0, NULL },
	{ "uid", JMAP_IMMUTABLE, NULL },
	{ "created", JMAP_SORTABLE, NULL },
	{ "updated", JMAP_SORTABLE, NULL },
	{ "kind", 0, NULL },
	{ "language", 0, NULL },
	{ "prodId", 0, NULL },
	{ "members", CARD_MAP, NULL },
	{ "relatedTo", CARD_MAP, NULL },
	{ "name", CARD_MAP, NULL },
	{ "nicknames", CARD_MAP, NULL },
	{ "organizations", CARD_MAP, NULL },
	{ "speakToAs", CARD_MAP, NULL },
	{ "titles", CARD_MAP, NULL },
	{ "emails", CARD_MAP, NULL },
	{ "onlineServices", CARD_MAP, NULL },
	{ "phones", CARD_MAP, NULL },
	{ "preferredLanguages", CARD_MAP, NULL },
	{ "calendars", CARD_MAP, NULL },
	{ "schedulingAddresses", CARD_MAP, NULL },
	{ "addresses", CARD_MAP, NULL },
	{ "cryptoKeys", CARD_MAP, NULL },
	{ "directories", CARD_MAP, NULL },
	{ "links", CARD_MAP, NULL },
	{ "media", CARD_MAP, NULL },
	{ "localizations", CARD_MAP, NULL },
	{ "anniversaries", CARD_MAP, NULL },
	{ "keywords", CARD_MAP, NULL },
	{ "notes", CARD_MAP, NULL },
	{ "personalInfo", CARD_MAP, NULL },
	{ "vCardProps", 0, NULL },
	{ "name/given", JMAP_SORTABLE, NULL },
	{ "name/surname", JMAP_SORTABLE, NULL },
	{ "name/surname2", JMAP_SORTABLE, NULL },
	{ NULL, 0, NULL },
};

static const struct jmap_type contact_type = {
	.name = "ContactCard",
	.properties = contact_properties,
	.track = contacts_track,
	.find = contact_find,
	.select = contact_select,
	.is_pushed_after_use = true,
	.check_condition = contact_check_condition,
	.create = contact_create,
	.update = contact_update,
	.destroy = contact_destroy,
};

/* The lock follows the ledger, here and wherever both are held. */
static bool set_contacts(struct call *c)
{
	struct collection_lock *lock;
	json_t *id = NULL;
	bool removes, ok;

	if (!call_bool_argument(c, "onDestroyRemoveContents", &removes) ||
	    !call_argument(c, "onSuccessSetIsDefault", JSON_STRING, &id) || jmap_ledger(c) == NULL)
		return false;
	lock = collection_lock(&c->task, c->root);
	ok = jmap_set(c);
	collection_unlock(&lock);
	return ok;
}

/* A user gets their first address book when they use one of these methods. If it cannot be created, as on a full disk,
 * they have none yet. */
static bool run_contacts_method(struct call *c)
{
	const char *action = strchr(c->head.method, '/') + 1;
	struct mail_error e;

	if (c->is_owner && !collection_provide(&c->task, c->root, MAILBOX_ADDRESSBOOK, &e) && e.code != MAIL_NO_SPACE)
		return call_fail_with(c, &e);
	if (strcmp(action, "get") == 0)
		return c->handler->type == &contact_type ? contact_get(c) : jmap_get(c);
	if (strcmp(action, "set") == 0)
		return set_contacts(c);
	if (strcmp(action, "query") == 0)
		return jmap_query(c);
	if (strcmp(action, "queryChanges") == 0)
		return contacts_check_changes_are_known(c, "sinceQueryState") && jmap_query_changes(c);
	if (c->handler->type == &contact_type && !contacts_check_changes_are_known(c, "sinceState"))
		return false;
	return jmap_changes(c);
}

const struct call_handler jmap_contacts_handlers[] = {
	{ "AddressBook/get", run_contacts_method, &jmap_address_book_type, 0 },
	{ "AddressBook/changes", run_contacts_method, &jmap_address_book_type, 0 },
	{ "AddressBook/set", run_contacts_method, &jmap_address_book_type, 0 },
	{ "ContactCard/get", run_contacts_method, &contact_type, 0 },
	{ "ContactCard/changes", run_contacts_method, &contact_type, 0 },
	{ "ContactCard/query", run_contacts_method, &contact_type, 0 },
	{ "ContactCard/queryChanges", run_contacts_method, &contact_type, 0 },
	{ "ContactCard/set", run_contacts_method, &contact_type, 0 },
	{ 0 },
};
