/* imap_flags.c - the names of the system flags, which IMAP, Sieve and Cyrus's replication protocol share. */
#include "imap_flags.h"

/* They are in the order of their bits. */
static const char *const system_flag_names[] = { "\\Answered", "\\Flagged", "\\Deleted", "\\Seen", "\\Draft" };

uint32_t imap_flag_of(struct bytes name)
{
	for (size_t i = 0; i < sizeof(system_flag_names) / sizeof(system_flag_names[0]); i++) {
		if (bytes_equal_nocase_str(name, system_flag_names[i]))
			return 1u << i;
	}
	return 0;
}

const char *imap_flags_next(uint32_t *flags)
{
	int lowest;

	if ((*flags & IMAP_FLAGS_ALL) == 0)
		return NULL;
	lowest = __builtin_ctz(*flags);
	*flags &= ~(1u << lowest);
	return system_flag_names[lowest];
}
