/* fe_devices.h - recognizes the devices that send without a login, by their address and their sender. Any thread. */
#ifndef ROOST_FRONTEND_MTA_FE_DEVICES_H
#define ROOST_FRONTEND_MTA_FE_DEVICES_H

#include "device.h"

#define FE_DEVICES_UNKNOWN_TEXT "the devices are not known here now, try again later"

enum fe_device_match {
	FE_DEVICE_NONE,
	FE_DEVICE_MAYBE_NONE, /* this copy of the registry may lack a new device */
	FE_DEVICE_FOUND,
	FE_DEVICE_MAYBE_FOUND, /* it may lack the device's removal */
	FE_DEVICE_SUSPENDED,
	FE_DEVICE_HELD,
};

/* Whether SENDER is a device's, and the IP address CLIENT is in its networks. IDENTITY_R is set with FE_DEVICE_FOUND.
 */
enum fe_device_match fe_device_match(struct bytes client, struct bytes sender, char identity_r[DEVICE_IDENTITY_SIZE]);

#endif
