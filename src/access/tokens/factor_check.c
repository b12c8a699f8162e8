/* factor_check.c - only the six digits of an app can be guessed, so only they are ever blocked. A guesser therefore
 * cannot lock out an owner who has a passkey or a recovery code. */
#include "factor_check.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "app_password.h"
#include "clock.h"
#include "factor_seal.h"
#include "passkey.h"
#include "registry.h"
#include "registry_secrets.h"
#include "totp.h"
#include "web_session.h"

#define FREE_CODE_FAILURES 5
#define FIRST_CODE_PAUSE_S UINT64_C(30) /* it doubles with each further failure */
#define MAX_CODE_FAILURES 20            /* this limit holds whatever the clocks show */
#define RECOVERY_GROUP_LENGTH 5

/* The counts that the directory has not received, in the form of their records, by the owner's key. */
static struct {
	pthread_mutex_t lock;
	json_t *records;
} offline_uses = { .lock = PTHREAD_MUTEX_INITIALIZER };

static uint64_t higher_count(const json_t *a, const json_t *b, const char *field)
{
	return json_get_number(json_get_number(a, field) > json_get_number(b, field) ? a : b, field);
}

/* The caller holds the lock. The failures in memory count until the stored record changes. */
static struct factor_use read_factor_use(const struct factor_owner *o)
{
	const json_t *stored = registry_get(o->t, FACTOR_USE_RECORDS, o->key);
	const json_t *own = json_object_getn(offline_uses.records, (const char *)o->key.p, o->key.n);
	const bool is_own_newer = own != NULL &&
	                          json_get_number(own, "version") == registry_version(o->t, FACTOR_USE_RECORDS, o->key);

	return (struct factor_use){ .step = higher_count(stored, own, "step"),
		                    .assertions = higher_count(stored, own, "assertions"),
		                    .failures = json_get_number(is_own_newer ? own : stored, "failures"),
		                    .failed_s = json_get_number(is_own_newer ? own : stored, "failed") };
}

static void write_factor_use(const struct factor_check *c, const struct factor_owner *o)
{
	json_t *record = c->is_offline ? json_object() : registry_edit(o->t, FACTOR_USE_RECORDS, o->key);

	registry_set_number(record, "step", c->use.step);
	registry_set_number(record, "assertions", c->use.assertions);
	registry_set_number(record, "failures", c->use.failures);
	registry_set_number(record, "failed", c->use.failed_s);
	if (!c->is_offline)
		return;
	registry_set_number(record, "version", registry_version(o->t, FACTOR_USE_RECORDS, o->key));
	if (offline_uses.records == NULL)
		offline_uses.records = json_object();
	(void)json_object_setn_new_nocheck(offline_uses.records, (const char *)o->key.p, o->key.n, record);
}

static bool accept_factor(struct factor_check *c, const json_t *factor)
{
	(void)snprintf(c->id, sizeof(c->id), "%s", json_get_text(factor, "id"));
	c->use.failures = c->use.failed_s = 0;
	return true;
}

static bool check_assertion(struct factor_check *c, const struct factor_owner *o, const json_t *response)
{
	const json_t *passkey = factor_find(o, "credential", json_get_bytes(response, "id"));
	struct buffer challenge = { 0 };
	const bool is_signed = passkey != NULL && passkey_verify(passkey, response, &challenge);
	uint64_t number = 0;
	const bool is_fresh = bytes_to_u64(factor_unseal(c->config, SEAL_ASSERTION, o->key, buffer_bytes(&challenge)),
	                                   INT64_MAX - 1, &number);

	buffer_fini(&challenge);
	if (!is_signed)
		return fault_set(&c->why, FAULT_CLIENT, "the passkey was not accepted");
	if (!is_fresh || number < c->use.assertions)
		return fault_set(&c->why, FAULT_CLIENT, "the request for the passkey has expired; try again");
	c->use.assertions = number + 1;
	return accept_factor(c, passkey);
}

