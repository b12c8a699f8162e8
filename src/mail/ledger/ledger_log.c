/* ledger_log.c - the operations of a ledger: their bytes, and their effects. Each is a byte for its kind, its numbers
 * as LEB128, and for some kinds a text. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cursor.h"
#include "ledger_private.h"
#include "order.h"

/* The first element of an array, which is unused. */
#define UNUSED_ELEMENT(at, count) ((at) = must_calloc(1, sizeof(*(at))), (count) = 1)

void ledger_content_init(struct ledger_content *c)
{
	*c = (struct ledger_content){ 0 };
	UNUSED_ELEMENT(c->l.emails, c->l.email_count);
	UNUSED_ELEMENT(c->l.copies, c->l.copy_count);
	UNUSED_ELEMENT(c->l.threads, c->l.thread_count);
	UNUSED_ELEMENT(c->l.folders, c->l.folder_count);
	(void)ledger_intern_keywords(c, BYTES_LIT(""));
}

static void free_ledger_folder(struct ledger_folder *f)
{
	free(f->id);
	free(f->name);
	free(f->slots);
	f->id = f->name = NULL;
	f->slots = NULL;
	f->slot_count = f->slot_cap = f->unused_slots = 0;
	f->handle = (struct mail_handle){ 0 };
}

static void free_ledger_type(struct ledger_type *t)
{
	for (uint32_t i = 1; i < t->item_count; i++)
		free(t->items[i].id);
	free(t->items);
	free(t->name);
	free(t->history.at);
	hash_index_fini(&t->item_ids);
}

void ledger_content_fini(struct ledger_content *c)
{
	void *const arrays[] = { c->l.emails, c->l.copies,       c->l.threads, c->l.folders,   c->sets,      c->types,
		                 c->days.at,  c->logged_sets.at, c->unsettled, c->branches.at, c->by_arrival };
	struct hash_index *const indexes[] = { &c->email_ids, &c->thread_ids, &c->folder_ids, &c->thread_keys };

	for (uint32_t i = 1; i < c->l.folder_count; i++)
		free_ledger_folder(&c->l.folders[i]);
	for (uint32_t i = 0; i < c->type_count; i++)
		free_ledger_type(&c->types[i]);
	for (size_t i = 0; i < sizeof(arrays) / sizeof(arrays[0]); i++)
		free(arrays[i]);
	for (size_t i = 0; i < sizeof(indexes) / sizeof(indexes[0]); i++)
		hash_index_fini(indexes[i]);
	ledger_drop_batch(c);
	map_fini(&c->set_texts);
	arena_fini(&c->set_memory);
	buffer_fini(&c->pending);
	*c = (struct ledger_content){ 0 };
}

size_t ledger_content_size(const struct ledger_content *c)
{
	const struct ledger *l = &c->l;
	size_t size = sizeof(*c) + l->email_count * (sizeof(*l->emails) + sizeof(*c->by_arrival)) +
	              l->copy_count * (sizeof(*l->copies) + sizeof(struct ledger_slot)) +
	              l->thread_count * sizeof(*l->threads) + l->folder_count * 2 * sizeof(*l->folders) +
	              (c->email_ids.slot_count + c->thread_ids.slot_count + c->thread_keys.slot_count) *
	                      sizeof(struct hash_slot) +
	              2 * c->set_bytes + c->pending.cap;

	for (uint32_t i = 0; i < c->type_count; i++)
		size += c->types[i].history.count * sizeof(struct ledger_pair) +
		        c->types[i].item_count * 2 * sizeof(struct tracked_item);
	return size;
}

static void note_number(struct ledger_content *c, uint64_t number)
{
	if (number > c->number)
		c->number = (uint32_t)number;
}

static bool apply_branch_op(struct ledger_content *c, const struct ledger_op *op)
{
	ledger_add_pair(&c->branches, (uint32_t)op->n[0], (uint32_t)op->n[1]);
	note_number(c, op->n[0]);
	return true;
}

static bool apply_day_op(struct ledger_content *c, const struct ledger_op *op)
{
	ledger_add_pair(&c->days, (uint32_t)op->n[0], (uint32_t)op->n[1]);
	return true;
}

