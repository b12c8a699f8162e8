/* plan_revisions.c - the revisions of the shared plan, on this host and in the registry.
 *
 * Every daemon can read or damage the registry, so a host trusts only a revision that its root's key opens, and never
 * goes back to a lower serial. Each revision lists the ids of its ancestors, so a host notices if its own changes were
 * passed over. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base64.h"
#include "clock.h"
#include "file.h"
#include "keyring.h"
#include "murder_private.h"
#include "rotation.h"
#include "site_hosts.h"

#define PLAN_SEAL_NAME SITE_RECORDS SITE_PLAN_RECORD
#define PLAN_CONFLICT_FILE HOST_STATE_DIR "/conflict"
#define PLAN_KEY_PROOF_FILE ".key-proved" /* the key has opened a plan from the registry */
#define FORMER_DIRECTORY_S (90 * 86400)
#define MAX_PLAN_HISTORY 100
#define PLAN_ID_SIZE 10

/* What the registry has. */
struct stored_plan {
	struct setup *setup;
	json_t *revision; /* NULL: none, or one that cannot be opened */
	bool exists, has_other_key;
	json_t *offer; /* the revision to store */
	bool is_stored;
};

static const char *plan_path(struct setup *s, const char *name)
{
	return arena_printf(&s->arena, "%s/%s", s->dir, name);
}

static json_t *parse_revision(struct setup *s, struct bytes text)
{
	json_t *revision = setup_keep_json(s, json_loadb((const char *)text.p, text.n, 0, NULL));

	return json_is_object(json_object_get(revision, "files")) ? revision : NULL;
}

static struct bytes revision_text(struct setup *s, const json_t *revision)
{
	char *text = json_dumps(revision, JSON_COMPACT);
	const struct bytes copy = arena_copy(&s->arena, bytes_of(text));

	explicit_bzero(text, copy.n);
	free(text);
	return copy;
}

bool plan_revision_read(struct setup *s, struct fault *why)
{
	const char *path = plan_path(s, PLAN_REVISION_FILE);
	struct bytes text;

	s->revision = NULL;
	return !setup_exists(path) ||
	       (setup_read(s, path, &text, why) &&
	        ((s->revision = parse_revision(s, text)) != NULL ||
	         fault_set(why, FAULT_OPERATOR, "%s is damaged; invite this host again from another one", path)));
}

static bool save_revision(struct setup *s, json_t *revision, struct fault *why)
{
	if (!file_replace(plan_path(s, PLAN_REVISION_FILE), revision_text(s, revision), 0600, why))
		return false;
	s->revision = revision;
	return plan_key_advance(s, why);
}

json_t *plan_summary(const struct setup *s)
{
	return json_object_get(s->revision, "summary");
}

json_t *plan_own_host(struct setup *s)
{
	return host_summary_find(plan_summary(s), "hosts", "key", host_own_key_digest(s));
}

uint64_t plan_serial(const struct setup *s)
{
	return json_get_number(s->revision, "serial");
}

bool plan_retires_this_host(struct setup *s)
{
	return host_summary_find(plan_summary(s), "retired", "key", host_own_key_digest(s)) != NULL;
}

static const char *revision_id(const json_t *revision)
{
	const char *id = json_string_value(json_array_get(json_object_get(revision, "history"), 0));

	return id != NULL ? id : "";
}

/* A history of the full length may have lost the ancestor. */
static bool descends_from(const json_t *revision, const json_t *ancestor)
{
	const json_t *history = json_object_get(revision, "history"), *id;
	size_t i;

	json_array_foreach (history, i, id) {
		if (bytes_equal_str(bytes_of(json_string_value(id)), revision_id(ancestor)))
			return true;
	}
	return json_array_size(history) == MAX_PLAN_HISTORY &&
	       json_get_number(revision, "serial") >= json_get_number(ancestor, "serial") + MAX_PLAN_HISTORY;
}

/* The order is total, so a directory cannot make a host alternate between two revisions. */
static bool outranks(const json_t *stored, const json_t *own)
{
	const uint64_t first = json_get_number(stored, "serial"), second = json_get_number(own, "serial");

	return stored != NULL && (first != second ? first > second : strcmp(revision_id(stored), revision_id(own)) > 0);
}

