/* dav_report.h - the reports, and their common way of listing resources with their data. */
#ifndef ROOST_BACKEND_DAV_REPORT_H
#define ROOST_BACKEND_DAV_REPORT_H

#include "dav_subject.h"
#include "vcard.h"

/* ROOT is the body of the request. The report suits the target, and the user has the right that it needs. */
typedef bool dav_report_fn(struct dav_request *r, const struct xml_node *root);
dav_report_fn report_query, report_multiget, report_sync, report_free_busy, report_expand;

/* The getter of D:supported-report-set. */
unsigned dav_get_supported_reports(void *subject, const struct xml_node *asked, struct buffer *to);
/* For getters: append the href of the principal of USER, or its properties if expand-property has ASKED for them. */
unsigned dav_add_principal(struct buffer *to, struct bytes user, const struct xml_node *asked);

/* Read the limit element of namespace NS in ROOT. *LIMIT is unchanged if there is none. */
bool report_read_limit(struct dav_request *r, const struct xml_node *root, const char *ns, size_t *limit);

/* A listing of resources of the request's collection, in its arena. */
struct report {
	struct dav_listing listing;
	/* A query sets one of them. */
	const struct ical_filter *event_filter;
	const struct vcard_filter *card_filter;

	/* Private. */
	bool wants_data;
	struct ical_shape *event_shape;
	struct vcard_shape *card_shape;
	struct bytes zone;
	struct ical_context *context, *unanswered_context; /* see schedule_is_unanswered() */
	size_t unanswered_bytes;                           /* that expansions have added to such resources */
	unsigned failed_expansions;
	struct buffer stored, shaped, repaired;
};

/* Begin the multistatus for the properties and the time zone in ROOT. NULL: R has its response. */
struct report *report_begin(struct dav_request *r, const struct xml_node *root);

enum report_outcome {
	REPORT_FAILED, /* the request has another response */
	REPORT_ADDED,  /* possibly as an error, if the resource cannot be read */
	REPORT_UNMATCHED,
	REPORT_GONE, /* it has been deleted meanwhile */
};
/* Add RESOURCE if it matches the filter. HREF is encoded, and empty for the usual one. */
enum report_outcome report_add(struct report *p, const struct resource *resource, struct bytes href);

#endif
