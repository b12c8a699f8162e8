/* schedule_sender.c - checks the senders of scheduling mail against the site's addresses and the user's copy. */
#include "schedule_sender.h"

#include "address.h"
#include "own_address.h"
#include "registry.h"

/* This includes users who have no account yet, such as those of LDAP or of a Cyrus backend. */
static bool is_address_of_site(struct scheduler *s, struct bytes address)
{
	struct registry_txn *t = registry_read();
	const bool is_ours = address.n > 0 && address_domain_is_ours(t, s->backend->cfg, address_split(address).domain);

	registry_end(&t);
	return is_ours || (address.n > 0 && s->itip.owner.relation(s->itip.owner.arg, address) != ITIP_OUTSIDER);
}

struct bytes schedule_replier(struct scheduler *s, const struct schedule_delivery *d, const struct vcomponent *message)
{
	const struct bytes attendee = imip_replier(&(struct imip_sender){ d->sender, d->proof }, message, s->arena);

	return is_address_of_site(s, attendee) ? d->sender : attendee;
}

static struct imip_sender sender_for_organizer(const struct schedule_delivery *d, struct bytes organizer)
{
	return (struct imip_sender){ own_address_is_same(d->sender, organizer) ? organizer : d->sender, d->proof };
}

/* Each sender has a separate history, so that none can make the messages of another look outdated. The user's
 * deletions are recorded in that of the organizer, and apply to all. */
bool schedule_sender_history(struct scheduler *s, const struct schedule_delivery *d, struct bytes uid,
                             struct bytes organizer, struct schedule_history *h, struct mail_error *e)
{
	const struct imip_sender sender = sender_for_organizer(d, organizer);
	struct itip_history common;

	if (!schedule_history_load(s, uid, organizer, h, e))
		return false;
	if (bytes_equal(sender.address, organizer) && sender.proof != IMIP_UNVERIFIED)
		return true;
	common = h->entries;
	if (!schedule_history_load(s, uid, imip_binding(&sender, organizer, s->arena), h, e))
		return false;
	for (size_t i = 0; i < common.count; i++) {
		if (common.at[i].kind == ITIP_DELETED)
			itip_history_add(&h->entries, common.at[i], s->arena);
	}
	return true;
}

/* Clients show the parameter EMAIL in place of the address. iCloud puts its customer's confirmed address there. */
static bool poses_as_local_organizer(struct scheduler *s, const struct imip_claim *c, struct bytes organizer)
{
	if (imip_is_provider_of(&c->sender, organizer))
		return false;
	for (const struct vcomponent *part = c->message->children; part != NULL; part = part->next) {
		const struct bytes shown = vproperty_parameter(vobject_property(part, "ORGANIZER"), "EMAIL");

		if (!bytes_equal_nocase(shown, organizer) && is_address_of_site(s, shown))
			return true;
	}
	return !bytes_equal(c->sender.address, organizer) && is_address_of_site(s, organizer);
}

/* Within a second, the bodies' positions in the journal give the order. */
static bool mail_precedes(const struct message *mail, const struct resource *r)
{
	if (mail == NULL || r == NULL || r->request == 0)
		return false;
	return mail->internaldate != r->message.internaldate ? mail->internaldate < r->message.internaldate
	                                                     : mail->body < r->message.body;
}

bool schedule_bind_sender(struct scheduler *s, const struct schedule_delivery *d, const struct itip_delivery *itip,
                          const struct resource *stored, struct mail_error *e)
{
	const struct bytes organizer = itip_organizer(itip->message, s->arena);
	struct imip_claim claim = { .sender = sender_for_organizer(d, organizer),
		                    .message = itip->message,
		                    .copy = itip->copy,
		                    .binding = s->binding,
		                    .is_unanswered = stored != NULL && schedule_is_unanswered(stored),
		                    .precedes_copy = mail_precedes(d->mail, stored) };
	const char *obstacle;

	if (organizer.n == 0)
		return mail_fail(e, MAIL_DENIED, "the message has no organizer with a mail address");
	if (poses_as_local_organizer(s, &claim, organizer))
		return mail_fail(e, MAIL_DENIED, "mail cannot act for a local organizer");
	obstacle = imip_check_claim(&claim, s->arena);
	s->binding = claim.binding;
	return obstacle == NULL || mail_fail(e, MAIL_DENIED, "%s", obstacle);
}