static bool read_stored_plan(void *arg, struct registry_txn *t, struct fault *why)
{
	struct stored_plan *p = arg;
	struct setup *s = p->setup;
	const json_t *record = registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_PLAN_RECORD));
	struct buffer sealed = { 0 }, plain = { 0 };
	struct keyring *keys;
	uint64_t key_id;

	(void)base64_decode(&sealed, json_get_bytes(record, "sealed"));
	key_id = sealed_key_id(buffer_bytes(&sealed));
	keys = keyring_open(plan_key_path(s, key_id), false, &(struct fault){ 0 });
	p->exists = record != NULL;
	p->revision = keys != NULL && keyring_unseal(keys, PLAN_SEAL_NAME, buffer_bytes(&sealed), &plain, NULL)
	                      ? parse_revision(s, arena_adopt(&s->arena, &plain))
	                      : NULL;
	p->has_other_key = p->revision == NULL && key_id != 0 && (keys == NULL || key_id != keyring_newest(keys));
	keyring_close(&keys);
	buffer_fini(&sealed);
	buffer_fini(&plain);
	return true;
}

/* With a key that has worked, a record for another key counts as altered. */
static bool check_plan_key(const struct stored_plan *p, struct fault *why)
{
	return !p->has_other_key || setup_exists(plan_path(p->setup, PLAN_KEY_PROOF_FILE)) ||
	       (p->setup->conflict == SETUP_REPLACE && p->setup->revision != NULL) ||
	       fault_set(
		       why, FAULT_OPERATOR,
		       "this host lacks the key of the site's plan. Send it an invitation from the host that ran "
		       "`roost setup` last. If no host has that key, `roost setup --replace` publishes this host's plan");
}

static bool add_conflict_notice(struct setup *s, const char *name, struct fault *why)
{
	return s->is_dry_run || file_replace(PLAN_CONFLICT_FILE, bytes_of(name), 0600, why);
}

/* Changes that NEXT does not descend from count as edits that conflict with it. */
static bool note_passed_over(struct setup *s, const json_t *next, struct fault *why)
{
	json_t *own = json_object_get(s->revision, "files");
	const char *name = plan_files_find_edit(json_object_get(next, "files"), own);

	if (name == NULL || descends_from(next, s->revision))
		return true;
	return plan_files_save_old(s, name, json_object_get(own, name), why) && add_conflict_notice(s, name, why);
}

const char *plan_conflict_notice(struct setup *s)
{
	struct bytes name;

	if (!setup_read(s, PLAN_CONFLICT_FILE, &name, NULL))
		return NULL;
	return arena_printf(&s->arena,
	                    "%s/%.*s was changed both here and on another host, whose version has won. This host's is "
	                    "saved with the ending .old. Repeat the missing changes, and run `roost setup` here",
	                    s->dir, BYTES_FMT(name));
}

void plan_forget_conflict(void)
{
	(void)unlink(PLAN_CONFLICT_FILE);
}

static bool adopt_revision(struct setup *s, json_t *next, struct fault *why)
{
	const char *conflict;

	if (!outranks(next, s->revision))
		return true;
	if ((s->revision != NULL && !note_passed_over(s, next, why)) ||
	    !plan_files_merge(s, json_object_get(s->revision, "files"), json_object_get(next, "files"), &conflict,
	                      why) ||
	    (conflict != NULL && !add_conflict_notice(s, conflict, why)) || !save_revision(s, next, why))
		return false;
	(void)printf("%s: took revision %llu of the plan, from %s\n", s->dir, (unsigned long long)plan_serial(s),
	             json_get_text(next, "by"));
	return true;
}

bool plan_pull(struct setup *s, struct fault *why)
{
	struct stored_plan p = { .setup = s };

	if (!plan_key_advance(s, why)) /* in case save_revision() was interrupted */
		return false;
	if (!plan_directory_run(s, read_stored_plan, &p, why))
		return s->lacks_directory;
	if (p.revision != NULL && !s->is_dry_run && !setup_exists(plan_path(s, PLAN_KEY_PROOF_FILE)))
		(void)file_replace(plan_path(s, PLAN_KEY_PROOF_FILE), BYTES_NONE, 0600, NULL);
	return check_plan_key(&p, why) && adopt_revision(s, p.revision, why);
}

static bool put_sealed_plan(struct setup *s, struct registry_txn *t, const json_t *revision, struct fault *why)
{
	struct keyring *keys = keyring_open(plan_key_path(s, plan_key_of_revision(s, revision)), false, why);
	struct buffer sealed = { 0 }, text = { 0 };
	bool fits;

	if (keys == NULL)
		return false;
	keyring_seal(keys, PLAN_SEAL_NAME, revision_text(s, revision), &sealed);
	base64_encode(&text, buffer_bytes(&sealed));
	if ((fits = text.n + sizeof("{\"sealed\":\"\"}") <= REGISTRY_MAX_VALUE))
		registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_PLAN_RECORD)), "sealed",
		                  buffer_bytes(&text));
	keyring_close(&keys);
	buffer_fini(&sealed);
	buffer_fini(&text);
	return fits || fault_set(why, FAULT_LIMIT, "the shared files in %s have more than %u KiB", s->dir,
	                         REGISTRY_MAX_VALUE / 4 * 3 >> 10);
}

