/* audit_log.c - below "audit/" and a ring's letter are its counter, its slots, and the buckets of idempotency keys. */
#include "audit_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "audit_reserve.h"
#include "clock.h"
#include "domain.h"
#include "registry.h"
#include "user_name.h"
#include "utc.h"

#define JOBS_RECORD BYTES_LIT("jobs") /* { "ids": [...] }, oldest first */
#define AUDIT_NAME_SIZE 32

/* Of the running jobs, the operator may have all. Customers leave some to the operator, and those who have a job leave
 * some to the customers who have none. */
#define MAX_RUNNING_JOBS 32
#define MAX_CUSTOMER_JOBS 24
#define MAX_CUSTOMER_JOBS_TO_ADD_MORE 12
#define MAX_DOMAIN_JOBS 4
#define MAX_LISTED_JOBS 200
#define SILENT_S (6 * AUDIT_HEARTBEAT_S)
#define KEY_LIFETIME_S 86400
#define KEY_BUCKET_DIGITS 3
#define MAX_KEYS_PER_BUCKET 64
#define MAX_INPUT_TEXT 200 /* bytes */
#define MAX_INPUT_ITEMS 20

static const struct {
	char letter;
	const char *id_prefix;
	uint64_t slots;
} rings[] = {
	[AUDIT_OF_ADMINS] = { 'a', "", 50000 },
	[AUDIT_OF_USERS] = { 'u', "u", 10000 },
	[AUDIT_OF_ACCESS] = { 'e', "e", 10000 },
	[AUDIT_OF_FAILED_LOGINS] = { 'f', "f", 10000 },
};

struct audit_position {
	enum audit_ring ring;
	uint64_t number; /* from 1 */
};

static bool parse_audit_id(const char *id, struct audit_position *at_r)
{
	at_r->ring = AUDIT_OF_ADMINS;
	for (enum audit_ring ring = 0; ring < sizeof(rings) / sizeof(rings[0]); ring++) {
		if (id != NULL && id[0] == rings[ring].id_prefix[0])
			at_r->ring = ring;
	}
	return bytes_to_u64(bytes_from(bytes_of(id), strlen(rings[at_r->ring].id_prefix)), INT64_MAX, &at_r->number);
}

static struct bytes slot_name(struct audit_position at, char name[AUDIT_NAME_SIZE])
{
	(void)snprintf(name, AUDIT_NAME_SIZE, "%c/%05" PRIu64, rings[at.ring].letter, at.number % rings[at.ring].slots);
	return bytes_of(name);
}

static struct bytes counter_name(enum audit_ring ring)
{
	return bytes_make(&rings[ring].letter, 1);
}

static void write_audit_id(struct audit_position at, char id_r[AUDIT_ID_SIZE])
{
	(void)snprintf(id_r, AUDIT_ID_SIZE, "%s%" PRIu64, rings[at.ring].id_prefix, at.number);
}

const json_t *audit_find(struct registry_txn *t, const char *id)
{
	char name[AUDIT_NAME_SIZE];
	struct audit_position at;
	const json_t *entry = parse_audit_id(id, &at) ? registry_peek(t, AUDIT_RECORDS, slot_name(at, name)) : NULL;

	return entry != NULL && strcmp(json_get_text(entry, "id"), id) == 0 ? entry : NULL;
}

const char *audit_state(const json_t *entry)
{
	const char *state = json_get_text(entry, "state");

	if (strcmp(state, "running") == 0 && json_get_number(entry, "updated") + SILENT_S < (uint64_t)clock_wall_s())
		return "interrupted";
	return state;
}

const char *audit_share(const json_t *entry)
{
	return json_string_value(json_object_get(entry, "domain"));
}

/* Earlier releases give no new id to a domain that they create again, so its time of creation is added. */
static const char *audited_domain_id(struct registry_txn *t, const char *domain)
{
	struct buffer id = { 0 };

	buffer_addf(&id, "%s %" PRIu64, domain_id(t, bytes_of(domain)),
	            json_get_number(domain_find(t, bytes_of(domain)), "created"));
	return registry_adopt(t, &id);
}

void audit_set_domain(struct registry_txn *t, json_t *entry, const char *domain)
{
	(void)json_object_set_new(entry, "domain", json_string(domain));
	if (domain[0] != '\0')
		registry_set_text(entry, "domain_id", bytes_of(audited_domain_id(t, domain)));
}

/* A domain that the site does not have must not get a reserve. */
void audit_set_customer(struct registry_txn *t, const struct config *config, json_t *entry, struct bytes user)
{
	const struct bytes domain = domain_of_user(config, user);
	struct buffer normalized = { 0 };

	if (domain_find(t, domain) != NULL)
		(void)domain_normalize(domain, &normalized, NULL);
	audit_set_domain(t, entry, registry_adopt(t, &normalized));
}

