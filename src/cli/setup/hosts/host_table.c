/* host_table.c - the hosts' ids, their maintenance, and the machines that have left the site.
 *
 * The table is a file of its own, because the roles in `plan` are edited by hand and read by earlier releases. */
#include <openssl/sha.h>
#include <string.h>

#include "file.h"
#include "site_hosts.h"

#define KEY_DIGEST_SIZE 8

static void release_setup_json(void *value)
{
	json_decref(value);
}

json_t *setup_keep_json(struct setup *s, json_t *value)
{
	arena_on_free(&s->arena, release_setup_json, value);
	return value;
}

static const char *host_table_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/" HOST_TABLE_FILE, s->dir);
}

bool host_table_read(struct setup *s, struct fault *why)
{
	struct bytes text = BYTES_LIT("{\"last_id\":0,\"hosts\":{},\"retired\":[]}");

	if (setup_exists(host_table_path(s)) && !setup_read(s, host_table_path(s), &text, why))
		return false;
	s->host_table = setup_keep_json(s, json_loadb((const char *)text.p, text.n, 0, NULL));
	return (json_is_object(json_object_get(s->host_table, "hosts")) &&
	        json_is_array(json_object_get(s->host_table, "retired"))) ||
	       fault_set(why, FAULT_OPERATOR, "%s is damaged; copy it from another host or a backup",
	                 host_table_path(s));
}

json_t *host_table_row(struct setup *s, const char *host)
{
	json_t *rows = json_object_get(s->host_table, "hosts");

	if (!json_is_object(json_object_get(rows, host))) {
		const uint64_t id = json_get_number(s->host_table, "last_id") + 1;

		registry_set_number(s->host_table, "last_id", id);
		(void)json_object_set_new(rows, host, json_pack("{s:I}", "id", (json_int_t)id));
	}
	return json_object_get(rows, host);
}

bool host_table_write(struct setup *s, struct fault *why)
{
	json_t *rows = json_object_get(s->host_table, "hosts"), *row;
	const char *name;
	char *text;
	void *next;
	bool ok;

	if (s->domain == NULL)
		return true;
	for (size_t i = 0; i < s->hosts.count; i++)
		(void)host_table_row(s, s->hosts.at[i]);
	json_object_foreach_safe (rows, next, name, row) {
		if (!setup_list_has(&s->hosts, name))
			(void)json_object_del(rows, name);
	}
	text = json_dumps(s->host_table, JSON_INDENT(1) | JSON_SORT_KEYS);
	ok = file_replace(host_table_path(s), bytes_of(text), 0600, why);
	free(text);
	return ok;
}

bool host_is_in_maintenance(struct setup *s, const char *host)
{
	return json_get_flag(json_object_get(json_object_get(s->host_table, "hosts"), host), "maintenance");
}

static const char *short_key_digest(struct setup *s, struct bytes digest)
{
	struct buffer text = { 0 };

	buffer_add_hex(&text, bytes_sub(digest, 0, KEY_DIGEST_SIZE));
	return arena_adopt_str(&s->arena, &text);
}

const char *host_digest_of_key(struct setup *s, struct bytes key)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	return short_key_digest(s, bytes_make(SHA256(key.p, key.n, digest), sizeof(digest)));
}

/* A machine is known by its first key, also after it has got new ones. */
static const char *first_key_digest(const struct setup *s, const char *digest)
{
	const char *first = json_get_text(json_object_get(s->host_table, "renewed_keys"), digest);

	if (first[0] == '\0')
		first = json_get_text(json_object_get(plan_summary(s), "renewed_keys"), digest);
	return first[0] != '\0' ? first : digest;
}

const char *host_key_digest(struct setup *s, const char *host)
{
	struct bytes key;

	if (!setup_read(s, arena_printf(&s->arena, "%s/private/%s.key", s->dir, host), &key, NULL))
		return "";
	return first_key_digest(s, host_digest_of_key(s, key));
}

/* setup_folder.c records the digest of the key that it has offered, even if the operator uses another. */
const char *host_own_key_digest(struct setup *s)
{
	struct bytes digest;

	if (!setup_read(s, HOST_STATE_DIR "/key.pem", &digest, NULL))
		return "none";
	return first_key_digest(s, short_key_digest(s, digest));
}

bool host_is_own_key(struct setup *s, struct bytes key)
{
	return strcmp(first_key_digest(s, host_digest_of_key(s, key)), host_own_key_digest(s)) == 0;
}

