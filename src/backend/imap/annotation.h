/* annotation.h - annotations of messages (RFC 5257), for the commands that know of them.
 *
 * One is an attribute of the message under its entry's name, "/comment", shared or one user's. To see them and to set
 * one's own the right r is needed, to set shared ones n. */
#ifndef ROOST_BACKEND_IMAP_ANNOTATION_H
#define ROOST_BACKEND_IMAP_ANNOTATION_H

#include "imap_session.h"
#include "mail_messages.h"

/* Append "ANNOTATION (...)" of message UID as ITEM asks for it. False, and nothing: it has none that match. */
bool annotation_write(struct session *s, struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                      const struct fetch_item *item, struct buffer *to);
/* Tell the entries that message NUMBER has, as it was changed: their values are for who asks for them (RFC 5257
 * section 4.4). */
void annotation_tell(struct session *s, struct store_view *v, uint32_t number, const struct message *msg);
/* A copy of AT for the mail layer, in A. */
struct mail_annotation *annotation_list(const struct annotation *at, size_t count, struct arena *a);
/* Whether ITEM, a FETCH_ANNOTATION, asks for entries of a part that a message with that STRUCTURE does not have. */
bool annotation_lacks_part(const struct fetch_item *item, struct bytes structure);

#endif