static json_t *entry_time(const json_t *entry, const char *field)
{
	char text[UTC_TEXT];

	if (json_get_number(entry, field) == 0)
		return json_null();
	utc_text((int64_t)json_get_number(entry, field), UTC_READABLE, text);
	return json_string(text);
}

json_t *audit_describe(const json_t *entry)
{
	static const char *const copied[] = { "id",        "caller",  "address", "token",
		                              "operation", "summary", "input",   "error" };
	/* The stored state is "failed", which earlier releases know. Clients that wait for a job expect it, too. */
	const bool is_unconfirmed = json_get_flag(entry, "unconfirmed") && !json_get_flag(entry, "job");
	json_t *shown = json_pack("{s:o s:o s:s}", "time", entry_time(entry, "time"), "finished",
	                          entry_time(entry, "finished"), "state",
	                          is_unconfirmed ? "unconfirmed" : audit_state(entry));

	for (size_t i = 0; i < sizeof(copied) / sizeof(copied[0]); i++) {
		json_t *value = json_object_get(entry, copied[i]);

		(void)json_object_set(shown, copied[i], value != NULL ? value : json_null());
	}
	if (json_get_flag(entry, "job")) {
		json_t *progress = json_pack("{s:O s:O}", "done", json_object_get(entry, "done"), "total",
		                             json_object_get(entry, "total"));

		(void)json_object_update_new(shown, json_pack("{s:o? s:O s:O?}", "progress", progress, "output",
		                                              json_object_get(entry, "output"), "result",
		                                              json_object_get(entry, "result")));
	}
	return shown;
}

static json_t *shorten_text(const char *text)
{
	size_t n = MAX_INPUT_TEXT;

	if (strlen(text) <= n)
		return json_string(text);
	while ((text[n] & 0xc0) == 0x80)
		n--;
	return json_sprintf("%.*s...", (int)n, text);
}

json_t *audit_shorten(const json_t *input)
{
	json_t *copy, *member;
	const char *name;

	if (json_is_string(input))
		return shorten_text(json_string_value(input));
	if (json_is_array(input)) {
		copy = json_array();
		for (size_t i = 0; i < json_array_size(input) && i < MAX_INPUT_ITEMS; i++)
			(void)json_array_append_new(copy, audit_shorten(json_array_get(input, i)));
		if (json_array_size(input) > MAX_INPUT_ITEMS)
			(void)json_array_append_new(copy, json_sprintf("and %zu more",
			                                               json_array_size(input) - MAX_INPUT_ITEMS));
		return copy;
	}
	copy = json_deep_copy(input);
	json_object_foreach (copy, name, member) {
		(void)json_object_set_new(copy, name, audit_shorten(member));
	}
	return copy;
}

/* Listing. */

static bool contains_in_any_case(struct bytes whole, const char *text)
{
	struct buffer lower = { 0 };
	bool contains;

	user_name_lower(bytes_of(text), &lower);
	contains = bytes_search_lower(whole, buffer_bytes(&lower)) < whole.n;
	buffer_fini(&lower);
	return contains;
}

static bool value_has_text(json_t *value, const char *text)
{
	const char *name;
	json_t *member;

	for (size_t i = 0; i < json_array_size(value); i++) {
		if (value_has_text(json_array_get(value, i), text))
			return true;
	}
	json_object_foreach (value, name, member) {
		if (value_has_text(member, text))
			return true;
	}
	return contains_in_any_case(bytes_of(json_string_value(value)), text);
}

/* A quick test of the stored text, which also has the names of the fields. Parsing takes ten times as long. */
static bool slot_has_text(struct registry_txn *t, struct audit_position at, const char *text)
{
	struct buffer key = { 0 }, line = { 0 };
	char name[AUDIT_NAME_SIZE];
	bool has_text;

	if (text == NULL)
		return true;
	buffer_add_str(&key, AUDIT_RECORDS);
	buffer_add(&key, slot_name(at, name));
	has_text = registry_export_record(t, buffer_bytes(&key), &line) &&
	           contains_in_any_case(buffer_bytes(&line), text);
	buffer_fini(&key);
	buffer_fini(&line);
	return has_text;
}

static bool has_field(const json_t *entry, const char *field, const char *value)
{
	return value == NULL || strcmp(json_get_text(entry, field), value) == 0;
}

/* A domain that was deleted and created again may be another customer's. Earlier releases store no id. */
bool audit_is_of_domain(struct registry_txn *t, const json_t *entry, const char *domain)
{
	if (domain == NULL)
		return true;
	if (!has_field(entry, "domain", domain))
		return false;
	if (json_object_get(entry, "domain_id") != NULL)
		return has_field(entry, "domain_id", audited_domain_id(t, domain));
	return json_get_number(entry, "time") >= json_get_number(domain_find(t, bytes_of(domain)), "created");
}

