/* registry_backup.c - each record is an attribute of the server. They are spread over buckets, which are the users of
 * the attributes, so that they can be read in steps. An account and its login share a bucket. */
#include "registry_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "account.h"
#include "account_records.h"
#include "alloc.h"
#include "api_token.h"
#include "clock.h"
#include "device.h"
#include "log.h"
#include "registry_horizon.h"
#include "registry_survey.h"
#include "storage_adoption.h"
#include "task.h"
#include "view_others.h"

#define BUCKETS 1024
#define BUCKET_USER_SIZE (sizeof(REGISTRY_USER) + 4)
#define MAX_PLAIN_KEY 300 /* bytes; a longer key ends in its hash */
#define RECORDS_PER_STEP 5000
#define RECORDS_PER_PRUNING 500

static struct bytes name_in(struct bytes key)
{
	return bytes_from(key, bytes_find(key, '/') + 1);
}

static struct bytes bucket_user(unsigned bucket, char user[BUCKET_USER_SIZE])
{
	(void)snprintf(user, BUCKET_USER_SIZE, REGISTRY_USER ":%03x", bucket % BUCKETS);
	return bytes_of(user);
}

static struct attribute attribute_of(struct bytes key, struct arena *a)
{
	struct attribute of = { .user = bucket_user((unsigned)entry_hash(name_in(key)),
		                                    arena_alloc(a, BUCKET_USER_SIZE)) };

	of.name = key.n <= MAX_PLAIN_KEY ? arena_copy(a, key)
	                                 : bytes_of(arena_printf(a, "%.*s %016" PRIx64, MAX_PLAIN_KEY,
	                                                         (const char *)key.p, entry_hash(key)));
	return of;
}

bool registry_backup_find(struct store_view *v, struct bytes key, struct registry_line *line_r)
{
	struct arena a = { 0 };
	const struct attribute of = attribute_of(key, &a);
	struct bytes value;
	const bool found = store_view_attribute(v, 0, &of, &value, NULL) == STORE_OK &&
	                   registry_batch_next(&value, line_r);

	arena_fini(&a);
	return found;
}

bool registry_backup_has_site(struct store_view *v)
{
	struct registry_line line;

	return registry_backup_find(v, BYTES_LIT(SITE_RECORDS SITE_ID_RECORD), &line) && line.value.n > 0;
}

struct attribute_change registry_backup_change(const struct registry_line *line, bool is_set, struct arena *a)
{
	const struct attribute of = attribute_of(line->key, a);
	struct attribute_change change = { .user = of.user, .name = of.name, .is_set = is_set };
	struct buffer text = { 0 };

	if (is_set)
		registry_batch_add(&text, line);
	change.value = arena_adopt(a, &text);
	return change;
}

/* ---- pruning ---- */

/* Add the next removals to BATCH, and advance *BUCKET past the buckets that need no more. */
static bool plan_pruning(const struct backend *b, uint64_t horizon, unsigned *bucket, struct intent_batch *batch)
{
	struct attribute_change *changes = arena_alloc(&batch->arena, RECORDS_PER_PRUNING * sizeof(*changes));
	struct store_view *v = store_view_open(b->stores->stores[0], NULL);
	char user[BUCKET_USER_SIZE];
	struct view_attributes it;
	struct registry_line line;
	struct attribute of;
	size_t count = 0;
	bool ok;

	for (size_t reads = 0;
	     v != NULL && *bucket < BUCKETS && count < RECORDS_PER_PRUNING && reads < RECORDS_PER_STEP;) {
		store_view_attributes(v, 0, 0, bucket_user(*bucket, user), &it);
		for (; count < RECORDS_PER_PRUNING && view_attributes_next(&it, &of); reads++) {
			if (registry_batch_next(&of.value, &line) && line.value.n == 0 &&
			    registry_horizon_covers(horizon, &line))
				changes[count++] = registry_backup_change(&line, false, &batch->arena);
		}
		view_attributes_end(&it);
		*bucket += count < RECORDS_PER_PRUNING;
	}
	if (count > 0)
		intent_batch_add(batch, 0, INTENT_ATTRIBUTE)->attribute.changes =
			(struct attribute_changes){ .at = changes, .count = count };
	ok = v != NULL && !store_view_has_failed(v);
	store_view_close(&v);
	return ok;
}

bool registry_backup_prune(struct task *t)
{
	const uint64_t horizon = registry_own_horizon().version;
	bool ok = true;

	for (unsigned bucket = 0; ok && horizon != 0 && bucket < BUCKETS;) {
		struct intent_batch batch = { 0 };

		ok = plan_pruning(t->backend, horizon, &bucket, &batch) && task_submit(t, &batch) == STORE_OK;
		intent_batch_fini(&batch);
	}
	return ok;
}

