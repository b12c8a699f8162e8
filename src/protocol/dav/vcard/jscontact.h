/* jscontact.h - a vCard as a JSContact Card (RFC 9553), by the rules of RFC 9555. Pure.
 *
 * A line without a PROP-ID has a key that is derived from its content, so keys do not depend on other lines. Properties
 * and parameters without a counterpart are in vCardProps and vCardParams. Members without one are stored as JSPROP. */
#ifndef ROOST_PROTOCOL_DAV_JSCONTACT_H
#define ROOST_PROTOCOL_DAV_JSCONTACT_H

#include "json_values.h"
#include "vobject.h"

/* An item takes far more memory in JSON than in a card, so the lines beyond this many are not read. */
#define JSCONTACT_MAX_ITEMS 100000
bool jscontact_is_complete(const struct vcomponent *card);

/* A new Card. It may lack the properties that are not in WANTED, a list separated by spaces; NULL: all. A JSPROP can
 * give any member any type. */
json_t *jscontact_read(const struct vcomponent *card, const char *wanted);

/* An empty card of version 3.0, which all devices can read. */
struct vcomponent *jscontact_new_vcard(struct arena *a);
/* Change those lines of CARD that differ from the Card OBJECT, in which null is the same as a missing property. CARD
 * then borrows from OBJECT and A. Returns NULL; or the path of an invalid property, and then CARD is partly changed. */
const char *jscontact_write(struct vcomponent *card, json_t *object, struct arena *a);

#endif
