/* push_handlers.c - PushSubscription/get and PushSubscription/set (RFC 8620 section 7.2). */
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "clock.h"
#include "jmap_handlers.h"
#include "jmap_json.h"
#include "push_private.h"
#include "push_sender.h"
#include "push_state.h"
#include "push_target.h"
#include "web_push.h"

#define PUSH_MAX_LIFETIME_S (30 * 24 * 3600)
#define PUSH_MAX_DEVICE_ID 255
#define PUSH_MAX_CREATIONS 30 /* of one user in one period */
#define PUSH_CREATION_PERIOD_S 3600
#define PUSH_CREATIONS "PushRate" /* the kind of the record that counts them */

enum push_action { PUSH_STORE, PUSH_COUNT, PUSH_SET_KNOWN };

static const char *credential_of_call(const struct call *c)
{
	return c->head.credential != NULL ? c->head.credential : "";
}

static bool read_credential_of_call(struct call *c, struct push_credential *credential_r)
{
	*credential_r = push_credential_read(c, credential_of_call(c));
	return credential_r->validity != PUSH_DOUBTFUL ||
	       call_unavailable(c, CAUSE_DIRECTORY,
	                        "The account's server does not know the user or the VAPID key yet.");
}

/* The record of KIND with ID, for as long as the call lasts. NULL if there is none, or the call has failed. */
static json_t *find_push_record(struct call *c, const char *kind, const char *id)
{
	return jmap_list_find(call_keep(c, jmap_records(c, kind)), bytes_of(id));
}

static bool store_subscription(struct call *c, unsigned object, const json_t *record, size_t max)
{
	return jmap_put_record(c, (struct call_place){ object, PUSH_STORE }, PUSH_SUBSCRIPTIONS,
	                       bytes_of(json_get_text(record, "id")), record, max);
}

static json_t *list_subscriptions(struct call *c)
{
	struct push_credential credential;
	json_t *records = read_credential_of_call(c, &credential) ? call_keep(c, jmap_records(c, PUSH_SUBSCRIPTIONS))
	                                                          : NULL;
	json_t *all = records != NULL ? json_array() : NULL;

	for (size_t i = 0; i < json_array_size(records); i++) {
		json_t *r = json_array_get(records, i);
		const int64_t expires = (int64_t)json_get_number(r, "expires");

		if (push_credential_check(&credential, r) != PUSH_VALID || expires <= clock_wall_s())
			continue;
		(void)json_array_append_new(
			all, json_pack("{s:O,s:O,s:O,s:O?,s:O?,s:o,s:O?}", "id", json_object_get(r, "id"),
		                       "deviceClientId", json_object_get(r, "device"), "url", json_object_get(r, "url"),
		                       "keys", json_object_get(r, "keys"), "verificationCode",
		                       json_get_flag(r, "verified") ? json_object_get(r, "code") : NULL, "expires",
		                       jmap_date(expires, 0), "types", json_object_get(r, "types")));
	}
	return all;
}

/* Copy the properties that can be updated from OBJECT to RECORD, or refuse them. */
static void read_subscription_settings(struct call *c, json_t *object, json_t *record)
{
	json_t *types = json_object_get(object, "types"), *date = json_object_get(object, "expires");
	const int64_t latest = c->head.time + PUSH_MAX_LIFETIME_S;
	char *names = push_types_of(types);
	int64_t expires = latest;

	if (!jmap_is_null(types) && names == NULL)
		(void)jmap_refuse_property(c, "types", "\"types\" must be null, or a list of at most %d names",
		                           PUSH_MAX_TYPES);
	if (!jmap_is_null(date) && (!jmap_read_date(date, &expires, NULL) || expires <= c->head.time))
		(void)jmap_refuse_property(c, "expires", "\"expires\" must be null, or a UTCDate in the future");
	(void)json_object_set(record, "types", names != NULL ? types : json_null());
	(void)json_object_set_new(record, "expires", json_integer(expires < latest ? expires : latest));
	free(names);
}

