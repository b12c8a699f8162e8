/* fe_dav_free_busy.c - a request for the busy times of attendees, by a POST to the outbox (RFC 6638 section 5). */
#include <string.h>

#include "arena_grow.h"
#include "clock.h"
#include "fe_dav_nodes.h"
#include "ical.h"
#include "jmap_json.h"

struct busy_attendee {
	const struct vproperty *property;
	struct bytes root; /* empty: it is no user here */
};

struct busy_lookup {
	const struct vcomponent *question;
	struct ical_range range;
	struct busy_attendee *attendees;
	size_t count;
};

static bool read_busy_question(struct fe_dav_request *r, struct busy_lookup *l)
{
	const struct vcomponent *calendar;
	struct fault why;

	if (!bytes_equal_nocase_str(fe_dav_media_type(r), "text/calendar"))
		return fe_dav_fail(r, 400, "<C:supported-calendar-data/>", "The Content-Type must be text/calendar.");
	if ((calendar = vobject_parse(r->body, &r->arena, &why)) == NULL)
		return fe_dav_fail(r, 400, "<C:valid-calendar-data/>", "%s", why.what);
	l->question = vobject_child(calendar, "VFREEBUSY");
	if (!vcomponent_is(calendar, "VCALENDAR") ||
	    !bytes_equal_nocase_str(vobject_value(calendar, "METHOD"), "REQUEST") || l->question == NULL ||
	    vcomponent_next_like(l->question) != NULL || vobject_property(l->question, "ATTENDEE") == NULL)
		return fe_dav_fail(r, 400, "<C:valid-scheduling-message/>",
		                   "The body must be a REQUEST with one VFREEBUSY that has attendees.");
	if (!ical_read_utc(vobject_value(l->question, "DTSTART"), &l->range.start) ||
	    !ical_read_utc(vobject_value(l->question, "DTEND"), &l->range.end) || l->range.start >= l->range.end)
		return fe_dav_fail(r, 400, "<C:valid-scheduling-message/>",
		                   "DTSTART and DTEND must be times in UTC, in this order.");
	return true;
}

static bool check_busy_organizer(struct fe_dav_request *r, const struct busy_lookup *l)
{
	const struct bytes organizer = vobject_value(l->question, "ORGANIZER");
	struct principal p;

	if (fe_dav_principal_at(r, organizer, &p) && fe_dav_is_self(r, &p))
		return true;
	if (bytes_starts_nocase(organizer, BYTES_LIT(MAILTO)) &&
	    account_alias_owner(r->txn, r->fe->config, r->names.user, bytes_from(organizer, strlen(MAILTO)),
	                        &r->arena) == ALIAS_OF_USER)
		return true;
	return fe_dav_fail(r, 403, "<C:valid-organizer/>", "The ORGANIZER must be one of your addresses.");
}

static struct bytes root_of_busy_attendee(struct fe_dav_request *r, struct bytes address)
{
	struct principal p;

	if (!fe_dav_principal_at(r, address, &p) || p.is_group)
		return BYTES_NONE;
	return names_inbox_in(&r->arena, &r->names, p.identifier);
}

static void prepare_busy_lookup(struct fe_dav_request *r)
{
	struct busy_lookup *l = r->context = arena_zalloc(&r->arena, sizeof(*l));
	size_t cap = 0;

	if (!read_busy_question(r, l) || !check_busy_organizer(r, l))
		return;
	for (const struct vproperty *p = vobject_property(l->question, "ATTENDEE"); p != NULL;
	     p = vproperty_next_like(p)) {
		if (l->count == DAV_MAX_ATTENDEES) {
			(void)fe_dav_fail(r, 403, "<C:max-attendees-per-instance/>",
			                  "A request has at most %d attendees.", DAV_MAX_ATTENDEES);
			return;
		}
		l->attendees = arena_grow(&r->arena, l->attendees, l->count, &cap, sizeof(*l->attendees));
		l->attendees[l->count++] = (struct busy_attendee){ p, root_of_busy_attendee(r, p->value) };
	}
}

/* ---- the response ---- */

/* The types are borrowed from LIST. */
static struct ical_periods read_busy_periods(const json_t *list, struct arena *a)
{
	struct ical_periods periods = { .cap = json_array_size(list) };