static bool check_recovery_code(struct factor_check *c, const struct factor_owner *o, struct bytes hash)
{
	const json_t *set = factor_find(o, "kind", BYTES_LIT(FACTOR_RECOVERY)),
		     *hashes = json_object_get(set, "hashes");

	if (c->is_offline)
		return fault_set(&c->why, FAULT_TRANSIENT,
		                 "a recovery code cannot be used while the mupdate server is down");
	for (size_t i = 0; i < json_array_size(hashes); i++) {
		if (bytes_equal(hash, bytes_of(registry_plain(o->t, json_string_value(json_array_get(hashes, i))))))
			return accept_factor(c, set) &&
			       json_array_remove(json_object_get(factor_edit(o, c->id), "hashes"), i) == 0;
	}
	return fault_set(&c->why, FAULT_CLIENT, "the recovery code is wrong, or has been used");
}

static bool check_code_pause(struct factor_check *c, uint64_t now_s)
{
	uint64_t until_s;

	if (c->use.failures < FREE_CODE_FAILURES)
		return true;
	if (c->use.failures >= MAX_CODE_FAILURES)
		return fault_set(&c->why, FAULT_LIMIT, "too many codes were wrong; use a passkey or a recovery code");
	if (c->use.failed_s > now_s) /* a clock was ahead */
		c->use.failed_s = now_s;
	until_s = c->use.failed_s + (FIRST_CODE_PAUSE_S << (c->use.failures - FREE_CODE_FAILURES));
	return now_s >= until_s ||
	       fault_set(&c->why, FAULT_LIMIT,
	                 "too many codes were wrong; wait %llu seconds, or use a passkey or a recovery code",
	                 (unsigned long long)(until_s - now_s));
}

static bool check_app_code(struct factor_check *c, const struct factor_owner *o, const char *code)
{
	const json_t *list = factors_of(o);
	const int64_t now_s = clock_wall_s();

	if (!check_code_pause(c, (uint64_t)now_s))
		return false;
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *factor = json_array_get(list, i);
		const uint64_t step = factor_is(factor, FACTOR_TOTP)
		                              ? totp_find_step(registry_plain(o->t, json_get_text(factor, "secret")),
		                                               code, now_s)
		                              : 0;

		if (step == 0)
			continue;
		if (step <= c->use.step || step <= json_get_number(factor, "step"))
			return fault_set(&c->why, FAULT_CLIENT, "this code has been used; wait for the next one");
		c->use.step = step;
		return accept_factor(c, factor);
	}
	c->use.failures++;
	c->use.failed_s = (uint64_t)now_s;
	return fault_set(&c->why, FAULT_CLIENT, "the code is wrong");
}

/* Append CODE as it was issued, followed by a NUL. People type codes in either case, and group them as they like. */
static void normalize_factor_code(const char *code, struct buffer *to)
{
	struct buffer bare = { 0 };

	for (; *code != '\0'; code++) {
		if (strchr(" \t\r\n-", *code) == NULL)
			buffer_add_u8(&bare, ascii_lower((uint8_t)*code));
	}
	for (size_t i = 0; i < bare.n; i++) {
		if (bare.n > TOTP_DIGITS && i > 0 && i % RECOVERY_GROUP_LENGTH == 0)
			buffer_add_u8(to, '-');
		buffer_add_u8(to, bare.p[i]);
	}
	buffer_add_u8(to, '\0');
	buffer_fini(&bare);
}

static void check_factor_proof(struct factor_check *c, const struct factor_owner *o)
{
	const json_t *assertion = json_get_value(c->proof, "passkey");
	struct buffer normalized = { 0 }, hash = { 0 };
	const char *code;

	normalize_factor_code(json_get_text(c->proof, "code"), &normalized);
	code = (const char *)normalized.p;
	if (assertion != NULL)
		(void)check_assertion(c, o, assertion);
	else if (app_password_hash(bytes_of(code), &hash))
		(void)check_recovery_code(c, o, buffer_bytes(&hash));
	else
		(void)check_app_code(c, o, code);
	buffer_fini(&normalized);
	buffer_fini(&hash);
}

