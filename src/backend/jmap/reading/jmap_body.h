/* jmap_body.h - finds the stored message of an email, and reads messages on a call's thread. */
#ifndef ROOST_BACKEND_JMAP_READING_BODY_H
#define ROOST_BACKEND_JMAP_READING_BODY_H

#include "body.h"
#include "jmap_blob.h"
#include "map.h"

/* Set the first three, and zero the rest. The view is newer than the ledger, so a message may have moved. */
struct email_finder {
	struct call *call;
	const struct ledger *ledger;
	struct store_view *view;
	struct map changed; /* EMAILID -> struct message: those that have changed since the ledger's update */
	bool has_changed;
};

/* A message of the view for the index EMAIL. NOT_FOUND: it has just been expunged. */
enum blob_result email_finder_get(struct email_finder *f, uint32_t email, struct message *m_r);
/* Close the view. */
void email_finder_end(struct email_finder *f);

/* body_of() for a call. */
enum blob_result jmap_body_of(struct call *c, struct store_view *v, const struct message *m, struct body_handle *h_r);
/* Append RANGE of H, and charge the call for all of TO. Damage is repaired from another member. It may wait for the
 * archive, so no view may be open. */
enum blob_result jmap_body_read(struct call *c, const struct body_handle *h, struct body_range range,
                                struct buffer *to);
/* Ask another member for BODY and its summary. Returns whether they are repaired. No view may be open. */
bool jmap_body_repair(struct call *c, lsn_t body);
/* Fail the call because of a fault of the store. Returns FAILED. */
enum blob_result jmap_body_fail(struct call *c, const struct fault *why);

#endif
