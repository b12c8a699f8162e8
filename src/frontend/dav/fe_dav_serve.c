/* fe_dav_serve.c - the start of a request: OPTIONS, the login, its target and its body. */
#include <string.h>

#include "fe_dav.h"
#include "fe_dav_request.h"
#include "http_message.h"
#include "ical.h"

#define DISCOVERY_METHODS "OPTIONS, GET, HEAD, PROPFIND, PROPPATCH, REPORT"
#define HOME_METHODS DISCOVERY_METHODS ", PUT, POST, DELETE, COPY, MOVE, MKCOL, MKCALENDAR, ACL"
#define SEARCH_CLASSES ", calendarserver-principal-property-search, calendarserver-principal-search"

bool fe_dav_check_offered(const struct frontend *fe, struct http_exchange *x, bool needs_calendars)
{
	const char *problem = !config_switch(fe->config, "dav") ? "CalDAV and CardDAV are turned off (dav: no)."
	                      : needs_calendars && !ical_is_built()
	                              ? "This Roost was built without libical, and serves no calendars."
	                              : NULL;

	if (problem != NULL)
		http_respond_problem(x, 404, "%s", problem);
	else /* users write what is served here, at the origin of the account page */
		http_add_field(x, "Content-Security-Policy", BYTES_LIT("sandbox; default-src 'none'"));
	return problem == NULL;
}

/* Whether PATH is below the directory PREFIX, and is neither that nor its "user/". */
static bool is_within_service(struct bytes path, const char *prefix)
{
	const struct bytes rest = bytes_from(path, strlen(prefix));

	return bytes_starts(path, bytes_of(prefix)) && !bytes_starts(BYTES_LIT("user/"), rest);
}

static bool is_within_home(struct bytes path)
{
	return is_within_service(path, DAV_PREFIX "/calendars/") ||
	       is_within_service(path, DAV_PREFIX "/addressbooks/");
}

static bool has_method(const struct fe_dav_request *r, const char *methods)
{
	return bytes_has_word(bytes_of(methods), bytes_of(r->head.method));
}

static bool is_in_own_tree(const struct fe_dav_request *r)
{
	return names_is_owner(&r->names, r->head.target.mailbox, r->names.user);
}

static bool is_post_to_outbox(struct fe_dav_request *r)
{
	const struct dav_target *t = &r->head.target;

	return has_method(r, "POST") && t->level == DAV_COLLECTION && t->type == MAILBOX_CALENDAR &&
	       bytes_equal_str(dav_segment_of(t->mailbox, &r->arena), DAV_OUTBOX);
}

static fe_dav_stage *choose_dav_stage(struct fe_dav_request *r)
{
	if (r->head.target.mailbox.n == 0)
		return fe_dav_discover;
	if (is_post_to_outbox(r) && is_in_own_tree(r))
		return fe_dav_look_up_free_busy;
	if (r->head.target.level != DAV_HOME || !is_in_own_tree(r))
		return fe_dav_forward;
	(void)json_object_set_new(r->head.fields, DAV_HOME_SYNC_FIELD, json_string("1"));
	if (has_method(r, "REPORT"))
		return fe_dav_report_on_home;
	if (has_method(r, "PROPFIND") && !bytes_equal_str(fe_dav_field(r, "depth"), "0"))
		return fe_dav_list_home;
	return fe_dav_forward;
}

struct dav_arrival {
	fe_dav_stage *stage;
	size_t max_body, bytes_at_login;
};

static void begin_dav_work(struct http_exchange *x, const struct identity *unused, void *arg)
{
	struct fe_dav_request *r = arg;
	const struct dav_arrival *a = r->context;

	r->body = http_request_of(x)->body;
	if (a->stage != fe_dav_forward)
		r->body = arena_copy(&r->arena, r->body);
	fe_dav_wait_for_turn(r, FE_CALL_DAV, a->stage);
}

static void refuse_large_dav_body(struct fe_dav_request *r, size_t max)
{
	const char *condition = r->head.target.type == MAILBOX_CALENDAR ? "<C:max-resource-size/>"
	                                                                : "<A:max-resource-size/>";

	if (has_method(r, "PUT"))
		(void)fe_dav_fail(r, 403, condition, "A resource has at most %zu bytes.", max);
	else
		(void)fe_dav_fail(r, 413, NULL, "The body of this request has at most %zu bytes.", max);
	fe_dav_finish(r);
}

