/* frontend_records.c - lists the records that a frontend gets, and removes their secrets. Kinds and members are hidden
 * unless they are listed. A frontend keeps its copy, so a longer list needs a new REDACTED_REGISTRY in role.c. */
#include "frontend_records.h"

#include <stdlib.h>
#include <string.h>

#include "json_get.h"
#include "registry_batch.h"
#include "ticket_key.h"

#define MEMBERS_OF_LOGINS "hash changed app_passwords name protocols factors id kind factors_since"

static const struct readable_kind {
	const char *prefix;
	const char *members; /* at any depth; NULL: all. A member `hash` is masked */
} readable_kinds[] = {
	{ "account/", NULL },
	{ "name/", NULL },
	{ "login/", MEMBERS_OF_LOGINS },
	{ "admin-factors/", MEMBERS_OF_LOGINS },
	{ "alias-of/", NULL },
	{ "alias/", NULL },
	{ "busy/", NULL },
	{ "change/", NULL },
	{ "clock/", NULL },
	{ "daemon/", NULL },
	{ "dkim/", "domain_created active waiting retired selector public since" },
	{ "domain/", NULL },
	{ "forgetting/", NULL },
	{ "former-name/", NULL },
	{ "group/", NULL },
	{ "job/", NULL },
	{ "limits/", NULL },
	{ "member/", NULL },
	{ "missing/", NULL },
	{ "mx/", NULL },
	{ "naming/", NULL },
	{ "outcome/", NULL },
	{ "recheck/", NULL },
	{ "rules/", NULL },
	{ "sent/", NULL },
	{ "server/", NULL },
	{ "site/alias_serial", NULL },
	{ "site/changes", NULL },
	{ "site/factors", NULL },
	{ "site/id", NULL },
	{ "site/metadata", NULL },
	{ "site/naming", NULL },
	{ "site/scripts", NULL },
	{ "site/spam-filters", NULL },
	{ "site/srs", NULL },
	{ "site/vapid", "public" },
	{ "site/wall", NULL },
	{ "token/", "account" },
	{ "usage/", NULL },
	{ "", "" },
};

static void keep_members(const struct config *c, json_t *value, const char *members)
{
	const struct bytes hash = json_get_bytes(value, "hash");
	struct buffer masked = { 0 };
	const char *name;
	json_t *member;
	void *next;

	if (hash.n > 0) {
		password_mask_hash(c, hash, &masked);
		(void)json_object_set_new(value, "hash", json_stringn((const char *)masked.p, masked.n));
		buffer_fini(&masked);
	}
	for (size_t i = 0; i < json_array_size(value); i++)
		keep_members(c, json_array_get(value, i), members);
	json_object_foreach_safe (value, next, name, member) {
		if (bytes_has_word(bytes_of(members), bytes_of(name)))
			keep_members(c, member, members);
		else
			(void)json_object_del(value, name);
	}
}

static void add_redacted_line(const struct config *c, struct registry_line line, const char *members, struct buffer *to)
{
	json_t *record = members[0] != '\0' ? json_loadb((const char *)line.value.p, line.value.n, 0, NULL) : NULL;
	char *text;

	keep_members(c, record, members);
	text = json_dumps(record, JSON_COMPACT);
	line.value = bytes_of(text != NULL ? text : "{}");
	registry_batch_add(to, &line);
	json_decref(record);
	free(text);
}

void frontend_records_redact(const struct config *c, struct bytes batch, struct buffer *to)
{
	struct registry_line line;

	while (registry_batch_next(&batch, &line)) {
		const struct readable_kind *kind = readable_kinds;

		while (!bytes_starts(line.key, bytes_of(kind->prefix)))
			kind++;
		if (kind->members == NULL || line.value.n == 0)
			registry_batch_add(to, &line);
		else
			add_redacted_line(c, line, kind->members, to);
	}
}

static bool is_record_of(struct bytes key, const char *prefix, const char *name)
{
	return name != NULL && bytes_starts(key, bytes_of(prefix)) &&
	       bytes_equal_str(bytes_from(key, strlen(prefix)), name);
}

static bool is_writable_by_frontend(const struct registry_line *line, const char *name)
{
	const struct bytes key = line->key;

	return bytes_starts(key, BYTES_LIT("sent/")) || bytes_starts(key, BYTES_LIT("recheck/")) ||
	       is_record_of(key, "mx/", name) || bytes_equal_str(key, "site/spam-filters") ||
	       (bytes_equal_str(key, "site/srs") && line->version == 0) || is_record_of(key, "forgetting/by//", name);
}

bool frontend_records_allow(struct bytes request, const char *name, struct fault *why)
{
	struct registry_line line;

	while (registry_batch_next(&request, &line)) {
		if (!bytes_equal_str(line.value, REGISTRY_UNCHANGED) && !is_writable_by_frontend(&line, name))
			return fault_set(why, FAULT_CLIENT, "one of frontend_accounts may not change %.*s",
			                 BYTES_FMT(line.key));
	}
	return true;
}
