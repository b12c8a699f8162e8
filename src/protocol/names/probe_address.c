/* probe_address.c - recognizes the recipient of a probe message. */
#include "probe_address.h"

bool probe_address_id(struct bytes address, struct bytes *id_r)
{
	const struct bytes prefix = BYTES_LIT(PROBE_ADDRESS_PREFIX), rest = bytes_from(address, prefix.n);
	const struct bytes id = bytes_sub(rest, 0, PROBE_ID_LENGTH);
	uint8_t decoded[PROBE_ID_LENGTH / 2];

	if (!bytes_starts_nocase(address, prefix) || !bytes_read_hex(id, decoded, sizeof(decoded)) ||
	    !bytes_starts(bytes_from(rest, id.n), BYTES_LIT("@")))
		return false;
	if (id_r != NULL)
		*id_r = id;
	return true;
}
