/* imip_sender.h - decides in whose name the author of a scheduling mail may act. Pure.
 *
 * Many services send invitations from another address than the ORGANIZER's. So anyone may introduce a meeting of an
 * outside organizer, and the attendee's copy gets a *binding* to that sender (docs/internals/formats.md). Later mail
 * must name the same organizer, and come from the same sender or from one with a better claim, who then takes over. */
#ifndef ROOST_PROTOCOL_DAV_IMIP_SENDER_H
#define ROOST_PROTOCOL_DAV_IMIP_SENDER_H

#include "vobject.h"

/* The result of the site's own check of SPF, DKIM and DMARC. */
enum imip_proof { IMIP_UNCHECKED, IMIP_UNVERIFIED, IMIP_VERIFIED };

struct imip_sender {
	struct bytes address;
	enum imip_proof proof;
};

/* Whether SENDER is the calendar service of a large provider, and sends for its customer with ADDRESS. */
bool imip_is_provider_of(const struct imip_sender *sender, struct bytes address);
/* The attendee in whose name a service has sent MESSAGE, or else the address of SENDER. */
struct bytes imip_replier(const struct imip_sender *sender, const struct vcomponent *message, struct arena *a);
/* The binding of a meeting of ORGANIZER to SENDER. It has only letters and digits. */
struct bytes imip_binding(const struct imip_sender *sender, struct bytes organizer, struct arena *a);

/* A mail in the name of an outside organizer. */
struct imip_claim {
	struct imip_sender sender;
	const struct vcomponent *message;
	struct vcomponent *copy; /* the attendee's, or NULL. A takeover may change it */
	struct bytes binding;    /* of COPY; may be empty. It is updated */
	bool is_unanswered;      /* the user has not changed COPY */
	bool precedes_copy;      /* the mail was delivered before a client stored COPY */
};
/* Returns NULL, or a static reason why the mail must not be applied. */
const char *imip_check_claim(struct imip_claim *c, struct arena *a);

#endif