/* ---- offering ---- */

struct offering {
	struct backend *backend;
	bool is_restored;
	registry_backup_fn *done;
	void *arg;

	unsigned bucket;     /* the next to read */
	struct buffer lines; /* of this step */
	uint64_t records, held;
	bool is_ok;
};

/* Unlike registry_version(), this does not parse the record. */
static bool is_newer(struct registry_txn *t, const struct registry_line *line)
{
	struct registry_line known = { .version = 0 };
	struct buffer text = { 0 };
	struct bytes lines;

	if (!registry_export_record(t, line->key, &text) && line->value.n == 0)
		return !registry_horizon_covers(registry_horizon_in(t).version, line);
	lines = buffer_bytes(&text);
	(void)registry_batch_next(&lines, &known);
	buffer_fini(&text);
	return line->version > known.version;
}

bool registry_backup_is_newer(struct store_view *v, struct registry_txn *t, struct bytes key)
{
	struct registry_line line;

	return registry_backup_find(v, key, &line) && is_newer(t, &line);
}

bool registry_backup_list_newer(struct store_view *v, struct registry_txn *t, unsigned *bucket, struct buffer *keys)
{
	char user[BUCKET_USER_SIZE];
	struct view_attributes it;
	struct registry_line line;
	struct attribute of;

	for (size_t count = 0; *bucket < BUCKETS && count < RECORDS_PER_STEP; ++*bucket) {
		store_view_attributes(v, 0, 0, bucket_user(*bucket, user), &it);
		for (; view_attributes_next(&it, &of); count++) {
			if (registry_batch_next(&of.value, &line) && is_newer(t, &line))
				buffer_addf(keys, "%.*s\n", BYTES_FMT(line.key));
		}
		view_attributes_end(&it);
	}
	return *bucket < BUCKETS;
}

/* Offers LINE with RECORD as its value, and releases RECORD. */
static void add_edited_record(struct offering *o, struct registry_line line, json_t *record)
{
	char *text = json_dumps(record, JSON_COMPACT);

	line.value = bytes_of(text);
	registry_batch_add(&o->lines, &line);
	free(text);
	json_decref(record);
}

/* Add the account that has the newer of STORED's and the registry's record, with `held`. Its version rises only by
 * one, so that a copy which has survived elsewhere still wins. */
static void add_held_account(struct offering *o, struct registry_txn *t, const struct registry_line *stored)
{
	const bool is_stored = is_newer(t, stored);
	struct registry_line line = *stored;
	json_t *record = is_stored ? json_loadb((const char *)line.value.p, line.value.n, 0, NULL)
	                           : json_deep_copy(registry_peek(t, "", line.key));

	if (record == NULL)
		return;
	registry_set_flag(record, "held", true);
	line.version = (is_stored ? line.version : registry_version(t, "", line.key)) + 1;
	add_edited_record(o, line, record);
	o->held++;
}

/* The token may have been revoked after the backup. Its version rises as a held account's does. */
static void add_expired_token(struct offering *o, struct registry_line line)
{
	json_t *record = json_loadb((const char *)line.value.p, line.value.n, 0, NULL);

	registry_set_number(record, "expires", json_get_number(record, "created"));
	line.version++;
	add_edited_record(o, line, record);
}

/* The same for a domain's devices. */
static void add_held_devices(struct offering *o, struct registry_line line)
{
	json_t *record = json_loadb((const char *)line.value.p, line.value.n, 0, NULL);

	devices_set_held(record, true);
	line.version++;
	add_edited_record(o, line, record);
}

/* LINE is newer than the registry's record. */
static void add_newer_record(struct offering *o, const struct registry_line *line)
{
	const bool is_from_backup = o->is_restored && line->value.n > 0;

	if (is_from_backup && bytes_starts(line->key, BYTES_LIT(TOKEN_RECORDS)))
		add_expired_token(o, *line);
	else if (is_from_backup && bytes_starts(line->key, BYTES_LIT(DEVICE_RECORDS)))
		add_held_devices(o, *line);
	else
		registry_batch_add(&o->lines, line);
}

/* Whether LINE is an account whose login only the backup has. One below the horizon does not come back. */
static bool has_restored_login(struct store_view *v, struct registry_txn *t, const struct registry_line *line)
{
	char key[sizeof(LOGIN_RECORDS) + ACCOUNT_ID_LENGTH];
	struct registry_line login;

	if (!bytes_starts(line->key, BYTES_LIT(ACCOUNT_RECORDS)) || line->value.n == 0)
		return false;
	(void)snprintf(key, sizeof(key), LOGIN_RECORDS "%.*s", BYTES_FMT(name_in(line->key)));
	return registry_backup_find(v, bytes_of(key), &login) && login.value.n > 0 && is_newer(t, &login) &&
	       !registry_horizon_covers(registry_horizon_in(t).version, &login);
}