	periods.at = arena_array(a, periods.cap, sizeof(*periods.at));
	for (size_t i = 0; i < periods.cap; i++) {
		json_int_t start, end;
		const char *type;

		if (json_unpack(json_array_get(list, i), "[IIs]", &start, &end, &type) == 0)
			periods.at[periods.count++] = (struct ical_period){ start, end, type };
	}
	return periods;
}

static void add_busy_reply(struct buffer *to, const struct busy_lookup *l, const struct busy_attendee *attendee,
                           struct bytes result_text)
{
	json_t *result = json_loadb((const char *)result_text.p, result_text.n, 0, NULL);
	struct arena a = { 0 };
	struct buffer text = { 0 };
	struct ical_periods periods = read_busy_periods(json_object_get(result, "periods"), &a);
	struct vcomponent *calendar = ical_free_busy(&periods, l->range, clock_wall_s(), &a);
	struct vcomponent *reply = vobject_child(calendar, "VFREEBUSY");

	(void)vobject_set(calendar, "METHOD", BYTES_LIT("REPLY"), &a);
	if (vobject_value(l->question, "UID").n > 0)
		(void)vobject_set(reply, "UID", vobject_value(l->question, "UID"), &a);
	(void)vobject_add(reply, "ORGANIZER", vobject_value(l->question, "ORGANIZER"), &a);
	(void)vobject_add(reply, "ATTENDEE", attendee->property->value, &a);
	vobject_write(&text, calendar);
	dav_add_element(to, "C:calendar-data", buffer_bytes(&text));
	buffer_fini(&text);
	arena_fini(&a);
	json_decref(result);
}

/* RFC 5546 section 3.6. C is NULL for an attendee who is no user here. */
static const char *request_status_of(const struct fe_dav_call *c)
{
	if (c == NULL || c->failure == 404)
		return "3.7;Invalid calendar user";
	return c->failure == 0 ? "2.0;Success" : c->failure == 403 ? "3.8;No authority" : "5.1;Service unavailable";
}

static void write_schedule_response(struct fe_dav_request *r)
{
	const struct busy_lookup *l = r->context;
	size_t next_call = 0;

	dav_begin_document(&r->out, "C:schedule-response");
	for (size_t i = 0; i < l->count; i++) {
		const struct fe_dav_call *c = l->attendees[i].root.n > 0 ? &r->calls[next_call++] : NULL;

		if (r->out.n > DAV_MAX_RESPONSE_BYTES) {
			(void)fe_dav_fail(r, 507, NULL, "The response would be too large.");
			return;
		}
		buffer_add_str(&r->out, "<C:response><C:recipient>");
		dav_add_element(&r->out, "D:href", l->attendees[i].property->value);
		buffer_add_str(&r->out, "</C:recipient>");
		dav_add_element(&r->out, "C:request-status", bytes_of(request_status_of(c)));
		if (c != NULL && c->failure == 0)
			add_busy_reply(&r->out, l, &l->attendees[i], buffer_bytes(&c->data));
		buffer_add_str(&r->out, "</C:response>");
	}
	dav_end_tag(&r->out, "C:schedule-response");
	r->status = 200;
	r->type = DAV_XML_TYPE;
}

static void answer_busy_lookup(struct fe_dav_request *r)
{
	fe_dav_compute(r, write_schedule_response, fe_dav_finish_own);
}

static json_t *busy_call_arguments(const struct busy_lookup *l)
{
	return json_pack("{s:I, s:I, s:o, s:o}", "start", (json_int_t)l->range.start, "end", (json_int_t)l->range.end,
	                 "maskedUid", jmap_string(vobject_value(l->question, "X-CALENDARSERVER-MASK-UID")), "organizer",
	                 jmap_string(vobject_value(l->question, "ORGANIZER")));
}

static void ask_for_busy_times(struct fe_dav_request *r)
{
	const struct busy_lookup *l = r->context;
	json_t *arguments;

	if (r->status != 0) {
		fe_dav_finish(r);
		return;
	}
	arguments = fe_dav_keep(r, busy_call_arguments(l));
	for (size_t i = 0; i < l->count; i++) {
		if (l->attendees[i].root.n > 0)
			fe_dav_add_call(r, l->attendees[i].root, DAV_FREE_BUSY_CALL, json_incref(arguments))
				->wants_text = true;
	}
	fe_dav_send_calls(r, answer_busy_lookup);
}

void fe_dav_look_up_free_busy(struct fe_dav_request *r)
{
	fe_dav_compute(r, prepare_busy_lookup, ask_for_busy_times);
}