static bool store_offered_plan(void *arg, struct registry_txn *t, struct fault *why)
{
	struct stored_plan *p = arg;
	json_t *summary;

	p->is_stored = false;
	if (!read_stored_plan(p, t, why) || !check_plan_key(p, why))
		return false;
	if (outranks(p->revision, p->setup->revision) && strcmp(revision_id(p->revision), revision_id(p->offer)) != 0)
		return true;
	if (strcmp(revision_id(p->revision), revision_id(p->offer)) != 0 &&
	    !put_sealed_plan(p->setup, t, p->offer, why))
		return false;
	summary = registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD));
	(void)json_object_clear(summary);
	(void)json_object_update(summary, json_object_get(p->offer, "summary"));
	registry_set_number(summary, "serial", json_get_number(p->offer, "serial"));
	p->is_stored = true;
	return true;
}

bool plan_repair(struct setup *s, struct fault *why)
{
	struct stored_plan p = { .setup = s, .offer = s->revision };

	if (s->revision == NULL || !plan_directory_run(s, store_offered_plan, &p, why))
		return s->revision == NULL || s->lacks_directory;
	if (s->follows && p.is_stored && p.exists && strcmp(revision_id(p.revision), revision_id(s->revision)) != 0)
		(void)printf("warning: the registry had %s plan, and now has revision %llu\n",
		             p.revision != NULL ? "an old" : "an altered", (unsigned long long)plan_serial(s));
	return true;
}

/* That host does not ask this one, because it would have to log in at a port that any process here could open. Once it
 * has the revision, the same holds for its port. */
void plan_offer_to_former_directory(struct setup *s)
{
	const json_t *summary = plan_summary(s), *records;
	const char *former = json_get_text(summary, "directory_taken_from");
	struct stored_plan p = { .setup = s, .offer = s->revision };

	if (former[0] == '\0' || !json_get_flag(plan_own_host(s), "mupdate") ||
	    clock_wall_s() > (int64_t)json_get_number(summary, "directory_taken_at") + FORMER_DIRECTORY_S ||
	    (records = host_records_read(s)) == NULL ||
	    json_get_number(host_record_of(records, host_summary_find(summary, "hosts", "name", former)), "fetched") >=
	            json_get_number(summary, "directory_taken_in") ||
	    !host_answers_at(s, former, HOST_MUPDATE_PORT))
		return;
	(void)plan_directory_run_at(s, former, store_offered_plan, &p, &(struct fault){ 0 });
}

static json_t *new_revision(struct setup *s, json_t *files, json_t *summary, struct fault *why)
{
	const bool moves_directory = !bytes_equal(json_get_bytes(summary, "directory"),
	                                          json_get_bytes(plan_summary(s), "directory"));
	const uint64_t serial = plan_serial(s) + (moves_directory ? SERIALS_OF_MOVED_DIRECTORY : 1);
	char id[PASSWORD_SIZE + 1];
	json_t *history;

	if (!murder_make_password(id, why))
		return NULL;
	history = json_pack("[s#]", id, PLAN_ID_SIZE);
	(void)json_array_extend(history, json_object_get(s->revision, "history"));
	(void)json_array_remove(history, MAX_PLAN_HISTORY);
	return setup_keep_json(s, json_pack("{s:I,s:o,s:s,s:b,s:O,s:O}", "serial", (json_int_t)serial, "history",
	                                    history, "by", setup_machine_name(s), "keeps_edits",
	                                    s->conflict == SETUP_KEEP, "summary", summary, "files", files));
}

bool plan_publish(struct setup *s, json_t *summary, struct fault *why)
{
	const char *key = plan_path(s, PLAN_KEY_FILE);
	json_t *files = plan_files_read(s, why);
	struct stored_plan p = { .setup = s };

	if (files == NULL ||
	    (!setup_exists(key) && setup_run(s, SETUP_ARGS("roost", "archive", "new-key", key), NULL, why) == NULL))
		return false;
	if (json_equal(files, json_object_get(s->revision, "files")) && json_equal(summary, plan_summary(s)))
		return plan_repair(s, why);
	if ((p.offer = new_revision(s, files, summary, why)) == NULL)
		return false;
	if (!plan_directory_run(s, store_offered_plan, &p, why))
		return s->lacks_directory && save_revision(s, p.offer, why);
	if (!p.is_stored)
		return fault_set(why, FAULT_TRANSIENT,
		                 "%s has changed the plan meanwhile, so nothing was installed; repeat this command",
		                 json_get_text(p.revision, "by"));
	return save_revision(s, p.offer, why);
}
