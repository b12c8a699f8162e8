/* contacts_private.h - JMAP for Contacts (RFC 9610), on the address books of CardDAV. A function that returns false or
 * NULL has failed the call or refused the object, unless it names another cause. */
#ifndef ROOST_BACKEND_JMAP_CONTACTS_PRIVATE_H
#define ROOST_BACKEND_JMAP_CONTACTS_PRIVATE_H

#include "collection.h"
#include "jscontact.h"
#include "type_private.h"

#define CONTACT_ID_LENGTH 17
/* What mayWrite needs. */
#define CONTACTS_WRITE (ACL_INSERT | ACL_DELETE)

/* ---- contact_index.c ---- */

/* The id is a hash of the UID, so it needs no storage, and stays when the card moves to another address book. */
struct contact {
	char id[CONTACT_ID_LENGTH + 1];
	const struct collection *book;
	const struct resource *resource;
	struct bytes uid;  /* unescaped. For a card without one it is derived from its place */
	bool is_duplicate; /* another card has its UID. All but the one in the oldest book have the id of their place */
};

/* It lives in the call's arena, as do all its earlier contents. */
struct contacts {
	struct collection *books; /* those that the user may read */
	size_t book_count;
	uint64_t stamp; /* it changes with any of their cards */
	/* The last of the books, as the call has first found it; NULL: the user has none. */
	const struct collection *colleagues;

	struct contact *cards; /* by id; NULL: they are not listed yet */
	size_t card_count;

	size_t held_bytes;   /* of the objects that a /set has read */
	size_t stored_bytes; /* of the cards that it has stored, which stay in the arena */
	json_t *created_ids; /* of the cards that a /set has created, as keys */
};

/* Read the address books again; or only if the call has not read them yet. */
struct contacts *contacts_refresh(struct call *c);
struct contacts *contacts_of(struct call *c);
/* The same, with the cards listed. */
struct contacts *contacts_with_cards(struct call *c);
/* NULL: there is none. ID may be a creation id. */
const struct collection *contacts_book(struct call *c, struct bytes id);
const struct contact *contacts_card(struct call *c, struct bytes id);
void contact_id_of(struct bytes uid, char id_r[CONTACT_ID_LENGTH + 1]);
/* For struct jmap_type. */
bool contacts_track(struct call *c);
/* Fail with cannotCalculateChanges if the colleagues have changed since the state in the call's ARGUMENT. */
bool contacts_check_changes_are_known(struct call *c, const char *argument);

/* ---- contact_get.c ---- */

/* Append the vCard of X. It stays empty if X has just been removed. */
bool contact_read_text(struct call *c, const struct contact *x, struct buffer *to);
/* A new ContactCard with at least the properties in WANTED (jscontact_read()). The card is not read unless they need
 * it. NULL also if X has just been removed. */
json_t *contact_object(struct call *c, const struct contact *x, const char *wanted);
json_t *contact_find(struct call *c, struct bytes id);
bool contact_get(struct call *c);

/* ---- contact_blob.c ---- */

/* Replace the data: URIs in the media of the card ID by blob ids. */
void contact_media_to_blobs(json_t *object, const char *id);
/* The reverse, for an OBJECT that a client has sent. Its media are copied first. STORED is the Card of ID with its
 * URIs, or NULL. */
bool contact_media_from_blobs(struct call *c, json_t *object, const char *id, const json_t *stored);

/* ---- contact_query.c and contact_set.c: for struct jmap_type ---- */

bool contact_check_condition(struct call *c, json_t *condition);
json_t *contact_select(struct call *c, const struct jmap_query *q);
json_t *contact_create(struct call *c, unsigned object, json_t *given);
bool contact_update(struct call *c, unsigned object, json_t *before, json_t *after);
bool contact_destroy(struct call *c, unsigned object, json_t *before);

/* ---- address_book.c ---- */

extern const struct jmap_type jmap_address_book_type;

#endif