bool host_table_renew_key(struct setup *s, const char *host, struct bytes key, struct fault *why)
{
	if (!json_is_object(json_object_get(s->host_table, "renewed_keys")))
		(void)json_object_set_new(s->host_table, "renewed_keys", json_object());
	registry_set_text(json_object_get(s->host_table, "renewed_keys"), host_digest_of_key(s, key),
	                  bytes_of(host_key_digest(s, host)));
	return host_table_write(s, why);
}

void host_table_retire(struct setup *s, const char *host)
{
	(void)json_array_append_new(json_object_get(s->host_table, "retired"),
	                            json_pack("{s:O,s:s,s:s}", "id", json_object_get(host_table_row(s, host), "id"),
	                                      "name", host, "key", host_key_digest(s, host)));
}

bool host_was_retired(struct setup *s, const char *host)
{
	return host_summary_find(s->host_table, "retired", "name", host) != NULL;
}

json_t *host_summary_find(const json_t *summary, const char *list, const char *field, const char *value)
{
	json_t *element;
	size_t i;

	json_array_foreach (json_object_get(summary, list), i, element) {
		if (strcmp(json_get_text(element, field), value) == 0)
			return element;
	}
	return NULL;
}

static json_t *describe_planned_host(struct setup *s, const char *host)
{
	json_t *entry = json_pack("{s:O,s:s,s:s,s:[]}", "id", json_object_get(host_table_row(s, host), "id"), "name",
	                          host, "key", host_key_digest(s, host), "members");

	registry_set_text(entry, "frontend", bytes_of(setup_frontend_name(s, host)));
	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->host, host) == 0)
			(void)json_array_append_new(json_object_get(entry, "members"),
			                            json_pack("{s:s,s:s}", "server", m->server, "name", m->name));
	}
	registry_set_flag(entry, "mupdate", setup_list_has(&s->mupdates, host));
	registry_set_flag(entry, "backups", site_backups_are_on(s, host));
	registry_set_flag(entry, "maintenance", host_is_in_maintenance(s, host));
	return entry;
}

json_t *host_summary(struct setup *s)
{
	json_t *hosts = json_array();
	json_t *summary = json_pack("{s:s,s:o,s:O}", "public_name", s->public_names.at[0], "hosts", hosts, "retired",
	                            json_object_get(s->host_table, "retired"));

	for (size_t i = 0; i < s->hosts.count; i++) {
		json_t *entry = describe_planned_host(s, s->hosts.at[i]);
		size_t place = 0;

		while (place < i && json_get_number(json_array_get(hosts, place), "id") < json_get_number(entry, "id"))
			place++;
		(void)json_array_insert_new(hosts, place, entry);
	}
	registry_set_text(summary, "service_address", bytes_of(s->service_address));
	registry_set_number(summary, "removed_daemons", s->removed.count);
	(void)json_object_set(summary, "renewed_keys", json_object_get(s->host_table, "renewed_keys"));
	(void)json_object_update(summary, json_object_get(s->host_table, "moved"));
	return setup_keep_json(s, summary);
}

static bool check_daemon_name(struct setup *s, const char *host, const char *before, const char *now, struct fault *why)
{
	return before[0] == '\0' || now[0] == '\0' || strcmp(before, now) == 0 ||
	       fault_set(why, FAULT_CLIENT,
	                 "%s/plan: %s on %s would become %s. Undo your edit, and use `roost host remove`, or add the "
	                 "line \"removed NAME\" at the top for each daemon that is gone",
	                 s->dir, before, host, now);
}

bool host_check_daemon_names(struct setup *s, struct fault *why)
{
	bool ok = true;

	for (size_t i = 0; ok && i < s->frontends.count; i++) {
		const char *host = s->frontends.at[i];

		ok = check_daemon_name(s, host,
		                       json_get_text(host_summary_find(plan_summary(s), "hosts", "name", host),
		                                     "frontend"),
		                       setup_frontend_name(s, host), why);
	}
	for (const struct setup_member *m = s->members; ok && m < s->members + s->member_count; m++) {
		const json_t *before = host_summary_find(plan_summary(s), "hosts", "name", m->host);

		ok = check_daemon_name(s, m->host,
		                       json_get_text(host_summary_find(before, "members", "server", m->server), "name"),
		                       m->name, why);
	}
	return ok;
}
