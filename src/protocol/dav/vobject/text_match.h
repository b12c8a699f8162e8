/* text_match.h - the prop-filter, param-filter and text-match elements, which CalDAV and CardDAV share. Pure. */
#ifndef ROOST_PROTOCOL_DAV_TEXT_MATCH_H
#define ROOST_PROTOCOL_DAV_TEXT_MATCH_H

#include "resource_facts.h"
#include "xml_tree.h"

#define DAV_MAX_FILTER_NODES 100 /* elements of one filter */

/* The number of elements in ELEMENT, including itself. NULL counts as one. */
size_t dav_filter_size(const struct xml_node *element);

/* Compile a prop-filter of either namespace, into A. A C:time-range in it is left to the caller. NULL: it is refused.
 */
struct property_filter *property_filter_read(const struct xml_node *element, struct arena *a,
                                             struct dav_refusal *refusal_r);
/* Whether a property of C matches. ALSO, which may be NULL, is a further test that this property must pass. */
bool property_filter_matches(const struct property_filter *f, const struct vcomponent *c,
                             bool (*also)(void *arg, const struct vproperty *p), void *arg);

#endif
