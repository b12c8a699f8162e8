/* view_body.c - reading a body within a view. */
#include "body.h"
#include "store_view.h"

enum store_result store_view_body(struct store_view *v, lsn_t body, uint64_t off, size_t n, struct buffer *out,
                                  struct fault *why)
{
	struct body_handle h;
	enum body_result result = body_find(v, body, &h, why);

	if (result == BODY_OK)
		result = body_read_blocking(&h, (struct body_range){ off, n }, out, why);
	return result == BODY_OK        ? STORE_OK
	       : result == BODY_GONE    ? STORE_NO_MAILBOX
	       : result == BODY_DAMAGED ? STORE_DAMAGED
	                                : STORE_FAILED;
}
