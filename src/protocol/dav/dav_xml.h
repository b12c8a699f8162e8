/* dav_xml.h - writes the XML of responses. Pure.
 *
 * Every root element declares the prefixes D, C, A, CS and IC, so code writes tags as literals, such as "<D:href>",
 * and the responses of several servers can be joined. */
#ifndef ROOST_PROTOCOL_DAV_XML_H
#define ROOST_PROTOCOL_DAV_XML_H

#include "xml_tree.h"

#define NS_DAV "DAV:"                               /* D */
#define NS_CALDAV "urn:ietf:params:xml:ns:caldav"   /* C */
#define NS_CARDDAV "urn:ietf:params:xml:ns:carddav" /* A */
#define NS_SERVER "http://calendarserver.org/ns/"   /* CS */
#define NS_APPLE "http://apple.com/ns/ical/"        /* IC */

#define DAV_XML_TYPE "application/xml; charset=utf-8"

/* NULL: it is none of these. */
const char *dav_prefix_of(const char *ns);
/* Append the declaration and the start tag of a document, such as "D:multistatus"; and an end tag. */
void dav_begin_document(struct buffer *to, const char *tag);
void dav_end_tag(struct buffer *to, const char *tag);
/* Append <TAG>TEXT</TAG>. */
void dav_add_element(struct buffer *to, const char *tag, struct bytes text);
/* Append an element with any name. CONTENT is XML, and may be empty. */
void dav_add_named(struct buffer *to, const char *ns, const char *name, struct bytes content);
/* Append D:href with the encoded path BASE, followed by the NAME of a resource, which is encoded here or is empty. */
void dav_add_href(struct buffer *to, struct bytes base, struct bytes name);
/* Append D:status; and a D:response that has only that. */
void dav_add_status(struct buffer *to, unsigned status);
void dav_add_status_response(struct buffer *to, struct bytes base, struct bytes name, unsigned status);
/* Append the D:response that marks the list of HREF as incomplete. */
void dav_add_truncation(struct buffer *to, struct bytes href);
/* Whether NAME, which comes from an attribute and may be NULL, is certainly valid as a tag. */
bool dav_is_property_name(const char *ns, const char *name);
/* Append a D:error document. CONDITION is XML, such as "<C:valid-calendar-data/>", or NULL. TEXT is for people. */
void dav_add_error(struct buffer *to, const char *condition, struct bytes text);
/* Add need-privileges to such a document. After a 403 without it, DAVx5 repeats a PUT forever, and synchronizes nothing
 * else in the collection. Other clients read the status and the first condition, which stay. */
void dav_mark_refusal_final(struct buffer *error);
/* The content of the root element of DOCUMENT, which these functions have written. */
struct bytes dav_document_content(struct bytes document);

/* ---- the properties of a response (RFC 4918 section 9.1) ---- */

#define DAV_MAX_PROPERTIES 200 /* in one request */

enum dav_property_flag {
	DAV_IN_ALLPROP = 1 << 0,
};

/* What a getter returns, beside other statuses such as 403. */
#define DAV_FOUND 200
#define DAV_ABSENT 404

/* A row of a table that ends with a NULL name. GET appends the content of the element for SUBJECT, and returns its
 * status. ASKED is the element in the request, or NULL for allprop and propname. */
struct dav_property {
	const char *ns, *name;
	unsigned (*get)(void *subject, const struct xml_node *asked, struct buffer *to);
	unsigned flags;
};

/* Which properties a PROPFIND or a REPORT wants. */
struct dav_selection {
	enum { DAV_SELECT_NAMED, DAV_SELECT_ALL, DAV_SELECT_NAMES } mode;
	const struct xml_node *named; /* D:prop or D:include; may be NULL */
	bool omits_absent;            /* Prefer: return=minimal (RFC 8144) */
};

/* Read the children of PARENT. NULL, or none of the three forms, selects all. False with WHY: there are too many. */
bool dav_selection_read(const struct xml_node *parent, struct dav_selection *s_r, struct fault *why);

/* A property that a client has stored. CONTENT is XML. */
struct dav_stored_property {
	const char *ns, *name;
	struct bytes content;
};

/* A selection that is resolved against a table once, for many responses. It lives in A. TABLES ends with NULL. */
struct dav_writer *dav_writer_new(const struct dav_selection *s, const struct dav_property *const *tables,
                                  struct arena *a);
/* Append a D:response for SUBJECT. A property of STORED is used if no getter has found one of that name. */
void dav_write_response(struct dav_writer *w, struct buffer *to, struct bytes base, struct bytes name, void *subject,
                        const struct dav_stored_property *stored, size_t stored_count);

#endif
