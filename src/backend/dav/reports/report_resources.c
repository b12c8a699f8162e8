/* report_resources.c - lists resources in a report. A resource is read only if its data or a filter requires that, and
 * parsed only if a filter or the shape of the data does. */
#include "calendar_settings.h"
#include "dav_report.h"
#include "guest_alarms.h"
#include "scheduling.h"

#define REPORT_MAX_EXPANDED_BYTES (16u << 20) /* of one resource */
#define REPORT_MAX_FAILED_EXPANSIONS 10
#define REPORT_MAX_UNANSWERED_BYTES (4u << 20) /* that expansions add to all strangers' resources */

static void free_report_buffers(void *report)
{
	struct report *p = report;

	buffer_fini(&p->stored);
	buffer_fini(&p->shaped);
	buffer_fini(&p->repaired);
}

/* Apple's clients ask for no version and need 3.0. Others that ask for none, such as Thunderbird, write 4.0 and expect
 * to get it back. */
static const char *default_card_version(const struct dav_request *r)
{
	const struct bytes agent = dav_field(r, "user-agent");

	return bytes_search(agent, BYTES_LIT(" dataaccessd/")) < agent.n ||
	                       bytes_search(agent, BYTES_LIT(" AddressBook")) < agent.n
	               ? "3.0"
	               : NULL;
}

struct report *report_begin(struct dav_request *r, const struct xml_node *root)
{
	const bool is_calendar = r->collection.type == MAILBOX_CALENDAR;
	struct report *p = arena_zalloc(r->arena, sizeof(*p));
	const struct xml_node *data;
	struct dav_refusal refusal;

	arena_on_free(r->arena, free_report_buffers, p);
	if (!dav_listing_begin(&p->listing, r, root))
		return NULL;
	data = is_calendar ? xml_child(p->listing.selection.named, NS_CALDAV, "calendar-data")
	                   : xml_child(p->listing.selection.named, NS_CARDDAV, "address-data");
	p->wants_data = data != NULL;
	if (data != NULL &&
	    !(is_calendar ? ical_shape_read(data, r->arena, &p->event_shape, &refusal)
	                  : vcard_shape_read(data, default_card_version(r), r->arena, &p->card_shape, &refusal))) {
		dav_refuse(r, &refusal);
		return NULL;
	}
	p->zone = xml_text(xml_child(root, NS_CALDAV, "timezone"));
	if (p->zone.n > 0 && !calendar_is_time_zone(p->zone)) {
		dav_fail(r, 403, "<C:valid-calendar-data/>", "the time zone must be a VCALENDAR with one VTIMEZONE");
		return NULL;
	}
	return p;
}

static struct ical_context *report_context(struct report *p, const struct resource *resource)
{
	struct ical_context **x = schedule_is_unanswered(resource) ? &p->unanswered_context : &p->context;
	struct dav_request *r = p->listing.request;

	if (*x == NULL)
		*x = ical_context_new(p->zone.n > 0 ? p->zone : calendar_time_zone(r->task, &r->collection), r->arena);
	return *x;
}

/* The facts of a masked event describe more than the user may see. */
static enum ical_verdict judge_by_facts(const struct report *p, const struct resource *resource)
{
	if (p->card_filter != NULL)
		return vcard_filter_is_empty(p->card_filter) ? ICAL_YES : ICAL_MUST_READ;
	if (p->event_filter == NULL)
		return ICAL_YES;
	if (dav_is_masked(&p->listing.request->collection, resource))
		return ICAL_MUST_READ;
	return ical_filter_judge(p->event_filter, &resource->facts);
}

static bool report_matches(struct report *p, const struct resource *resource, const struct vcomponent *object)
{
	return p->card_filter != NULL ? vcard_filter_matches(p->card_filter, object)
	                              : ical_filter_matches(report_context(p, resource), p->event_filter, object);
}

static bool report_has_shape(const struct report *p)
{
	return p->event_shape != NULL || p->card_shape != NULL;
}