static bool apply_type_op(struct ledger_content *c, const struct ledger_op *op)
{
	if (op->n[0] > c->type_count)
		return false;
	if (op->n[0] == c->type_count) {
		c->types = ledger_grow(c->types, c->type_count, sizeof(*c->types));
		c->types[c->type_count++] = (struct ledger_type){ .name = bytes_to_str(op->text) };
		UNUSED_ELEMENT(c->types[op->n[0]].items, c->types[op->n[0]].item_count);
	}
	c->types[op->n[0]].state = (uint32_t)op->n[1];
	c->types[op->n[0]].floor = (uint32_t)op->n[2];
	note_number(c, op->n[1]);
	return true;
}

static bool apply_folder_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;
	struct ledger_folder *f;

	if (op->n[0] == 0 || op->n[0] > l->folder_count)
		return false;
	if (op->n[0] == l->folder_count) {
		l->folders = ledger_grow(l->folders, l->folder_count, sizeof(*l->folders));
		l->folders[l->folder_count] = (struct ledger_folder){ .id = bytes_to_str(op->text) };
		hash_index_put(&c->folder_ids, map_hash(op->text), l->folder_count++);
	}
	f = &l->folders[op->n[0]];
	f->uidvalidity = (uint32_t)op->n[1];
	f->modseq = op->n[2];
	f->shares_seen = op->n[3] != 0;
	if (op->text.n > 0)
		return f->id != NULL;
	if (f->slot_count > f->unused_slots)
		return false;
	free_ledger_folder(f);
	return true;
}

static bool apply_keywords_op(struct ledger_content *c, const struct ledger_op *op)
{
	const uint32_t set = ledger_intern_keywords(c, op->text);

	ledger_add_pair(&c->logged_sets, 0, set);
	c->sets[set].logged = (uint32_t)c->logged_sets.count;
	return true;
}

static bool apply_thread_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;

	l->threads = ledger_grow(l->threads, l->thread_count, sizeof(*l->threads));
	l->threads[l->thread_count] = (struct ledger_thread){ .id = op->n[0] };
	hash_index_put(&c->thread_ids, op->n[0], l->thread_count++);
	return true;
}

static bool apply_key_op(struct ledger_content *c, const struct ledger_op *op)
{
	if (op->n[1] == 0 || op->n[1] >= c->l.thread_count)
		return false;
	hash_index_put(&c->thread_keys, op->n[0], (uint32_t)op->n[1]);
	return true;
}

static bool apply_email_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger *l = &c->l;
	struct ledger_email *e;

	if (op->n[0] == 0 || op->n[0] > l->email_count || op->n[1] == 0 || op->n[1] >= l->thread_count)
		return false;
	if (op->n[0] == l->email_count) {
		if (op->text.n == 0 || op->text.n >= EMAIL_ID_MAX)
			return false;
		l->emails = ledger_grow(l->emails, l->email_count, sizeof(*l->emails));
		l->emails[l->email_count] = (struct ledger_email){ .thread = (uint32_t)op->n[1] };
		memcpy(l->emails[l->email_count].id, op->text.p, op->text.n);
		hash_index_put(&c->email_ids, map_hash(op->text), l->email_count++);
	}
	e = &l->emails[op->n[0]];
	e->received = (int64_t)op->n[2];
	e->size = (uint32_t)op->n[3];
	return e->copies == 0 && e->thread == op->n[1];
}

static bool apply_copy_op(struct ledger_content *c, const struct ledger_op *op)
{
	const uint64_t folder = op->n[0], email = op->n[2], set = op->n[3];

	if (folder >= c->l.folder_count || c->l.folders[folder].id == NULL || email >= c->l.email_count ||
	    set > c->logged_sets.count)
		return false;
	ledger_put_copy(c, (uint32_t)folder, (uint32_t)op->n[1], (uint32_t)email,
	                set == 0 ? 0 : c->logged_sets.at[set - 1].value);
	return true;
}

static bool apply_item_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger_type *t = op->n[0] >= LEDGER_FIXED_TYPES && op->n[0] < c->type_count ? &c->types[op->n[0]] : NULL;
	struct tracked_item *item;

	if (t == NULL || op->n[1] == 0 || op->n[1] > t->item_count)
		return false;
	if (op->n[1] == t->item_count) {
		t->items = ledger_grow(t->items, t->item_count, sizeof(*t->items));
		t->items[t->item_count] = (struct tracked_item){ .id = bytes_to_str(op->text) };
		hash_index_put(&t->item_ids, map_hash(op->text), t->item_count++);
	}
	item = &t->items[op->n[1]];
	item->hash = op->n[2];
	item->minor_hash = op->n[3];
	item->major = (uint32_t)op->n[4];
	return true;
}

