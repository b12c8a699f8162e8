/* backup_status.c - checks the keys for backups, and reports a server's last backup. */
#include <stdlib.h>

#include "archive_site.h"
#include "backup_agent.h"
#include "backup_copies.h"
#include "backup_directory.h"
#include "backup_key.h"
#include "backup_test.h"
#include "clock.h"
#include "config_places.h"
#include "json.h"
#include "keyring.h"
#include "metric.h"
#include "net_address.h"
#include "object_store.h"
#include "public_seal.h"
#include "registry.h"
#include "storage_adoption.h"
#include "user_name.h"

#define OVERDUE_MARGIN_S 10

static bool check_backup_holders(const struct config *c, struct fault *why)
{
	const char *url = config_string(c, "backup_url");
	struct backup_holder h;

	for (struct bytes rest = config_words(c, "backup_holders"); backup_holders_next(&rest, &h);) {
		char *address = bytes_to_str(h.address), host[NET_HOST_MAX];
		unsigned port;
		const bool is_valid = h.name.n > 0 && net_address_split(address, host, &port, why) && port != 0;

		free(address);
		if (!is_valid)
			return config_fault(c, "backup_holders", why, "write each as MEMBER=HOST:PORT");
		if (url != NULL && url[0] != '/')
			return config_fault(c, "backup_holders", why, "needs a directory as backup_url");
		if (bytes_equal(h.name, bytes_of(config_string(c, "member"))) &&
		    (url == NULL || !config_is_set(c, "admin_listen")))
			return config_fault(c, "backup_holders", why,
			                    "names this member, which therefore needs backup_url and admin_listen");
	}
	return true;
}

bool backup_agent_check_config(const struct config *c, struct fault *why)
{
	struct object_store *objects;
	struct public_key key;
	struct fault cause;

	if (config_string(c, "backup_public_key") != NULL &&
	    !public_key_parse(bytes_of(config_string(c, "backup_public_key")), &key))
		return config_fault(c, "backup_public_key", why, "is not the output of `roost backup --public-key`");
	if (!check_backup_holders(c, why))
		return false;
	if (config_string(c, "backup_url") == NULL)
		return true;
	if (config_string(c, "archive_key_file") == NULL)
		return config_fault(c, "backup_url", why, "needs archive_key_file, because backups are encrypted");
	if ((objects = object_store_open(config_string(c, "backup_url"), c, "backup_", &cause)) == NULL)
		return config_fault(c, "backup_url", why, "%s", cause.what);
	object_store_close(&objects);
	return config_check_outside_partitions(c, "backup_url", why) && config_check_backups_apart(c, why);
}

struct backup_facts {
	bool has_succeeded, is_overdue, is_test_overdue, keeps_versions;
	uint64_t age_s, test_passed, offline;
	const char *error, *test_error, *damage;
	json_t *directories;                    /* those with problems; owned */
	json_t *incomplete_copies;              /* the reasons, by holder; owned */
	const char *files_daemon, *files_error; /* the first daemon of the cluster that could not save its files */
	struct registry_txn *txn;
};

/* Only the last two rounds count, so that a daemon which was removed is forgotten. */
static bool find_failed_host(void *arg, struct bytes daemon, const json_t *record)
{
	const char *error = json_get_text(json_object_get(record, "outcome"), "error");
	struct backup_facts *f = arg;

	if (error[0] == '\0' ||
	    json_get_number(record, "done") < json_get_number(backup_round_request(f->txn), "previous"))
		return true;
	f->files_daemon = registry_copy(f->txn, daemon);
	f->files_error = registry_copy(f->txn, bytes_of(error));
	return false;
}

static json_t *find_incomplete_copies(const struct config *c, struct registry_txn *t)
{
	const struct bytes holders = config_words(c, "backup_holders");
	json_t *state = holders.n > 0 && archive_site_id(t)[0] != '\0' ? backup_copies_read(t) : NULL;
	json_t *reasons = json_object();
	struct backup_holder h;
	struct fault why;

	for (struct bytes rest = holders; state != NULL && backup_holders_next(&rest, &h);) {
		if (!backup_copy_is_complete(state, holders, h.name, true, &why))
			(void)json_object_setn_new(reasons, (const char *)h.name.p, h.name.n,
			                           backup_record_text(why.what));
	}
	json_decref(state);
	return reasons;
}

/* With a backup_url, backups to a member's own directory do not count, because they would hide a failure. */
static struct backup_facts read_backup_facts(const struct config *c, struct registry_txn *t)
{
	const uint64_t now = (uint64_t)clock_wall_s(), interval = config_number(c, "backup_interval_s");
	struct backup_facts f = { .error = "", .test_error = "", .damage = "", .txn = t };
	struct buffer server = { 0 };
	uint64_t success, since = 0;
	const char *test_error;

