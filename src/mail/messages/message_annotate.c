/* message_annotate.c - an annotation is an attribute of its message, under the entry's name. */
#include "message_change.h"

bool mail_annotation_changes(const struct mail_user *u, acl_rights_t rights, const struct mail_annotation *annotations,
                             size_t count, struct arena *a, struct attribute_changes *changes_r, struct mail_error *e)
{
	const struct config *cfg = u->server->cfg;
	struct attribute_change *changes = arena_array(a, count, sizeof(*changes));

	for (size_t i = 0; i < count; i++) {
		const struct mail_annotation *an = &annotations[i];

		if ((rights & (an->is_shared ? ACL_ANNOTATE : ACL_READ)) == 0)
			return mail_fail(e, MAIL_DENIED, "you may not set such annotations");
		if (!mail_is_within(cfg, "metadata_max_name", an->entry.n, "an entry's name is too long", e) ||
		    !mail_is_within(cfg, "annotation_max_value", an->value.n, "the value is too long", e))
			return false;
		changes[i] = (struct attribute_change){ .user = arena_copy(a,
			                                                   an->is_shared ? BYTES_NONE : u->names.user),
			                                .name = arena_copy(a, an->entry),
			                                .value = arena_copy(a, an->value),
			                                .is_set = an->value.p != NULL };
	}
	*changes_r = (struct attribute_changes){ changes, count, (size_t)config_number(cfg, "annotation_max_entries") };
	return true;
}

static bool is_about_part(struct bytes entry)
{
	return entry.n > 1 && ascii_is_digit(entry.p[1]);
}

bool mail_annotation_has_part(struct bytes entry, struct bytes structure)
{
	struct bytes part = bytes_from(entry, 1);
	struct arena a = { 0 };
	uint64_t number = 0, offset, size;
	uint32_t *numbers;
	size_t count = 0;
	bool has = true;

	if (!is_about_part(entry))
		return true;
	part = bytes_sub(part, 0, bytes_find(part, '/'));
	numbers = arena_array(&a, part.n, sizeof(*numbers));
	while (has && part.n > 0) {
		has = bytes_to_u64(bytes_cut(&part, '.'), UINT32_MAX, &number);
		numbers[count++] = (uint32_t)number;
	}
	has = has && mime_blob_section(structure, numbers, count, MIME_ALL, &offset, &size);
	arena_fini(&a);
	return has;
}

static bool range_has_part(struct store_view *v, mailbox_id_t mailbox, struct uid_range range,
                           const struct mail_annotation *annotations, size_t count, struct mail_error *e)
{
	struct view_messages it;
	struct message msg;
	bool has = true;

	store_view_messages(v, mailbox, range.first, &it);
	while (has && view_messages_next(&it, &msg) && msg.uid <= range.last) {
		struct bytes structure;
		struct fault why;
		const enum store_result result = store_view_summary(v, &msg, &structure, &why);

		has = result == STORE_OK || result == STORE_NO_MAILBOX || mail_fail_with(e, &why);
		for (size_t i = 0; has && result == STORE_OK && i < count; i++)
			has = mail_annotation_has_part(annotations[i].entry, structure) ||
			      mail_fail(e, MAIL_NO_PART, "a message has no such part");
	}
	view_messages_end(&it);
	return has;
}

/* RFC 5257 section 3.2.1 */
static bool set_has_parts(const struct mail_user *u, const struct message_set *set,
                          const struct mail_annotation *annotations, size_t count, struct mail_error *e)
{
	bool names_parts = false, has = true;
	struct store_view *v;
	struct fault why;

	for (size_t i = 0; i < count; i++)
		names_parts = names_parts || is_about_part(annotations[i].entry);
	if (!names_parts)
		return true;
	if ((v = mail_view(u, &why)) == NULL)
		return mail_fail_with(e, &why);
	for (size_t i = 0; has && i < set->uid_count; i++)
		has = range_has_part(v, set->mailbox.id, set->uids[i], annotations, count, e);
	store_view_close(&v);
	return has;
}

void mail_annotate(const struct mail_user *u, const struct message_set *set, const struct mail_annotation *annotations,
                   size_t count, mail_done_fn *done)
{
	struct submission *sub = submission_new(u->client);
	struct intent_attribute *in = &sub->intent.attribute;
	struct mail_error e;

	if (!set_has_parts(u, set, annotations, count, &e) ||
	    !mail_annotation_changes(u, set->mailbox.rights, annotations, count, &sub->arena, &in->changes, &e)) {
		submission_free(sub);
		mail_refuse(u, &e, done);
		return;
	}
	sub->intent.op = INTENT_ATTRIBUTE;
	in->mailbox = set->mailbox.id;
	in->uids = message_set_copy_uids(set, &sub->arena);
	in->uid_count = set->uid_count;
	in->is_conditional = set->is_conditional;
	in->unchanged_since = set->unchanged_since;
	mail_submit(u, sub, done);
}