/* A wrong proof is a successful update too, because its failure has to be counted. */
static bool decide_factor_check(void *arg, struct registry_txn *t, struct fault *why)
{
	struct factor_check *c = arg;
	const struct factor_owner o = factor_owner_of(t, c->config, bytes_of(c->user));

	c->id[0] = '\0';
	if (factors_of(&o) == NULL)
		return fault_set(why, FAULT_TRANSIENT, "the factors have just been removed");
	(void)pthread_mutex_lock(&offline_uses.lock);
	c->use = read_factor_use(&o);
	if (!registry_has_failed(t, NULL))
		check_factor_proof(c, &o);
	if (!registry_has_failed(t, NULL))
		write_factor_use(c, &o);
	(void)pthread_mutex_unlock(&offline_uses.lock);
	return !registry_has_failed(t, why);
}

static void finish_factor_check(void *arg, const struct fault *why)
{
	struct factor_check *c = arg;

	if (why != NULL) {
		c->id[0] = '\0';
		(void)fault_set(&c->why, FAULT_TRANSIENT, "the second factor cannot be checked now: %s", why->what);
	}
	c->done(c);
}

void factor_check_start(struct factor_check *check)
{
	struct registry_txn *t;
	struct fault why;
	bool ok;

	if (registry_can_update()) {
		registry_update(decide_factor_check, finish_factor_check, check);
		return;
	}
	check->is_offline = true;
	t = registry_read();
	ok = decide_factor_check(check, t, &why);
	registry_end(&t);
	finish_factor_check(check, ok ? NULL : &why);
}

static json_t *new_assertion_challenge(const struct factor_owner *o)
{
	struct buffer number = { 0 }, sealed = { 0 };
	json_t *challenge;

	(void)pthread_mutex_lock(&offline_uses.lock);
	buffer_add_u64(&number, read_factor_use(o).assertions);
	(void)pthread_mutex_unlock(&offline_uses.lock);
	factor_seal(o->config, SEAL_ASSERTION, o->key, buffer_bytes(&number), &sealed);
	challenge = json_stringn((const char *)sealed.p, sealed.n);
	buffer_fini(&number);
	buffer_fini(&sealed);
	return challenge;
}

json_t *factor_check_request(const struct factor_owner *o)
{
	const json_t *list = factors_of(o);
	json_t *kinds = json_array(), *passkeys = json_array();

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *factor = json_array_get(list, i);

		if (factor_find(o, "kind", json_get_bytes(factor, "kind")) == factor)
			(void)json_array_append_new(kinds, json_string(json_get_text(factor, "kind")));
		if (factor_is(factor, FACTOR_PASSKEY))
			(void)json_array_append_new(passkeys,
			                            json_pack("{s:s s:s}", "id", json_get_text(factor, "credential"),
			                                      "host", json_get_text(factor, "host")));
	}
	return json_pack("{s:o s:o s:o}", "kinds", kinds, "challenge", new_assertion_challenge(o), "passkeys",
	                 passkeys);
}

/* Half of the factor's random id and the owner's epoch, which together are as long as an id. */
static struct bytes value_of_ticket(const struct factor_owner *o, const char *id)
{
	struct buffer value = { 0 };

	buffer_addf(&value, "%.16s%016llx", id, (unsigned long long)web_session_epoch(o->t, o->config, o->user));
	return bytes_of(registry_adopt(o->t, &value));
}

const char *factor_of_ticket(const struct factor_owner *o, struct bytes value)
{
	const json_t *list = factors_of(o);

	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *id = json_get_text(json_array_get(list, i), "id");

		if (bytes_equal(value, value_of_ticket(o, id)))
			return id;
	}
	return "";
}

void factor_webmail_ticket(const struct config *config, const char *user, const char *id, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	const struct factor_owner o = factor_owner_of(t, config, bytes_of(user));

	buffer_add_str(to, WEBMAIL_TICKET_PREFIX);
	factor_seal(config, SEAL_WEBMAIL, BYTES_NONE, value_of_ticket(&o, id), to);
	buffer_add_u8(to, WEBMAIL_TICKET_END);
	registry_end(&t);
}
