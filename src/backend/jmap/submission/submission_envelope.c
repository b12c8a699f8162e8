/* submission_envelope.c - checks an Envelope (RFC 8621 section 7), and reads the parameters of FUTURERELEASE (RFC
 * 4865). The parameters that describe the message are accepted and ignored, because the outbox declares these itself.
 */
#include "dsn_parameters.h"
#include "email_header.h"
#include "jmap_json.h"
#include "jmap_sending.h"
#include "mime.h"
#include "sieve.h"
#include "words.h"

#define SENDER_PARAMETERS "HOLDFOR HOLDUNTIL SIZE BODY SMTPUTF8 " DSN_SENDER_PARAMETERS
#define MAX_PARAMETER_BYTES 300
/* With the replies of the MTA, a submission then still fits into an attribute. */
#define MAX_RECIPIENT_LIST_BYTES (128u << 10)
#define MAX_EXAMINED_ADDRESSES 10000 /* including repeated ones */
#define MAX_KEPT_ADDRESS_BYTES 260   /* what is cut off is still too long to be valid */

/* False: the keys of SEEN already include ADDRESS. Local parts may differ in their case, but domains do not. */
static bool note_mail_address(json_t *seen, struct bytes address)
{
	const size_t before = json_object_size(seen), at = bytes_rfind(address, '@');
	uint8_t key[MAX_KEPT_ADDRESS_BYTES] = { 0 };

	for (size_t i = 0; i < address.n; i++)
		key[i] = i < at ? address.p[i] : ascii_lower(address.p[i]);
	(void)json_object_setn_new_nocheck(seen, (const char *)key, address.n, json_true());
	return json_object_size(seen) > before;
}

json_t *addresses_in_header(struct call *c, struct bytes header, const char *names)
{
	json_t *list = call_keep(c, json_array()), *seen = json_object();
	struct bytes name, body;
	size_t examined = 0;

	while (examined < MAX_EXAMINED_ADDRESSES && mime_next_field(&header, &name, &body)) {
		struct arena a = { 0 };
		size_t count = 0;
		const struct email_address *found = words_have(bytes_of(names), name)
		                                            ? email_addresses(body, &a, &count)
		                                            : NULL;

		for (size_t i = 0; i < count && json_array_size(list) <= SUBMISSION_MAX_RECIPIENTS; i++) {
			const struct bytes address = bytes_sub(found[i].email, 0, MAX_KEPT_ADDRESS_BYTES);

			if (note_mail_address(seen, address))
				(void)json_array_append_new(list, jmap_string(address));
		}
		examined += count;
		arena_fini(&a);
	}
	json_decref(seen);
	return list;
}

static json_t *envelope_address(struct bytes email)
{
	return json_pack("{sosn}", "email", jmap_string(email), "parameters");
}

static bool refuse_many_recipients(struct call *c)
{
	(void)jmap_refuse(c, "tooManyRecipients", "a message can have at most %d recipients, in %u KiB",
	                  SUBMISSION_MAX_RECIPIENTS, MAX_RECIPIENT_LIST_BYTES >> 10);
	(void)json_object_set_new(c->refusal, "maxRecipients", json_integer(SUBMISSION_MAX_RECIPIENTS));
	return false;
}

static bool check_envelope_recipients(struct call *c, const json_t *recipients)
{
	json_t *invalid = call_keep(c, json_array());

	if (json_array_size(recipients) == 0)
		return jmap_refuse(c, "noRecipients", "the message has no recipients");
	if (json_array_size(recipients) > SUBMISSION_MAX_RECIPIENTS)
		return refuse_many_recipients(c);
	for (size_t i = 0; i < json_array_size(recipients); i++) {
		json_t *email = json_object_get(json_array_get(recipients, i), "email");

		if (!sieve_is_address(jmap_bytes(email)))
			(void)json_array_append(invalid, email);
	}
	if (json_array_size(invalid) == 0)
		return json_dumpb(recipients, NULL, 0, JSON_COMPACT) <= MAX_RECIPIENT_LIST_BYTES ||
		       refuse_many_recipients(c);
	(void)jmap_refuse(c, "invalidRecipients", "each recipient must be of the form name@example.org");
	(void)json_object_set(c->refusal, "invalidRecipients", invalid);
	return false;
}