struct audit_listing {
	struct registry_txn *t;
	const struct audit_query *query;
	json_t *page;
};

/* ENTRY may be NULL. Returns false when the page is full. */
static bool list_audit_entry(void *arg, const json_t *entry)
{
	const struct audit_listing *l = arg;
	const struct audit_query *q = l->query;
	json_t *items = json_object_get(l->page, "items"), *shown;

	if (entry == NULL || !audit_is_of_domain(l->t, entry, q->domain) || !has_field(entry, "token", q->token) ||
	    (q->matches != NULL && !q->matches(q->arg, entry)))
		return true;
	shown = audit_describe(entry);
	if (q->text == NULL || value_has_text(shown, q->text))
		(void)json_array_append(items, shown);
	json_decref(shown);
	if (json_array_size(items) <= q->limit)
		return true;
	(void)json_array_remove(items, q->limit);
	(void)json_object_set(l->page, "next", json_object_get(json_array_get(items, q->limit - 1), "id"));
	return false;
}

static bool list_audit_slot(struct audit_listing *l, struct audit_position at)
{
	char id[AUDIT_ID_SIZE];

	write_audit_id(at, id);
	return !slot_has_text(l->t, at, l->query->text) || !slot_has_text(l->t, at, l->query->domain) ||
	       list_audit_entry(l, audit_find(l->t, id));
}

static const json_t *job_ids(struct registry_txn *t)
{
	return json_object_get(registry_peek(t, AUDIT_RECORDS, JOBS_RECORD), "ids");
}

static void list_audited_jobs(struct audit_listing *l, uint64_t before)
{
	const json_t *ids = job_ids(l->t);
	struct audit_position at;

	for (size_t i = json_array_size(ids); i-- > 0;) {
		if (parse_audit_id(json_string_value(json_array_get(ids, i)), &at) && at.ring == l->query->ring &&
		    at.number < before && !list_audit_slot(l, at))
			return;
	}
}

static void list_audit_ring(struct audit_listing *l, uint64_t before, uint64_t last)
{
	const enum audit_ring ring = l->query->ring;
	const uint64_t overwritten = last > rings[ring].slots ? last - rings[ring].slots : 0;

	for (uint64_t next = before; next > overwritten + 1; next--) {
		if (!list_audit_slot(l, (struct audit_position){ ring, next - 1 }))
			return;
	}
	if (overwritten > 0 && !l->query->skips_reserves)
		audit_reserve_each(l->t, rings[ring].letter, l->query->domain, before, list_audit_entry, l);
}

json_t *audit_list(struct registry_txn *t, const struct audit_query *q)
{
	const uint64_t last = json_get_number(registry_peek(t, AUDIT_RECORDS, counter_name(q->ring)), "last");
	struct audit_position at = { q->ring, last + 1 };
	struct audit_listing l = { .t = t, .query = q };

	if (q->after != NULL && (!parse_audit_id(q->after, &at) || at.ring != q->ring || at.number > last + 1))
		return NULL;
	l.page = json_pack("{s:[] s:n}", "items", "next");
	if (q->only_jobs)
		list_audited_jobs(&l, at.number);
	else
		list_audit_ring(&l, at.number, last);
	return l.page;
}

/* Updates. */

/* NULL if it has been overwritten. */
static const json_t *listed_job(struct registry_txn *t, const json_t *ids, size_t index)
{
	return audit_find(t, json_string_value(json_array_get(ids, index)));
}

static bool is_running_entry(const json_t *entry)
{
	return strcmp(audit_state(entry), "running") == 0;
}

bool audit_check_job_room(struct registry_txn *t, const json_t *entry, struct fault *why)
{
	const json_t *ids = json_object_get(registry_get(t, AUDIT_RECORDS, JOBS_RECORD), "ids");
	const char *domain = audit_share(entry);
	size_t all = 0, of_customers = 0, of_domain = 0;

	for (size_t i = 0; i < json_array_size(ids); i++) {
		const json_t *job = listed_job(t, ids, i);

		if (!is_running_entry(job))
			continue;
		all++;
		of_customers += audit_share(job) != NULL;
		of_domain += audit_share(job) != NULL && has_field(job, "domain", domain);
	}
	if (all >= MAX_RUNNING_JOBS)
		return fault_set(why, FAULT_LIMIT, "%d jobs are running, which is the limit", MAX_RUNNING_JOBS);
	if (domain == NULL)
		return true;
	if (of_domain >= MAX_DOMAIN_JOBS)
		return fault_set(why, FAULT_LIMIT, "%d jobs of your domain are running, which is the limit",
		                 MAX_DOMAIN_JOBS);
	return of_customers < (of_domain > 0 ? MAX_CUSTOMER_JOBS_TO_ADD_MORE : MAX_CUSTOMER_JOBS) ||
	       fault_set(why, FAULT_LIMIT, "too many jobs are running; try again when one has ended");
}

