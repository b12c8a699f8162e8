/* device.h - the devices in the registry: scanners and applications that send mail without a mailbox
 * (docs/reference/sending.md, "Devices").
 *
 * A device is named by its one sender address, and is admitted by its networks or by its password. It is independent of
 * a user or an alias with that address. Postfix, the limits and the logs know it by its *identity*, which is the
 * address after DEVICE_PREFIX. Any thread. */
#ifndef ROOST_ACCOUNTS_DEVICE_H
#define ROOST_ACCOUNTS_DEVICE_H

#include "domain.h"

#define DEVICE_PREFIX "device:"
#define DEVICE_MAX_LOCAL_PART 64 /* bytes */
#define DEVICE_IDENTITY_SIZE (sizeof(DEVICE_PREFIX "@") + DEVICE_MAX_LOCAL_PART + DOMAIN_MAX_LENGTH)
#define DEVICE_MAX_NETWORKS 20
#define MAX_DEVICES_PER_DOMAIN 100

/* The members belong to the transaction, and are never NULL. A change of the domain's devices invalidates them. */
struct device {
	const char *address;     /* as from device_spell_address() */
	const char *id;          /* random; the subject of its counts (sent_counts.h) */
	const char *password_id; /* random, and new with each password; empty: it has no login */
	bool is_held;            /* only a backup has it, and its access may have been ended since; it sends nothing */
	const json_t *record;    /* for `networks`, `hash` and SENDING_LIMIT_FIELD */
};

/* Append ADDRESS in lower case, with the ASCII form of its domain. False with WHY, which may be NULL: no device can
 * have it. */
bool device_spell_address(struct bytes address, struct buffer *to, struct fault *why);
/* Whether NAME has the form of a device's identity. No user with such a name may log in by SMTP. */
bool device_is_identity(struct bytes name);
/* Whether ADDRESS is a spelling of the address in IDENTITY. */
bool device_identity_has_address(struct bytes identity, struct bytes address);
void device_write_identity(const struct device *d, char identity_r[DEVICE_IDENTITY_SIZE]);

/* These accept any spelling. An update does not depend on what they read. */
bool device_find(struct registry_txn *t, struct bytes address, struct device *device_r);
bool device_by_identity(struct registry_txn *t, struct bytes identity, struct device *device_r);
/* The device number INDEX of the normalized DOMAIN, from 0, in the order of the addresses. False after the last. */
bool device_at(struct registry_txn *t, struct bytes domain, size_t index, struct device *device_r);

/* Whether CLIENT, an IP address, is in one of D's networks. */
bool device_has_client(const struct device *d, struct bytes client);
/* The device sends nothing while its domain is suspended. */
bool device_is_suspended(struct registry_txn *t, const struct device *d);

/* RECORD is a domain's, of DEVICE_RECORDS. */
bool devices_are_held(const json_t *record);
void devices_set_held(json_t *record, bool is_held);

/* The functions below are for updates. ADDRESS is a result of device_spell_address(), and its domain exists. */

/* The record of the device, which is created if there is none. NULL with WHY: the domain has too many. */
json_t *device_edit(struct registry_txn *t, struct bytes address, struct fault *why);
/* NETWORK is a result of device_network_spell(). False with WHY: the device has too many, or lacks the one to remove.
 */
bool device_add_network(json_t *record, const char *network, struct fault *why);
bool device_remove_network(json_t *record, const char *network, struct fault *why);
/* An empty HASH removes the login. Either change ends the device's SMTP sessions. */
void device_set_password(json_t *record, struct bytes hash);
void device_confirm(json_t *record);
/* False: there is no such device. */
bool device_remove(struct registry_txn *t, struct bytes address);
/* Remove the devices of the normalized DOMAIN. This takes up to MAX_DEVICES_PER_DOMAIN + 1 of the update's keys. */
void devices_remove_all(struct registry_txn *t, struct bytes domain);

#endif
