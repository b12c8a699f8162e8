/* dav_request.h - a DAV request at the master of its collection (dav_wire.h). A handler is sequential code in a task.
 * A function that returns false or NULL has set the response, or has failed the call so that it is sent again. */
#ifndef ROOST_BACKEND_DAV_REQUEST_H
#define ROOST_BACKEND_DAV_REQUEST_H

#include "backend_private.h"
#include "call.h"
#include "collection.h"
#include "dav_condition.h"
#include "dav_limits.h"
#include "dav_wire.h"

struct dav_request {
	struct call *call;
	struct mail_task *task;
	struct arena *arena;
	struct dav_head head;
	struct bytes body;
	/* The target's home or collection, in which the user has at least one right. Only MKCOL, MKCALENDAR and the
	 * MOVE of a collection run without one. */
	struct collection collection;
	bool has_collection;
	struct guest_alarms *guest_alarms; /* NULL: they are not loaded, or the user is no guest */

	/* The response. */
	unsigned status;
	json_t *fields;
	struct buffer *out;
};

typedef bool dav_handler(struct dav_request *r);

/* A field of the request, by its name in lower case; empty if there is none. */
struct bytes dav_field(const struct dav_request *r, const char *name);
/* Whether the Prefer field has TOKEN, such as "return=minimal". */
bool dav_prefers(const struct dav_request *r, const char *token);
#define DAV_INFINITY 2
/* The Depth field as 0, 1 or DAV_INFINITY. *DEPTH is unchanged if there is none. */
bool dav_read_depth(struct dav_request *r, unsigned *depth);
/* The body as XML. *ROOT_R is NULL if it is empty. */
bool dav_read_xml(struct dav_request *r, const struct xml_node **root_r);
/* Check that the user has all RIGHTS in C. PRIVILEGE, such as "D:read", is named in the refusal. */
bool dav_require(struct dav_request *r, const struct collection *c, acl_rights_t rights, const char *privilege);
/* The target, which is a resource, with the ETag that the user sees; 404 if there is none. */
bool dav_find_resource(struct dav_request *r, struct resource **resource_r);
/* Check that the user may see RESOURCE completely, and so may change it. */
bool dav_check_unmasked(struct dav_request *r, const struct collection *c, const struct resource *resource);
/* Check the conditions of the request. RESOURCE is NULL if it does not exist. */
bool dav_check_state(struct dav_request *r, const struct dav_state *state);
struct dav_state dav_state_of(const struct collection *c, const struct resource *resource);
/* Run CHANGE under the lock of the target's tree. */
bool dav_run_locked(struct dav_request *r, dav_handler *change);

void dav_set_field(struct dav_request *r, const char *name, struct bytes value);
/* The same with TAG in quotes, unless it is empty. */
void dav_set_tag(struct dav_request *r, const char *name, struct bytes tag);
/* Set the status. TYPE is that of r->out, or NULL if it is empty. Returns true. */
bool dav_respond(struct dav_request *r, unsigned status, const char *type);
/* Replace the response with an error. CONDITION is as for dav_add_error(). All return false. */
bool dav_fail(struct dav_request *r, unsigned status, const char *condition, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
bool dav_fail_with(struct dav_request *r, const struct mail_error *e);
bool dav_refuse(struct dav_request *r, const struct dav_refusal *refusal); /* 403 */
/* Whether r->out may grow further: it is within DAV_MAX_RESPONSE_BYTES and the user's share of memory, and the client
 * still waits. It sets no response. Call it for each item of a list. */
bool dav_has_room(struct dav_request *r);
/* Count BYTES of a response against that share, before they are allocated. */
bool dav_reserve(struct dav_request *r, uint64_t bytes);
/* Whether a response of BYTES, which has found no room, will probably fit when other requests have ended. */
bool dav_may_fit_later(const struct dav_request *r, uint64_t bytes);
/* Refuse such a response, with 503 if it may fit later, and otherwise with 507. */
bool dav_fail_for_room(struct dav_request *r, uint64_t bytes);
/* Fail temporarily, after the memory budget has refused a reservation. */
bool dav_fail_for_memory(struct dav_request *r);

/* ---- for every protocol that serves resources ---- */

/* Whether the user sees RESOURCE of C only as ical_mask() leaves it. */
bool dav_is_masked(const struct collection *c, const struct resource *resource);
/* Append the data of RESOURCE as the user may see it. */
bool dav_read_resource(struct mail_task *t, const struct collection *c, const struct resource *resource,
                       struct buffer *to, struct mail_error *e);
/* The same, but if *RESOURCE has been replaced and is no longer kept, it becomes the new version. Errors: EXPUNGED if
 * it has been deleted. */
bool dav_read_current(struct mail_task *t, const struct collection *c, const struct resource **resource,
                      struct buffer *to, struct mail_error *e);
/* Parse and check DATA for C, including the collection's component set. The result lives in the task's arena. */
struct vcomponent *dav_examine(struct mail_task *t, const struct collection *c, struct bytes data,
                               struct resource_facts *facts_r, struct dav_refusal *refusal_r);
/* Append all resources of C as one .ics or .vcf file. Errors: TOO_BIG beyond DAV_MAX_RESPONSE_BYTES. */
bool dav_export(struct mail_task *t, const struct collection *c, struct buffer *to, struct mail_error *e);

#endif
