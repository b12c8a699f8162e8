/* imap_flags.h - the system flags of RFC 3501 section 2.3.2 as bits, as they stand in journal entries too. */
#ifndef ROOST_BASE_IMAP_FLAGS_H
#define ROOST_BASE_IMAP_FLAGS_H

#include "bytes.h"

enum imap_flag {
	IMAP_FLAG_ANSWERED = 1 << 0,
	IMAP_FLAG_FLAGGED = 1 << 1,
	IMAP_FLAG_DELETED = 1 << 2,
	IMAP_FLAG_SEEN = 1 << 3,
	IMAP_FLAG_DRAFT = 1 << 4,
	IMAP_FLAGS_ALL = (1 << 5) - 1,
};

/* Returns the flag that NAME denotes, such as "\Seen" in any case, or 0. */
uint32_t imap_flag_of(struct bytes name);
/* Removes the lowest system flag from *FLAGS, and returns its name as a constant. Returns NULL if none is left. */
const char *imap_flags_next(uint32_t *flags);

#endif
