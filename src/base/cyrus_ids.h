/* cyrus_ids.h - the EMAILID and THREADID that a message had at Cyrus. They are stored in its structure, beside Roost's
 * own hash, because RFC 8474 forbids changing them. Pure. */
#ifndef ROOST_BASE_CYRUS_IDS_H
#define ROOST_BASE_CYRUS_IDS_H

#include "buffer.h"
#include "bytes.h"

/* Cyrus's EMAILID is "M" and these first bytes of the message's SHA-1 in hexadecimal digits. */
#define CYRUS_EMAIL_ID_BYTES 12
/* Room for either id as text. */
#define CYRUS_ID_MAX (2 * CYRUS_EMAIL_ID_BYTES + 2)

struct cyrus_ids {
	uint8_t email[CYRUS_EMAIL_ID_BYTES];
	uint64_t thread; /* 0: it has none */
};

/* The ids as IMAP has them. The THREADID is empty if there is none. */
void cyrus_email_id_write(const struct cyrus_ids *ids, char to[CYRUS_ID_MAX]);
void cyrus_thread_id_write(const struct cyrus_ids *ids, char to[CYRUS_ID_MAX]);
/* Append the XCYRUSIDS argument of an APPEND, and a space. */
void cyrus_ids_write_append(struct buffer *to, const struct cyrus_ids *ids);
/* The thread whose number is the 16 hexadecimal digits HEX; 0 for anything else. */
uint64_t cyrus_thread_read(struct bytes hex);

#endif
