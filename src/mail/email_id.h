/* email_id.h - a message's EMAILID (RFC 8474 section 5.1): equal for equal bytes, on all servers.
 * A message from Cyrus keeps the EMAILID and the THREADID that it had there. */
#ifndef ROOST_MAIL_EMAIL_ID_H
#define ROOST_MAIL_EMAIL_ID_H

#include "mail_server.h"
#include "store_view.h"

#define EMAIL_ID_MAX 36
#define STORE_LEVEL_CYRUS_IDS 6

/* Append the id of a new message BODY to its STRUCTURE, if all members of the server can read it there. Takes some time
 * for a large one. */
void email_id_keep(const struct mail_server *s, struct buffer *structure, struct bytes body);
/* The structure of the new message BODY, with its id, in A. Any thread. */
struct bytes email_structure(const struct mail_server *s, struct bytes body, struct arena *a);
/* The same for a message that keeps its ids from Cyrus, if all members of the server can read them. THREAD: 0: none. */
struct bytes email_structure_from_cyrus(const struct mail_server *s, struct bytes body, uint64_t thread,
                                        struct arena *a);
/* For larger messages that takes too long for an event loop, and runs on the pool. */
#define EMAIL_PARSED_ON_LOOP (256u << 10)
/* That of stored message BODY, as IMAP has it. OK; FAILED with WHY set, and it is empty. */
enum store_result email_id_of(struct store_view *v, lsn_t body, char to[EMAIL_ID_MAX], struct fault *why);
/* The same for its THREADID, which is empty if it has none. */
enum store_result email_thread_id_of(struct store_view *v, lsn_t body, char to[EMAIL_ID_MAX], struct fault *why);

#endif