/* Of the domain with the most jobs that have ended, the oldest one. */
static size_t job_to_unlist(struct registry_txn *t, const json_t *ids)
{
	json_t *counts = json_object();
	uint64_t most = 0;
	size_t chosen = 0;

	for (size_t i = json_array_size(ids); i-- > 0;) {
		const json_t *job = listed_job(t, ids, i);
		const char *domain = json_get_text(job, "domain");
		const uint64_t count = json_get_number(counts, domain) + 1;

		if (is_running_entry(job))
			continue;
		registry_set_number(counts, domain, count);
		if (count >= most) {
			most = count;
			chosen = i;
		}
	}
	json_decref(counts);
	return chosen;
}

static void add_job_id(struct registry_txn *t, const char *id)
{
	json_t *record = registry_edit(t, AUDIT_RECORDS, JOBS_RECORD), *ids = json_object_get(record, "ids");

	if (ids == NULL)
		(void)json_object_set_new(record, "ids", ids = json_array());
	if (json_array_size(ids) >= MAX_LISTED_JOBS)
		(void)json_array_remove(ids, job_to_unlist(t, ids));
	(void)json_array_append_new(ids, json_string(id));
}

void audit_append(struct registry_txn *t, enum audit_ring ring, const json_t *entry, char id_r[AUDIT_ID_SIZE])
{
	json_t *counter = registry_edit(t, AUDIT_RECORDS, counter_name(ring)), *record;
	struct audit_position at = { ring, json_get_number(counter, "last") + 1 };
	char name[AUDIT_NAME_SIZE];

	/* A long job keeps its slot, or nobody could follow or cancel it. */
	while (is_running_entry(registry_peek(t, AUDIT_RECORDS, slot_name(at, name))))
		at.number++;
	registry_set_number(counter, "last", at.number);
	write_audit_id(at, id_r);
	record = registry_edit(t, AUDIT_RECORDS, slot_name(at, name));
	if (json_object_size(record) > 0)
		audit_reserve_add(t, rings[ring].letter, audit_share(record), record);
	(void)json_object_clear(record);
	registry_set_text(record, "id", bytes_of(id_r));
	registry_set_number(record, "time", (uint64_t)clock_wall_s());
	registry_set_number(record, "updated", (uint64_t)clock_wall_s());
	(void)json_object_update_new(record, json_deep_copy(entry));
	if (json_get_flag(entry, "job"))
		add_job_id(t, id_r);
}

json_t *audit_edit(struct registry_txn *t, const char *id)
{
	char name[AUDIT_NAME_SIZE];
	struct audit_position at;

	if (audit_find(t, id) == NULL || !parse_audit_id(id, &at))
		return NULL;
	return registry_edit(t, AUDIT_RECORDS, slot_name(at, name));
}

/* Idempotency keys. A bucket maps them to [id, time], oldest first. */

static struct bytes key_bucket(enum audit_ring ring, const char *key, char name[AUDIT_NAME_SIZE])
{
	(void)snprintf(name, AUDIT_NAME_SIZE, "%c-keys/%.*s", rings[ring].letter, KEY_BUCKET_DIGITS, key);
	return bytes_of(name);
}

static bool is_key_expired(const json_t *noted)
{
	return json_integer_value(json_array_get(noted, 1)) + KEY_LIFETIME_S < clock_wall_s();
}

const json_t *audit_find_by_key(struct registry_txn *t, enum audit_ring ring, const char *key)
{
	char name[AUDIT_NAME_SIZE];
	const json_t *noted = json_object_get(registry_get(t, AUDIT_RECORDS, key_bucket(ring, key, name)), key);

	return is_key_expired(noted) ? NULL : audit_find(t, json_string_value(json_array_get(noted, 0)));
}

void audit_note_key(struct registry_txn *t, enum audit_ring ring, const char *key, const char *id)
{
	char name[AUDIT_NAME_SIZE];
	json_t *bucket = registry_edit(t, AUDIT_RECORDS, key_bucket(ring, key, name)), *noted;
	const char *other;
	void *next;

	(void)json_object_del(bucket, key);
	json_object_foreach_safe (bucket, next, other, noted) {
		if (is_key_expired(noted) || json_object_size(bucket) >= MAX_KEYS_PER_BUCKET)
			(void)json_object_del(bucket, other);
	}
	(void)json_object_set_new(bucket, key, json_pack("[s I]", id, (json_int_t)clock_wall_s()));
}