static void check_new_subscription(struct call *c, const json_t *given)
{
	const struct bytes device = json_get_bytes(given, "deviceClientId");
	const char *problem = push_target_check_url(config_words(c->backend->cfg, "jmap_push_networks"),
	                                            json_get_bytes(given, "url"));
	const json_t *keys = json_object_get(given, "keys");
	struct web_push_receiver receiver;

	if (device.p == NULL || device.n > PUSH_MAX_DEVICE_ID)
		(void)jmap_refuse_property(c, "deviceClientId",
		                           "\"deviceClientId\" must be a string of at most %d bytes",
		                           PUSH_MAX_DEVICE_ID);
	if (problem != NULL)
		(void)jmap_refuse_property(c, "url", "\"url\" %s", problem);
	if (!jmap_is_null(keys) && (json_object_size(keys) != 2 || !web_push_read_receiver(keys, &receiver)))
		(void)jmap_refuse_property(
			c, "keys", "\"keys\" must have a point of P-256 in \"p256dh\" and 16 bytes in \"auth\"");
	if (!jmap_is_null(json_object_get(given, "verificationCode")))
		(void)jmap_refuse_property(c, "verificationCode", "a new subscription has no \"verificationCode\"");
}

/* The count is stored, because destroying subscriptions must not reset it. */
static bool count_subscription(struct call *c, unsigned object)
{
	const struct call_place place = { object, PUSH_COUNT };
	const json_t *record = find_push_record(c, PUSH_CREATIONS, "created");
	const int64_t since = (int64_t)json_get_number(record, "since");
	const bool is_current = llabs(c->head.time - since) < PUSH_CREATION_PERIOD_S;
	const uint64_t count = is_current ? json_get_number(record, "count") : 0;

	if (call_was_done(c, place) || call_has_failed(c))
		return !call_has_failed(c);
	if (count >= PUSH_MAX_CREATIONS)
		return jmap_refuse(c, "rateLimit", "a user can create %d subscriptions an hour", PUSH_MAX_CREATIONS);
	return jmap_put_record(c, place, PUSH_CREATIONS, BYTES_LIT("created"),
	                       call_keep(c, json_pack("{s:I,s:I}", "since",
	                                              (json_int_t)(is_current ? since : c->head.time), "count",
	                                              (json_int_t)count + 1)),
	                       1);
}

/* The code is read back, because an earlier attempt may have stored another one. */
static void send_verification(struct call *c, const char *id)
{
	json_t *record = find_push_record(c, PUSH_SUBSCRIPTIONS, id);
	struct push_service *service = c->backend->push_service;

	if (record == NULL || json_get_flag(record, "verified"))
		return;
	push_search_add(service, c->root, c->head.user_id);
	push_sender_send(service->sender, c->head.root, record,
	                 call_keep(c, json_pack("{s:s,s:s,s:s}", "@type", "PushVerification", "pushSubscriptionId", id,
	                                        "verificationCode", json_get_text(record, "code"))),
	                 NULL);
}

static json_t *create_subscription(struct call *c, unsigned object, json_t *given)
{
	const size_t max = config_number(c->backend->cfg, "jmap_max_push_subscriptions");
	const char *id = jmap_new_id(c, (struct call_place){ object, PUSH_STORE }, 'P');
	struct push_credential credential;
	char code[ACCOUNT_ID_LENGTH + 1];
	json_t *record;

	if (!read_credential_of_call(c, &credential))
		return NULL;
	if (max == 0 || credential.validity != PUSH_VALID) {
		(void)jmap_refuse(c, "forbidden", "%s",
		                  max == 0 ? "push subscriptions are turned off (jmap_max_push_subscriptions)"
		                           : "the account's server does not know these credentials");
		return NULL;
	}
	account_new_id(code);
	record = call_keep(c, json_pack("{s:s,s:s,s:s,s:s,s:s,s:O?,s:O?,s:O?}", "id", id, "account", c->head.user_id,
	                                "credential", credential_of_call(c), "digest", credential.digest, "code", code,
	                                "device", json_object_get(given, "deviceClientId"), "url",
	                                json_object_get(given, "url"), "keys", json_object_get(given, "keys")));
	registry_set_number(record, "mark", credential.mark);
	(void)push_credential_remember(&credential, record);
	check_new_subscription(c, given);
	read_subscription_settings(c, given, record);
	if (c->refusal != NULL || !count_subscription(c, object) || !store_subscription(c, object, record, max))
		return NULL;
	send_verification(c, id);
	return json_string(id);
}

