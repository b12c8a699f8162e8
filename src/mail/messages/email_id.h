/* email_id.h - a message's EMAILID (RFC 8474 section 5.1): equal for equal bytes, on all servers.
 * A message from Cyrus keeps the EMAILID and the THREADID that it had there. */
#ifndef ROOST_MAIL_MESSAGES_EMAIL_ID_H
#define ROOST_MAIL_MESSAGES_EMAIL_ID_H

#include "mail_server.h"
#include "store_view.h"

#define EMAIL_ID_MAX 36

/* The EMAILID of the stored message M. OK; FAILED with WHY set, and it is empty. */
enum store_result email_id_of(struct store_view *v, const struct message *m, char to[EMAIL_ID_MAX], struct fault *why);
/* The same for its THREADID: that in THREADS, which may be NULL, or else the one from Cyrus. Empty: it has none. */
struct thread_map;
enum store_result email_thread_id_of(const struct thread_map *threads, struct store_view *v, const struct message *m,
                                     char to[EMAIL_ID_MAX], struct fault *why);

/* The EMAILID that a new message with exactly these bytes gets, from format level 1 on. */
void email_id_of_bytes(struct bytes message, char to[EMAIL_ID_MAX]);

#endif
