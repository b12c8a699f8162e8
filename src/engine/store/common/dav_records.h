/* dav_records.h - the attributes of calendars and address books that the store has to know (docs/internals/formats.md).
 */
#ifndef ROOST_STORE_COMMON_DAV_RECORDS_H
#define ROOST_STORE_COMMON_DAV_RECORDS_H

#include <stdio.h>

#include "cursor.h"
#include "mailbox_type.h"
#include "store_records.h"

/* Of a mailbox: tombstones of removals up to this modseq may have been dropped. */
#define DAV_FLOOR "floor"
/* Of a calendar: the secret in the address of its feed. */
#define DAV_FEED ATTRIBUTE_SECRET "feed"
/* Of a message. Dumps show no content of messages, so it is secret. */
#define DAV_FACTS ATTRIBUTE_SECRET "facts"
#define DAV_FACTS_VERSION 1

static inline bool dav_holds_resources(struct bytes acl)
{
	return mailbox_type_of(acl) == MAILBOX_CALENDAR || mailbox_type_of(acl) == MAILBOX_ADDRESSBOOK;
}

static inline bool dav_take_text(struct cursor *c, struct bytes *text_r)
{
	uint64_t n;

	return cursor_varint(c, &n) && n <= cursor_left(c) && cursor_bytes(c, (size_t)n, text_r);
}

/* Read the start of DAV_FACTS. */
static inline bool dav_take_resource_name(struct cursor *c, struct bytes *name_r)
{
	return cursor_take(c, DAV_FACTS_VERSION) && dav_take_text(c, name_r);
}

struct tombstone {
	uint32_t uid;
	modseq_t modseq; /* of the mailbox before the removal */
	uint64_t time;
	struct bytes name;
};

/* The name of its attribute. */
struct tombstone_key {
	char text[sizeof(ATTRIBUTE_SECRET "4294967295")];
};

static inline struct tombstone_key tombstone_key_of(uint32_t uid)
{
	struct tombstone_key key;

	(void)snprintf(key.text, sizeof(key.text), ATTRIBUTE_SECRET "%u", uid);
	return key;
}

/* Fill all of T except its UID. */
static inline bool tombstone_read(struct bytes value, struct tombstone *t)
{
	struct cursor c = cursor_of(value);

	if (!cursor_varint(&c, &t->modseq) || !cursor_varint(&c, &t->time))
		return false;
	t->name = cursor_rest(&c);
	return true;
}

#endif