static bool update_subscription(struct call *c, unsigned object, json_t *before, json_t *after)
{
	json_t *record = find_push_record(c, PUSH_SUBSCRIPTIONS, json_get_text(before, "id"));
	const json_t *given = json_object_get(after, "verificationCode");
	const struct bytes code = bytes_of(json_get_text(record, "code")), guess = jmap_bytes(given);
	const bool was_verified = json_get_flag(record, "verified");
	const bool is_verified = code.n > 0 && guess.n == code.n && CRYPTO_memcmp(guess.p, code.p, code.n) == 0;

	if (record == NULL)
		return !call_has_failed(c) && jmap_refuse(c, "notFound", "there is no such PushSubscription");
	if (!is_verified && (was_verified || !jmap_is_null(given)))
		(void)jmap_refuse_property(c, "verificationCode",
		                           "\"verificationCode\" is not the one that was pushed");
	read_subscription_settings(c, after, record);
	registry_set_flag(record, "verified", is_verified);
	if (c->refusal != NULL)
		return false;
	if (is_verified &&
	    (!was_verified || !json_equal(json_object_get(before, "types"), json_object_get(record, "types"))) &&
	    !push_store_current_states(c, (struct call_place){ object, PUSH_SET_KNOWN }, record))
		return false;
	return store_subscription(c, object, record, SIZE_MAX);
}

static bool destroy_subscription(struct call *c, unsigned object, json_t *before)
{
	const struct bytes id = json_get_bytes(before, "id");

	return jmap_put_record(c, (struct call_place){ object, PUSH_STORE }, PUSH_SUBSCRIPTIONS, id, NULL, SIZE_MAX);
}

static const struct jmap_property subscription_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "deviceClientId", JMAP_IMMUTABLE, NULL },
	{ "url", JMAP_IMMUTABLE, NULL },
	{ "keys", JMAP_IMMUTABLE, NULL },
	{ "verificationCode", 0, NULL },
	{ "expires", 0, NULL },
	{ "types", 0, NULL },
	{ NULL, 0, NULL },
};

static const struct jmap_type subscription_type = { .name = "PushSubscription",
	                                            .properties = subscription_properties,
	                                            .hides_states = true,
	                                            .list = list_subscriptions,
	                                            .create = create_subscription,
	                                            .update = update_subscription,
	                                            .destroy = destroy_subscription };

static bool get_subscriptions(struct call *c)
{
	const json_t *wanted = json_object_get(c->head.arguments, "properties");

	if (jmap_list_has(wanted, "url") || jmap_list_has(wanted, "keys"))
		return call_fail(c, "forbidden", "\"url\" and \"keys\" are never returned.");
	if (jmap_is_null(wanted))
		(void)json_object_set_new(c->head.arguments, "properties",
		                          json_pack("[s,s,s,s]", "deviceClientId", "verificationCode", "expires",
		                                    "types"));
	(void)json_object_del(c->head.arguments, "accountId");
	return jmap_get(c);
}

static bool set_subscriptions(struct call *c)
{
	if (!jmap_is_null(json_object_get(c->head.arguments, "ifInState")))
		return call_fail(c, "invalidArguments",
		                 "PushSubscription has no state, so \"ifInState\" is not allowed.");
	(void)json_object_del(c->head.arguments, "accountId");
	return jmap_set(c);
}

const struct call_handler jmap_push_handlers[] = {
	{ "PushSubscription/get", get_subscriptions, &subscription_type, CALL_PERSONAL },
	{ "PushSubscription/set", set_subscriptions, &subscription_type, CALL_PERSONAL },
	{ 0 },
};
