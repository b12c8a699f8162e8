/* role_site_hosts.c - reports the records of the site's hosts from this daemon's copy of the registry. The status port
 * needs no login, so the page has only the fields that the status shows, and no key. */
#include "role_site_hosts.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "clock.h"
#include "file.h"
#include "health_hosts.h"
#include "json.h"
#include "registry.h"
#include "restored_secrets.h"
#include "user_name.h"

#define MAX_HOST_TEXT 300 /* bytes of a name or an error */

/* A record's version is the time of its change, in microseconds. */
struct host_changes {
	uint64_t latest;   /* of any of the records */
	uint64_t progress; /* of the plan, or of a host that has applied it */
};

static struct bytes cut_host_text(const char *text)
{
	size_t n = strnlen(text, MAX_HOST_TEXT);

	while (n > 0 && ((uint8_t)text[n] & 0xc0) == 0x80)
		n--;
	return bytes_make(text, n);
}

static void copy_host_text(const json_t *record, const char *field, struct buffer *to)
{
	if (json_get_text(record, field)[0] != '\0')
		json_key_string(to, field, cut_host_text(json_get_text(record, field)));
}

static void planned_roles_json(const json_t *host, struct buffer *to)
{
	static const char *const flags[] = { "mupdate", "backups", "maintenance" };
	const json_t *members = json_object_get(host, "members");

	copy_host_text(host, "frontend", to);
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if (json_get_flag(host, flags[i]))
			json_key_bool(to, flags[i], true);
	}
	json_key(to, "members");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < MIN(json_array_size(members), HEALTH_MAX_HOST_ITEMS); i++) {
		json_sep(to);
		buffer_add_u8(to, '{');
		copy_host_text(json_array_get(members, i), "server", to);
		copy_host_text(json_array_get(members, i), "name", to);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}

/* A notice from a clock that is far ahead must not count as recent. */
static void reboot_notice_json(const json_t *report, struct buffer *to)
{
	const uint64_t since = json_get_number(report, "reboot"), now = (uint64_t)clock_wall_s();

	if (since == 0)
		return;
	json_key_u64(to, "reboot", since);
	json_key_u64(to, "reboot_age_s", MAX(now, since) - MIN(now, since));
	copy_host_text(report, "reboot_proof", to);
}

static void host_report_json(const json_t *report, struct buffer *to)
{
	const json_t *addresses = json_object_get(report, "addresses");

	json_key_bool(to, "joined", true);
	json_key_u64(to, "serial", json_get_number(report, "serial"));
	copy_host_text(report, "error", to);
	reboot_notice_json(report, to);
	json_key(to, "addresses");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < MIN(json_array_size(addresses), HEALTH_MAX_HOST_ITEMS); i++) {
		if (!json_is_string(json_array_get(addresses, i)))
			continue;
		json_sep(to);
		json_add_text(to, cut_host_text(json_string_value(json_array_get(addresses, i))));
	}
	buffer_add_u8(to, ']');
}

/* A report with another key is that of the host which this one replaces. */
static void planned_host_json(struct registry_txn *t, const json_t *host, uint64_t serial, struct host_changes *changes,
                              struct buffer *to)
{
	const json_t *report;
	uint64_t version;
	char id[24];

	(void)snprintf(id, sizeof(id), "%" PRIu64, json_get_number(host, "id"));
	report = registry_peek(t, HOST_RECORDS, bytes_of(id));
	version = registry_version(t, HOST_RECORDS, bytes_of(id));
	changes->latest = MAX(changes->latest, version);
	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_u64(to, "id", json_get_number(host, "id"));
	copy_host_text(host, "name", to);
	planned_roles_json(host, to);
	if (report != NULL && strcmp(json_get_text(report, "key"), json_get_text(host, "key")) == 0) {
		host_report_json(report, to);
		if (json_get_number(report, "serial") >= serial)
			changes->progress = MAX(changes->progress, version);
	}
	buffer_add_u8(to, '}');
}

static uint64_t age_of_version_s(uint64_t version)
{
	const uint64_t now = (uint64_t)clock_wall_us();

	return now > version ? (now - version) / 1000000 : 0;
}

static void site_hosts_json(struct registry_txn *t, const json_t *plan, struct buffer *to)
{
	const uint64_t version = registry_version(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD));
	const json_t *hosts = json_object_get(plan, "hosts");
	struct host_changes changes = { version, version };

	buffer_add_u8(to, '{');
	json_key_u64(to, "serial", json_get_number(plan, "serial"));
	copy_host_text(plan, "public_name", to);
	copy_host_text(plan, "service_address", to);
	json_key(to, "hosts");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < MIN(json_array_size(hosts), HEALTH_MAX_HOSTS); i++)
		planned_host_json(t, json_array_get(hosts, i), json_get_number(plan, "serial"), &changes, to);
	buffer_add_u8(to, ']');
	json_key_u64(to, "version", changes.latest);
	json_key_u64(to, "age_s", age_of_version_s(version));
	json_key_u64(to, "idle_s", age_of_version_s(changes.progress));
	buffer_add_u8(to, '}');
}

static bool plan_gives_backups_to(const json_t *plan, const char *member)
{
	const json_t *host, *m;
	size_t i, k;

	json_array_foreach (json_object_get(plan, "hosts"), i, host) {
		json_array_foreach (json_object_get(host, "members"), k, m) {
			if (strcmp(json_get_text(m, "name"), member) == 0)
				return json_get_flag(host, "backups");
		}
	}
	return false;
}

/* Only a directory of the plan is examined, because any other may be a mount that hangs. A server's folder of points is
 * created with its first one (docs/internals/formats.md, "Backup repository"). */
static void backup_place_json(const struct config *c, const json_t *plan, struct buffer *to)
{
	const char *url = config_string(c, "backup_url");
	struct buffer points = { 0 };

	if (config_string(c, "backup_member") != NULL)
		json_key_string(to, "backup_member", bytes_of(config_string(c, "backup_member")));
	if (url == NULL || url[0] != '/' || !plan_gives_backups_to(plan, config_string(c, "member")))
		return;
	buffer_add_str(&points, "points/");
	user_name_lower(bytes_of(config_string(c, "servername")), &points);
	buffer_add_u8(&points, '\0');
	json_key_bool(to, "has_local_backup", file_exists_in(url, (const char *)points.p));
	buffer_fini(&points);
}

static void restored_secrets_json(const struct config *c, struct buffer *to)
{
	char *path = bytes_to_str(bytes_of(config_path(c)));

	if (file_exists_in(dirname(path), RESTORED_SECRETS_FILE))
		json_key_bool(to, "old_secrets_restored", true);
	free(path);
}

void role_site_hosts_json(const struct role *r, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	const json_t *plan = registry_peek(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD));
	struct buffer text = { 0 };

	if (plan != NULL)
		site_hosts_json(t, plan, &text);
	/* Otherwise a missing report would not prove that its host has not joined. */
	if (plan != NULL && registry_is_certain(t, REGISTRY_TO_READ)) {
		json_key(to, "site_hosts");
		buffer_add(to, buffer_bytes(&text));
	}
	if (r->class->kind == ROSTER_MEMBER)
		backup_place_json(r->config, plan, to);
	restored_secrets_json(r->config, to);
	buffer_fini(&text);
	registry_end(&t);
}
