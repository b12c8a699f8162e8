/* dkim_keys.c - the record of a domain's keys. It repeats the time at which the domain was created, because release
 * 0.3.0 deletes a domain without this record, and the next owner of the name must not get the keys. */
#include "dkim_keys.h"

#include <string.h>
#include <strings.h>

#include "account.h"
#include "clock.h"

const char *dkim_state_name(enum dkim_state state)
{
	return (const char *const[]){ "active", "waiting", "retired" }[state];
}

static bool belongs_to_domain(const json_t *record, const json_t *domain)
{
	return domain != NULL && json_get_number(record, "domain_created") == json_get_number(domain, "created");
}

static void list_dkim_key(struct dkim_keys *keys, enum dkim_state state, const json_t *stored)
{
	const int64_t since_s = (int64_t)json_get_number(stored, "since");

	if (stored == NULL || keys->count == DKIM_MAX_KEYS ||
	    (state == DKIM_RETIRED && clock_wall_s() - since_s > DKIM_RETIRED_DAYS * 86400))
		return;
	keys->at[keys->count++] = (struct dkim_key){ state, json_get_text(stored, "selector"),
		                                     json_get_text(stored, "public"), json_get_text(stored, "private"),
		                                     .since_s = since_s };
}

static struct dkim_keys dkim_keys_of(const json_t *record)
{
	const json_t *retired = json_object_get(record, "retired");
	struct dkim_keys keys = { 0 };

	list_dkim_key(&keys, DKIM_ACTIVE, json_object_get(record, "active"));
	list_dkim_key(&keys, DKIM_WAITING, json_object_get(record, "waiting"));
	for (size_t i = 0; i < json_array_size(retired); i++)
		list_dkim_key(&keys, DKIM_RETIRED, json_array_get(retired, i));
	return keys;
}

struct dkim_keys dkim_keys_read(struct registry_txn *t, struct bytes domain)
{
	const json_t *record = registry_peek(t, DKIM_RECORDS, domain);

	return dkim_keys_of(belongs_to_domain(record, registry_peek(t, DOMAIN_RECORDS, domain)) ? record : NULL);
}

const struct dkim_key *dkim_keys_find(const struct dkim_keys *keys, enum dkim_state state)
{
	for (size_t i = 0; i < keys->count; i++) {
		if (keys->at[i].state == state)
			return &keys->at[i];
	}
	return NULL;
}

static json_t *edit_dkim_record(struct registry_txn *t, struct bytes domain)
{
	const json_t *owner = registry_get(t, DOMAIN_RECORDS, domain);
	json_t *record = registry_edit(t, DKIM_RECORDS, domain);

	if (!belongs_to_domain(record, owner))
		(void)json_object_clear(record);
	registry_set_number(record, "domain_created", json_get_number(owner, "created"));
	return record;
}

bool dkim_keys_add(struct registry_txn *t, struct bytes domain, const struct dkim_key *key, struct fault *why)
{
	json_t *record = edit_dkim_record(t, domain);
	const struct dkim_keys keys = dkim_keys_of(record);

	for (const struct dkim_key *k = keys.at; k < keys.at + keys.count; k++) {
		if (strcasecmp(k->selector, key->selector) != 0 || k->state == DKIM_WAITING)
			continue;
		if (strcmp(k->public_key, key->public_key) != 0)
			return fault_set(why, FAULT_CLIENT,
			                 "another key of %.*s has the selector %s, and its record is still needed; "
			                 "choose another selector",
			                 BYTES_FMT(domain), k->selector);
		if (k->state == DKIM_ACTIVE) { /* dkim_secret may have changed */
			registry_set_text(json_object_get(record, "active"), "private", bytes_of(key->private_key));
			return true;
		}
	}
	(void)json_object_set_new(record, dkim_keys_find(&keys, DKIM_ACTIVE) == NULL ? "active" : "waiting",
	                          json_pack("{s:s s:s s:s s:I}", "selector", key->selector, "public", key->public_key,
	                                    "private", key->private_key, "since", (json_int_t)clock_wall_s()));
	return true;
}

bool dkim_keys_activate(struct registry_txn *t, struct bytes domain, const struct dkim_key *key, struct fault *why)
{
	json_t *record = edit_dkim_record(t, domain), *waiting = json_object_get(record, "waiting"), *retired;
	const struct dkim_keys keys = dkim_keys_of(record);
	const json_int_t now_s = clock_wall_s();

	if (strcmp(json_get_text(waiting, "selector"), key->selector) != 0 ||
	    strcmp(json_get_text(waiting, "public"), key->public_key) != 0)
		return fault_set(why, FAULT_CLIENT, "the key %s of %.*s is no longer waiting", key->selector,
		                 BYTES_FMT(domain));
	retired = json_array();
	for (const struct dkim_key *k = keys.at; k < keys.at + keys.count; k++) {
		if (strcasecmp(k->selector, key->selector) != 0 && json_array_size(retired) < DKIM_MAX_RETIRED)
			(void)json_array_append_new(
				retired, json_pack("{s:s s:s s:I}", "selector", k->selector, "public", k->public_key,
			                           "since", k->state == DKIM_ACTIVE ? now_s : (json_int_t)k->since_s));
	}
	(void)json_object_set_new(record, "retired", retired);
	registry_set_number(waiting, "since", (uint64_t)now_s);
	(void)json_object_set(record, "active", waiting);
	(void)json_object_del(record, "waiting");
	return true;
}

void dkim_keys_remove(struct registry_txn *t, struct bytes domain)
{
	if (registry_get(t, DKIM_RECORDS, domain) != NULL)
		registry_remove(t, DKIM_RECORDS, domain);
}
