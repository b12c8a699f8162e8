/* blob_lookup.c - Blob/lookup (RFC 9404 section 4.3). The id of a blob names the only email that can refer to it. A
 * blob that does not exist has empty lists, like one that the user cannot see. */
#include "json.h"
#include "reading_private.h"

#define LOOKUP_CAPABILITY "urn:ietf:params:jmap:mail"

enum lookup_type { LOOKUP_EMAIL, LOOKUP_MAILBOX, LOOKUP_THREAD, LOOKUP_TYPES };
static const char *const lookup_names[LOOKUP_TYPES] = { "Email", "Mailbox", "Thread" };

static bool read_lookup_types(struct call *c, const json_t *types, bool *is_wanted)
{
	const bool uses_mail = jmap_list_has(c->head.using, LOOKUP_CAPABILITY);

	for (size_t i = 0; i < json_array_size(types); i++) {
		const struct bytes name = jmap_bytes(json_array_get(types, i));
		size_t type = 0;

		if (name.p == NULL)
			return call_fail(c, "invalidArguments", "typeNames must contain only strings");
		while (type < LOOKUP_TYPES && !bytes_equal_str(name, lookup_names[type]))
			type++;
		if (type == LOOKUP_TYPES)
			return call_fail(c, "unknownDataType", "only Email, Mailbox and Thread can be looked up");
		if (!uses_mail)
			return call_fail(c, "unknownDataType", "%s needs " LOOKUP_CAPABILITY, lookup_names[type]);
		is_wanted[type] = true;
	}
	return true;
}

static uint32_t email_of_blob(const struct ledger *l, struct bytes id)
{
	struct email_part_id part;
	uint64_t end = 0; /* of the outermost part */
	uint32_t email;

	if (!jmap_is_id(id))
		return 0;
	for (; email_part_id_read(id, &part); id = part.container)
		end = part.offset + part.size;
	email = id.p[0] == BLOB_OF_EMAIL ? ledger_find_email(l, bytes_from(id, 1)) : 0;
	return email != 0 && end <= ledger_email(l, email)->size ? email : 0;
}

static void add_ids_with_email(struct buffer *to, const struct ledger *l, const struct ledger_email *email,
                               enum lookup_type type)
{
	char thread[LEDGER_THREAD_ID_MAX];

	if (type == LOOKUP_EMAIL) {
		json_add_text(to, bytes_of(email->id));
	} else if (type == LOOKUP_THREAD) {
		ledger_thread_id(l, email->thread, thread);
		json_add_text(to, bytes_of(thread));
	} else {
		reading_add_mailboxes(to, l, email, "");
	}
}

static void write_blob_info(struct buffer *to, const struct ledger *l, struct bytes id, const bool *is_wanted)
{
	const uint32_t email = email_of_blob(l, id);

	json_sep(to);
	buffer_add_u8(to, '{');
	json_key_string(to, "id", id);
	buffer_add_str(to, ",\"matchedIds\":{");
	for (enum lookup_type type = 0; type < LOOKUP_TYPES; type++) {
		if (!is_wanted[type])
			continue;
		json_key(to, lookup_names[type]);
		buffer_add_u8(to, '[');
		if (email != 0)
			add_ids_with_email(to, l, ledger_email(l, email), type);
		buffer_add_u8(to, ']');
	}
	buffer_add_str(to, "}}");
}

bool jmap_blob_lookup(struct call *c)
{
	bool is_wanted[LOOKUP_TYPES] = { false }, ok;
	json_t *ids = NULL, *types = NULL;
	struct buffer response = { 0 };
	const struct ledger *l;

	if (!call_allow_arguments(c, "ids typeNames") || !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) ||
	    !call_argument(c, "typeNames", JSON_ARRAY, &types) || !read_lookup_types(c, types, is_wanted))
		return false;
	if (ids == NULL || types == NULL)
		return call_fail(c, "invalidArguments", "ids and typeNames are required");
	l = jmap_ledger(c);
	ok = l != NULL;
	jmap_list_begin(c, &response, NULL);
	for (size_t i = 0; ok && i < json_array_size(ids); i++) {
		write_blob_info(&response, l, jmap_bytes(json_array_get(ids, i)), is_wanted);
		ok = reading_may_continue(c, 0, response.n);
	}
	return jmap_list_respond(c, &response, call_keep(c, json_array()));
}