/* A client can take hours to send a body, so the credentials are checked again if they were checked before that. */
static void receive_dav_body(struct http_exchange *x, bool is_complete, void *arg)
{
	struct fe_dav_request *r = arg;
	const struct dav_arrival *a = r->context;

	if (!is_complete)
		refuse_large_dav_body(r, a->max_body);
	else if (http_request_of(x)->body.n > a->bytes_at_login)
		http_login_for_mail(x, HTTP_DAV, begin_dav_work, r);
	else
		begin_dav_work(x, NULL, r);
}

/* Servers accept no more data in a call than in a message. */
static size_t max_dav_body(const struct fe_dav_request *r, fe_dav_stage *stage)
{
	const uint64_t max_message = r->fe->max_message;
	const size_t max = stage != fe_dav_forward ? FE_DAV_MAX_OWN_BODY
	                   : has_method(r, "PUT")  ? DAV_MAX_RESOURCE_BYTES
	                                           : DAV_MAX_XML_BYTES;

	return max < max_message ? max : (size_t)max_message;
}

/* A page of another site can make a browser POST with its credentials, but only with the media types of forms. */
static bool may_be_forged(const struct fe_dav_request *r)
{
	const struct bytes type = fe_dav_media_type(r);

	return has_method(r, "POST") && (type.n == 0 || bytes_equal_nocase_str(type, "text/plain") ||
	                                 bytes_equal_nocase_str(type, "multipart/form-data") ||
	                                 bytes_equal_nocase_str(type, "application/x-www-form-urlencoded"));
}

/* The spelling of an owner's name comes from the list of mailboxes, which may have to be fetched. */
static void find_dav_target(struct fe_dav_request *r)
{
	const uint64_t mark = on_demand_mark();
	struct fault why;
	const bool is_valid = !is_within_home(r->path) ||
	                      dav_path_parse(&r->names, r->path, &r->arena, &r->head.target, &why);
	struct dav_arrival *a = arena_alloc(&r->arena, sizeof(*a));

	if (on_demand_mark() != mark) {
		fe_dav_retry(r, find_dav_target);
	} else if (has_method(r, "MKCOL MKCALENDAR") && !fe_dav_check_new_name(r, &r->head.target)) {
		fe_dav_finish(r);
	} else if (!is_valid) {
		fe_dav_refuse(r, has_method(r, "PUT MKCOL MKCALENDAR") ? 403 : 404, NULL, why.what);
	} else if (may_be_forged(r)) {
		fe_dav_refuse(r, 415, NULL, "A POST has XML or a calendar as its body.");
	} else if (is_post_to_outbox(r) && !is_in_own_tree(r)) {
		fe_dav_refuse(r, 403, "<D:need-privileges/>", "Only its owner can use an outbox.");
	} else {
		r->context = a;
		a->stage = choose_dav_stage(r);
		a->max_body = max_dav_body(r, a->stage);
		a->bytes_at_login = http_request_of(r->x)->body.n;
		http_read_body(r->x, r->user.name, a->max_body, receive_dav_body, r);
	}
}

static void begin_dav_request(struct http_exchange *x, const struct fe_caller *user)
{
	find_dav_target(fe_dav_request_new(x, user));
}

void fe_dav_serve(struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *request = http_request_of(x);
	const struct bytes methods = bytes_of(is_within_home(request->path) ? HOME_METHODS : DISCOVERY_METHODS);
	/* Methods are case-sensitive. */
	const bool is_allowed = http_list_has(methods, request->method) &&
	                        bytes_search(methods, request->method) < methods.n;

	if (!fe_dav_check_offered(fe, x, bytes_starts(request->path, BYTES_LIT(DAV_PREFIX "/calendars"))))
		return;
	http_add_field(x, "DAV",
	               bytes_of(ical_is_built() ? DAV_CALENDAR_CLASSES SEARCH_CLASSES : DAV_CLASSES SEARCH_CLASSES));
	if (is_allowed && !bytes_equal_str(request->method, "OPTIONS")) {
		fe_call_log_in(fe, x, HTTP_DAV, begin_dav_request);
		return;
	}
	http_add_field(x, "Allow", methods);
	if (is_allowed)
		http_respond(x, 200, NULL, BYTES_NONE);
	else
		http_respond_problem(x, 405, "This path allows %.*s.", BYTES_FMT(methods));
}