	user_name_lower(bytes_of(config_string(c, "servername")), &server);
	f.test_passed = backup_test_last_passed(t, buffer_bytes(&server), &test_error);
	f.incomplete_copies = find_incomplete_copies(c, t);
	f.directories = backup_directory_problems(t, buffer_bytes(&server), c);
	if (config_string(c, "backup_url") != NULL || config_string(c, "backup_member") != NULL) {
		const json_t *run = registry_peek(t, BACKUP_RUN_RECORDS, buffer_bytes(&server));
		const json_t *test = backup_test_state(t, buffer_bytes(&server));

		success = json_get_number(run, "success");
		since = success != 0 ? success : json_get_number(run, "first");
		f.error = archive_site_id(t)[0] == '\0' ? "it waits until the cluster keeps accounts"
		                                        : json_get_text(json_object_get(run, "outcome"), "error");
		f.test_error = json_get_text(registry_peek(t, BACKUP_TEST_RECORDS, buffer_bytes(&server)), "error");
		f.offline = json_get_number(run, "offline");
		f.keeps_versions = json_get_flag(run, "keeps_versions");
		f.damage = json_get_text(test, "damage");
		f.is_test_overdue =
			backup_test_is_overdue(f.test_passed != 0 ? f.test_passed : json_get_number(test, "since"), c);
		registry_list(t, BACKUP_HOST_RECORDS, BYTES_NONE, BYTES_NONE, find_failed_host, &f);
	} else {
		success = json_get_number(json_object_get(registry_peek(t, BACKUP_RECORDS, buffer_bytes(&server)),
		                                          "success"),
		                          "time");
	}
	buffer_fini(&server);
	f.has_succeeded = success != 0;
	f.age_s = now > success ? now - success : 0;
	f.is_overdue = interval != 0 && since != 0 &&
	               (uint64_t)llabs((int64_t)(now - since)) > 2 * interval + OVERDUE_MARGIN_S;
	return f;
}

/* A key file that cannot be read fails the backups, which is reported separately. */
static bool is_key_unconfirmed(const struct config *c, struct registry_txn *t)
{
	struct keyring *keys = config_switch(c, "backup_key_reminder")
	                               ? keyring_open(config_string(c, "archive_key_file"), false, &(struct fault){ 0 })
	                               : NULL;
	const bool is_unconfirmed = keys != NULL && !backup_key_is_confirmed(t, BACKUP_KEY_MAIN, keyring_newest(keys));

	keyring_close(&keys);
	return is_unconfirmed;
}

static bool is_recovery_key_unconfirmed(const struct config *c, struct registry_txn *t)
{
	struct public_key key;

	return config_switch(c, "backup_key_reminder") &&
	       public_key_parse(bytes_of(config_string(c, "backup_public_key")), &key) &&
	       !backup_key_is_confirmed(t, BACKUP_KEY_RECOVERY, key.id);
}

static void add_json_value(struct buffer *to, const char *key, const json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT);

	json_key(to, key);
	buffer_addf(to, "%s", text != NULL ? text : "null");
	free(text);
}

void backup_agent_json(const struct role *r, struct buffer *to)
{
	struct registry_txn *t;
	struct backup_facts f;

	if (r->class->kind != ROSTER_MEMBER)
		return;
	t = registry_read();
	f = read_backup_facts(r->config, t);
	if (config_string(r->config, "backup_url") != NULL)
		json_key_bool(to, "has_backup_url", true);
	if (adoption_pending_since(adoption_record(t)) != 0)
		json_key_bool(to, "storage_not_adopted", true);
	if (is_key_unconfirmed(r->config, t))
		json_key_bool(to, "backup_key_unconfirmed", true);
	if (is_recovery_key_unconfirmed(r->config, t))
		json_key_bool(to, "recovery_key_unconfirmed", true);
	if (f.has_succeeded)
		json_key_u64(to, "backup_age_s", f.age_s);
	if (f.is_overdue)
		json_key_bool(to, "backup_overdue", true);
	if (f.error[0] != '\0')
		json_key_string(to, "backup_error", bytes_of(f.error));
	if (f.test_error[0] != '\0')
		json_key_string(to, "backup_test_error", bytes_of(f.test_error));
	if (f.is_test_overdue)
		json_key_bool(to, "backup_test_overdue", true);
	if (f.damage[0] != '\0')
		json_key_string(to, "backup_damage", bytes_of(f.damage));
	if (f.offline > 0)
		json_key_u64(to, "backup_offline_objects", f.offline);
	if (f.keeps_versions)
		json_key_bool(to, "backup_keeps_versions", true);
	if (json_array_size(f.directories) > 0)
		add_json_value(to, "backup_directory_problems", f.directories);
	if (json_object_size(f.incomplete_copies) > 0)
		add_json_value(to, "backup_incomplete_copies", f.incomplete_copies);
	json_decref(f.directories);
	json_decref(f.incomplete_copies);
	if (f.files_error != NULL) {
		json_key_string(to, "backup_files_daemon", bytes_of(f.files_daemon));
		json_key_string(to, "backup_files_error", bytes_of(f.files_error));
	}
	registry_end(&t);
}

void backup_agent_metrics(const struct role *r, struct buffer *to)
{
	const uint64_t now = (uint64_t)clock_wall_s();
	struct registry_txn *t;
	struct backup_facts f;

	if (r->class->kind != ROSTER_MEMBER)
		return;
	t = registry_read();
	f = read_backup_facts(r->config, t);
	if (f.has_succeeded)
		metric_add(to, "roost_backup_age_seconds", f.age_s);
	metric_add(to, "roost_backup_failing",
	           f.is_overdue || f.error[0] != '\0' || f.test_error[0] != '\0' || f.files_error != NULL ||
	                   f.is_test_overdue || f.offline > 0 || f.damage[0] != '\0' ||
	                   json_array_size(f.directories) > 0 || json_object_size(f.incomplete_copies) > 0);
	if (f.test_passed != 0)
		metric_add(to, "roost_backup_test_age_seconds", now > f.test_passed ? now - f.test_passed : 0);
	json_decref(f.directories);
	json_decref(f.incomplete_copies);
	registry_end(&t);
}
