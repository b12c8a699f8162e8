/* dav_origin.h - a client that reads one user's data from a CalDAV and CardDAV server, the origin. It blocks, and only
 * sends requests to the scheme, host and port of --dav. Functions that fail leave the reason in the user's WHY.
 *
 * A path is absolute and percent-encoded. Its key is decoded and has no slash at its end, so keys can be compared. */
#ifndef ROOST_CLI_IMPORT_DAV_ORIGIN_H
#define ROOST_CLI_IMPORT_DAV_ORIGIN_H

#include "import_private.h"

#include "dav_xml.h"
#include "http_client.h"
#include "xml_tree.h"

struct dav_origin {
	struct import_user *user;
	struct arena arena; /* all texts below, and the collections */
	struct http_client *client;
	const char *origin, *start; /* the URL of --dav without its path; that path */
	const char *login, *password, *bearer;
	bool is_own_login; /* not that of an administrator */
	long status;       /* of the last response; 0: there was none */
	const char *principal;
	const struct xml_node *principal_response; /* with the home sets */
	bool is_user_absent;                       /* the server has no principal for the user */
	size_t item_count;                         /* in the collections that mirror_items() has listed */
};

/* origin_http.c. The caller closes O in either case. */
bool origin_open(struct dav_origin *o, struct import_user *u);
void origin_close(struct dav_origin *o);
/* The path that HREF means in a response for BASE, in A. NULL: it is empty, or leads to another server. */
const char *origin_resolve(struct dav_origin *o, const char *base, struct bytes href, struct arena *a);
const char *origin_key(const char *path, struct arena *a);
/* Send PROPFIND or REPORT with the XML BODY, which may use the prefixes D, C, A, CS, IC and OC after ORIGIN_NAMESPACES.
 * A redirect changes *PATH. Returns the element multistatus, in A, or NULL. */
const struct xml_node *origin_query(struct dav_origin *o, const char *method, const char **path, int depth,
                                    struct bytes body, struct arena *a);
const struct xml_node *origin_propfind(struct dav_origin *o, const char **path, int depth, const char *properties,
                                       struct arena *a);
/* Append the resource at PATH. */
bool origin_get(struct dav_origin *o, const char *path, struct buffer *to);
/* A property of the element RESPONSE; NULL unless it has the status 200. */
const struct xml_node *origin_property(const struct xml_node *response, const char *ns, const char *name);
#define NS_OWNCLOUD "http://owncloud.org/ns"
#define ORIGIN_NAMESPACES \
	" xmlns:D=\"" NS_DAV "\" xmlns:C=\"" NS_CALDAV "\" xmlns:A=\"" NS_CARDDAV "\" xmlns:CS=\"" NS_SERVER \
	"\" xmlns:IC=\"" NS_APPLE "\" xmlns:OC=\"" NS_OWNCLOUD "\""

/* origin_collections.c */
/* Other servers give these segments to the collections that they create for each user. */
#define ORIGIN_DEFAULT_SEGMENTS "default personal calendar contacts"
struct origin_collection {
	const char *path, *key, *segment; /* SEGMENT is the end of KEY */
	const char *name, *color;         /* as Roost accepts them; COLOR may be empty */
	const char *label;                /* for the report, such as "calendar Work" */
	const char *omission;             /* why it is not imported, or NULL */
	bool is_calendar, takes_events, is_shared;
	const char *id; /* in Roost; the caller sets it */
};
struct origin_collections {
	struct origin_collection *at; /* sorted by key */
	size_t count, cap;
};
/* Find the user's principal. If the server has none for them, IS_USER_ABSENT is set. */
bool origin_discover(struct dav_origin *o);
bool origin_list_collections(struct dav_origin *o, bool is_calendar, struct origin_collections *list_r);

/* origin_sogo.c. These do nothing at another server. The checks follow the request for the principal. */
bool origin_sogo_check_user(struct dav_origin *o);
bool origin_sogo_check_login(struct dav_origin *o);
/* The part of a collection's NAME that its owner sees. */
struct bytes origin_sogo_name(struct dav_origin *o, struct bytes name);
/* Whether the colors are those of the login, and not of the user. */
bool origin_sogo_hides_colors(const struct dav_origin *o);

/* origin_items.c */
#define ORIGIN_FETCH_BATCH 100
struct origin_item {
	const char *path, *key, *etag; /* ETAG may be empty */
	struct bytes data;             /* set by origin_fetch_items(); its P is NULL if that has not got it */
	const char *uid;               /* NULL until origin_convert_list() has needed it */
};
struct origin_items {
	struct origin_item *at; /* sorted by key */
	size_t count, cap;
	struct arena *arena; /* holds all of this */
};
bool origin_list_items(struct dav_origin *o, const struct origin_collection *c, struct origin_items *list_r,
                       struct arena *a);
/* NULL: LIST has no item with KEY. */
struct origin_item *origin_find_item(const struct origin_items *list, const char *key);
/* Fetch up to ORIGIN_FETCH_BATCH items with one request, into A. The caller gets the missing ones by origin_get(). */
void origin_fetch_items(struct dav_origin *o, const struct origin_collection *c, struct origin_item *const *items,
                        size_t count, struct arena *a);
/* An event, a task or a card as Roost would store it. */
struct origin_resource {
	struct bytes text, uid;
	const char *label; /* its title and its UID, for the report */
};
/* Convert DATA, into A. False: Roost would refuse it. The label is set in either case. */
bool origin_read_resource(const struct origin_collection *c, const struct origin_item *item,
                          struct origin_resource *r_r, struct arena *a, struct fault *why);

/* origin_lists.c */
/* Whether the DATA of ITEM is one of SOGo's lists of contacts. */
bool origin_is_list(const struct origin_collection *c, const struct origin_item *item);
/* Replace the DATA of LIST with the card of a group, in A. This fetches its members, which are among ITEMS. */
bool origin_convert_list(struct dav_origin *o, const struct origin_collection *c, struct origin_items *items,
                         struct origin_item *list, struct arena *a);

#endif
