/* entry_attribute.c - ATTRIBUTE: named values of the server, of a mailbox or of its messages are set or removed. */
#include "apply_private.h"
#include "entry_event.h"
#include "entry_row.h"
#include "index_attribute.h"
#include "suffix.h"

static void write_attribute(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u32le(to, e->attributes[i].of.uid);
		buffer_add_u8(to, e->attributes[i].is_set);
		buffer_add_bytes32(to, e->attributes[i].of.user);
		buffer_add_bytes32(to, e->attributes[i].of.name);
		buffer_add_bytes32(to, e->attributes[i].of.value);
	}
}

static bool read_one(struct cursor *c, struct entry_attribute *t)
{
	uint8_t is_set;

	if (!cursor_u32le(c, &t->of.uid) || !cursor_u8(c, &is_set) || is_set > 1)
		return false;
	t->is_set = is_set != 0;
	return cursor_bytes32(c, MAILBOX_NAME_MAX, &t->of.user) && cursor_bytes32(c, ATTRIBUTE_NAME_MAX, &t->of.name) &&
	       cursor_bytes32(c, t->is_set ? ATTRIBUTE_VALUE_MAX : 0, &t->of.value);
}

static bool read_attribute(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !cursor_u64le(c, &e->modseq) || !entry_read_count(c, 4 + 1 + 4 + 4 + 4, e))
		return false;
	e->attributes = arena_array(a, e->count, sizeof(*e->attributes));
	for (size_t i = 0; i < e->count; i++) {
		if (!read_one(c, &e->attributes[i]))
			return false;
	}
	return true;
}

/* Only a message's has a modseq. */
static bool check_attribute(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		const struct attribute *of = &e->attributes[i].of;

		if (!entry_is_attribute(of->user, of->name) || (of->uid != 0 && (e->mailbox == 0 || e->modseq == 0)))
			return false;
	}
	return true;
}

/* A message whose attributes change gets the entry's modseq. */
static enum kv_result touch_message(struct kv_txn *t, const struct entry *e, struct mailbox *m, uint32_t uid)
{
	struct message old, msg;
	enum kv_result r = index_message(t, m->id, uid, &old);

	if (r != KV_OK || old.modseq == e->modseq)
		return r;
	msg = old;
	msg.modseq = e->modseq;
	apply_count_change(m, &old, &msg);
	return index_put_message(t, m->id, &msg);
}

static uint32_t change_of_attribute(const struct attribute *of)
{
	if (of->uid > 0)
		return STORE_CHANGE_MESSAGES | (record_is_calendar_job(of->user, of->name) ? STORE_CHANGE_EVENTS : 0u);
	if (of->user.n == 0 || attribute_is_script(of))
		return STORE_CHANGE_ATTRIBUTES | STORE_CHANGE_SCRIPTS;
	return STORE_CHANGE_ATTRIBUTES;
}

/* The attribute's name may be shortened, but its value begins with the complete key. */
static void note_registry_record(struct store_changes *changes, const struct attribute *of)
{
	struct bytes line = of->value.n > 0 ? of->value : of->name;

	buffer_add(&changes->records, bytes_cut(&line, '\t'));
	buffer_add_u8(&changes->records, '\n');
}

void changes_note_remains(struct store_changes *c, struct bytes text)
{
	const struct bytes prefix = BYTES_LIT(REMAINS_USER ":");

	while ((text = bytes_from(text, bytes_search(text, prefix) + prefix.n)).n > 0) {
		const struct bytes id = bytes_sub(text, 0, bytes_find(text, ':'));

		if (bytes_find(id, '\n') < id.n)
			continue;
		buffer_add(&c->records, prefix);
		buffer_add(&c->records, id);
		buffer_add_u8(&c->records, '\n');
	}
}

static enum kv_result apply_attribute(struct kv_txn *t, const struct entry *e, struct arena *a,
                                      struct store_changes *changes)
{
	struct mailbox m = { 0 };
	enum kv_result r = e->mailbox == 0 ? KV_OK : apply_read_mailbox(t, e->mailbox, a, &m);
	bool is_touched = false;

	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct attribute *of = &e->attributes[i].of;

		r = index_put_attribute(t, e->mailbox, of, e->attributes[i].is_set);
		if (r == KV_OK && of->uid > 0)
			r = touch_message(t, e, &m, of->uid);
		is_touched = is_touched || of->uid > 0;
		changes_note(changes, e->mailbox == 0 ? STORE_CHANGE_OF_SERVER : e->mailbox, change_of_attribute(of));
		if (e->mailbox == 0 && record_kind_of(of->user) == RECORD_REGISTRY)
			note_registry_record(changes, of);
		changes_note_remains(changes, of->user);
	}
	if (r != KV_OK || !is_touched)
		return r;
	if (e->modseq > m.highestmodseq)
		m.highestmodseq = e->modseq;
	return index_put_mailbox(t, &m);
}

static bool salvage_attribute(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = e->mailbox == 0 ? NULL : salvage_find_box_of(s, e, why);

	if (e->mailbox != 0 && b == NULL)
		return false;
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_attribute *t = &e->attributes[i];
		struct mail *m = b == NULL || t->of.uid == 0 ? NULL : salvage_find_mail(s, b, t->of.uid);

		if (t->of.uid > 0 && (m == NULL || m->gone_lsn != 0))
			return salvage_unfit(why, e, "it changes a message that is not there");
		if (!imap_event_is_attribute(&t->of)) /* the next master has made its own progress */
			salvage_set_value(s, e, b, m, &t->of, t->is_set);
	}
	return true;
}

static uint64_t value_bytes_of_attribute(const struct entry *e)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < e->count; i++)
		bytes += e->attributes[i].of.value.n;
	return bytes;
}

const struct entry_row entry_attribute = {
	.write = write_attribute,
	.read = read_attribute,
	.check = check_attribute,
	.apply = apply_attribute,
	.index_bytes = ENTRY_RECORD_BYTES,
	.value_bytes = value_bytes_of_attribute,
	.salvage = salvage_attribute,
};
