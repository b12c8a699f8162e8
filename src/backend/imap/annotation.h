/* annotation.h - annotations of messages (RFC 5257), for the commands that know of them.
 *
 * One is an attribute of the message under its entry's name, "/comment", shared or one user's. To see them and to set
 * one's own the right r is needed, to set shared ones n. */
#ifndef ROOST_BACKEND_IMAP_ANNOTATION_H
#define ROOST_BACKEND_IMAP_ANNOTATION_H

#include "imap_session.h"

/* Append "ANNOTATION (...)" of message UID as ITEM asks for it. False, and nothing: it has none that match. */
bool annotation_write(struct session *s, struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                      const struct fetch_item *item, struct buffer *to);
/* Tell the entries that message NUMBER has, as it was changed: their values are for who asks for them (RFC 5257
 * section 4.4). */
void annotation_tell(struct session *s, struct store_view *v, uint32_t number, const struct message *msg);
/* What AT sets, by a user with RIGHTS in the mailbox; all of it in A. False: the tagged answer is set. */
bool annotation_changes(struct session *s, struct command *cmd, acl_rights_t rights, const struct annotation *at,
                        size_t count, struct arena *a, struct attribute_changes *to_r);
/* Whether the parts that AT names are in a message with that STRUCTURE. */
bool annotation_has_parts(const struct annotation *at, size_t count, struct bytes structure, struct arena *a);
/* Whether ITEM, a FETCH_ANNOTATION, asks for entries of a part that a message with that STRUCTURE does not have. */
bool annotation_lacks_part(const struct fetch_item *item, struct bytes structure);
/* Whether AT names any. */
bool annotation_names_parts(const struct annotation *at, size_t count);

#endif
