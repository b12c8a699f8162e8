/* factor_enrol.c - a recovery code has the form and the digest of an application password. */
#include "factor_enrol.h"

#include "app_password.h"
#include "clock.h"
#include "factor_seal.h"
#include "passkey.h"
#include "totp.h"

json_t *factor_enrol_offer(const struct factor_owner *o)
{
	const json_t *list = factors_of(o);
	char secret[TOTP_SECRET_LENGTH + 1];
	struct buffer challenge = { 0 };
	json_t *passkeys = json_array(), *offer;

	for (size_t i = 0; i < json_array_size(list); i++)
		(void)json_array_append(passkeys, json_object_get(json_array_get(list, i), "credential"));
	totp_make_secret(secret);
	factor_seal(o->config, SEAL_NEW_PASSKEY, o->user, BYTES_LIT("new"), &challenge);
	offer = json_pack("{s:s s:s% s:o}", "secret", secret, "challenge", (const char *)challenge.p, challenge.n,
	                  "passkeys", passkeys);
	buffer_fini(&challenge);
	return offer;
}

/* The step is stored, so that the code of the enrolment cannot be used for a login. */
static json_t *enrol_app(const json_t *input, struct fault *why)
{
	const char *secret = json_get_text(input, "secret");
	const uint64_t step = totp_find_step(secret, json_get_text(input, "code"), clock_wall_s());

	if (step != 0)
		return json_pack("{s:s s:I}", "secret", secret, "step", (json_int_t)step);
	(void)fault_set(why, FAULT_CLIENT, "the code is wrong, or the clocks of the device and the server differ");
	return NULL;
}

static json_t *enrol_passkey(const struct factor_owner *o, const json_t *input, struct fault *why)
{
	struct buffer challenge = { 0 };
	json_t *passkey = passkey_register(json_object_get(input, "passkey"), &challenge);

	if (passkey == NULL || factor_unseal(o->config, SEAL_NEW_PASSKEY, o->user, buffer_bytes(&challenge)).n == 0) {
		(void)fault_set(why, FAULT_CLIENT, "the passkey is not valid, or the request for it has expired");
		json_decref(passkey);
		passkey = NULL;
	}
	buffer_fini(&challenge);
	return passkey;
}

/* Returns FACTOR, which may be NULL. */
static json_t *label_factor(json_t *factor, const char *id, const char *kind, const char *name)
{
	if (factor != NULL)
		(void)json_object_update_new(factor, json_pack("{s:s s:s s:s s:I}", "id", id, "kind", kind, "name",
		                                               name, "created", (json_int_t)clock_wall_s()));
	return factor;
}

json_t *factor_enrol(const struct factor_owner *o, const char *id, const json_t *input, struct fault *why)
{
	const char *name = json_get_text(input, "name");

	return factor_is(input, FACTOR_TOTP) ? label_factor(enrol_app(input, why), id, FACTOR_TOTP, name)
	                                     : label_factor(enrol_passkey(o, input, why), id, FACTOR_PASSKEY, name);
}

json_t *factor_enrol_recovery(const char *id, json_t *codes)
{
	json_t *hashes = json_array();

	for (size_t i = 0; i < RECOVERY_CODES; i++) {
		char code[APP_PASSWORD_LENGTH + 1];
		struct buffer hash = { 0 };

		app_password_make(code);
		(void)app_password_hash(bytes_of(code), &hash);
		(void)json_array_append_new(codes, json_string(code));
		(void)json_array_append_new(hashes, json_stringn((const char *)hash.p, hash.n));
		buffer_fini(&hash);
	}
	return label_factor(json_pack("{s:o}", "hashes", hashes), id, FACTOR_RECOVERY, "Recovery codes");
}
