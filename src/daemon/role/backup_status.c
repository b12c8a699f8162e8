/* backup_status.c - checks the keys for backups, and reports a server's last backup. */
#include <stdlib.h>

#include "archive_site.h"
#include "backup_agent.h"
#include "backup_round.h"
#include "clock.h"
#include "config_places.h"
#include "json.h"
#include "metric.h"
#include "object_store.h"
#include "registry.h"
#include "user_name.h"

#define OVERDUE_MARGIN_S 10

static struct bytes configured_url(const struct config *c, const char *key)
{
	struct bytes url = bytes_of(config_string(c, key));

	while (bytes_ends(url, BYTES_LIT("/")))
		url.n--;
	return url;
}

/* Whether INNER is in a folder that an archive or backups at OUTER would use. */
static bool is_in_reserved_folder(struct bytes inner, struct bytes outer)
{
	static const char *const reserved[] = { "mail", "claims", "holds", "archive", "data", "points", "hosts", NULL };

	if (outer.n == 0 || inner.n <= outer.n || !bytes_starts(inner, outer) || inner.p[outer.n] != '/')
		return false;
	inner = bytes_from(inner, outer.n + 1);
	for (size_t i = 0; reserved[i] != NULL; i++) {
		if (bytes_equal_str(bytes_sub(inner, 0, bytes_find(inner, '/')), reserved[i]))
			return true;
	}
	return false;
}

/* Otherwise, pruning the backups could delete archived mail. */
static bool check_apart_from_archive(const struct config *c, struct fault *why)
{
	const struct bytes backups = configured_url(c, "backup_url"), archive = configured_url(c, "archive_url");

	if (bytes_starts(backups, BYTES_LIT("s3:")) && config_is_set(c, "backup_s3_endpoint") &&
	    !bytes_equal(configured_url(c, "backup_s3_endpoint"), configured_url(c, "s3_endpoint")))
		return true;
	if (bytes_equal(backups, archive))
		return config_fault(c, "backup_url", why,
		                    "is the same as archive_url; choose another bucket or prefix");
	return (!is_in_reserved_folder(archive, backups) && !is_in_reserved_folder(backups, archive)) ||
	       config_fault(c, "backup_url", why, "overlaps with archive_url; choose another bucket or prefix");
}

bool backup_agent_check_config(const struct config *c, struct fault *why)
{
	struct object_store *objects;
	struct fault cause;

	if (config_string(c, "backup_url") == NULL)
		return true;
	if (config_string(c, "archive_key_file") == NULL)
		return config_fault(c, "backup_url", why, "needs archive_key_file, because backups are encrypted");
	if ((objects = object_store_open(config_string(c, "backup_url"), c, "backup_", &cause)) == NULL)
		return config_fault(c, "backup_url", why, "%s", cause.what);
	object_store_close(&objects);
	return config_check_outside_partitions(c, "backup_url", why) && check_apart_from_archive(c, why);
}

struct backup_facts {
	bool has_succeeded, is_overdue;
	uint64_t age_s;
	const char *error;
};

/* With a backup_url, backups to a member's own directory do not count, because they would hide a failure. */
static struct backup_facts read_backup_facts(const struct config *c, struct registry_txn *t)
{
	const uint64_t now = (uint64_t)clock_wall_s(), interval = config_number(c, "backup_interval_s");
	struct backup_facts f = { .error = "" };
	struct buffer server = { 0 };
	uint64_t success, since = 0;

	user_name_lower(bytes_of(config_string(c, "servername")), &server);
	if (config_string(c, "backup_url") != NULL) {
		const json_t *run = registry_peek(t, BACKUP_RUN_RECORDS, buffer_bytes(&server));

		success = registry_number(run, "success");
		since = success != 0 ? success : registry_number(run, "first");
		f.error = archive_site_id(t)[0] == '\0' ? "it waits until the cluster keeps accounts"
		                                        : registry_text(json_object_get(run, "outcome"), "error");
	} else {
		success = registry_number(json_object_get(registry_peek(t, BACKUP_RECORDS, buffer_bytes(&server)),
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
	if (f.has_succeeded)
		json_key_u64(to, "backup_age_s", f.age_s);
	if (f.is_overdue)
		json_key_bool(to, "backup_overdue", true);
	if (f.error[0] != '\0')
		json_key_string(to, "backup_error", bytes_of(f.error));
	registry_end(&t);
}

void backup_agent_metrics(const struct role *r, struct buffer *to)
{
	struct registry_txn *t;
	struct backup_facts f;

	if (r->class->kind != ROSTER_MEMBER)
		return;
	t = registry_read();
	f = read_backup_facts(r->config, t);
	if (f.has_succeeded)
		metric_add(to, "roost_backup_age_seconds", f.age_s);
	metric_add(to, "roost_backup_failing", f.is_overdue || f.error[0] != '\0');
	registry_end(&t);
}
