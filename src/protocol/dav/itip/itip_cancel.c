/* itip_cancel.c - applies the organizer's CANCEL to an attendee's copy. */
#include "itip_event.h"

#include "words.h"

static bool removes_only_others(struct itip_context *x, const struct itip_event *copy, const struct itip_part *p)
{
	const struct itip_part was = itip_part_at(copy, p->id);

	return !p->is_cancelled && p->attendee_count > 0 && itip_attendee_for(p, &x->owner) == NULL &&
	       itip_attendee_for(&was, &x->owner) != NULL;
}

struct tail_search {
	const struct vcomponent *master;
	int64_t id;
	bool is_found;
};

static bool find_tail_instance(void *arg, const struct ical_instance *instance)
{
	struct tail_search *q = arg;

	q->is_found = instance->component == q->master && instance->recurrence_id >= q->id;
	return !q->is_found;
}

/* Remove the master's instances from ID on. False: that takes more than a new end of one rule. */
static bool end_rule_before(struct itip_context *x, const struct itip_event *copy, int64_t id)
{
	struct tail_search q = { .master = copy->master->component, .id = id };
	struct vproperty *rule = vobject_property(q.master, "RRULE");
	const bool is_searched = ical_each_instance(x->ical, copy->calendar, (struct ical_range){ id, INT64_MAX },
	                                            find_tail_instance, &q);
	struct buffer text = { 0 };
	struct bytes item;

	/* A rule that ends earlier must not grow. */
	if (!q.is_found)
		return is_searched;
	if (rule == NULL || vproperty_next_like(rule) != NULL || vobject_property(q.master, "RDATE") != NULL)
		return false;
	for (struct bytes rest = rule->value; vobject_split(&rest, ';', &item);) {
		if (item.n > 0 && !words_have(BYTES_LIT("UNTIL COUNT"), bytes_sub(item, 0, bytes_find(item, '='))))
			buffer_addf(&text, "%.*s;", BYTES_FMT(item));
	}
	buffer_addf(&text, "UNTIL=%.*s", BYTES_FMT(itip_series_time(x, copy, id - 1)));
	vproperty_set_value(rule, arena_adopt(x->arena, &text));
	return true;
}

/* P is the master, or has a RANGE. */
static const char *cancel_series(struct itip_context *x, struct itip_delivery *d, const struct itip_event *copy,
                                 const struct itip_part *p, struct itip_entry version)
{
	const bool is_complete = p->id == ITIP_MASTER || (copy->master != NULL && p->id <= copy->master->start);

	if (!is_complete && copy->master != NULL && !end_rule_before(x, copy, p->id))
		return ITIP_UNSUPPORTED;
	for (size_t i = 0; i < copy->count; i++) {
		if (is_complete)
			itip_mark_cancelled(x, copy->parts[i].component);
		else if (copy->parts[i].id >= p->id)
			itip_exclude(x, copy, copy->parts[i].id, copy->parts[i].id_line);
	}
	if (copy->master != NULL && is_complete && p->sequence > copy->master->sequence)
		itip_set_sequence(x, copy->master, p->sequence);
	itip_note_received(x, d, version);
	/* An earlier REQUEST for the series must not bring the instances back. */
	if (p->id != ITIP_MASTER && copy->master != NULL)
		itip_note_received(x, d,
		                   (struct itip_entry){ ITIP_CANCELLED, ITIP_MASTER, copy->master->sequence,
		                                        version.stamp });
	return ITIP_DELIVERED;
}

const char *itip_receive_cancel(struct itip_context *x, struct itip_delivery *d, const struct itip_event *message,
                                const struct itip_event *copy)
{
	const char *status = ITIP_DELIVERED;

	for (const struct itip_part *p = message->parts; p < message->parts + message->count; p++) {
		const struct bytes range = vproperty_parameter(p->id_line, "RANGE");
		const struct itip_entry version = itip_entry_of(x, d, ITIP_CANCELLED, p);

		if (p->component == NULL || itip_is_outdated(d, copy, &version) || removes_only_others(x, copy, p))
			continue;
		if (range.n > 0 && !bytes_equal_nocase_str(range, "THISANDFUTURE"))
			return ITIP_UNSUPPORTED;
		d->result = copy->calendar;
		if (p->id == ITIP_MASTER || range.n > 0) {
			status = cancel_series(x, d, copy, p, version);
			break;
		}
		itip_note_received(x, d, version);
		itip_exclude(x, copy, p->id, p->id_line);
	}
	d->is_news = d->result != NULL;
	if (d->is_news && message->master == NULL)
		itip_add_zones(d->result, d->message, x->arena);
	return status;
}
