/* itip_guest.c - lets a guest arrange a meeting in a shared calendar.
 *
 * Many clients know only the address of their account, and write that as the organizer. But replies go to the
 * organizer's calendars, and the meeting is in the owner's. So the owner becomes the organizer, and the guest is named
 * as acting for them (RFC 5545 section 3.2.18). From then on it is a meeting like any other of the owner's. */
#include "itip_guest.h"

#include "itip_event.h"

/* A meeting with a SCHEDULE-STATUS is a copy of one whose invitations were sent from another calendar. */
static bool awaits_first_invitations(struct itip_context *x, const struct vcomponent *calendar,
                                     const struct itip_guest *guest)
{
	bool has_invitee = false;

	for (const struct vcomponent *c = calendar->children; c != NULL; c = c->next) {
		for (const struct vproperty *line = vobject_property(c, "ATTENDEE"); line != NULL;
		     line = vproperty_next_like(line)) {
			if (vproperty_parameter(line, "SCHEDULE-STATUS").n > 0)
				return false;
			has_invitee = has_invitee ||
			              (itip_is_served(line) &&
			               itip_relation(&guest->user, itip_address(line, x->arena)) != ITIP_OWN);
		}
	}
	return has_invitee;
}

static struct bytes guest_mailto(struct itip_context *x, struct bytes address)
{
	return bytes_of(arena_printf(x->arena, "mailto:%.*s", BYTES_FMT(address)));
}

static void name_owner_as_organizer(struct itip_context *x, struct vproperty *line, struct bytes owner)
{
	vproperty_set_value(line, guest_mailto(x, owner));
	vproperty_set_parameter(line, "CN", BYTES_NONE, x->arena);
	vproperty_set_parameter(line, "EMAIL", BYTES_NONE, x->arena);
}

static bool names_new_sender(const struct vproperty *line, const struct vproperty *stored)
{
	const struct bytes sender = vproperty_parameter(line, "SENT-BY");

	return sender.n > 0 && !bytes_equal_nocase(sender, vproperty_parameter(stored, "SENT-BY"));
}

void itip_act_for_owner(struct itip_context *x, const struct itip_change *c, const struct itip_guest *guest)
{
	const struct vproperty *stored = itip_organizer_line(c->old);
	const struct bytes organizer = itip_address(stored, x->arena);
	const bool is_owners = itip_is_user(&x->owner, organizer);
	const bool may_adopt = is_owners || (!c->was_scheduled && !c->is_past && !c->is_silent &&
	                                     awaits_first_invitations(x, c->new, guest));

	for (const struct vcomponent *part = c->new->children; part != NULL; part = part->next) {
		for (struct vproperty *line = vobject_property(part, "ORGANIZER"); line != NULL;
		     line = vproperty_next_like(line)) {
			const struct bytes address = itip_address(line, x->arena);
			const bool names_owner = itip_is_user(&x->owner, address);
			const bool adopts = !names_owner && may_adopt && itip_is_user(&guest->user, address);

			if (adopts)
				name_owner_as_organizer(x, line, is_owners ? organizer : guest->owner_address);
			if (adopts || (names_owner && names_new_sender(line, stored)))
				vproperty_set_parameter(line, "SENT-BY", guest_mailto(x, guest->address), x->arena);
		}
	}
}
