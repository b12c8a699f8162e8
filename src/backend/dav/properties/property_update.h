/* property_update.h - checks the properties that PROPPATCH, MKCOL and MKCALENDAR set or remove. */
#ifndef ROOST_BACKEND_DAV_PROPERTY_UPDATE_H
#define ROOST_BACKEND_DAV_PROPERTY_UPDATE_H

#include "dav_request.h"

/* Of one user in one collection. */
#define DAV_MAX_STORED_PROPERTIES 100
#define DAV_MAX_STORED_BYTES (256u << 10)
#define DAV_MAX_PROPERTY_BYTES (64u << 10)

struct property_instruction;

/* Set the first two members, and zero the others. It lives in the request's arena. */
struct property_update {
	struct dav_request *request;
	const struct collection *collection; /* NULL: the target is being created */

	bool is_refused;                       /* so nothing may be changed */
	struct attribute_changes changes;      /* of the target */
	struct attribute_changes home_changes; /* of its home */

	/* Private. */
	struct property_instruction *instructions;
	size_t count;
};

/* Check the D:set and D:remove elements in ROOT, which may be NULL. False: the request has its response. */
bool property_update_read(struct property_update *u, const struct xml_node *root);
/* Append a D:propstat for each property. */
void property_update_write(const struct property_update *u, struct buffer *to);

#endif