/* Whether LINE is the site's id, and the registry does not know it. No daemon of the cluster that wrote the partition
 * is then part of this one, and that cluster may be running elsewhere. */
static bool is_of_another_incarnation(const struct offering *o, struct registry_txn *t,
                                      const struct registry_line *line)
{
	const json_t *known;
	json_t *stored;
	bool differs;

	if (!bytes_equal_str(line->key, SITE_RECORDS SITE_ID_RECORD) || line->value.n == 0)
		return false;
	known = registry_peek(t, "", line->key);
	stored = json_loadb((const char *)line->value.p, line->value.n, 0, NULL);
	differs = !json_equal(stored, known);
	json_decref(stored);
	return differs && (o->is_restored || is_newer(t, line));
}

/* This precedes the site's id, without which nothing is deleted from the archive or the backups. */
static void add_pending_adoption(struct offering *o, struct registry_txn *t)
{
	struct registry_line line = { .key = BYTES_LIT(ADOPTION_KEY) };
	json_t *record = json_object();

	adoption_set_pending(record, (uint64_t)clock_wall_s());
	line.version = registry_version(t, "", line.key) + 1;
	add_edited_record(o, line, record);
}

/* Accounts precede logins in a bucket, so an account is held before its login is known. Returns the records read. */
static size_t read_bucket(struct offering *o, struct store_view *v, struct registry_txn *t)
{
	char user[BUCKET_USER_SIZE];
	struct view_attributes it;
	struct registry_line line;
	struct attribute of;
	size_t count = 0;

	store_view_attributes(v, 0, 0, bucket_user(o->bucket++, user), &it);
	for (; view_attributes_next(&it, &of); count++) {
		bool is_new;

		if (!registry_batch_next(&of.value, &line))
			continue;
		is_new = is_newer(t, &line);
		o->records += is_new;
		if (is_of_another_incarnation(o, t, &line))
			add_pending_adoption(o, t);
		if (o->is_restored && has_restored_login(v, t, &line))
			add_held_account(o, t, &line);
		else if (is_new)
			add_newer_record(o, &line);
	}
	view_attributes_end(&it);
	return count;
}

static void read_buckets(struct offering *o)
{
	struct registry_txn *t = registry_read();
	struct store_view *v = store_view_open(o->backend->stores->stores[0], NULL);

	buffer_clear(&o->lines);
	for (size_t count = 0; v != NULL && o->bucket < BUCKETS && count < RECORDS_PER_STEP;)
		count += read_bucket(o, v, t);
	o->is_ok = v != NULL && !store_view_has_failed(v) && !registry_has_failed(t, NULL);
	store_view_close(&v);
	registry_end(&t);
}

/* Whether the survey proves that no stored record is newer than the registry's. */
static bool has_nothing_to_offer(struct task *t)
{
	struct map keys = { 0 };
	struct survey_reader r;
	bool has_nothing = registry_survey_list(&keys) && survey_reader_open(t, &r);

	if (has_nothing) {
		MAP_EACH (entry, &keys)
			has_nothing = has_nothing && !registry_backup_is_newer(r.view, r.registry, entry.key);
		has_nothing = survey_reader_close(&r) && has_nothing;
	}
	map_fini(&keys);
	return has_nothing;
}

static void offer_buckets(struct task *t, void *arg)
{
	struct offering *o = arg;

	o->is_ok = !o->is_restored && has_nothing_to_offer(t);
	if (o->is_ok)
		return;
	do {
		read_buckets(o);
		for (size_t sent = 0; o->is_ok && sent < o->lines.n;) {
			struct bytes lines = bytes_sub(buffer_bytes(&o->lines), sent, REGISTRY_MAX_BATCH);

			lines.n = bytes_rfind(lines, '\n') + 1;
			sent += lines.n;
			o->is_ok = task_offer_records(t, lines);
		}
	} while (o->is_ok && o->bucket < BUCKETS);
}

static void finish_offering(void *arg)
{
	struct offering *o = arg;

	if (o->is_ok && o->records > 0)
		log_event(LOG_WARNING, "backend.registry.restored", LOG_U64("records", o->records),
		          LOG_U64("held", o->held));
	o->done(o->arg, o->is_ok);
	buffer_fini(&o->lines);
	free(o);
}

void registry_backup_offer(struct backend *b, bool is_restored, registry_backup_fn *done, void *arg)
{
	struct offering *o = must_alloc(sizeof(*o));

	*o = (struct offering){ .backend = b, .is_restored = is_restored, .done = done, .arg = arg };
	task_start(b, "registry-offer", 0, offer_buckets, finish_offering, o);
}
