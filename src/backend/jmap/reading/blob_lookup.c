/* blob_lookup.c - Blob/lookup (RFC 9404 section 4.3). The id of a blob names the only email that can refer to it. A
 * blob that does not exist has empty lists, like one that the user cannot see. */
#include "reading_private.h"

#define LOOKUP_CAPABILITY "urn:ietf:params:jmap:mail"

static bool check_lookup_types(struct jmap_call *c, const json_t *types)
{
	for (size_t i = 0; i < json_array_size(types); i++) {
		const struct bytes name = jmap_bytes(json_array_get(types, i));

		if (name.p == NULL)
			return jmap_fail(c, "invalidArguments", "typeNames must contain only strings");
		if (!bytes_has_word(BYTES_LIT("Email Mailbox Thread"), name))
			return jmap_fail(c, "unknownDataType", "only Email, Mailbox and Thread can be looked up");
		if (!jmap_list_has(c->head.using, LOOKUP_CAPABILITY))
			return jmap_fail(c, "unknownDataType", "%.*s needs " LOOKUP_CAPABILITY, BYTES_FMT(name));
	}
	return true;
}

static uint32_t email_of_blob(const struct ledger *l, struct bytes id)
{
	struct email_part_id part;

	if (!jmap_is_id(id))
		return 0;
	while (email_part_id_read(id, &part))
		id = part.container;
	return id.p[0] == BLOB_OF_EMAIL ? ledger_find_email(l, bytes_from(id, 1)) : 0;
}

static json_t *ids_with_email(const struct ledger *l, uint32_t email, const char *type)
{
	char thread[LEDGER_THREAD_ID_MAX];
	json_t *ids;

	if (email == 0)
		return json_array();
	if (type[0] == 'E')
		return json_pack("[s]", l->emails[email].id);
	if (type[0] == 'T') {
		ledger_thread_id(l, l->emails[email].thread, thread);
		return json_pack("[s]", thread);
	}
	ids = json_array();
	for (uint32_t i = l->emails[email].copies; i != 0; i = l->copies[i].next) {
		const char *id = l->folders[l->copies[i].folder].id;

		if (!jmap_list_has(ids, id))
			(void)json_array_append_new(ids, json_string(id));
	}
	return ids;
}

bool jmap_blob_lookup(struct jmap_call *c, const struct jmap_type *type)
{
	static const char *const names[] = { "Email", "Mailbox", "Thread" };
	bool is_wanted[3];
	json_t *ids = NULL, *types = NULL, *list;
	const struct ledger *l;

	if (!jmap_allow_arguments(c, "ids typeNames") || !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) ||
	    !jmap_argument(c, "typeNames", JSON_ARRAY, &types) || !check_lookup_types(c, types))
		return false;
	if (ids == NULL || types == NULL)
		return jmap_fail(c, "invalidArguments", "ids and typeNames are required");
	for (size_t k = 0; k < 3; k++)
		is_wanted[k] = jmap_list_has(types, names[k]);
	l = jmap_ledger(c);
	if (l == NULL)
		return false;
	list = json_array();
	for (size_t i = 0; i < json_array_size(ids); i++) {
		json_t *id = json_array_get(ids, i), *matched = json_object();
		const uint32_t email = email_of_blob(l, jmap_bytes(id));

		for (size_t k = 0; k < 3; k++) {
			if (is_wanted[k])
				(void)json_object_set_new(matched, names[k], ids_with_email(l, email, names[k]));
		}
		(void)json_array_append_new(list, json_pack("{s:O, s:o}", "id", id, "matchedIds", matched));
	}
	return jmap_respond(c, NULL, json_pack("{s:o, s:[]}", "list", list, "notFound"));
}
