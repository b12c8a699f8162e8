/* vcard.h - cards of an address book, in vCard 3.0 and 4.0 (RFC 6352). Pure. */
#ifndef ROOST_PROTOCOL_DAV_VCARD_H
#define ROOST_PROTOCOL_DAV_VCARD_H

#include "resource_facts.h"
#include "vobject_file.h"
#include "xml_tree.h"

#define VCARD_TYPE "text/vcard; charset=utf-8"

/* Check that CARD can be stored. *FACTS_R borrows from it, and is as good as possible even on failure. */
bool vcard_examine(const struct vcomponent *card, struct resource_facts *facts_r, struct dav_refusal *refusal_r);

/* Compile A:filter, into A. NULL: it is refused. */
struct vcard_filter *vcard_filter_read(const struct xml_node *filter, struct arena *a, struct dav_refusal *refusal_r);
/* Whether every card matches, so that none has to be read. */
bool vcard_filter_is_empty(const struct vcard_filter *f);
bool vcard_filter_matches(const struct vcard_filter *f, const struct vcomponent *card);

/* Compile A:address-data with its properties and its version. DEFAULT_VERSION, which may be NULL, applies if it names
 * none. *SHAPE_R is NULL if it asks for the stored bytes. */
struct vcard_shape;
bool vcard_shape_read(const struct xml_node *address_data, const char *default_version, struct arena *a,
                      struct vcard_shape **shape_r, struct dav_refusal *refusal_r);
void vcard_shape_write(const struct vcard_shape *shape, const struct vcomponent *card, struct buffer *to);

/* Convert CARDS to the version that ACCEPT, the value of that field, prefers. Text that cannot be parsed is kept. */
void vcard_convert_for_accept(struct bytes accept, struct buffer *cards);

/* As ical_split(). A card gets a UID and an FN if it has none, and version 2.1 and other charsets become 3.0 in UTF-8.
 */
bool vcard_split(struct bytes file, vfile_item_fn *fn, void *arg, struct fault *why);

#endif
