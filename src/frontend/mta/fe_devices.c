/* fe_devices.c - answers the policy service and the filter about devices. They are found by their sender, so a network
 * affects no other mail from its clients. */
#include "fe_devices.h"

#include "fe_map_private.h"
#include "registry.h"

static enum fe_device_match match_device_in(struct registry_txn *t, struct bytes client, struct bytes sender,
                                            char identity_r[DEVICE_IDENTITY_SIZE])
{
	struct device d;
	bool is_suspended;

	if (!device_find(t, sender, &d) || !device_has_client(&d, client))
		return registry_is_certain(t, REGISTRY_TO_REFUSE) ? FE_DEVICE_NONE : FE_DEVICE_MAYBE_NONE;
	is_suspended = device_is_suspended(t, &d);
	if (!registry_is_certain(t, REGISTRY_TO_ADMIT))
		return FE_DEVICE_MAYBE_FOUND;
	if (is_suspended)
		return FE_DEVICE_SUSPENDED;
	if (d.is_held)
		return FE_DEVICE_HELD;
	device_write_identity(&d, identity_r);
	return FE_DEVICE_FOUND;
}

enum fe_device_match fe_device_match(struct bytes client, struct bytes sender, char identity_r[DEVICE_IDENTITY_SIZE])
{
	struct registry_txn *t = registry_read();
	const enum fe_device_match match = match_device_in(t, client, sender, identity_r);

	registry_end(&t);
	return match;
}

/* KEY is "CLIENT ADDRESS", where CLIENT is an IP address, or the identity of a device that has logged in. The value is
 * the identity of the device as which that client may use the address. */
enum fe_address_result fe_map_device(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct bytes address = key;
	const struct bytes client = bytes_cut(&address, ' ');
	char identity[DEVICE_IDENTITY_SIZE];

	if (device_identity_has_address(client, address)) {
		buffer_add(value, client);
		return FE_ADDRESS_FOUND;
	}
	switch (fe_device_match(client, address, identity)) {
	case FE_DEVICE_FOUND:
		buffer_add_str(value, identity);
		return FE_ADDRESS_FOUND;
	case FE_DEVICE_MAYBE_NONE:
	case FE_DEVICE_MAYBE_FOUND:
		return fe_address_defer(l, FE_DEVICES_UNKNOWN_TEXT);
	case FE_DEVICE_NONE:
	case FE_DEVICE_SUSPENDED:
	case FE_DEVICE_HELD:
		break;
	}
	return FE_ADDRESS_UNKNOWN;
}
