/* type_records.c - records are attributes of the account's INBOX (jmap_records.h). */
#include "jmap_records.h"
#include "type_private.h"

#define NEW_ID_BYTES 12

static struct bytes user_of_records(struct call *c, const char *kind)
{
	return bytes_of(arena_printf(&c->task.arena, JMAP_RECORDS_USER "%s", kind));
}

bool type_find_root(struct call *c, struct store_view *v, struct mailbox *m_r)
{
	struct fault why;
	struct mail_error e;
	const enum store_result result = store_view_mailbox(v, c->root, m_r, &why);

	if (result == STORE_FAILED)
		return call_fail_with_fault(c, &why);
	return mail_store_succeeded(result, &e) || call_fail_with(c, &e);
}

static bool read_records(struct store_view *v, mailbox_id_t inbox, struct bytes user, json_t *to, struct mail_error *e)
{
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(v, inbox, 0, user, &it);
	while (view_attributes_next(&it, &of)) {
		json_t *record = json_loadb((const char *)of.value.p, of.value.n, JSON_ALLOW_NUL, NULL);
		const struct bytes id = bytes_from(of.name, sizeof(JMAP_RECORD_PREFIX) - 1);

		if (json_object_set_new(record, "id", jmap_string(id)) == 0)
			(void)json_array_append(to, record);
		json_decref(record);
	}
	view_attributes_end(&it);
	return mail_store_succeeded(it.result, e);
}

json_t *jmap_records(struct call *c, const char *kind)
{
	struct store_view *v = call_view(c);
	json_t *records;
	struct mail_error e;
	struct mailbox m;
	bool ok;

	if (v == NULL)
		return NULL;
	records = json_array();
	ok = type_find_root(c, v, &m) &&
	     (read_records(v, m.id, user_of_records(c, kind), records, &e) || call_fail_with(c, &e));
	store_view_close(&v);
	if (ok)
		return records;
	json_decref(records);
	return NULL;
}

/* The text of RECORD in the call's arena; empty if it is too large. */
static struct bytes text_of_record(struct call *c, const json_t *record)
{
	struct buffer text = { 0 };
	struct bytes copy = BYTES_NONE;

	jmap_json_write(&text, record);
	if (text.n <= JMAP_MAX_RECORD_BYTES)
		copy = arena_copy(&c->task.arena, buffer_bytes(&text));
	buffer_fini(&text);
	return copy;
}

static struct attribute_change change_of_record(struct call *c, const char *kind, struct bytes id, const json_t *record)
{
	return (struct attribute_change){
		.user = user_of_records(c, kind),
		.name = bytes_of(arena_printf(&c->task.arena, JMAP_RECORD_PREFIX "%.*s", BYTES_FMT(id))),
		.value = record != NULL ? text_of_record(c, record) : BYTES_NONE,
		.is_set = record != NULL,
	};
}

void jmap_cache_record(struct call *c, const char *kind, const json_t *record)
{
	const struct attribute_change change = change_of_record(c, kind, BYTES_LIT("all"), record);
	struct intent in = { .op = INTENT_ATTRIBUTE, .attribute = { .name = c->root, .changes = { &change, 1, 0 } } };
	struct mail_step step = { .start = mail_step_submit, .arg = &in }, *steps = &step;

	(void)mail_task_run(&c->task, &steps, 1);
}

bool jmap_put_record(struct call *c, struct call_place place, const char *kind, struct bytes id, const json_t *record,
                     size_t max)
{
	const struct attribute_change change = change_of_record(c, kind, id, record);
	struct intent in = { .op = INTENT_ATTRIBUTE, .attribute = { .name = c->root, .changes = { &change, 1, max } } };
	struct mail_step *step = call_step(c, place, mail_step_submit, &in);

	if (change.is_set && change.value.n == 0)
		return jmap_refuse(c, "tooLarge", "the object has more than %u bytes", JMAP_MAX_RECORD_BYTES);
	if (mail_task_run(&c->task, &step, 1))
		return true;
	if (step->error.code == MAIL_LIMIT)
		return jmap_refuse(c, "overQuota", "the account has too many objects of this type (limit: %zu)", max);
	return jmap_refuse_with(c, &step->error);
}

const char *jmap_new_id(struct call *c, struct call_place place, char prefix)
{
	uint8_t key[SESSION_ID_SIZE];
	char hex[2 * NEW_ID_BYTES + 1];

	call_place_key(c, place, key);
	bytes_write_hex(hex, bytes_make(key, NEW_ID_BYTES));
	return arena_printf(&c->task.arena, "%c%s", prefix, hex);
}
