/* contact_blob.h - the blobs of a card: its vCard, and the photos and sounds that it contains. */
#ifndef ROOST_BACKEND_JMAP_CONTACTS_CONTACT_BLOB_H
#define ROOST_BACKEND_JMAP_CONTACTS_CONTACT_BLOB_H

#include "jmap_blob.h"

/* Append the blob whose ID is that of a ContactCard, followed by a hash for one of its media. The bytes that are
 * examined are added to *WORK. */
enum blob_result contact_blob_read(struct call *c, struct bytes id, struct buffer *to, uint64_t *work);

#endif
