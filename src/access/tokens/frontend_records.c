/* frontend_records.c - applies the frontends' columns of registry_rules.c. */
#include "frontend_records.h"

#include <stdlib.h>
#include <string.h>

#include "json_get.h"
#include "registry_batch.h"
#include "registry_rules.h"
#include "ticket_key.h"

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
		const char *members = registry_rules_of(line.key)->frontend_reads;

		if (strcmp(members, REGISTRY_ALL_MEMBERS) == 0 || line.value.n == 0)
			registry_batch_add(to, &line);
		else
			add_redacted_line(c, line, members, to);
	}
}

static bool is_record_of(struct bytes key, const char *prefix, const char *name)
{
	return name != NULL && bytes_starts(key, bytes_of(prefix)) &&
	       bytes_equal_str(bytes_from(key, strlen(prefix)), name);
}

static bool is_writable_by_frontend(const struct registry_line *line, const char *name)
{
	const struct registry_rules *rules = registry_rules_of(line->key);

	switch (registry_key_has_row(line->key) ? rules->frontend_writes : FRONTEND_WRITES_NONE) {
	case FRONTEND_WRITES_NONE:
		break;
	case FRONTEND_WRITES_ANY:
		return true;
	case FRONTEND_WRITES_FIRST:
		return line->version == 0;
	case FRONTEND_WRITES_OWN:
		return is_record_of(line->key, rules->prefix, name);
	case FRONTEND_WRITES_OWN_DAEMON:
		return is_record_of(bytes_from(line->key, strlen(rules->prefix)), "/", name);
	}
	return false;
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
