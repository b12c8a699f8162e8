/* itip_delegate.c - reads an attendee's delegates, adds them to events, and forwards invitations to them. */
#include "itip_delegate.h"

struct delegate_list {
	struct bytes at[ITIP_MAX_DELEGATES];
	size_t count;
};

static bool delegate_list_has(const struct delegate_list *list, struct bytes address)
{
	for (size_t i = 0; i < list->count; i++) {
		if (bytes_equal_nocase(list->at[i], address))
			return true;
	}
	return false;
}

static void delegate_list_add(struct delegate_list *list, struct bytes address)
{
	if (address.n > 0 && list->count < ITIP_MAX_DELEGATES && !delegate_list_has(list, address))
		list->at[list->count++] = address;
}

static struct bytes delegate_uri(struct itip_context *x, struct bytes address)
{
	return bytes_of(arena_printf(x->arena, "mailto:%.*s", BYTES_FMT(address)));
}

static struct delegate_list delegates_of(struct itip_context *x, const struct itip_attendee *a)
{
	struct delegate_list list = { 0 };

	if (!itip_has_answer(a, BYTES_LIT("DELEGATED")))
		return list;
	for (const struct vparameter *q = a->line->parameters; q != NULL; q = q->next) {
		struct vproperty named = { .value = q->value };

		if (!bytes_equal_nocase_str(q->name, "DELEGATED-TO"))
			continue;
		if (bytes_find(q->value, ':') == q->value.n)
			named.value = delegate_uri(x, q->value);
		delegate_list_add(&list, itip_address(&named, x->arena));
	}
	return list;
}

bool itip_delegates_to(struct itip_context *x, const struct itip_attendee *from, struct bytes address)
{
	const struct delegate_list list = delegates_of(x, from);

	return delegate_list_has(&list, address);
}

static void collect_new_delegates(struct itip_context *x, const struct itip_pair *p, struct delegate_list *to)
{
	const struct delegate_list now = delegates_of(x, itip_attendee_for(&p->new, &x->owner));

	for (size_t i = 0; i < now.count && itip_is_live(&p->new); i++) {
		if (!itip_delegates_to(x, itip_attendee_for(&p->old, &x->owner), now.at[i]))
			delegate_list_add(to, now.at[i]);
	}
}

bool itip_has_new_delegate(struct itip_context *x, const struct itip_pair *p)
{
	struct delegate_list added = { 0 };

	collect_new_delegates(x, p, &added);
	return added.count > 0;
}

void itip_copy_delegates(struct itip_context *x, struct vproperty *to, const struct itip_attendee *from)
{
	const struct delegate_list list = delegates_of(x, from);

	itip_copy_parameter(x, to, NULL, "DELEGATED-TO");
	for (size_t i = 0; i < list.count; i++)
		vproperty_add_parameter(to, "DELEGATED-TO", delegate_uri(x, list.at[i]), x->arena);
}

static bool may_add_delegate(const struct vcomponent *c, struct bytes address)
{
	size_t attendees = 0, delegates = 0;
	struct arena scratch = { 0 };
	bool is_present = false;

	for (const struct vproperty *line = vobject_property(c, "ATTENDEE"); line; line = vproperty_next_like(line)) {
		is_present |= bytes_equal_nocase(itip_address(line, &scratch), address);
		delegates += vproperty_parameter(line, "DELEGATED-FROM").n > 0;
		attendees++;
	}
	arena_fini(&scratch);
	return !is_present && delegates < ITIP_MAX_PART_DELEGATES && attendees < DAV_MAX_ATTENDEES;
}

bool itip_add_delegates(struct itip_context *x, struct vcomponent *c, const struct itip_attendee *from,
                        enum itip_invitees invitees)
{
	const struct delegate_list list = delegates_of(x, from);
	bool has_added = false;

	for (size_t i = 0; i < list.count; i++) {
		const enum itip_relation relation = itip_relation(&x->owner, list.at[i]);
		struct vproperty *line;

		if (relation == ITIP_OWN || (invitees == ITIP_LIST_OUTSIDERS && relation != ITIP_OUTSIDER) ||
		    !may_add_delegate(c, list.at[i]))
			continue;
		line = vobject_add(c, "ATTENDEE", delegate_uri(x, list.at[i]), x->arena);
		vproperty_set_parameter(line, "PARTSTAT", ITIP_NEEDS_ACTION, x->arena);
		vproperty_set_parameter(line, "RSVP", BYTES_LIT("TRUE"), x->arena);
		vproperty_set_parameter(line, "DELEGATED-FROM", delegate_uri(x, from->address), x->arena);
		if (invitees == ITIP_INVITE_ALL)
			vproperty_set_parameter(line, "SCHEDULE-FORCE-SEND", BYTES_LIT("REQUEST"), x->arena);
		has_added = true;
	}
	return has_added;
}

/* The delegate gets only the instances that are delegated to them. */
static bool forward_to_delegate(struct itip_context *x, const struct itip_event *e, const struct bytes *delegate)
{
	struct vcomponent *master = NULL;
	struct itip_draft m;

	itip_draft_begin(&m, "REQUEST", NULL, x->stamp, e, e);
	for (const struct itip_part *p = e->parts; p < e->parts + e->count; p++) {
		const struct itip_attendee *own = itip_attendee_for(p, &x->owner);

		if (itip_is_live(p) && itip_delegates_to(x, own, *delegate)) {
			struct vcomponent *c = itip_draft_add(&m, p);

			itip_add_delegates(x, c, own, ITIP_LIST_ALL);
			master = p->id == ITIP_MASTER ? c : master;
		} else if (master != NULL && p->component != NULL) {
			itip_add_renamed(master, "EXDATE", p->id_line, &m.arena);
		}
	}
	return itip_draft_send(x, &m, delegate, 1);
}

bool itip_forward_to_delegates(struct itip_context *x, const struct itip_event *old, const struct itip_event *new)
{
	struct delegate_list *added = arena_zalloc(x->arena, sizeof(*added));
	const struct itip_pair *pairs;
	size_t count;

	if (itip_relation(&x->owner, new->organizer) != ITIP_OUTSIDER)
		return true;
	pairs = itip_pairs(x, old, new, &count);
	for (size_t i = 0; i < count; i++)
		collect_new_delegates(x, &pairs[i], added);
	for (size_t i = 0; i < added->count; i++) {
		if (!forward_to_delegate(x, new, &added->at[i]))
			return false;
	}
	return true;
}
