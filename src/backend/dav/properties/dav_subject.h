/* dav_subject.h - the live properties of homes, collections and resources, and the multistatus that lists them. */
#ifndef ROOST_BACKEND_DAV_SUBJECT_H
#define ROOST_BACKEND_DAV_SUBJECT_H

#include "dav_request.h"

/* What a getter (struct dav_property) receives. */
struct dav_subject {
	struct dav_request *request;
	const struct collection *collection; /* a home or a collection; or the one that contains RESOURCE */
	bool is_in_guest_home;
	const struct resource *resource; /* NULL: the subject is COLLECTION */

	/* Of a collection: the user's view of its stored properties. */
	const struct dav_stored_property *stored;
	size_t stored_count;

	/* Of a resource in a report: its calendar-data or address-data, or the status of the failure to get that. */
	struct bytes data;
	unsigned data_status;
};

/* The tables for homes and collections, and for resources. Both lists end with NULL, and are in dav_subject.c. A client
 * cannot change a property that is in any table, unless property_update.c has a rule for it. */
extern const struct dav_property *const dav_collection_tables[], *const dav_resource_tables[];
extern const struct dav_property dav_collection_properties[], dav_resource_properties[], dav_access_properties[];
bool dav_is_live_property(const char *ns, const char *name);
/* The rights that the element of a privilege stands for; 0: it is not supported. */
acl_rights_t dav_rights_of_privilege(const struct xml_node *privilege);

/* In sharing/. The function appends what D:resourcetype says about sharing. */
extern const struct dav_property dav_sharing_properties[];
void dav_add_sharing_type(const struct dav_subject *s, struct buffer *to);

/* Whether the user may read C. A home is visible without that, but reveals little. */
bool dav_may_read(const struct collection *c);
/* The resource that R names, which the user may read. NULL: R has its response. */
struct resource *dav_target_resource(struct dav_request *r);
/* About the memory that a list of at most MAX resources of C takes, and also a response with their ETags. */
uint64_t dav_list_bytes(const struct collection *c, size_t max);
/* collection_resources() of the request's collection, within the user's share of memory. */
bool dav_find_members(struct dav_request *r, const struct ical_range *range, struct resource_list *list_r);
/* The user who owns S, in the request's arena. It is empty outside of users' trees. */
struct bytes dav_owner_of(const struct dav_subject *s);

/* A D:multistatus in the response of a request. The functions that return false have set another response. */
struct dav_listing {
	struct dav_request *request;
	struct dav_selection selection;
	struct dav_writer *collections, *resources; /* private */
};

/* Begin one for the properties that the children of PARENT select, or for SELECTION. */
bool dav_listing_begin(struct dav_listing *l, struct dav_request *r, const struct xml_node *parent);
void dav_listing_begin_with(struct dav_listing *l, struct dav_request *r, struct dav_selection selection);
/* Add S, a resource, under the href that BASE and NAME form as in dav_add_href(). */
void dav_listing_add_resource(struct dav_listing *l, struct dav_subject *s, struct bytes base, struct bytes name);
/* Add the target of the request, and its members if DEPTH is not 0. It checks the user's rights. */
bool dav_listing_add_target(struct dav_listing *l, unsigned depth);
/* Refuse the request unless dav_has_room(). */
bool dav_listing_fits(struct dav_listing *l);
bool dav_listing_end(struct dav_listing *l);

#endif
