/* login_device.c - checks a device's password, and gives its session an identity. A device has no account, so neither
 * LDAP, SQL nor the rules for second factors apply to it. */
#include "login_device.h"

#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "device.h"
#include "login_canonical.h"
#include "permit.h"
#include "registry.h"
#include "registry_secrets.h"
#include "user_name.h"

static_assert(LOGIN_DEVICE_ID_SIZE > ACCOUNT_ID_LENGTH, "a proof holds the id of a device's password");

static bool admits_devices(const struct login *l)
{
	return l->service->is_for_people && strcmp(l->class->protocol, "smtp") == 0;
}

/* Like a user's name, NAME may lack the default domain. */
static bool find_device_with_login(const struct login *l, struct registry_txn *t, struct bytes name,
                                   struct device *device_r)
{
	struct buffer address = { 0 };
	bool is_found;

	if (!user_name_long(l->service->config, name, &address))
		buffer_add(&address, name);
	is_found = device_find(t, buffer_bytes(&address), device_r);
	buffer_fini(&address);
	return is_found && device_r->password_id[0] != '\0';
}

/* LDAP may have replaced the name that the client has sent by a user's. */
static struct bytes name_sent_by_device(const struct login *l)
{
	const struct bytes given = login_canonical_given(l);

	return given.n > 0 ? given : sasl_server_authcid(l->sasl);
}

/* It reads in a transaction of its own, so that an unreadable record cannot fail the login of a daemon. */
enum check_result login_device_check(struct login *l, const struct sasl_question *q, struct fault *why)
{
	enum check_result result = CHECK_UNKNOWN;
	struct registry_txn *t;
	struct device d;

	if (q->kind != SASL_PASSWORD || l->is_no_device || !admits_devices(l))
		return CHECK_UNKNOWN;
	t = registry_read();
	if (find_device_with_login(l, t, name_sent_by_device(l), &d)) {
		const struct bytes hash = bytes_of(registry_plain(t, json_get_text(d.record, "hash")));

		l->proof = (struct login_proof){ .source = LOGIN_SOURCE_DEVICE };
		(void)snprintf(l->proof.device_password, sizeof(l->proof.device_password), "%s", d.password_id);
		result = registry_has_failed(t, why) ? CHECK_UNAVAILABLE : login_check_hash(l, q, hash, why);
	}
	registry_end(&t);
	return result;
}

bool login_is_of_device(const struct login *l)
{
	return l->proof.device_password[0] != '\0';
}

void login_device_give_up(struct login *l)
{
	l->proof = (struct login_proof){ 0 };
	l->is_no_device = true;
}

/* False with WHY. The device may have changed while its password was checked. */
static bool admit_device(struct login *l, const struct permit_context *c, struct fault *why)
{
	struct identity *id = l->identity;
	char identity[DEVICE_IDENTITY_SIZE];
	struct device d;
	const bool is_found = find_device_with_login(l, c->registry, name_sent_by_device(l), &d);

	if (!registry_is_certain(c->registry, REGISTRY_TO_ADMIT)) {
		(void)fault_set(why, FAULT_TRANSIENT, "this daemon's copy of the devices is behind");
		return fault_set_cause(why, CAUSE_DIRECTORY);
	}
	if (!is_found || strcmp(d.password_id, l->proof.device_password) != 0)
		return fault_set(why, FAULT_CLIENT, "the password is not this device's current one");
	if (d.is_held)
		return fault_set(why, FAULT_CLIENT,
		                 "the device is held after a restore; see `roost rule device --confirm`");
	if (!domain_check_active(c->registry, bytes_of(d.address), why))
		return false;
	if (!user_name_same(c->config, user_name_short(c->config, sasl_server_authcid(l->sasl)),
	                    user_name_short(c->config, sasl_server_authzid(l->sasl))))
		return fault_set(why, FAULT_CLIENT, "a device cannot act as anybody else");
	device_write_identity(&d, identity);
	identity_fini(id);
	id->user = must_strdup(identity);
	id->authcid = must_strdup(identity);
	id->permit = permit_issue(c, &(struct permit){ .kind = CREDENTIAL_DEVICE_PASSWORD,
	                                               .id = d.password_id,
	                                               .login = identity,
	                                               .holder.name = identity });
	return true;
}

enum login_result login_device_accept(struct login *l)
{
	struct permit_context c = { registry_read(), l->service->config, l->service->users };
	struct fault why = { 0 };
	const bool is_admitted = admit_device(l, &c, &why);

	registry_end(&c.registry);
	if (is_admitted)
		return login_begin_session(l);
	if (why.kind == FAULT_CLIENT)
		return login_refuse(l, REASON_AUTHORIZATION, &why);
	return login_unavailable(l, &why);
}

void login_device_fetch(const struct login *l, struct bytes name)
{
	struct registry_txn *t;
	struct device d;

	if (!admits_devices(l))
		return;
	t = registry_read();
	(void)find_device_with_login(l, t, device_is_identity(name) ? bytes_from(name, strlen(DEVICE_PREFIX)) : name,
	                             &d);
	registry_end(&t);
}