/* Write OBJECT to p->shaped. Twice its stored size is always allowed, so that a single event always fits. */
static bool shape_report_event(struct report *p, const struct resource *resource, const struct vcomponent *object)
{
	const bool is_own = !schedule_is_unanswered(resource);
	const size_t allowed = 2 * p->stored.n;
	const size_t max = is_own ? REPORT_MAX_EXPANDED_BYTES
	                          : allowed + REPORT_MAX_UNANSWERED_BYTES - p->unanswered_bytes;
	const bool ok = ical_shape_write(report_context(p, resource), p->event_shape, object, max, &p->shaped);

	if (is_own)
		p->failed_expansions += !ok;
	else if (!ok) /* so that many failures cannot each write the maximum */
		p->unanswered_bytes += (REPORT_MAX_UNANSWERED_BYTES - p->unanswered_bytes) / 8;
	else if (p->shaped.n > allowed)
		p->unanswered_bytes += p->shaped.n - allowed;
	return ok;
}

/* Set the data of S, from p->stored or else from its tree OBJECT. */
static void prepare_report_data(struct report *p, const struct vcomponent *object, struct dav_subject *s)
{
	buffer_clear(&p->shaped);
	buffer_clear(&p->repaired);
	if (p->card_shape != NULL) {
		vcard_shape_write(p->card_shape, object, &p->shaped);
	} else if (p->event_shape != NULL && !shape_report_event(p, s->resource, object)) {
		s->data_status = 507;
		return;
	}
	s->data = buffer_bytes(report_has_shape(p) ? &p->shaped : &p->stored);
	s->data_status = DAV_FOUND;
	if (!bytes_is_ascii(s->data)) {
		vobject_repair_folds(&p->repaired, s->data);
		s->data = buffer_bytes(&p->repaired);
	}
}

/* Read S's resource, decide *VERDICT if that is open, and set S's data. Errors: those of dav_read_current(), and
 * DAMAGED if it cannot be parsed. */
static bool examine_for_report(struct report *p, struct dav_subject *s, enum ical_verdict *verdict,
                               struct mail_error *e)
{
	const struct resource *listed = s->resource;
	const struct vcomponent *object = NULL;
	struct arena scratch = { 0 };

	buffer_clear(&p->stored);
	if (!dav_read_current(s->request->task, s->collection, &s->resource, &p->stored, e))
		return false;
	guest_alarms_show(s->request, s->resource, &p->stored);
	if (s->resource != listed)
		*verdict = judge_by_facts(p, s->resource);
	if (*verdict == ICAL_MUST_READ || report_has_shape(p)) {
		object = vobject_parse(buffer_bytes(&p->stored), &scratch, &e->why);
		if (object == NULL) {
			arena_fini(&scratch);
			e->code = MAIL_DAMAGED;
			return false;
		}
	}
	if (*verdict == ICAL_MUST_READ)
		*verdict = report_matches(p, s->resource, object) ? ICAL_YES : ICAL_NO;
	if (*verdict == ICAL_YES && p->wants_data)
		prepare_report_data(p, object, s);
	arena_fini(&scratch);
	return true;
}

enum report_outcome report_add(struct report *p, const struct resource *resource, struct bytes href)
{
	struct dav_request *r = p->listing.request;
	const struct bytes base = href.n > 0 ? href : r->head.target.href,
			   name = href.n > 0 ? BYTES_NONE : resource->name;
	struct dav_subject s = { .request = r, .collection = &r->collection, .resource = resource };
	enum ical_verdict verdict = judge_by_facts(p, resource);
	struct mail_error e;

	if (!guest_alarms_load(r, &e)) {
		dav_fail_with(r, &e);
		return REPORT_FAILED;
	}
	if ((verdict == ICAL_MUST_READ || (verdict == ICAL_YES && p->wants_data)) &&
	    !examine_for_report(p, &s, &verdict, &e)) {
		if (e.code == MAIL_EXPUNGED)
			return REPORT_GONE;
		/* After a temporary error the client must ask again, so it gets no token and no partial list. */
		if (e.code != MAIL_DAMAGED && e.code != MAIL_DENIED) {
			dav_fail_with(r, &e);
			return REPORT_FAILED;
		}
		s.data_status = 500;
	}
	if (p->failed_expansions > REPORT_MAX_FAILED_EXPANSIONS) {
		dav_fail(r, 507, "<C:max-instances/>", "there are too many instances; ask for a shorter time range");
		return REPORT_FAILED;
	}
	if (verdict == ICAL_NO)
		return REPORT_UNMATCHED;
	if (verdict == ICAL_MUST_READ)
		dav_add_status_response(r->out, base, name, 500);
	else
		dav_listing_add_resource(&p->listing, &s, base, name);
	return REPORT_ADDED;
}