static void add_to_history(struct ledger_type *t, uint32_t number, uint32_t object)
{
	t->is_unsorted |= t->history.count > 0 && t->history.at[t->history.count - 1].key > number;
	ledger_add_pair(&t->history, number, object);
}

static bool apply_stamp_op(struct ledger_content *c, const struct ledger_op *op)
{
	struct ledger_stamp *s = ledger_stamp_of(c, op->n[0], op->n[1]);
	const uint32_t changed = (uint32_t)op->n[2], created = changed - (uint32_t)op->n[3];
	struct ledger_type *t;

	if (s == NULL)
		return false;
	t = &c->types[op->n[0]];
	if (created != s->created && created != changed)
		add_to_history(t, created, (uint32_t)op->n[1]);
	add_to_history(t, changed, (uint32_t)op->n[1]);
	*s = (struct ledger_stamp){ created - (uint32_t)op->n[4], created, changed, op->n[5] != 0 };
	if (changed > t->state)
		t->state = changed;
	note_number(c, changed);
	return true;
}

static const struct ledger_op_row {
	unsigned numbers;
	bool has_text;
	bool (*apply)(struct ledger_content *c, const struct ledger_op *op); /* false: OP does not fit */
} ledger_op_rows[LEDGER_OP_KINDS] = {
	[LEDGER_OP_BRANCH] = { 2, false, apply_branch_op },    [LEDGER_OP_DAY] = { 2, false, apply_day_op },
	[LEDGER_OP_TYPE] = { 3, true, apply_type_op },         [LEDGER_OP_FOLDER] = { 4, true, apply_folder_op },
	[LEDGER_OP_KEYWORDS] = { 0, true, apply_keywords_op }, [LEDGER_OP_THREAD] = { 1, false, apply_thread_op },
	[LEDGER_OP_KEY] = { 2, false, apply_key_op },          [LEDGER_OP_EMAIL] = { 4, true, apply_email_op },
	[LEDGER_OP_COPY] = { 4, false, apply_copy_op },        [LEDGER_OP_ITEM] = { 5, true, apply_item_op },
	[LEDGER_OP_STAMP] = { 6, false, apply_stamp_op },
};

void ledger_op_write(struct buffer *to, const struct ledger_op *op)
{
	const struct ledger_op_row *row = &ledger_op_rows[op->kind];

	buffer_add_u8(to, (uint8_t)op->kind);
	for (unsigned i = 0; i < row->numbers; i++)
		buffer_add_varint(to, op->n[i]);
	if (row->has_text) {
		buffer_add_varint(to, op->text.n);
		buffer_add(to, op->text);
	}
}

static bool read_ledger_op(struct cursor *from, struct ledger_op *op_r)
{
	uint64_t length = 0;
	uint8_t kind;

	if (!cursor_u8(from, &kind) || kind == 0 || kind >= LEDGER_OP_KINDS)
		return false;
	op_r->kind = kind;
	for (unsigned i = 0; i < ledger_op_rows[kind].numbers; i++) {
		if (!cursor_varint(from, &op_r->n[i]))
			return false;
	}
	return (!ledger_op_rows[kind].has_text || cursor_varint(from, &length)) &&
	       cursor_bytes(from, (size_t)length, &op_r->text);
}

void ledger_emit(struct ledger_content *c, struct ledger_op op)
{
	bool fits;

	ledger_op_write(&c->pending, &op);
	fits = ledger_op_rows[op.kind].apply(c, &op);
	assert(fits);
	(void)fits;
}

_Static_assert(offsetof(struct ledger_pair, key) == 0, "for order_u32()");

bool ledger_replay(struct ledger_content *c, struct bytes log)
{
	struct cursor from = cursor_of(log);
	struct ledger_op op;

	while (!cursor_at_end(&from)) {
		if (!read_ledger_op(&from, &op) || !ledger_op_rows[op.kind].apply(c, &op))
			return false;
	}
	ledger_settle(c, false);
	for (struct ledger_type *t = c->types; t != NULL && t < c->types + c->type_count; t++) {
		if (t->is_unsorted)
			qsort(t->history.at, t->history.count, sizeof(*t->history.at), order_u32);
		t->is_unsorted = false;
	}
	return c->type_count >= LEDGER_FIXED_TYPES && c->branches.count > 0;
}