json_t *envelope_from_addresses(struct call *c, struct bytes sender, json_t *recipients)
{
	json_t *to = call_keep(c, json_array());

	for (size_t i = 0; i < json_array_size(recipients); i++)
		(void)json_array_append_new(to, envelope_address(jmap_bytes(json_array_get(recipients, i))));
	return check_envelope_recipients(c, to)
	               ? json_pack("{sosO}", "mailFrom", envelope_address(sender), "rcptTo", to)
	               : NULL;
}

/* ALLOWED has the names of the parameters that ADDRESS may have. Missing parameters are set to null. */
static bool check_envelope_address(struct call *c, json_t *address, const char *allowed)
{
	json_t *parameters = json_object_get(address, "parameters");

	if (parameters == NULL)
		(void)json_object_set_new(address, "parameters", json_null());
	if (!json_is_string(json_object_get(address, "email")) || json_object_size(address) != 2 ||
	    !(jmap_is_null(parameters) || json_is_object(parameters)))
		return jmap_refuse_property(c, "envelope", "an Address is an object with email and parameters");
	for (void *it = json_object_iter(parameters); it != NULL; it = json_object_iter_next(parameters, it)) {
		const struct bytes name = jmap_iter_key(it), value = jmap_bytes(json_object_iter_value(it));

		if (!words_have(bytes_of(allowed), name))
			return jmap_refuse_property(c, "envelope", "the parameter %.*s is not supported",
			                            BYTES_FMT(bytes_sub(name, 0, MAX_PARAMETER_BYTES)));
		if ((value.p == NULL && !json_is_null(json_object_iter_value(it))) || value.n > MAX_PARAMETER_BYTES ||
		    bytes_find(value, '\0') < value.n)
			return jmap_refuse_property(c, "envelope", "%.*s must be null or a text of at most %d bytes",
			                            BYTES_FMT(name), MAX_PARAMETER_BYTES);
	}
	return dsn_parameters(address, &c->task.arena) != NULL ||
	       jmap_refuse_property(c, "envelope", "RET, ENVID, NOTIFY or ORCPT is repeated or has an invalid value");
}

json_t *envelope_from_client(struct call *c, json_t *given)
{
	json_t *envelope = call_keep(c, json_deep_copy(given)), *recipients = json_object_get(envelope, "rcptTo");
	bool ok = json_is_array(recipients) && json_object_size(envelope) == 2;

	/* aerc 0.20 spells it in lower case. */
	if (json_object_set(envelope, "mailFrom", json_object_get(envelope, "mailfrom")) == 0)
		(void)json_object_del(envelope, "mailfrom");
	if (!ok)
		(void)jmap_refuse_property(c, "envelope", "an Envelope is an object with mailFrom and rcptTo");
	ok = ok && check_envelope_address(c, json_object_get(envelope, "mailFrom"), SENDER_PARAMETERS);
	for (size_t i = 0; ok && i < json_array_size(recipients); i++)
		ok = check_envelope_address(c, json_array_get(recipients, i), DSN_RECIPIENT_PARAMETERS);
	return ok && check_envelope_recipients(c, recipients) ? json_incref(envelope) : NULL;
}

bool envelope_add_delay(struct call *c, const json_t *envelope, int64_t *time)
{
	json_t *parameters = json_object_get(json_object_get(envelope, "mailFrom"), "parameters");
	const int64_t now = *time;
	unsigned count = 0;

	for (void *it = json_object_iter(parameters); it != NULL; it = json_object_iter_next(parameters, it)) {
		const json_t *value = json_object_iter_value(it);
		uint64_t delay;
		int zone;

		if (bytes_equal_nocase_str(jmap_iter_key(it), "HOLDFOR")) {
			if (!bytes_to_u64(jmap_bytes(value), UINT32_MAX, &delay))
				return jmap_refuse_property(c, "envelope", "HOLDFOR must be a number of seconds");
			*time = now + (int64_t)delay;
			count++;
		} else if (bytes_equal_nocase_str(jmap_iter_key(it), "HOLDUNTIL")) {
			if (!jmap_read_date(value, time, &zone))
				return jmap_refuse_property(c, "envelope",
				                            "HOLDUNTIL must be like 2030-01-31T12:00:00Z");
			count++;
		}
	}
	if (count > 1)
		return jmap_refuse_property(c, "envelope", "only one of HOLDFOR and HOLDUNTIL can be given");
	if (*time < now)
		*time = now;
	return *time - now <= JMAP_MAX_DELAYED_SEND_S ||
	       jmap_refuse_property(c, "envelope", "a message can be delayed by at most %d seconds",
	                            JMAP_MAX_DELAYED_SEND_S);
}
