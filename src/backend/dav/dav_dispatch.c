/* dav_dispatch.c - finds the collection and the handler of a request. */
#include <string.h>

#include "calendar_jobs.h"
#include "colleague_book.h"
#include "dav_handlers.h"
#include "scheduling.h"
#include "dav_manage.h"
#include "dav_recovery.h"
#include "sharing.h"

static const struct dav_method {
	const char *name;
	dav_handler *run;
} dav_methods[] = {
	{ "ACL", dav_acl },
	{ "POST", dav_post },
	{ "COPY", dav_copy_or_move },
	{ "DELETE", dav_delete },
	{ "GET", dav_get },
	{ "HEAD", dav_get },
	{ "MKCALENDAR", dav_mkcol },
	{ "MKCOL", dav_mkcol },
	{ "MOVE", dav_move },
	{ "PROPFIND", dav_propfind },
	{ "PROPPATCH", dav_proppatch },
	{ "PUT", dav_put },
	{ "REPORT", dav_report },
};

static bool is_method(const struct dav_request *r, const char *names)
{
	return bytes_has_word(bytes_of(names), bytes_of(r->head.method));
}

/* The first request of a user to their own tree creates what every user has. */
static bool find_provided(struct dav_request *r, struct mail_error *e)
{
	const struct dav_target *t = &r->head.target;
	const bool is_found = t->level != DAV_HOME && collection_find(r->task, t->mailbox, &r->collection, e);

	if (is_found || (t->level != DAV_HOME && e->code != MAIL_NO_MAILBOX))
		return is_found;
	return (!r->call->is_owner || collection_provide(r->task, r->call->root, t->type, e)) &&
	       collection_find(r->task, t->mailbox, &r->collection, e);
}

static bool changes_colleagues(const struct dav_request *r)
{
	if (dav_target_is_colleagues(&r->head.destination))
		return true;
	return dav_target_is_colleagues(&r->head.target) && !is_method(r, "GET HEAD PROPFIND REPORT COPY");
}

static bool find_colleagues(struct dav_request *r)
{
	struct mail_error e;

	r->has_collection = colleague_book_find(r->task, r->call->root, &r->collection, &e);
	return r->has_collection || dav_fail_with(r, &e);
}

static bool find_target(struct dav_request *r)
{
	const struct dav_target *t = &r->head.target;
	struct mail_error e;

	if (changes_colleagues(r))
		return dav_fail(r, 403, "<D:need-privileges/>", COLLEAGUE_BOOK_REFUSAL);
	if (dav_target_is_colleagues(t))
		return find_colleagues(r);
	if (!find_provided(r, &e)) {
		if (e.code != MAIL_NO_MAILBOX)
			return dav_fail_with(r, &e);
	} else {
		/* Anyone may ask for busy times, which must not reveal the names of collections. */
		r->has_collection = r->collection.type == t->type &&
		                    (t->level == DAV_HOME || (r->collection.rights & (ACL_LOOKUP | ACL_READ)) != 0 ||
		                     (r->collection.rights != 0 && is_method(r, "REPORT")));
	}
	if (r->has_collection && t->is_in_guest_home &&
	    (r->collection.is_own || collection_was_left(r->task, &r->collection)))
		r->has_collection = false;
	if (r->has_collection || is_method(r, "MKCOL MKCALENDAR") ||
	    (is_method(r, "MOVE") && t->level == DAV_COLLECTION))
		return true;
	if (is_method(r, "DELETE") && call_has_begun(r->call, 1)) /* an earlier attempt has removed it */
		return !dav_respond(r, 204, NULL);
	return dav_fail(r, is_method(r, "PUT") && r->call->is_owner ? 409 : 404, NULL, "there is no such collection");
}

static bool run_dav_method(struct dav_request *r)
{
	if (!dav_head_read(r->call->head.arguments, &r->head) ||
	    !names_is_in_tree(r->head.target.mailbox, r->call->root))
		return call_fail(r->call, "invalidArguments", "The request is malformed.");
	if (r->head.target.type == MAILBOX_CALENDAR && !ical_is_built())
		return dav_fail(r, 501, NULL, "the server of this calendar was built without libical");
	for (size_t i = 0; i < sizeof(dav_methods) / sizeof(dav_methods[0]); i++) {
		if (strcmp(dav_methods[i].name, r->head.method) == 0)
			return find_target(r) && dav_methods[i].run(r);
	}
	return dav_fail(r, 405, NULL, "the method %s is not supported", r->head.method);
}

bool dav_run(struct call *c, dav_handler *handler)
{
	struct dav_request r = { .call = c,
		                 .task = &c->task,
		                 .arena = &c->task.arena,
		                 .body = c->data,
		                 .status = 500,
		                 .fields = call_keep(c, json_object()),
		                 .out = &c->data_out };

	c->task.via = "dav";
	if (!handler(&r))
		dav_offer_stored_version(&r);
	dav_add_representation(&r);
	if (call_has_failed(c)) {
		buffer_clear(r.out);
		return false;
	}
	return call_respond(c, NULL, json_pack("{s:i, s:O}", "status", (int)r.status, "fields", r.fields));
}

static bool serve_dav_call(struct call *c)
{
	return dav_run(c, run_dav_method);
}

const struct call_handler dav_calls[] = {
	{ DAV_CALL, serve_dav_call, NULL, CALL_DAV_TICKET },
	{ DAV_FEED_CALL, dav_serve_feed, NULL, CALL_PERSONAL | CALL_NO_TICKET },
	{ DAV_FREE_BUSY_CALL, schedule_free_busy_call, NULL, CALL_DAV_TICKET },
	{ DAV_MANAGE_CALL, dav_manage, NULL, CALL_PERSONAL | CALL_FOR_ADMINS },
	{ DAV_SCHEDULE_CALL, calendar_jobs_receive_call, NULL, CALL_PERSONAL | CALL_FOR_SERVERS },
	{ 0 },
};
