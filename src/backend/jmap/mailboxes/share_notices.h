/* share_notices.h - ShareNotifications (RFC 9670 section 3). They are in the registry, so that the server of a mailbox
 * can write them and the server of their recipient can read them. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_SHARE_NOTICES_H
#define ROOST_BACKEND_JMAP_MAILBOXES_SHARE_NOTICES_H

#include "jmap_type.h"

extern const struct jmap_type jmap_share_notification_type;

struct share_notice {
	struct bytes account; /* of the recipient, in the registry */
	acl_rights_t old_rights, new_rights;
};

enum shared_type { SHARED_MAILBOX, SHARED_ADDRESS_BOOK };

/* Notify users that the call's user has changed their rights in a mailbox of the call's account, as the change of
 * PLACE. A failure is only logged, because the rights have changed anyway. */
void share_notices_send(struct call *c, struct call_place place, enum shared_type type, const char *mailbox_id,
                        struct bytes name, const struct share_notice *notices, size_t count);

#endif
