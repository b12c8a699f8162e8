/* site_fields.h - the header fields that the site's own programs write and trust. Pure. */
#ifndef ROOST_MIME_SITE_FIELDS_H
#define ROOST_MIME_SITE_FIELDS_H

#include "bytes.h"

/* Whether users must not write the field NAME in mail that a backend passes to the MTA. */
static inline bool is_site_field(struct bytes name)
{
	return bytes_starts_nocase(name, BYTES_LIT("X-Roost-")) ||
	       bytes_equal_nocase_str(name, "Authentication-Results");
}

#endif
